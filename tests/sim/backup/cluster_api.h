#pragma once
// The part of the HTTP API that backups and restores use, on a Cluster.

#include <cstdint>
#include <string>
#include <vector>

#include "cluster.h"
#include "multiraft/client.h"

namespace multiraft::backup_sim {

/// Applies a request at once. For the stream of a feed, it only decides whether that may begin.
client::Response handle_request(Cluster& cluster, int64_t now_ns, const client::Request& request);

/// The events of one POST /v1/feeds/{name}/read.
class FeedStream {
 public:
  /// For a request that handle_request() has accepted.
  FeedStream(Cluster& cluster, const client::Request& request);
  static bool is_requested_by(const client::Request& request);

  /// False once the feed is lost, or has another session.
  bool is_open() const;
  /// The events that are due now.
  std::string next(int64_t now_ns);
  int64_t pause_ns() const;

 private:
  Cluster& cluster_;
  std::string feed_;
  uint64_t session_ = 0;
  uint64_t position_ = 0;
  bool reports_idle_ = false;
  int64_t interval_ns_ = 0;
  int64_t checkpoint_at_ns_ = 0;
  bool needs_checkpoint_ = true;
};

}  // namespace multiraft::backup_sim
