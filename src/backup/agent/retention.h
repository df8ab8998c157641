#pragma once
// Removes the old files of a continuous backup, but no faster than time really passes.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "backup/agent/catalog.h"
#include "backup/agent/obsolete.h"
#include "backup/agent/retention_files.h"
#include "backup/progress.h"
#include "env/env.h"

namespace multiraft::agent {

/// How long a point outlasts the period. A restore that cannot hold its point has this much time.
uint64_t grace_ms(uint64_t keep_ms);

/// A point is removed only when its time is before the period, no restore holds it, and agents
/// have run for the period and its grace since a later point existed. They measure that on their
/// monotonic clocks, and pass the sum on through the location, so neither a wrong date nor a
/// restart makes a point older. One thread at a time; blocks only in the storage and in
/// `confirm_turn`.
class Retention {
 public:
  struct Options {
    /// Lengthens the recorded period, but never shortens it. 0: as recorded, or else seven days.
    uint64_t keep_ms = 0;
    /// Called before each removal. Fails unless this agent is still the active one.
    std::function<Status()> confirm_turn;
    backup::Progress log;
  };
  /// `env` and `storage` outlive it.
  Retention(env::Environment& env, storage::Storage& storage, Options options);

  /// One round. It removes before it writes, so it also works in a location that is full. `busy`
  /// has the directories that this process has been saving at any moment since before `catalog` was
  /// loaded; other unfinished archives are removed. It logs each failure once, and the next round
  /// tries again. A failed removal is only logged. It returns an error, which is for the cluster's
  /// record, if two rounds in a row could not read or write the state of retention, or if so much
  /// running time was lost that the history has grown far beyond the period.
  /// The period ends at the newest point, or at `now_ms` if that is earlier.
  Status apply(const Catalog& catalog, const std::set<std::string>& busy = {},
               uint64_t now_ms = UINT64_MAX);
  /// For an agent that is ending: passes on the time since the last round. Logs a failure.
  void save_ages();
  /// The period in force, once apply() has been called. Any thread.
  uint64_t keep_ms() const { return keep_ms_; }
  /// The time until the next round is due.
  int64_t interval_ns() const;

 private:
  void choose_period(uint64_t recorded_ms);
  /// Takes over what earlier agents have measured, and begins to count for new files.
  Status update_ages(const Catalog& catalog, const RetentionFiles& files);
  uint64_t age_ms(const std::string& path) const;
  bool is_old_enough(const Point& point) const;
  Status check_backlog(const Catalog& catalog, uint64_t now_ms);
  void remove_old(const Catalog& catalog, const RetentionFiles& files,
                  const std::set<std::string>& busy, uint64_t now_ms);
  void remove_own_files(const RetentionFiles& files);
  Status write_own_files(const RetentionFiles& files);
  Status write_ages(const RetentionFiles& files);
  /// Logs the first of a series of failures, and returns the later ones.
  Status warn_once(bool& is_noted, const std::string& subject, const Status& status) const;

  env::Environment& env_;
  storage::Storage& storage_;
  const Options options_;
  const env::MonotonicTime began_;
  std::atomic<uint64_t> keep_ms_{0};
  /// The latest moment at which each file can have been written, by its path.
  std::map<std::string, env::MonotonicTime> written_by_;
  std::optional<AgesFile> known_ages_;  ///< The last file that was read or written.
  env::MonotonicTime ages_saved_at_;
  /// Some services keep listing a directory that was removed.
  std::set<std::string> removed_;
  bool is_first_round_ = true;
  bool is_held_ = false;
  bool is_backlog_noted_ = false;
  bool is_read_failure_noted_ = false;
  bool is_removal_failure_noted_ = false;
  bool is_write_failure_noted_ = false;
};

}  // namespace multiraft::agent
