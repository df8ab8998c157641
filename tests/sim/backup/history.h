#pragma once
// What really happened, and when: the judge compares restores with it.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "process.h"

namespace multiraft::backup_sim {

/// A span of the time that has really passed.
struct Window {
  int64_t from_ns = 0;
  int64_t until_ns = kNever;
};

/// All values that something has had. The first is T().
template <class T>
class History {
 public:
  const T& current() const { return versions_.back().second; }
  const T& at(uint64_t number) const { return versions_.at(number).second; }
  uint64_t last_number() const { return versions_.size() - 1; }
  int64_t written_ns(uint64_t number) const { return versions_.at(number).first; }
  /// The number of the version that was current at that moment.
  uint64_t number_at(int64_t moment_ns) const {
    const auto later = std::ranges::upper_bound(versions_, moment_ns, {}, &Version::first);
    return static_cast<uint64_t>(std::max(later, versions_.begin() + 1) - versions_.begin()) - 1;
  }
  void add(int64_t now_ns, T value) { versions_.emplace_back(now_ns, std::move(value)); }

  /// When `value` was current. Of several such times, it prefers one that overlaps `wanted`.
  std::optional<Window> lifetime_of(const T& value, const Window& wanted) const {
    std::optional<Window> found;
    int64_t until_ns = kNever;
    for (auto at = versions_.rbegin(); at != versions_.rend(); until_ns = at++->first) {
      if (at->second != value) continue;
      found = Window{at->first, until_ns};
      if (at->first <= wanted.until_ns && until_ns >= wanted.from_ns) break;
    }
    return found;
  }

 private:
  using Version = std::pair<int64_t, T>;

  std::vector<Version> versions_{1};
};

/// The clock that all nodes of a cluster share.
class ClusterClock {
 public:
  explicit ClusterClock(const Scheduler& scheduler) : scheduler_(scheduler) {}

  uint64_t now_ms() const {
    return static_cast<uint64_t>((kEpochNs + scheduler_.now_ns() + errors_.back().error_ns) /
                                 env::kMillisecond);
  }
  void set_error(int64_t error_ns) { errors_.push_back({scheduler_.now_ns(), error_ns}); }

  /// The first moment at which it has shown a time between these two.
  std::optional<int64_t> first_moment_within(uint64_t from_ms, uint64_t until_ms) const {
    for (size_t i = 0; i < errors_.size(); ++i) {
      const int64_t at_ns = std::max(moment_in(i, from_ms), errors_[i].since_ns);
      if (at_ns <= end_of(i) && at_ns < moment_in(i, until_ms + 1)) return at_ns;
    }
    return std::nullopt;
  }
  /// True if it has shown this time twice. A leap over the time counts as showing it if the leap is
  /// no longer than `pause_ns`, or if the clock was slow later, because it then looks like a pause.
  bool is_ambiguous(uint64_t time_ms, int64_t pause_ns) const {
    bool has_shown = false;
    bool has_passed = false;
    for (size_t i = 0; i < errors_.size(); ++i) {
      const bool begins_earlier = moment_in(i, time_ms + 1) > errors_[i].since_ns;
      if (begins_earlier && (has_shown || (has_passed && errors_[i].error_ns < 0))) return true;
      has_shown |= begins_earlier && moment_in(i, time_ms) <= end_of(i);
      has_shown |= !begins_earlier && !has_passed && i > 0 &&
                   errors_[i].error_ns - errors_[i - 1].error_ns <= pause_ns;
      has_passed |= !begins_earlier;
    }
    return false;
  }
  /// The last moment so far at which it has shown this time or an earlier one.
  int64_t last_moment_by(uint64_t time_ms) const {
    for (size_t i = errors_.size(); i-- > 0;) {
      const int64_t at_ns = moment_in(i, time_ms + 1);
      if (at_ns > errors_[i].since_ns) return std::min(at_ns, end_of(i));
    }
    return 0;
  }

 private:
  struct Error {
    int64_t since_ns = 0;
    int64_t error_ns = 0;
  };

  int64_t moment_in(size_t period, uint64_t time_ms) const {
    return static_cast<int64_t>(time_ms) * env::kMillisecond - kEpochNs - errors_[period].error_ns;
  }
  int64_t end_of(size_t period) const {
    return period + 1 < errors_.size() ? errors_[period + 1].since_ns : scheduler_.now_ns();
  }

  const Scheduler& scheduler_;
  std::vector<Error> errors_{1};
};

}  // namespace multiraft::backup_sim
