#pragma once
// Whatever health claims can be restored, and nothing within --keep is deleted.

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "backup/agent/layout.h"
#include "comparison.h"
#include "scene.h"

namespace multiraft::backup_sim {

/// Empty if health is ok and claims a restore point.
std::string health_problem_of(const Cluster& cluster);

/// It judges production. It reads a copy of the location in no time, with the code of a real
/// restore.
class Judge {
 public:
  explicit Judge(Scene& scene) : scene_(scene) {}

  /// Checks what the record and health claim now, and some of what they have claimed earlier.
  void audit();
  /// The newest restore must be recent, whatever health says, except for unavailable groups.
  void expect_recent(const std::string& circumstance);
  /// The newest restore must have all writes before that moment, unless the location has damage
  /// that nobody knows of, or may end with another history.
  void expect_saved(int64_t moment_ns, const std::string& circumstance);
  /// A restore of the location's present history must use the newest set of groups.
  void check_newest_set();
  /// The time of the newest point in the record, or 0.
  uint64_t claimed_ms() const;
  std::string health_problem() const { return health_problem_of(scene_.cluster()); }

  /// The simulation has just damaged a file, which nobody can know of until note_verified().
  void note_damage();
  void note_verified() { has_unknown_damage_ = false; }
  bool has_seen_damage() const { return has_seen_damage_; }

  /// Between these two, the location may end with the history of another cluster than production.
  void note_other_history() { has_other_history_ = true; }
  void note_own_history();
  bool has_other_history() const { return has_other_history_; }
  /// Between these two, `backup expire` may delete the points that are older than `keep_ns`.
  void begin_expiry(int64_t keep_ns) { expiry_keep_ns_ = keep_ns; }
  void end_expiry();
  bool has_expired(uint64_t time_ms) const;

  /// The time of the oldest or of a random point that was claimed, and that --keep still covers.
  std::optional<uint64_t> choose_kept_time(bool oldest);
  /// What a restore with this --at must return at least.
  Demand demand_at(uint64_t time_ms) const;
  /// The same for a time between two points.
  Demand demand_near(uint64_t time_ms) const;
  AccessDemand access_demand_at(uint64_t time_ms);
  /// The keys that this rollback would read, from a restore point or from an undo copy.
  Result<Rows> keys_read_by(const std::string& line);

 private:
  class Reading;
  /// A restore point that health has claimed.
  struct Promise {
    agent::Point point;
    Rows keys;
    Moments written;
    const Cluster* cluster = nullptr;
    const Location* location = nullptr;
    std::string epoch;
  };

  /// What a restore of the newest point must return, given the record and the verdict of health.
  Demand demand_of(const registry::BackupRecord& record, bool is_ok) const;
  void check_record(Reading& reading);
  /// Returns nothing unless the point is there and has the state of its time.
  std::optional<Promise> check_claim(Reading& reading, const std::string& claim, uint64_t time_ms);
  /// For a point that the location has kept from before --adopt-epoch.
  void check_former_claim(const agent::Point& point);
  void check_recent(Reading& reading, const std::string& subject, Demand demand);
  /// Returns the error of a restore that fails, and the violation of one that succeeds wrongly.
  Status check_promise(Reading& reading, const Promise& promise);
  Status restore_promise(Reading& reading, const Promise& promise);
  void forget_expired_promises();
  /// The earliest moment that is at most so old, really or by the cluster's clock.
  int64_t moment_before(int64_t age_ns) const;
  /// The first moment at which the cluster's clock showed this time.
  int64_t first_moment_of(uint64_t time_ms) const;

  Scene& scene_;
  std::deque<Promise> promises_;  ///< The oldest first.
  bool has_unknown_damage_ = false;
  bool has_seen_damage_ = false;
  bool has_other_history_ = false;
  std::string epoch_ = scene_.cluster().view().epoch().text();
  std::optional<int64_t> expiry_keep_ns_;
  uint64_t expired_before_ms_ = 0;
};

}  // namespace multiraft::backup_sim
