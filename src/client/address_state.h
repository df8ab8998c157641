#pragma once
// What a client has learned about one address. It outlives calls.

#include <cstdint>

#include "client/policy.h"
#include "env/clock.h"
#include "multiraft/client.h"

namespace multiraft::client {

class AddressState {
 public:
  /// A proxy gives every request an id of its own, so a response does not echo ours.
  bool replaces_request_ids = false;
  /// It has named our cluster, and no connection to it has failed since.
  bool has_our_cluster = false;

  void note_response(const Response& response, int64_t duration_ns) {
    // Nodes send neither of these headers.
    is_proxy_ |= !response.field("Server").empty() || !response.field("Via").empty();
    // A rejection may come at once, or only at the end of the timeout.
    if (response.status < 500 && response.status != 429) {
      usual_ns_ = policy::usual_time_ns(usual_ns_, duration_ns);
    }
  }
  /// A second attempt was served quickly while the first one was silent, as behind a proxy that
  /// sends some requests to a frozen node.
  void note_lost_request(env::MonotonicTime now) { loses_until_ = now + policy::kLossMemoryNs; }

  bool is_proxy() const { return is_proxy_; }
  bool loses_requests(env::MonotonicTime now) const { return now < loses_until_; }
  int64_t usual_ns() const { return usual_ns_; }

 private:
  bool is_proxy_ = false;
  int64_t usual_ns_ = 0;  ///< A moving average of the response times.
  env::MonotonicTime loses_until_;
};

}  // namespace multiraft::client
