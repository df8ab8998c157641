#pragma once
// Reads a feed or a watch with checkpoints, through any failures of nodes.

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "base/span.h"
#include "client/api/failure.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::backup {

struct KeyChange {
  enum class Kind : uint8_t { kPut, kDelete, kDeleteSpan };

  Kind kind = Kind::kPut;
  std::string key{};  ///< For kDeleteSpan: its start.
  std::string end{};  ///< Only for kDeleteSpan; see KeySpan.
  std::string value{};
  std::string etag{};
  std::string expires_at{};  ///< RFC 3339; empty: never.
};

/// The changes so far lead to the state that the keys had at one instant.
struct Checkpoint {
  std::string position;
  std::string time;  ///< RFC 3339.
};

/// One call at a time, but not always on the same thread. An error ends the reader.
class ChangeConsumer {
 public:
  virtual ~ChangeConsumer() = default;
  /// The changes of each key are in order. While nothing changes, an empty list comes about every
  /// ten seconds.
  virtual Status take(std::span<const KeyChange> changes) = 0;
  virtual Status checkpoint(const Checkpoint& checkpoint) = 0;
  /// Follows take() where there is no checkpoint. The position covers exactly the changes so far.
  virtual Status pass(const std::string& /*position*/) { return Status::ok(); }
  /// Nothing has changed since the last checkpoint, which was still current at this time.
  virtual Status note_idle(const Checkpoint& /*checkpoint*/) { return Status::ok(); }
  /// The reader is about to connect. Each later checkpoint has all writes that were acknowledged
  /// before this call, and the first one does not wait for the interval.
  virtual void note_connection() {}
  /// True makes the reader connect again at its position, in order to get such a checkpoint. It
  /// asks whenever bytes arrive, but only on a connection that has had a checkpoint.
  virtual bool wants_checkpoint() { return false; }
  /// The reader has begun to wait for the cluster.
  virtual void note_outage(const client_api::Failure& failure) = 0;
};

/// For the stream of a feed.
struct FeedRoute {
  std::string name;
  std::string session{};  ///< Empty for a reader that only looks.
  bool reports_idle = false;
  bool has_heartbeats = false;  ///< Bytes arrive every second, also while nothing changes.
  std::optional<uint32_t> part{};
  uint64_t ranges = 0;  ///< See client_api::Call::for_ranges().
};

struct ChangeQuery {
  KeySpan span{};          ///< Of a watch.
  std::string position{};  ///< Empty: a watch begins now, and a feed with its first copy.
  int64_t checkpoint_ns = 5 * env::kSecond;
  /// Otherwise an outage before the first event is a failure.
  bool waits_at_start = false;
  std::optional<FeedRoute> feed{};  ///< Otherwise the span is watched.
};

/// Blocks until a failure that waiting cannot cure, such as is_history_gone(). Delivers each change
/// once: it holds changes back until a position covers them, and resumes there on any node.
client_api::Failure read_changes(client::Client& client, env::Environment& env, ChangeQuery query,
                                 ChangeConsumer& consumer);

}  // namespace multiraft::backup
