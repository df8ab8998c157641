#pragma once
// Watches the free space on the disk of the state directory. The node stops accepting writes that
// make its state grow while there is still space for what frees space: deletions and compactions.
// (See docs/operate/disks.md, "A full disk".)
//
// Below `low_bytes` clients' writes that make the state grow are refused; deletions, reads,
// membership changes and compactions go on. Below `critical_bytes` the reserve file is deleted too,
// to give compactions space. Above `ok_bytes` everything is normal again without a restart. Some
// file systems limit the number of files (inodes); running out of these counts as low as well,
// since the engine then stops just the same.

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "env/env.h"
#include "host/disk/disk_budgets.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// Ends the error for a write that is refused for lack of space.
inline constexpr std::string_view kNoSpaceAdvice =
    ". Delete keys, compact etcd stores, or free disk space; no restart is needed. Reads, deletes "
    "and membership changes still work";

enum class DiskState : uint8_t {
  kOk,
  kLow,       ///< Refuse writes that make the state grow.
  kCritical,  ///< The same, and the reserve file is deleted.
};
std::string_view disk_state_name(DiskState state);

/// Free space in bytes; reserve < critical < low < ok.
struct DiskThresholds {
  uint64_t reserve_bytes = 0;
  uint64_t critical_bytes = 0;
  uint64_t low_bytes = 0;
  uint64_t ok_bytes = 0;
  /// Files that can still be created; 0: no such limit.
  uint64_t low_files = 0;
  uint64_t ok_files = 0;
  /// Proportional to the size of a small disk, constant on a large one. There is always space for
  /// the next log segment before the disk counts as low, because the log must be able to continue.
  static DiskThresholds of(uint64_t total_bytes, uint64_t segment_bytes, uint64_t total_files = 0);
};

/// Turns readings of the free space into a state. Going back to a better state needs more space
/// than staying in it, so that writes are not accepted and refused in turns.
class DiskGauge {
 public:
  explicit DiskGauge(const DiskThresholds& thresholds) : thresholds_(thresholds) {}
  DiskState update(uint64_t free_bytes, uint64_t free_files = UINT64_MAX);
  DiskState state() const;
  bool files_low() const { return files_low_; }

 private:
  DiskThresholds thresholds_;
  DiskState bytes_state_ = DiskState::kOk;
  bool files_low_ = false;
};

class DiskGuard {
 public:
  struct Hooks {
    /// Called when the state changed, with a text for the log. On the guard's thread.
    std::function<void(DiskState, const std::string&)> changed;
    /// Called every two seconds: deletes what is not needed, and tries harder if space is low. Runs
    /// on a thread of its own and may take long; `cancelled` is set when the guard stops.
    std::function<void(bool low, std::atomic<bool>& cancelled)> reclaim;
    /// The state directory is gone or cannot be read: the process must end (exit status 5).
    std::function<void(const Status&)> lost;
  };

  DiskGuard(env::Environment& env, std::string state_dir, uint64_t segment_bytes, NodeId node,
            Hooks hooks);
  ~DiskGuard();

  /// Takes the first reading before it returns, then continues in the background.
  void start();
  /// Waits for running hooks, so it must not be called from one.
  void stop();

  // These may be called from any thread.
  bool low() const { return state_.load(std::memory_order_relaxed) != DiskState::kOk; }
  DiskState state() const { return state_.load(std::memory_order_relaxed); }
  uint64_t free_bytes() const { return free_bytes_.load(std::memory_order_relaxed); }
  /// The largest number if the size is unknown.
  uint64_t total_bytes() const { return total_bytes_.load(std::memory_order_relaxed); }
  DiskPressure pressure() const;
  /// True if the disk is low, or so close to it that only a prompt reaction avoids that.
  bool is_almost_low() const { return low() || is_almost_low_.load(std::memory_order_relaxed); }
  /// True from well before DiskPressure::kTight on, so that an operator has time to prevent it.
  bool is_almost_tight() const;
  /// What the table of budgets allows at the present pressure.
  uint64_t budget(DiskUse use) const { return disk_budget(use, total_bytes(), pressure()); }
  /// A worker reports a change of the space that its log would free under DiskPressure::kShort.
  void add_spare_log_bytes(int64_t bytes) { spare_log_bytes_ += bytes; }
  /// How many files can still be created; nullopt if the file system has no such limit.
  std::optional<uint64_t> free_files() const;
  /// kNoSpace if only logs and compactions may still use space. Looks at the disk right now, since
  /// the caller may fill it faster than the guard polls.
  Status check_headroom() const;
  /// The kNoSpace error for a client whose write is refused.
  Status no_space_status() const;

 private:
  void poll();
  void read();
  void keep_reserve();
  void ask_to_reclaim();
  std::string describe() const;

  env::Environment& env_;
  const std::string state_dir_;
  const std::string reserve_path_;
  const uint64_t segment_bytes_;
  const NodeId node_;
  const Hooks hooks_;
  std::string marker_path_;  ///< Its absence shows that the directory was replaced.
  DiskThresholds thresholds_;
  std::unique_ptr<DiskGauge> gauge_;
  std::atomic<DiskState> state_{DiskState::kOk};
  std::atomic<uint64_t> free_bytes_{0};
  std::atomic<uint64_t> total_bytes_{UINT64_MAX};
  std::atomic<int64_t> missing_bytes_{0};   ///< Until space is no longer short.
  std::atomic<uint64_t> warning_bytes_{0};  ///< The free space below which it is almost tight.
  std::atomic<bool> is_almost_low_{false};
  std::atomic<int64_t> spare_log_bytes_{0};
  std::atomic<uint64_t> free_files_{UINT64_MAX};
  std::atomic<bool> files_low_{false};
  std::atomic<bool> reclaiming_{false};
  std::atomic<bool> reclaim_cancelled_{false};
  env::MonotonicTime reclaim_asked_;
  bool lost_ = false;
  bool reserve_held_ = false;
  std::atomic<bool> stopped_{false};
  std::unique_ptr<env::Executor> thread_;
  std::unique_ptr<env::Executor> reclaim_thread_;
};

}  // namespace multiraft::host
