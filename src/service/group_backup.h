#pragma once
// The state of a group on its way to a client that asked for a backup.

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "base/lifetime.h"
#include "base/task.h"
#include "env/blocking_pool.h"
#include "env/executor.h"
#include "multiraft/state_machine.h"

namespace multiraft::service {

/// Reads the state on the pool, one piece ahead of what the client has taken: a client that does
/// not read costs one piece of memory, and the old versions of keys that the engine keeps for it.
/// On the worker's thread.
class GroupBackup {
 public:
  enum class State : uint8_t {
    kWaiting,  ///< Nothing yet: `wake` says when.
    kPiece,
    kEnd,     ///< The state was complete with the last piece.
    kFailed,  ///< It cannot be read to its end.
  };

  /// `wake` comes as a task of its own on `executor`, which is this thread's, as long as this
  /// exists. `place` is held as long as well.
  GroupBackup(std::unique_ptr<SnapshotReader> reader, env::BlockingPool& pool,
              env::Executor& executor, Task wake, std::shared_ptr<const void> place);

  /// A piece is some 256 KiB, or one large value.
  State next(std::string& piece);

 private:
  /// Belongs to the pool's thread while it reads, else to the worker's.
  struct Reading {
    std::unique_ptr<SnapshotReader> reader;
    Status status;
    std::string piece;
  };

  void read_ahead();

  const std::shared_ptr<Reading> reading_ = std::make_shared<Reading>();
  env::BlockingPool& pool_;
  env::Executor& executor_;
  Task wake_;
  const std::shared_ptr<const void> place_;
  bool is_read_ = false;  ///< The next piece is here.
  Lifetime lifetime_;
};

}  // namespace multiraft::service
