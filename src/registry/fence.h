#pragma once
// What the registry records about write fences (docs/adr/0073-write-fences.md). The ranges enforce
// a fence; its record says what they should enforce, and lets an operator find it after a crash.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"
#include "base/span.h"

namespace multiraft::registry {

inline constexpr size_t kFencesMax = 16;
inline constexpr size_t kFenceNoteBytesMax = 2048;
inline constexpr size_t kFormerHoldersMax = 64;
/// Holds the fences during which a recovery has run, because that may have lost their writes.
inline constexpr std::string_view kRecoveryHolder = "recovery";
/// Holds the fences around keys that have lost their last copy. The ranges do not know these
/// fences, because restores and backups must pass them; service/loss_gate.h enforces them.
inline constexpr std::string_view kLossHolder = "lost-keys";
inline constexpr size_t kLossFencesMax = 1024;

/// The phase of a fence only rises.
enum class FencePhase : uint8_t {
  kWrites,   ///< Other clients can only read.
  kAll,      ///< The holder is changing the keys, so other clients cannot read them either.
  kLifting,  ///< The ranges are being opened.
};
constexpr FencePhase last_of(FencePhase) { return FencePhase::kLifting; }

struct FenceRecord {
  uint64_t id = 0;     ///< Its first token.
  uint64_t token = 0;  ///< Each holder gets one that is above all earlier tokens of all fences.
  std::string start = {};
  std::string end = {};     ///< Empty: the end of the keyspace.
  std::string holder = {};  ///< Chosen at random by one run of a command.
  FencePhase phase = FencePhase::kWrites;
  bool is_enforced = false;  ///< Every range has been found to enforce this token and phase.
  std::string note = {};     ///< For operators. It has no control characters but line feeds.
  uint64_t created_ms = 0;

  /// Such a fence never changes. It is removed, or replaced by others with new ids.
  bool is_loss() const { return holder == kLossHolder; }
  /// An empty `behind` is the end of the keyspace.
  bool overlaps(std::string_view first, std::string_view behind) const {
    return span_of(*this).meets({first, behind});
  }

  static constexpr size_t kEncodedBytesMin = 42;
  friend bool operator==(const FenceRecord&, const FenceRecord&) = default;
};

struct FenceTable {
  /// Oldest first. Two of them overlap only if exactly one is around lost keys.
  std::vector<FenceRecord> fences = {};
  /// Tokens follow the clock, so they also exceed those of a registry that was lost.
  uint64_t last_token = 0;
  /// The latest holders that have lost or lifted a fence. Their delayed commands are refused.
  std::vector<std::string> former_holders = {};

  /// These return null if there is none.
  const FenceRecord* find(uint64_t id) const;
  const FenceRecord* held_by(std::string_view holder) const;
  size_t loss_count() const;
  /// Fences the lost keys [start, end), together with the lost keys next to them.
  void close_lost_keys(std::string start, std::string end, uint64_t lost_ms);
  /// Opens the lost keys in [start, end), unless they were lost no later than `saved_ms`.
  void open_lost_keys(const std::string& start, const std::string& end, uint64_t saved_ms);
  /// True if commands can have produced it.
  bool is_valid() const;
  friend bool operator==(const FenceTable&, const FenceTable&) = default;
};

/// Every step of a fence. Retrying a step changes nothing. kFenceTakenOver: the holder does not
/// have the fence any more.
struct UpdateFence {
  enum class Action : uint8_t {
    /// Takes the span, the holder and the note. held_by() then finds the fence. kFenceOverlaps: so
    /// does another fence, or an unfinished restore.
    kCreate,
    /// Raises the phase, replaces the note, or gives the fence of `replaces` to the holder.
    kChange,
    /// Sets FenceRecord::is_enforced, if the fence still has this holder and phase. In the phase
    /// kWrites, that requests a restore point from every backup agent.
    kConfirm,
    /// Deletes the record of a fence in the phase kLifting, or accepts the loss of its keys.
    /// Succeeds if there is no such record.
    kRemove,
  };
  Action action = Action::kCreate;
  uint64_t id = 0;
  std::string start = {};
  std::string end = {};
  std::string holder = {};  ///< Follows the rules for the names of feeds.
  std::string replaces = {};
  FencePhase phase = FencePhase::kWrites;
  std::optional<std::string> note = {};
  uint64_t now_ms = 0;
  friend bool operator==(const UpdateFence&, const UpdateFence&) = default;
};
constexpr UpdateFence::Action last_of(UpdateFence::Action) { return UpdateFence::Action::kRemove; }

/// Explains why no registry can accept the command. Empty if one can.
std::string fault_of(const UpdateFence& update);

template <class Io, MaybeConst<FenceRecord> T>
void fields(Io& io, T& f) {
  io(f.id, f.token, f.start, f.end, f.holder, f.phase, f.is_enforced, f.note, f.created_ms);
}
template <class Io, MaybeConst<FenceTable> T>
void fields(Io& io, T& table) {
  io(table.fences, table.last_token, table.former_holders);
}
template <class Io, MaybeConst<UpdateFence> T>
void fields(Io& io, T& c) {
  io(c.action, c.id, c.start, c.end, c.holder, c.replaces, c.phase, c.note, c.now_ms);
}

}  // namespace multiraft::registry
