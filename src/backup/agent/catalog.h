#pragma once
// What a continuous backup contains, and which of its points can be restored.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/agent/layout.h"
#include "backup/archive.h"
#include "backup/storage/storage.h"

namespace multiraft::agent {

/// While nothing changes, an agent adds a point after about the first time, and at most the
/// second.
inline constexpr uint64_t kIdleRefreshMs = 15'000;
inline constexpr uint64_t kIdlePauseMs = 35'000;
/// While keys change, a longer pause between two points is a gap. It allows for an election.
constexpr uint64_t usual_pause_ms(uint64_t every_ms) { return 2 * every_ms + 5'000; }

/// A base or a set of groups.
struct SavedArchive {
  /// Ok if its manifest can be read, and none of its ranges is missing or known to be damaged.
  Status state{};
  bool has_manifest = false;  ///< Otherwise it is still being saved, or was interrupted.
  uint64_t taken_ms = 0;
  uint64_t bytes = 0;
  std::vector<GroupId> missing{};  ///< The explicit groups and stores that it has left out.
  std::vector<backup::ArchiveFile> groups{};  ///< The files of explicit groups and stores.
  /// The groups of which it has only the revision, also because their files are lost.
  std::vector<backup::UnchangedGroup> unchanged{};
  std::vector<Status> losses{};  ///< Of the registry and of groups. The other files remain usable.
  bool lacks_registry = false;
  uint64_t era = 0;  ///< That of the last segment before it.
  size_t files = 0;  ///< In its listing.
  std::vector<GroupId>
      copied{};             ///< The groups whose files its manifest names, even if they are lost.
  bool is_interim = false;  ///< See kInterimFile.
  std::string epoch{};      ///< See backup::Archive::epoch.
  std::string history{};    ///< Empty if that is in doubt.

  /// The groups that the cluster had when the archive was begun.
  std::set<GroupId> known_groups() const;
};

struct Segment {
  Result<SegmentStart> start;
  /// The change files that exist, by their numbers.
  std::vector<Point> changes{};
  /// The highest number that is known to have been written, also from later segments.
  uint64_t written = 0;
  /// The files 1 to this number exist, and none of them is known to be damaged.
  uint64_t unbroken = 0;
  Status damage{};  ///< Of the file after those, if it exists.
  /// Rises whenever the cluster's clock has gone back. Times order the points of one era.
  uint64_t era = 0;
  size_t files = 0;                 ///< In its listing.
  bool is_marked_saved = false;     ///< Its own base was finished, and is not obsolete.
  bool is_marked_last = false;      ///< See kLastFile.
  bool has_base = false;            ///< Its own base is complete.
  std::set<uint64_t> after_gaps{};  ///< The numbers of points; see kGapPrefix.
  /// Ok if it has a base, or if its previous point can be restored.
  Status foundation{};
  /// Its chain has no base yet, or not any more, so a failed `foundation` is no damage.
  bool lacks_any_base = false;
  std::string history{};  ///< See History::name.
  /// A cluster has written it while the location belonged to another one in the same epoch.
  bool is_fork = false;
};

/// The restore points of one cluster, as opposed to those of its copies.
struct History {
  std::string name;  ///< Its first epoch. A fork has a name like "1-fork-0a1b2c3d".
  uint64_t first_ms = 0;
  uint64_t last_ms = 0;
  uint64_t points = 0;
  bool is_fork = false;
};

/// Where a restore finds an explicit group or a store.
struct GroupCopy {
  std::string directory;
  backup::ArchiveFile file;
  uint64_t current_ms = 0;     ///< It has all writes before this time.
  std::string confirmed_in{};  ///< The later set that has found it unchanged; or empty.
  bool is_outdated = false;    ///< A set refers to a later copy, which is lost.
};

/// The files that make up one point.
struct RestorePlan {
  Point point{};
  RunId base{};
  uint64_t base_ms = 0;
  uint64_t from = 0;             ///< The ChangeFileHeader::from of the first of `changes`.
  std::vector<Point> changes{};  ///< In the order in which they apply.
  /// If this is set, the registry with the users comes from this set instead of the base.
  std::optional<RunId> groups{};
  uint64_t users_ms = 0;                  ///< Like GroupCopy::current_ms; 0 if it is lost.
  std::map<GroupId, GroupCopy> copies{};  ///< The newest one of each group in that registry.
  /// The registry and each group are restored as of a moment of their own between these two.
  uint64_t groups_from_ms = 0;
  uint64_t groups_until_ms = 0;
  std::vector<GroupId> missing{};  ///< The groups of which there is no copy.
  /// The cluster's clock has shown the requested time twice, and this is the earlier state.
  bool is_ambiguous = false;
  std::string epoch{};  ///< Of the cluster at the point.

  /// The base or the set with the registry.
  std::string registry_directory() const;
  /// The directories of all bases and sets that it relies on.
  std::set<std::string> archives() const;
  /// See backup::Source::edition().
  uint64_t edition() const;
};

/// Restore points that follow each other without a long pause, and without a lost point.
struct Period {
  uint64_t first_ms = 0;
  uint64_t last_ms = 0;
  uint64_t points = 0;
  uint64_t next_due_ms = 0;  ///< An agent that runs has saved another point by this time.
  Point first{};
  Point last{};
};

/// Nothing if the location has no identity file.
Result<std::optional<Identity>> read_identity(storage::Storage& storage);
/// True if an agent has written to the location.
Result<bool> is_continuous(storage::Storage& storage);

/// Makes each later catalog read this file, and treat it as missing if it is still damaged. Does
/// nothing if the location cannot be written.
void mark_suspect(storage::Storage& storage, const std::string& path);
/// The highest sequence number of the location's directories.
Result<uint64_t> read_last_sequence(storage::Storage& storage);
Result<std::vector<RunId>> list_segments(storage::Storage& storage);
/// The change files of a segment, in their order.
Result<std::vector<Point>> list_points(storage::Storage& storage, const RunId& segment);
/// Only their files and their histories, which is cheaper than a catalog. `adopted` is
/// Identity::epoch.
Result<std::map<RunId, Segment>> load_segments(storage::Storage& storage,
                                               const std::string& adopted);

/// A view of a location, made from its listings and small files. An agent may write meanwhile.
/// Restore points, periods, the tip and the choice of a plan cover only the selected history, which
/// at first is the adopted one.
class Catalog {
 public:
  /// Fails only if the storage does, or if the key is wrong. Damage is recorded. The files
  /// `suspects` count as marked, for a process that may not write. With `env`, it reads several
  /// bases and sets at once.
  static Result<Catalog> load(storage::Storage& storage, const std::set<std::string>& suspects = {},
                              env::Environment* env = nullptr);

  const std::map<RunId, Segment>& segments() const { return segments_; }
  const std::map<RunId, SavedArchive>& bases() const { return bases_; }
  const std::map<RunId, SavedArchive>& group_sets() const { return group_sets_; }

  /// Those that have restore points, in the order in which they began.
  std::vector<History> histories() const;
  /// The one that the location's agent continues. Empty if the files do not show that.
  std::string adopted_history() const { return is_disputed_ ? "" : adopted_; }
  const std::string& selected_history() const { return selected_; }
  /// Takes the name of a history, or any of its epochs. kNotFound if the location has neither.
  Status select(const std::string& epoch);
  bool has_explicit_selection() const { return has_explicit_selection_; }
  /// The epoch of the cluster at this point. Its segment must exist.
  std::string epoch_of(const Point& point) const;
  /// The restore points of all histories, in the order of their segments.
  std::vector<Point> all_points() const;

  /// Ok if all files for this point exist. For number 0: if later points can build on it.
  Status check_chain(const Point& point) const;
  /// True if `a` has an earlier state than `b`. Their segments must exist.
  bool is_before(const Point& a, const Point& b) const;
  /// All points whose files exist, from the earliest state to the latest. Their times fall where
  /// the cluster's clock has gone back.
  std::vector<Point> restore_points() const;
  std::vector<Period> periods() const;
  /// The point that was written last, whether or not it can be restored. Nothing if it is not known
  /// which history to continue.
  std::optional<Point> tip() const;
  /// Files that are missing or damaged, as far as listings and an earlier `verify` show it.
  std::vector<Status> problems() const;

  /// Chooses the last point at or before `at_ms`, and fails rather than take an earlier one in
  /// place of one whose files are incomplete. Without a time it chooses the newest of
  /// restore_points(). If the cluster's clock has shown `at_ms` twice, the first time counts.
  Result<RestorePlan> plan(std::optional<uint64_t> at_ms) const;
  /// The latest restore point that has exactly this time.
  std::optional<Point> find_point(uint64_t time_ms) const;
  /// For a point that passes check_chain(). The groups are the newest that ended by `groups_by_ms`.
  RestorePlan plan_for(const Point& point, uint64_t groups_by_ms) const;
  /// Finds that plan, or one that the point had before newer archives were finished, by its
  /// edition.
  std::optional<RestorePlan> find_plan(const Point& point, uint64_t groups_by_ms,
                                       absl::FunctionRef<bool(uint64_t edition)> is_wanted) const;
  /// The directories of the bases and sets from which this point and all later moments can take
  /// their groups, apart from later bases. For a point that passes check_chain().
  std::set<std::string> archives_since(const Point& oldest) const;

 private:
  explicit Catalog(storage::Storage& storage) : storage_(&storage) {}
  void link(const RunId& id, Segment& segment);
  void sort_into_histories(const Identity* identity);
  void count_eras(const std::string& history);
  bool is_selected(const Segment& segment) const { return segment.history == selected_; }
  /// True if points are lost between two neighbors among the restore points, in these segments.
  bool has_loss_between(const RunId& earlier, const RunId& later) const;
  /// The last of `points` that is not after the first moment at which the clock showed `at_ms`.
  std::optional<Point> choose(const std::vector<Point>& points, uint64_t at_ms) const;
  /// Fails if a point after `chosen` and not after `at_ms` may have been written.
  Status check_nothing_later(const std::optional<Point>& chosen, std::optional<uint64_t> at_ms,
                             bool is_ambiguous) const;
  /// Leads past so many complete bases, and leaves the groups open. Nothing if the files before
  /// those bases are gone.
  std::optional<RestorePlan> plan_keys(size_t bases, const Point& point) const;
  bool has_ended_by(const SavedArchive& set, const Point& point, uint64_t by_ms) const;
  /// Takes each group from the newest of the plan's base, and of the sets and the earlier bases
  /// that `is_eligible` accepts.
  void plan_groups(RestorePlan& plan,
                   absl::FunctionRef<bool(const RunId&, const SavedArchive&)> is_eligible) const;
  /// For a base that is not complete.
  Status missing_base(const RunId& base) const;
  Status missing_file(const RunId& segment, uint64_t number) const;

  storage::Storage* storage_;
  std::map<RunId, Segment> segments_;
  std::map<RunId, SavedArchive> bases_;
  std::map<RunId, SavedArchive> group_sets_;
  std::string adopted_;
  std::string selected_;
  bool is_disputed_ = false;
  bool has_explicit_selection_ = false;
};

/// The history that the last segment with a lineage continues, for a location without an identity.
std::string last_history(const std::map<RunId, Segment>& segments);
/// The last point of a segment that exists.
Point last_point(const RunId& id, const Segment& segment);

}  // namespace multiraft::agent
