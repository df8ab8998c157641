#pragma once
// Identifies the history of a cluster (docs/adr/0072-epochs.md). A copy of a cluster has the id of
// its original, but from the moment at which the copy is recognized, it has another epoch.

#include <cstdint>
#include <string>

#include "base/field_codec.h"

namespace multiraft::registry {

enum class EpochCause : uint8_t {
  kFirst,
  kCopy,     ///< The nodes have started from copied or rewound directories.
  kRestore,  ///< A full restore has finished.
};
constexpr EpochCause last_of(EpochCause) { return EpochCause::kRestore; }

struct Epoch {
  uint32_t number = 1;
  uint32_t id = 0;          ///< Tells apart the epochs that two copies have begun.
  std::string parent = {};  ///< The text() of the epoch before. Empty for the first.
  uint64_t began_ms = 0;    ///< 0 for the first.
  EpochCause cause = EpochCause::kFirst;

  /// "1" for the first epoch, and then like "2-0a1b2c3d".
  std::string text() const;
  /// True if commands can have produced it.
  bool is_valid() const;
  friend bool operator==(const Epoch&, const Epoch&) = default;
};

/// Begins an epoch if the cluster is still in `previous`. If its epoch already follows `previous`,
/// the command succeeds and changes nothing, so several nodes may propose it. Otherwise kConflict.
struct BeginEpoch {
  std::string previous;
  uint32_t id = 0;  ///< Random.
  EpochCause cause = EpochCause::kCopy;
  uint64_t now_ms = 0;
  friend bool operator==(const BeginEpoch&, const BeginEpoch&) = default;
};

template <class Io, MaybeConst<Epoch> T>
void fields(Io& io, T& epoch) {
  io(epoch.number, epoch.id, epoch.parent, epoch.began_ms, epoch.cause);
}

}  // namespace multiraft::registry
