#include "host/disk/disk_guard.h"

#include <algorithm>

#include "base/coverage.h"
#include "base/limits.h"

namespace multiraft::host {
namespace {

constexpr int64_t kPollNs = 250 * env::kMillisecond;
constexpr int64_t kPollNearNs = 20 * env::kMillisecond;  ///< When space may soon be low.
constexpr int64_t kReclaimEveryNs = 2 * env::kSecond;
/// An engine compaction and an arriving snapshot may each create tens of files before they delete
/// others.
constexpr uint64_t kLowFilesMax = 256;
constexpr uint64_t kNoLimit = UINT64_MAX;

std::string mebibytes(uint64_t bytes) {
  const uint64_t tenths = bytes * 10 / limits::kMiB;
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " MiB";
}

}  // namespace

std::string_view disk_state_name(DiskState state) {
  switch (state) {
    case DiskState::kOk:
      return "ok";
    case DiskState::kLow:
      return "low";
    case DiskState::kCritical:
      return "critical";
  }
  return "unknown";
}

DiskThresholds DiskThresholds::of(uint64_t total_bytes, uint64_t segment_bytes,
                                  uint64_t total_files) {
  DiskThresholds t;
  t.reserve_bytes = disk_budget(DiskUse::kReserve, total_bytes);
  t.critical_bytes = t.reserve_bytes + t.reserve_bytes / 4;
  t.low_bytes = std::max(3 * t.reserve_bytes, std::min(segment_bytes / 3 * 4, total_bytes / 4));
  t.ok_bytes = t.low_bytes + t.reserve_bytes;
  t.low_files = std::min(total_files / 16, kLowFilesMax);
  t.ok_files = t.low_files + t.low_files / 2;
  return t;
}

DiskState DiskGauge::state() const {
  return bytes_state_ == DiskState::kOk && files_low_ ? DiskState::kLow : bytes_state_;
}

DiskState DiskGauge::update(uint64_t free_bytes, uint64_t free_files) {
  files_low_ = free_files < (files_low_ ? thresholds_.ok_files : thresholds_.low_files);
  if (bytes_state_ == DiskState::kCritical) {
    // There must also be space for the reserve file, which is created again.
    if (free_bytes >= thresholds_.ok_bytes + thresholds_.reserve_bytes)
      bytes_state_ = DiskState::kOk;
  } else if (free_bytes < thresholds_.critical_bytes) {
    bytes_state_ = DiskState::kCritical;
  } else if (free_bytes < thresholds_.low_bytes) {
    bytes_state_ = DiskState::kLow;
  } else if (free_bytes >= thresholds_.ok_bytes) {
    bytes_state_ = DiskState::kOk;
  }
  return state();
}

DiskGuard::DiskGuard(env::Environment& env, std::string state_dir, uint64_t segment_bytes,
                     NodeId node, Hooks hooks)
    : env_(env),
      state_dir_(std::move(state_dir)),
      reserve_path_(state_dir_ + "/reserve"),
      segment_bytes_(segment_bytes),
      node_(node),
      hooks_(std::move(hooks)),
      marker_path_(state_dir_ + "/log/workers") {}

DiskGuard::~DiskGuard() { stop(); }

void DiskGuard::start() {
  if (auto space = env_.file_system().space(state_dir_)) {
    thresholds_ = DiskThresholds::of(space->total_bytes, segment_bytes_, space->total_files);
  }
  gauge_ = std::make_unique<DiskGauge>(thresholds_);
  auto held = env_.file_system().exists(reserve_path_);
  reserve_held_ = held && *held;
  thread_ = env_.start_executor("disk");
  reclaim_thread_ = env_.start_blocking_executor("reclaim");
  read();
  thread_->post([this] { poll(); });
}

void DiskGuard::stop() {
  stopped_ = true;
  reclaim_cancelled_ = true;
  if (thread_) thread_->stop();
  if (reclaim_thread_) reclaim_thread_->stop();
}

void DiskGuard::poll() {
  if (stopped_ || lost_) return;
  read();
  keep_reserve();
  ask_to_reclaim();
  // Once space is low, growing writes are refused, so it shrinks slowly.
  const bool near = state_ == DiskState::kOk && missing_bytes_ > 0;
  thread_->run_at(env_.clock().now() + (near ? kPollNearNs : kPollNs), [this] { poll(); });
}

void DiskGuard::read() {
  env::FileSystem& fs = env_.file_system();
  auto there = fs.exists(marker_path_);
  if (!there && there.status().code() == StatusCode::kOverloaded) return;
  if (!there || !*there) {
    MR_COVERAGE("host: the state directory vanished");
    lost_ = true;
    hooks_.lost(Status(StatusCode::kIoError,
                       marker_path_ +
                           ": the state directory has vanished or can no longer be read" +
                           (there ? "" : ": " + there.status().message())));
    return;
  }
  auto space = fs.space(state_dir_);
  if (!space) return;
  free_bytes_ = space->free_bytes;
  if (space->total_bytes != 0) total_bytes_ = space->total_bytes;
  const uint64_t ample_bytes = 2 * thresholds_.ok_bytes;
  missing_bytes_ = static_cast<int64_t>(ample_bytes - std::min(ample_bytes, space->free_bytes));
  // Saved values alone may grow by their whole budget, so the warning comes at least that early.
  warning_bytes_ =
      ample_bytes + std::max(ample_bytes / 4, disk_budget(DiskUse::kHistory, space->total_bytes));
  is_almost_low_ = space->free_bytes < thresholds_.ok_bytes + thresholds_.reserve_bytes;
  const DiskState before = state_;
  const uint64_t files = space->total_files == 0 ? kNoLimit : space->free_files;
  free_files_ = files;
  const DiskState now = gauge_->update(space->free_bytes, files);
  files_low_ = gauge_->files_low();
  if (now == before) return;
  state_ = now;
  if (now == DiskState::kCritical) MR_COVERAGE("host: the disk's reserve was given back");
  hooks_.changed(now, describe());
}

void DiskGuard::keep_reserve() {
  env::FileSystem& fs = env_.file_system();
  if (state_ == DiskState::kCritical) {
    // A missing file is no error: what counts is the free space.
    (void)fs.remove(reserve_path_);
    reserve_held_ = false;
    return;
  }
  const uint64_t space = free_bytes_;
  if (reserve_held_ || state_ != DiskState::kOk || thresholds_.reserve_bytes == 0 ||
      space < thresholds_.ok_bytes + thresholds_.reserve_bytes) {
    return;
  }
  auto file = fs.open(reserve_path_, env::OpenMode::kCreate);
  // Writes real zeros: some file systems let a file reserve more space than there is. An
  // existing file is emptied first, because only then can btrfs stop compressing it.
  reserve_held_ = file && (*file)->truncate(0) && (*file)->zero(0, thresholds_.reserve_bytes) &&
                  (*file)->sync_data();
  if (!reserve_held_) (void)fs.remove(reserve_path_);
}

void DiskGuard::ask_to_reclaim() {
  if (!hooks_.reclaim || reclaiming_ || env_.clock().now() - reclaim_asked_ < kReclaimEveryNs) {
    return;
  }
  reclaim_asked_ = env_.clock().now();
  reclaiming_ = true;
  reclaim_thread_->post([this] {
    if (!stopped_) hooks_.reclaim(low(), reclaim_cancelled_);
    reclaiming_ = false;
  });
}

DiskPressure DiskGuard::pressure() const {
  const DiskState now = state();
  if (now == DiskState::kCritical) return DiskPressure::kCritical;
  if (now == DiskState::kLow) return DiskPressure::kLow;
  const int64_t missing_bytes = missing_bytes_.load(std::memory_order_relaxed);
  if (missing_bytes == 0) return DiskPressure::kNone;
  return missing_bytes <= spare_log_bytes_.load(std::memory_order_relaxed) ? DiskPressure::kShort
                                                                           : DiskPressure::kTight;
}

bool DiskGuard::is_almost_tight() const {
  const int64_t spare_bytes =
      std::max<int64_t>(spare_log_bytes_.load(std::memory_order_relaxed), 0);
  const uint64_t warning_bytes = warning_bytes_.load(std::memory_order_relaxed);
  return free_bytes() < warning_bytes - std::min(warning_bytes, static_cast<uint64_t>(spare_bytes));
}

std::optional<uint64_t> DiskGuard::free_files() const {
  const uint64_t files = free_files_.load(std::memory_order_relaxed);
  if (files == kNoLimit) return std::nullopt;
  return files;
}

std::string DiskGuard::describe() const {
  if (files_low_) {
    return "node " + to_string(node_) + " can create " + std::to_string(free_files_) +
           " more files (inodes) in " + state_dir_ + "; once that falls below " +
           std::to_string(thresholds_.low_files) + ", the disk counts as full until it is " +
           std::to_string(thresholds_.ok_files);
  }
  const uint64_t needed_bytes =
      thresholds_.ok_bytes + (state() == DiskState::kCritical ? thresholds_.reserve_bytes : 0);
  return "node " + to_string(node_) + " has " + mebibytes(free_bytes_) +
         " of free disk space left in " + state_dir_ + "; once that falls below " +
         mebibytes(thresholds_.low_bytes) + ", the disk counts as full until it is " +
         mebibytes(needed_bytes);
}

Status DiskGuard::check_headroom() const {
  const auto space = env_.file_system().space(state_dir_);
  if (space && space->total_files > 0 && 2 * space->free_files < thresholds_.low_files) {
    return Status(StatusCode::kNoSpace,
                  "node " + to_string(node_) + " can create " + std::to_string(space->free_files) +
                      " more files (inodes) in " + state_dir_ + ", which its logs need");
  }
  if (!space || space->free_bytes >= thresholds_.critical_bytes) return Status::ok();
  return Status(StatusCode::kNoSpace,
                "node " + to_string(node_) + " has " + mebibytes(space->free_bytes) +
                    " of free disk space left in " + state_dir_ + ", which its logs need");
}

Status DiskGuard::no_space_status() const {
  return {StatusCode::kNoSpace, describe() + std::string(kNoSpaceAdvice)};
}

}  // namespace multiraft::host
