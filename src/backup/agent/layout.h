#pragma once
// The names and the small files of a continuous backup (docs/formats/continuous-backup.md).

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "backup/agent/head.h"
#include "backup/archive.h"
#include "base/field_codec.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::agent {

inline const std::string kIdentityFile = "CONTINUOUS";
inline const std::string kBasesDirectory = "bases";
inline const std::string kGroupsDirectory = "groups";
inline const std::string kChangesDirectory = "changes";
inline const std::string kStartFile = "START";
/// An empty file in a segment, which tells a base that was lost from one that was never finished.
inline const std::string kSavedFile = "SAVED";
/// An empty file in a segment that a running agent has begun only for its last point.
inline const std::string kLastFile = "LAST";
/// Followed by the number of a change file, it names an empty file in a segment. The pause before
/// that point is a gap, however short it is, because keys have changed in it.
inline const std::string kGapPrefix = "GAP-";
/// An empty file in a set that was saved between two regular ones. Retention keeps only the newest.
inline const std::string kInterimFile = "INTERIM";
/// Ends the name of an empty file beside one that `verify` has found damaged. It is only a reason
/// to read that file, so it does no harm once the file has been repaired.
inline const std::string kSuspectSuffix = ".suspect";
/// A position takes at most 32 MiB.
inline constexpr size_t kSmallFileBytesMax = size_t{33} << 20;

/// Names a directory that only one process ever writes: a segment, a base or a set of groups.
struct RunId {
  uint64_t time_ms = 0;  ///< A label from the cluster's clock.
  uint32_t nonce = 0;
  /// Above that of all directories that the location had before. 0 if 0.4.0 has written it.
  uint64_t sequence = 0;

  /// "0000000007-20310131T120000.000Z-0a1b2c3d", without the first part for the sequence 0.
  std::string text() const;
  static std::optional<RunId> parse(std::string_view text);
  friend bool operator==(const RunId&, const RunId&) = default;
  /// The order in which the directories were begun.
  friend std::strong_ordering operator<=>(const RunId& a, const RunId& b) {
    return std::tie(a.sequence, a.time_ms, a.nonce) <=> std::tie(b.sequence, b.time_ms, b.nonce);
  }
};

/// The state of the keyspace after the change files 1 to `number` of a segment. Number 0 is the
/// state at the segment's start.
struct Point {
  RunId segment{};
  uint64_t number = 0;
  uint64_t time_ms = 0;

  /// The path of its change file, or of the START file for number 0.
  std::string path() const;
  /// From the name of a change file.
  static std::optional<Point> parse(const RunId& segment, std::string_view file_name);
  friend bool operator==(const Point&, const Point&) = default;
};

std::string segment_directory(const RunId& segment);
std::string base_directory(const RunId& base);
std::string groups_directory(const RunId& groups);

/// Says whose backup a location is.
struct Identity {
  ClusterId cluster;
  std::string name;  ///< Of the feed, and of the cluster's record of this backup.
  std::string id{};  ///< Random. Empty if 0.4.0 has written the file.
  /// The epoch that the location has begun with, or has adopted last. It names the history.
  std::string epoch = backup::kFirstEpoch;
  friend bool operator==(const Identity&, const Identity&) = default;
};

/// Says which history a segment belongs to. Agents write it from cluster version 7.
struct Lineage {
  static constexpr size_t kRivalsMax = 1'024;

  std::string epoch{};         ///< The cluster's.
  std::string history{};       ///< Identity::epoch. It differs from `epoch` after a full restore.
  std::string location_id{};   ///< Identity::id, which a copy of the location changes.
  Head follows{};              ///< The head before the segment was announced.
  std::vector<Mark> rivals{};  ///< The segments that its writer knows to be from other clusters.
  friend bool operator==(const Lineage&, const Lineage&) = default;
};

/// A segment has a base, a previous point, or both. All of its checkpoints were cut after the
/// snapshot of its base, and `previous` was cut before that.
struct SegmentStart {
  ClusterId cluster{};
  RunId id{};
  std::string position{};           ///< The first change file has the changes after it.
  std::optional<Point> previous{};  ///< Has the same position, and is in an earlier segment.
  std::optional<RunId> base{};      ///< Its keys are those at the time of `id`.
  uint64_t every_ms = 0;            ///< The interval of the checkpoints.
  uint64_t keep_ms = 0;             ///< The retention, for an agent that is not given one.
  std::optional<Lineage> lineage{};
  friend bool operator==(const SegmentStart&, const SegmentStart&) = default;
};

/// The sequence is stored only where it is not known from the name of the file.
template <class Io, MaybeConst<RunId> T>
void fields(Io& io, T& id) {
  io(id.time_ms, id.nonce);
}

template <class Io, MaybeConst<Point> T>
void fields(Io& io, T& point) {
  io(point.segment, point.number, point.time_ms);
}

std::string encode(const Identity& identity);
std::string encode(const SegmentStart& start);
/// These return kCorruption, or kUnsupported if a newer version has written the file.
Result<Identity> decode_identity(std::string_view bytes);
Result<SegmentStart> decode_start(std::string_view bytes);

/// Each file begins with eight bytes that name its kind, and its version.
inline constexpr size_t kPreambleBytes = 12;
std::string preamble(std::string_view magic, uint32_t version = 1);
/// Accepts only the first version.
Status check_preamble(std::string_view bytes, std::string_view magic);

}  // namespace multiraft::agent
