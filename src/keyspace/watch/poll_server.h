#pragma once
// Answers the polls with which other nodes watch the replicas here (polled_parts.h).

#include <cstdint>
#include <map>
#include <memory>

#include "base/call_payload.h"
#include "base/task.h"
#include "keyspace/answer_pacer.h"
#include "keyspace/watch/watch_hub.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"

namespace multiraft::keyspace {

/// A session remembers the parts of one watch of another node, so that a poll costs time only for
/// those that have updates. One per worker, used on its thread; all polls of a session arrive on
/// the same connection, and so at the same worker.
class PollServer {
 public:
  using Done = Callback<void(Result<CallPayload>)>;

  /// A poll without updates returns after this time.
  static constexpr int64_t kWaitNs = 10 * env::kSecond;
  /// A session ends if no poll follows an answer within this time, in which the slowest client
  /// reads a megabyte.
  static constexpr int64_t kIdleNs = 120 * env::kSecond;
  /// A large answer counts as on its way until the next poll, because a busy node reads answers
  /// faster than it handles them. But at most for this time: the client may be slow.
  static constexpr int64_t kReceiptNs = 250 * env::kMillisecond;

  explicit PollServer(const WatchHub& hub);
  ~PollServer();

  /// Every error ends the session.
  void serve(NodeId from, const CallPayload& request, Done done);
  /// Ends all sessions.
  void stop();

 private:
  class Session;

  const WatchHub& hub_;
  AnswerPacer pacer_;  ///< Not the router's: reads must not wait behind the updates of all watches.
  std::map<uint64_t, std::unique_ptr<Session>> sessions_;
};

}  // namespace multiraft::keyspace
