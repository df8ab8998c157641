#pragma once
// What a continuous backup contains, and which of its points can be restored.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "continuous/layout.h"
#include "storage/storage.h"

namespace multiraft::continuous {

/// A base or a set of groups.
struct SavedArchive {
  /// Ok if its manifest can be read, and all files of the manifest exist.
  Status state{};
  bool has_manifest = false;  ///< Otherwise it is still being saved, or was interrupted.
  uint64_t taken_ms = 0;
  uint64_t bytes = 0;
  std::vector<GroupId> missing{};  ///< The explicit groups and stores that were unavailable.
};

struct Segment {
  Result<SegmentStart> start;
  /// The change files that exist, by their numbers.
  std::vector<Point> changes{};
  /// The highest number that is known to have been written, also from later segments.
  uint64_t written = 0;
  /// The files 1 to this number exist.
  uint64_t unbroken = 0;
  bool is_marked_saved = false;  ///< Its own base was finished, and is not obsolete.
  bool has_base = false;         ///< Its own base is complete.
  /// Ok if it has a base, or if its previous point can be restored.
  Status foundation{};
  /// Its chain has no base yet, or not any more, so a failed `foundation` is no damage.
  bool lacks_any_base = false;
};

/// The files that make up one point.
struct RestorePlan {
  Point point{};
  RunId base{};
  uint64_t base_ms = 0;
  std::string position{};        ///< Where the first of `changes` begins.
  std::vector<Point> changes{};  ///< In the order in which they apply.
  /// If this is set, the registry and the explicit groups come from there instead of the base.
  std::optional<RunId> groups{};
  /// Each of them was saved at a moment of its own between these two.
  uint64_t groups_from_ms = 0;
  uint64_t groups_until_ms = 0;
  std::vector<GroupId> missing{};  ///< The groups that it lacks.

  /// See backup::Source::edition().
  uint64_t edition() const;
};

/// Restore points that follow each other without a long pause.
struct Period {
  uint64_t first_ms = 0;
  uint64_t last_ms = 0;
  uint64_t points = 0;
  uint64_t next_due_ms = 0;  ///< A follower that runs has saved another point by this time.
};

/// Nothing if the location has no identity file.
Result<std::optional<Identity>> read_identity(storage::Storage& storage);
/// True if a follower has written to the location.
Result<bool> is_continuous(storage::Storage& storage);

/// A view of a location, made from its listings and small files. A follower may write meanwhile.
class Catalog {
 public:
  /// Fails only if the storage does, or if the key is wrong. Damage is recorded.
  static Result<Catalog> load(storage::Storage& storage);

  const std::map<RunId, Segment>& segments() const { return segments_; }
  const std::map<RunId, SavedArchive>& bases() const { return bases_; }
  const std::map<RunId, SavedArchive>& group_sets() const { return group_sets_; }

  /// Ok if all files for this point exist. For number 0: if later points can build on it.
  Status check_chain(const Point& point) const;
  /// All points whose files exist, by time.
  std::vector<Point> restore_points() const;
  std::vector<Period> periods() const;
  /// The point that was written last, whether or not it can be restored.
  std::optional<Point> tip() const;
  /// Files that are missing or damaged, as far as listings show it.
  std::vector<Status> problems() const;

  /// Chooses the last point at or before `at_ms`, and fails rather than take an earlier one in
  /// place of one whose files are incomplete. Without a time it chooses the newest of
  /// restore_points().
  Result<RestorePlan> plan(std::optional<uint64_t> at_ms) const;
  /// For a point that passes check_chain(). The groups are the newest that ended by `groups_by_ms`.
  RestorePlan plan_for(const Point& point, uint64_t groups_by_ms) const;
  /// Finds that plan, or one that the point had before newer archives were finished, by its
  /// edition.
  std::optional<RestorePlan> find_plan(const Point& point, uint64_t groups_by_ms,
                                       absl::FunctionRef<bool(uint64_t edition)> is_wanted) const;

 private:
  explicit Catalog(storage::Storage& storage) : storage_(&storage) {}
  void link(const RunId& id, Segment& segment);
  /// Fails if a point after `chosen` and not after `at_ms` may have been written.
  Status check_nothing_later(const std::optional<Point>& chosen, uint64_t at_ms) const;
  /// Leads past so many complete bases. Nothing if the files before them are gone.
  std::optional<RestorePlan> plan_past(size_t bases, const Point& point,
                                       uint64_t groups_by_ms) const;
  /// For a base that is not complete.
  Status missing_base(const RunId& base) const;
  Status missing_file(const RunId& segment, uint64_t number) const;

  storage::Storage* storage_;
  std::map<RunId, Segment> segments_;
  std::map<RunId, SavedArchive> bases_;
  std::map<RunId, SavedArchive> group_sets_;
};

/// The last point of a segment that exists.
Point last_point(const RunId& id, const Segment& segment);

}  // namespace multiraft::continuous
