#include "host/worker/engine_lanes.h"

#include <algorithm>

#include "base/limits.h"
#include "host/disk/log_disk.h"

namespace multiraft::host {

EngineLanes::EngineLanes(uint32_t worker, const HostOptions& options, const env::Clock& clock,
                         HostListener& listener)
    : worker_(worker), options_(options), clock_(clock), listener_(listener) {}

EngineLane& EngineLanes::of(StateMachineEngine& engine) {
  for (const auto& lane : lanes_) {
    if (&lane->engine() == &engine) return *lane;
  }
  EngineLane::Options options;
  options.worker = worker_;
  options.stall_ns = options_.election_ns;
  options.retry_min_ns = options_.heartbeat_ns / 10;
  options.retry_max_ns = options_.heartbeat_ns;
  lanes_.push_back(std::make_unique<EngineLane>(engine, options));
  return *lanes_.back();
}

Status EngineLanes::run() {
  size_t bytes_left = limits::kApplyBytesPerTurnMax;
  // Each turn starts with another lane. If the first lanes use up the budget of a turn, it is not
  // always the same ones that wait. Callbacks may create replicas, and so new lanes.
  ++first_;
  for (size_t i = 0; i < lanes_.size(); ++i) {
    EngineLane& lane = *lanes_[(first_ + i) % lanes_.size()];
    if (lane.has_work() || lane.refusing()) {
      MR_RETURN_IF_ERROR(lane.run(clock_.now(), bytes_left));
    }
  }
  return Status::ok();
}

bool EngineLanes::has_work() const {
  return std::any_of(lanes_.begin(), lanes_.end(),
                     [](const auto& lane) { return lane->has_work(); });
}

std::optional<env::MonotonicTime> EngineLanes::retry_at() const {
  std::optional<env::MonotonicTime> first;
  for (const auto& lane : lanes_) {
    if (lane->refusing() && (!first || lane->retry_at() < *first)) first = lane->retry_at();
  }
  return first;
}

const EngineLane* EngineLanes::take_resumed() {
  for (const auto& lane : lanes_) {
    if (lane->take_resumed()) return lane.get();
  }
  return nullptr;
}

void EngineLanes::note_overload() {
  for (const auto& lane : lanes_) lane->note_overload(clock_.now());
}

void EngineLanes::watch() {
  int64_t oldest_ns = 0;
  for (const auto& lane : lanes_) {
    watch(*lane);
    const auto since = lane->stall().since();
    if (since && (oldest_ns == 0 || since->ns < oldest_ns)) oldest_ns = since->ns;
  }
  stalled_since_ns_.store(oldest_ns, std::memory_order_relaxed);
}

void EngineLanes::watch(EngineLane& lane) {
  switch (lane.watch(clock_.now())) {
    case DiskStallDetector::Change::kNone:
      return;
    case DiskStallDetector::Change::kBegan:
      listener_.log(raft::LogLevel::kWarn,
                    stall_message(lane) + ". Worker " + std::to_string(worker_) +
                        " hands its leaderships over to other nodes until the engine works again");
      return;
    case DiskStallDetector::Change::kEnded:
      listener_.log(raft::LogLevel::kWarn,
                    "the engine of node " + to_string(options_.identity.node) +
                        " stores the writes of worker " + std::to_string(worker_) +
                        " again, after " + in_seconds(lane.stall().lasted_ns()));
      return;
  }
}

std::string EngineLanes::stall_message(const EngineLane& lane) const {
  const auto since = lane.stall().since();
  std::string text = "the engine of node " + to_string(options_.identity.node) +
                     (lane.refusing() ? " accepts no writes" : " waits for a read of its disk");
  if (since) text += " (for " + in_seconds(clock_.now() - *since) + ")";
  return lane.refusing() ? text + ": " + lane.refusal().message() : text;
}

std::optional<env::MonotonicTime> EngineLanes::stalled_since() const {
  const int64_t ns = stalled_since_ns_.load(std::memory_order_relaxed);
  if (ns == 0) return std::nullopt;
  return env::MonotonicTime{ns};
}

void EngineLanes::count(HostStats& stats) const {
  for (const auto& lane : lanes_) {
    stats.engine_stalls += lane->stall().count();
    if (!lane->stalled()) continue;
    stats.engine_stalled_ns = std::max(stats.engine_stalled_ns, lane->stall().lasted_ns());
  }
}

}  // namespace multiraft::host
