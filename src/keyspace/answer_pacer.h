#pragma once
// Lets large answers for other nodes be encoded only as fast as their connections take them.

#include <cstddef>
#include <list>
#include <map>
#include <vector>

#include "base/counter.h"
#include "base/lifetime.h"
#include "base/limits.h"
#include "base/task.h"
#include "keyspace/router.h"

namespace multiraft::keyspace {

/// Encoding copies the values. One write of 8 MiB wakes all its watches in the same turn, and their
/// copies would exist together, although the send queue holds only a few. So an answer waits here,
/// sharing its values, until the earlier ones have left. Used on one worker's thread.
class AnswerPacer {
 public:
  /// With true: encodes the answer, sends it, and returns the same bytes, which count until nothing
  /// else refers to them. With false: gives up, because the node is silent or this one stops.
  using Send = Callback<SharedBytes(bool may_send)>;

  /// Smaller answers never wait. The transport copies them into its batches.
  static constexpr size_t kPacedBytesMin = 4 * limits::kKiB;
  /// No further answer is encoded while this much is on its way to its node, ...
  static constexpr size_t kBytesPerNodeMax = 8 * limits::kMiB;
  /// ... or to all nodes together.
  static constexpr size_t kBytesMax = kPeerResponseBytesMax;

  explicit AnswerPacer(RouterContext context) : context_(std::move(context)) {}

  /// Calls `send` once, possibly before it returns. `bytes` is about the size of the answer.
  void pace(NodeId to, size_t bytes, Send send);
  /// Gives up what waits, and all that would wait later.
  void stop();
  /// True if large answers are on their way or waiting, so that memory will become free.
  bool is_sending() const { return !lanes_.empty(); }
  bool has_waiting() const { return !waiting_.empty(); }
  /// The size of the responses that are on their way. Any thread.
  size_t bytes() const { return bytes_.value(); }

 private:
  struct Lane {
    std::vector<SharedBytes> sent;
    size_t bytes = 0;
    size_t waiting = 0;
  };
  struct Waiting {
    NodeId to;
    Send send;
  };

  bool has_room(const Lane& lane) const {
    return lane.bytes < kBytesPerNodeMax && bytes() < kBytesMax;
  }
  void send_now(Lane& lane, Send send);
  void look_later();
  void look();

  const RouterContext context_;
  std::map<NodeId, Lane> lanes_;
  std::list<Waiting> waiting_;  ///< The oldest first.
  Counter bytes_;
  bool will_look_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::keyspace
