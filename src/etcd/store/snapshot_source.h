#pragma once
// The bytes of a store's snapshot, without the checksum at their end.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "etcd/store/store.h"
#include "multiraft/state_machine.h"

namespace multiraft::etcd {

/// Reads one state of the store on the pool, piece by piece. It belongs to the store's worker, and
/// must be destroyed before the store is closed.
class SnapshotSource {
 public:
  struct Piece {
    std::string bytes;
    bool is_last = false;
    uint64_t remaining_bytes = 0;  ///< After this piece; 0 if that is not known.
  };

  /// Uses the format in the store's settings. `on_ready` is never called from within a method.
  static Result<std::unique_ptr<SnapshotSource>> open(Store& store, StateMachine& state,
                                                      std::function<void()> on_ready);
  virtual ~SnapshotSource() = default;

  /// If it returns no piece, `on_ready` says when to call it again.
  virtual Result<std::optional<Piece>> next() = 0;
};

}  // namespace multiraft::etcd
