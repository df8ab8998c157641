#pragma once
// At which times each range of one tablet has rows in the expiry index.
//
// The index is sorted by time, and all ranges of a tablet share it. If each of them walked over it,
// expiry would cost ranges times keys. So it is read once, a little ahead of the clock, and each
// range learns at which times it has rows. It then seeks only to those.
//
//   time ------------------------------------------>
//   range [a, m)    x    x x        |
//   range [m, z)      x       x x   |         x  x      not read yet
//                                frontier    next

#include <absl/container/btree_map.h>

#include <atomic>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft::kv {

inline constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();

/// Milliseconds from `from` on, before `until`.
struct TimeSpan {
  uint64_t from = 0;
  uint64_t until = 0;
  friend bool operator==(const TimeSpan&, const TimeSpan&) = default;
};

/// A place in the index.
struct IndexPlace {
  uint64_t at = kNever;
  std::string key{};
};

/// Limits the time spans of all tablets of a node. Beyond the limit spans grow instead of their
/// number, which makes searches slower but not wrong.
struct TimeSpanBudget {
  const size_t spans_max;
  std::atomic<size_t> spans = 0;
};

/// A range is named by its keys [start, end); an empty `end` is the end of the keyspace. Times are
/// a superset: rows may be gone. Not thread-safe. One scan or search at a time; the other calls may
/// come in between their steps.
class TabletTimes {
 public:
  explicit TabletTimes(TimeSpanBudget& budget) : budget_(budget) {}
  ~TabletTimes();
  TabletTimes(const TabletTimes&) = delete;
  TabletTimes& operator=(const TabletTimes&) = delete;

  /// From now on the times of this range are kept. A part of a known range inherits its times; any
  /// other may have rows at all times before the frontier.
  void own(const std::string& start, const std::string& end);
  /// The range has left the tablet.
  void disown(const std::string& start, const std::string& end);
  /// A row was committed, or a scan has found it. False if it lies before the frontier and belongs
  /// to no range.
  bool note(uint64_t at, std::string_view key);

  /// If the frontier is not beyond `now`, moves it to `horizon`. The caller must note() the rows of
  /// the returned times, reading after this call, and then call end_scan().
  std::optional<TimeSpan> begin_scan(uint64_t now, uint64_t horizon);
  /// All rows before this time were noted.
  void end_scan(uint64_t reached);

  /// Returns a place before which the range has no rows, among those of the same time.
  IndexPlace begin_search(const std::string& start, const std::string& end);
  /// The first times of the searched range that are not before `time`.
  std::optional<TimeSpan> span_from(uint64_t time) const;
  /// A read that began after begin_search() has found no row before `first`. Returns the earliest
  /// time at which the range may have one; kNever if there is none.
  uint64_t end_search(IndexPlace first);

 private:
  using Times = absl::btree_map<uint64_t, uint64_t>;  ///< Disjoint spans: until -> from.
  struct Range {
    std::string end;
    Times times{};
    IndexPlace head{};
  };
  using Ranges = std::map<std::string, Range, std::less<>>;

  Ranges::iterator range_of(std::string_view key);
  void cut(const std::string& key);
  Ranges::iterator erase(Ranges::iterator range);
  void add(uint64_t at, Times& times);

  TimeSpanBudget& budget_;
  Ranges ranges_;              ///< By their first key.
  uint64_t frontier_ = 0;      ///< The times of all earlier rows are in `ranges_`.
  uint64_t next_ = 0;          ///< No row lies between the frontier and this time.
  Range* searched_ = nullptr;  ///< Null also if its borders have changed during the search.
  uint64_t noted_ = kNever;    ///< The earliest time that it got during the search.
};

}  // namespace multiraft::kv
