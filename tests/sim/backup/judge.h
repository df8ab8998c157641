#pragma once
// Whatever health claims can be restored, and nothing within --keep is deleted.

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "comparison.h"
#include "continuous/layout.h"
#include "scene.h"

namespace multiraft::backup_sim {

/// It reads a copy of the location in no time, with the code of a real restore.
class Judge {
 public:
  explicit Judge(Scene& scene) : scene_(scene) {}

  /// Checks what the record and health claim now, and some of what they have claimed earlier.
  void audit();
  /// The newest restore must be recent, whatever health says, except for unavailable groups.
  void expect_recent(const std::string& circumstance);
  /// The newest restore must have all writes before that moment.
  void expect_saved(int64_t moment_ns, const std::string& circumstance);
  /// The time of the newest point in the record, or 0.
  uint64_t claimed_ms() const;
  /// Empty if health is ok and claims a restore point.
  std::string health_problem() const;

  /// The simulation has just damaged a file, which nobody can know of until note_verified().
  void note_damage();
  void note_verified() { has_unknown_damage_ = false; }
  bool has_seen_damage() const { return has_seen_damage_; }

  /// The time of the oldest or of a random point that was claimed, and that --keep still covers.
  std::optional<uint64_t> choose_kept_time(bool oldest);
  /// What a restore with this --at must return at least.
  Demand demand_at(uint64_t time_ms) const;

 private:
  class Reading;
  /// A restore point that health has claimed.
  struct Promise {
    continuous::Point point;
    Rows keys;
    Moments written;
  };

  /// What a restore of the newest point must return, given the record and the verdict of health.
  Demand demand_of(const registry::BackupRecord& record, bool is_ok) const;
  void check_record(Reading& reading);
  /// Returns nothing unless the point is there and has the state of its time.
  std::optional<Promise> check_claim(Reading& reading, const std::string& claim, uint64_t time_ms);
  void check_recent(Reading& reading, const std::string& subject, Demand demand);
  /// Returns the error of a restore that fails, and the violation of one that succeeds wrongly.
  Status check_promise(Reading& reading, const Promise& promise);
  void forget_expired_promises();
  /// The earliest moment that is at most so old, really or by the cluster's clock.
  int64_t moment_before(int64_t age_ns) const;
  /// The first moment at which the cluster's clock showed this time.
  int64_t first_moment_of(uint64_t time_ms) const;

  Scene& scene_;
  std::deque<Promise> promises_;  ///< The oldest first.
  bool has_unknown_damage_ = false;
  bool has_seen_damage_ = false;
};

}  // namespace multiraft::backup_sim
