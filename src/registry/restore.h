#pragma once
// What the registry records about restores of backups (docs/adr/0052-recorded-restores.md).

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/types.h"

namespace multiraft::registry {

inline constexpr size_t kRestoresKeptMax = 64;
/// The number of a run is also the revision floor of its pieces (kv::Load). The following number
/// seals the groups at its end, so the next run is at least this much higher.
inline constexpr uint64_t kRestoreRunStep = 2;
inline constexpr uint64_t kRestoreRunMax = (uint64_t{1} << 61) - kRestoreRunStep;

/// The keys [start, end) of the sharded keyspace. An empty `end` is the end of the keyspace.
struct RestoreSpan {
  std::string start;
  std::string end;

  static constexpr size_t kEncodedBytesMin = 8;
  friend bool operator==(const RestoreSpan&, const RestoreSpan&) = default;
};

/// The keys that a partial restore loads.
struct RestoreScope {
  static constexpr size_t kEncodedBytesMax = size_t{128} << 10;

  std::vector<GroupId> groups = {};  ///< Explicit groups and stores, ascending.
  std::vector<RestoreSpan> spans = {};
  friend bool operator==(const RestoreScope&, const RestoreScope&) = default;
};

/// Identifies what is restored. Runs with equal sources load the same rows in the same order.
struct RestoreSource {
  ClusterId cluster = {};  ///< The cluster that was saved.
  uint64_t taken_ms = 0;
  uint64_t part = 0;  ///< A checksum of the scope, or 0 for a full restore.
  friend bool operator==(const RestoreSource&, const RestoreSource&) = default;
};

/// The source of a restore whose record a recovery has lost (UpdateRestore::Action::kAdopt).
inline constexpr RestoreSource kUnknownSource{{}, 0, UINT64_MAX};

/// Everything before this position is loaded. File 0 is the registry, which stands for the
/// preparations: groups, rules and range boundaries.
struct RestorePosition {
  uint64_t file = 0;  ///< An index into the manifest of the backup.
  uint64_t row = 0;   ///< Counts the keys of that file.
  friend auto operator<=>(const RestorePosition&, const RestorePosition&) = default;
};

enum class RestoreState : uint8_t { kUnfinished, kFinished, kAbandoned };
constexpr RestoreState last_of(RestoreState) { return RestoreState::kAbandoned; }

struct RestoreRecord {
  uint64_t first_run = 0;
  uint64_t run = 0;  ///< Only this run may advance or finish the restore.
  RestoreState state = RestoreState::kUnfinished;
  RestoreSource source = {};
  RestoreScope scope = {};  ///< Empty for a full restore, and after the end.
  RestorePosition position = {};
  uint64_t files = 0;  ///< The number of files in the backup.
  uint64_t started_ms = 0;

  bool is_full() const { return source.part == 0; }
  /// True if only the marks in the groups say which keys this unfinished restore has closed.
  bool is_adopted() const { return state == RestoreState::kUnfinished && source == kUnknownSource; }
  /// True if the restore loads any of the keys [start, end) of this group or range.
  bool covers(GroupId group, std::string_view start, std::string_view end) const;
  /// The same for the sharded keyspace.
  bool covers_keys(std::string_view start, std::string_view end) const;

  static constexpr size_t kEncodedBytesMin = 81;
  friend bool operator==(const RestoreRecord&, const RestoreRecord&) = default;
};

/// Oldest first. Only the last one can be unfinished.
using Restores = std::vector<RestoreRecord>;

/// The registry command for every step of a restore. Retrying a step changes nothing.
struct UpdateRestore {
  /// kAdopt records a run that has closed keys and that the registry lacks, so that an operator
  /// sees it and can abandon it. The beginning of any restore replaces that record.
  ///
  /// kReservePorts adds to the former ports of stores. It belongs to no run, because the restore of
  /// a single store has no record.
  enum class Action : uint8_t {
    kBegin,
    kResume,
    kAdvance,
    kFinish,
    kAbandon,
    kAdopt,
    kReservePorts,
  };
  Action action = Action::kBegin;
  uint64_t run = 0;
  /// For kBegin and kResume: the run of the last record that the caller has seen, or 0. If there is
  /// a later one, the caller has decided on outdated facts and is refused.
  uint64_t previous_run = 0;
  RestoreSource source = {};      ///< For kBegin and kResume.
  RestoreScope scope = {};        ///< For kBegin.
  uint64_t files = 0;             ///< For kBegin.
  RestorePosition position = {};  ///< For kAdvance.
  uint64_t now_ms = 0;
  std::vector<uint32_t> ports = {};  ///< For kReservePorts.
  friend bool operator==(const UpdateRestore&, const UpdateRestore&) = default;
};
constexpr UpdateRestore::Action last_of(UpdateRestore::Action) {
  return UpdateRestore::Action::kReservePorts;
}

/// For people: says that this restore is unfinished, and how far it has come.
std::string summary_of(const RestoreRecord& restore);
/// The same, followed by what to do about it.
std::string explain(const RestoreRecord& restore);
/// Checks what later code relies on, for records from a snapshot.
bool are_valid(const Restores& restores);

template <class Io, MaybeConst<RestoreSpan> T>
void fields(Io& io, T& span) {
  io(span.start, span.end);
}
template <class Io, MaybeConst<RestoreScope> T>
void fields(Io& io, T& scope) {
  io(scope.groups, scope.spans);
}
template <class Io, MaybeConst<RestoreSource> T>
void fields(Io& io, T& source) {
  io(source.cluster, source.taken_ms, source.part);
}
template <class Io, MaybeConst<RestoreRecord> T>
void fields(Io& io, T& r) {
  io(r.first_run, r.run, r.state, r.source, r.scope, r.files, r.position.file, r.position.row,
     r.started_ms);
}
template <class Io, MaybeConst<UpdateRestore> T>
void fields(Io& io, T& c) {
  io(c.action, c.run, c.previous_run, c.source, c.scope, c.files, c.position.file, c.position.row,
     c.now_ms);
  if (c.action == UpdateRestore::Action::kReservePorts) io(c.ports);
}

}  // namespace multiraft::registry
