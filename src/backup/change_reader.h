#pragma once
// Reads a watch with checkpoints, through any failures of nodes.

#include <cstdint>
#include <span>
#include <string>

#include "backup/failure.h"
#include "backup/key_span.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace boost::json {
class value;
}

namespace multiraft::backup {

struct KeyChange {
  std::string key;
  std::string value{};
  bool is_delete = false;
  std::string etag{};
  std::string expires_at{};  ///< RFC 3339; empty: never.

  /// From an item of a listing, or the data of an event. The key is empty if that is neither.
  static KeyChange from(const boost::json::value& item, bool is_delete);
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
  /// The reader has begun to wait for the cluster.
  virtual void note_outage(const Failure& failure) = 0;
};

struct ChangeQuery {
  KeySpan span;
  std::string position{};  ///< Empty: from now on.
  int64_t checkpoint_ns = 5 * env::kSecond;
  /// Otherwise an outage before the first event is a failure.
  bool waits_at_start = false;
  bool is_backup = false;  ///< It claims the share that the cluster keeps for backups.
};

/// Blocks until a failure that waiting cannot cure, such as is_history_gone(). Delivers each change
/// once: it holds changes back until a position covers them, and resumes there on any node.
Failure read_changes(client::Client& client, env::Environment& env, ChangeQuery query,
                     ChangeConsumer& consumer);

}  // namespace multiraft::backup
