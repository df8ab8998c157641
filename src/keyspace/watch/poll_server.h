#pragma once
// Answers the polls with which other nodes watch the replicas here (polled_parts.h).

#include <cstdint>
#include <map>
#include <memory>

#include "base/task.h"
#include "keyspace/watch/watch_hub.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"

namespace multiraft::keyspace {

/// A session remembers the parts of one watch of another node, so that a poll costs time only for
/// those that have news. One per worker, used on its thread; all polls of a session arrive on the
/// same connection, and so at the same worker.
class PollServer {
 public:
  using Done = Callback<void(Result<SharedBytes>)>;

  /// A poll without news is answered after this time.
  static constexpr int64_t kWaitNs = 10 * env::kSecond;
  /// A session ends if no poll follows an answer within this time, in which the slowest client
  /// reads a megabyte.
  static constexpr int64_t kIdleNs = 120 * env::kSecond;

  explicit PollServer(const WatchHub& hub);
  ~PollServer();

  /// Every error ends the session.
  void serve(const SharedBytes& request, Done done);
  /// Ends all sessions.
  void stop();

 private:
  class Session;

  const WatchHub& hub_;
  std::map<uint64_t, std::unique_ptr<Session>> sessions_;
};

}  // namespace multiraft::keyspace
