#pragma once
// Finds the versions that keys had at an old revision.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/mvcc/state.h"

namespace multiraft::mvcc {

/// Each version points to its predecessor, so walking back takes one lookup per later change. That
/// is slow for a key that changes often, but such a key has usually also changed close to the
/// revision. The finder therefore scans a window of the history around the revision, which serves
/// all keys at once. The window grows in proportion to the lookups so far, so a read costs a small
/// multiple of whichever method is cheaper.
class VersionFinder {
 public:
  VersionFinder(State& state, etcd_api::RequestedKeys span, int64_t revision)
      : state_(state), span_(span), revision_(revision), window_(revision) {}

  /// `newest` is after the revision. Keys must be of the span, and come in ascending order.
  Head find(std::string_view key, Position newest);

 private:
  struct Candidate {
    Position position{};
    /// The first change after the revision names it. Otherwise it is the newest version seen so
    /// far.
    bool is_certain = false;
  };
  struct Window {
    explicit Window(int64_t revision) : first(revision + 1), later{revision + 1, 0} {}

    int64_t first;  ///< All changes from this revision up to `later` have been seen.
    Position later;
    /// Rows can only be scanned forwards, so earlier changes are read in sections. An unfinished
    /// section starts at the revision `section`, and continues at `earlier`.
    int64_t section = 0;
    std::optional<Position> earlier;
    int64_t lookups = 0;
    std::map<std::string, Candidate, std::less<>> candidates;
    size_t bytes = 0;
    std::optional<std::string> end_key;  ///< Keys from this one on were dropped to save memory.
  };

  std::optional<Position> find_in_window(std::string_view key) const;
  void widen(std::string_view first_key, int64_t steps);
  /// Uses up `steps`. Returns where to continue, or nullopt if the scan is complete.
  std::optional<Position> scan(Position from, int64_t last, std::string_view first_key,
                               int64_t& steps);
  void note(const Version& change);

  State& state_;
  const etcd_api::RequestedKeys span_;
  const int64_t revision_;
  Window window_;
};

}  // namespace multiraft::mvcc
