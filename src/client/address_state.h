#pragma once
// What a client has learned about one address. It outlives calls.

#include <algorithm>
#include <cstdint>
#include <optional>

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
    usual_ns_ = usual_ns_ == 0 ? duration_ns : usual_ns_ + (duration_ns - usual_ns_) / 8;
  }
  /// A second attempt was served quickly while the first one was silent, as behind a proxy that
  /// sends some requests to a frozen node.
  void note_lost_request(env::MonotonicTime now) { loses_until_ = now + 30 * env::kSecond; }

  /// After how much silence a new connection is likely to do better. Nullopt for a node, where it
  /// would only wait for the same thing.
  std::optional<int64_t> hedge_after_ns(env::MonotonicTime now) const {
    constexpr int64_t kProxyNs = 500 * env::kMillisecond;
    if (now >= loses_until_ && !is_proxy_) return std::nullopt;
    // If all requests are slow, a second attempt would only add to the load.
    return std::max(3 * usual_ns_, now < loses_until_ ? 10 * env::kMillisecond : kProxyNs);
  }

 private:
  bool is_proxy_ = false;
  int64_t usual_ns_ = 0;  ///< A moving average of the response times.
  env::MonotonicTime loses_until_;
};

}  // namespace multiraft::client
