#include "host/worker/engine_lane.h"

#include <algorithm>
#include <utility>

#include "admission/apply_cost.h"
#include "base/coverage.h"
#include "base/limits.h"
#include "base/progress.h"
#include "host/replica/replica.h"

namespace multiraft::host {
namespace {

/// In election timeouts. Clients wait through a short stall and get an error only after this.
constexpr int64_t kPatience = 3;

bool is_refusal(const Status& status) {
  return status.code() == StatusCode::kOverloaded || status.code() == StatusCode::kNoSpace;
}

}  // namespace

EngineLane::EngineLane(StateMachineEngine& engine, const Options& options)
    : engine_(engine),
      options_(options),
      retries_(options.retry_min_ns, options.retry_max_ns),
      stall_(options.stall_ns) {}

void EngineLane::add(Replica& group) {
  if (group.scheduling.waiting_to_apply || group.scheduling.applying) return;
  group.scheduling.waiting_to_apply = true;
  waiting_.push_back(&group);
}

void EngineLane::forget(const Replica& group) {
  for (std::vector<Replica*>* list : {&waiting_, &applied_}) {
    std::erase_if(*list, [&](const Replica* listed) { return listed == &group; });
  }
  for (Replica*& listed : finishing_) {
    if (listed == &group) listed = nullptr;
  }
  read_ended(group);
}

std::shared_ptr<WatchedRead> EngineLane::read_began(const Replica& group,
                                                    std::atomic<uint64_t>& node_steps,
                                                    env::MonotonicTime now) {
  reads_.push_back({&group, now, std::make_shared<WatchedRead>(node_steps)});
  return reads_.back().progress;
}

void EngineLane::read_ended(const Replica& group) {
  std::erase_if(reads_, [&](const Reading& read) { return read.group == &group; });
}

Status EngineLane::run(env::MonotonicTime now, size_t& bytes_left) {
  if (refusing()) return now < retry_at_ ? Status::ok() : commit(now);
  if (!waiting_.empty() && bytes_left > 0) {
    bytes_left -= apply_piece(std::min(bytes_left, limits::kApplyBytesPerCommit));
  }
  return uncommitted_ ? commit(now) : Status::ok();
}

size_t EngineLane::apply_piece(size_t bytes_max) {
  size_t bytes_left = bytes_max;
  size_t taken = 0;
  const admission::ApplyCost effects;
  for (; taken < waiting_.size() && bytes_left > 0 && !effects.is_used_up(); ++taken) {
    Replica* group = waiting_[taken];
    group->scheduling.waiting_to_apply = false;
    group->scheduling.applying_after = group->readable_index();
    group->scheduling.applying = true;
    applied_.push_back(group);
    group->apply(bytes_left);
  }
  waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<std::ptrdiff_t>(taken));
  uncommitted_ = true;
  return bytes_max - bytes_left;
}

Status EngineLane::commit(env::MonotonicTime now) {
  Status status;
  Progress progress;
  Task write = [&] { status = engine_.commit(options_.worker); };
  progress.run(write);
  if (is_refusal(status)) {
    MR_COVERAGE("engine refused a batch");
    if (!refused_since_) {
      refused_since_ = now;
      retries_.reset();
    }
    if (progress.take()) note_overload(now);  // The engine is working off a backlog.
    refusal_ = std::move(status);
    retry_at_ = now + retries_.next_ns();
    return Status::ok();
  }
  MR_RETURN_IF_ERROR(status);
  uncommitted_ = false;
  if (refusing()) {
    refused_since_.reset();
    refusal_ = Status::ok();
    resumed_ = true;
  }
  finish();
  return Status::ok();
}

void EngineLane::finish() {
  finishing_.swap(applied_);
  for (Replica* group : finishing_) group->scheduling.applying = false;
  // Callbacks may destroy replicas of this list.
  for (size_t i = 0; i < finishing_.size(); ++i) {  // NOLINT(modernize-loop-convert)
    if (finishing_[i] != nullptr) finishing_[i]->finish_apply();
  }
  for (Replica* group : finishing_) {
    if (group != nullptr && group->begin_apply()) add(*group);
  }
  finishing_.clear();
}

bool EngineLane::take_resumed() { return std::exchange(resumed_, false); }

bool EngineLane::take_probe(env::MonotonicTime now) {
  if (now < next_probe_) return false;
  next_probe_ = now + options_.stall_ns;
  return true;
}

DiskStallDetector::Change EngineLane::watch(env::MonotonicTime now) {
  for (Reading& read : reads_) {
    if (read.progress->has_advanced()) read.since = now;
  }
  return stall_.update(waiting_since(), now);
}

std::optional<env::MonotonicTime> EngineLane::waiting_since() const {
  std::optional<env::MonotonicTime> oldest = refused_since_;
  for (const Reading& read : reads_) {
    if (!oldest || read.since < *oldest) oldest = read.since;
  }
  return oldest;
}

bool EngineLane::stall_lasts() const {
  return stall_.stalled() && stall_.lasted_ns() > kPatience * options_.stall_ns;
}

}  // namespace multiraft::host
