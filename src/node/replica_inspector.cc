#include "node/replica_inspector.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace multiraft::node {
namespace {

constexpr int64_t kWorkerStalledNs = 10 * env::kSecond;
/// Announced before the first inspection, because 0 would mean that this node is too old to report.
constexpr uint64_t kNoRevisionYet = 1;

}  // namespace

void ReplicaInspector::inspect(host::NodeHost& host, Callback<void(Report)> done) {
  if (waiting_.size() > limits::kNodesMax) return done(nullptr);
  waiting_.push_back(std::move(done));
  if (inspecting_since_ns_.load() == INT64_MAX) begin(host);
}

void ReplicaInspector::begin(host::NodeHost& host) {
  inspecting_since_ns_.store(clock_.now().ns);
  host.take_progress(host.executor(0), [this, &host, callers = std::exchange(waiting_, {})](
                                           const host::ProgressChanges& changes) mutable {
    record(host, changes);
    on_progress_(changes);
    inspecting_since_ns_.store(INT64_MAX);
    if (!waiting_.empty()) begin(host);
    for (auto& done : callers) done(last_report());
  });
}

void ReplicaInspector::record(const host::NodeHost& host, const host::ProgressChanges& changes) {
  std::vector<NodeId> unheard;
  const auto view = registry_.view();
  for (const registry::NodeRecord& node : view->nodes()) {
    if (node.id != self_ && host.is_silent(0, node.id)) unheard.push_back(node.id);
  }
  const Report previous = last_report();
  if (!tracker_.update(changes, clock_.now()) && previous && previous->unheard == unheard) return;

  auto report = std::make_shared<nodes::ReplicationReport>(tracker_.report());
  report->unheard = std::move(unheard);
  // The first revision is the time, so that a restarted node does not use a revision again.
  report->revision = previous ? previous->revision + 1
                              : kNoRevisionYet + 1 + static_cast<uint64_t>(clock_.wall_ns());
  std::vector<GroupId> leaderless = tracker_.leaderless();
  leaderless.resize(std::min(leaderless.size(), nodes::SelfReport::kLeaderlessMax));
  const uint64_t stopped = tracker_.stopped();
  const MutexLock lock(mutex_);
  report_ = std::move(report);
  leaderless_ = std::move(leaderless);
  stopped_ = stopped;
}

ReplicaInspector::Report ReplicaInspector::last_report() const {
  const MutexLock lock(mutex_);
  return report_;
}

void ReplicaInspector::describe(nodes::SelfReport& report) const {
  report.worker_stalled = inspecting_since_ns_.load() < clock_.now().ns - kWorkerStalledNs;
  const MutexLock lock(mutex_);
  report.replicas_stopped = stopped_;
  report.leaderless = leaderless_;
  report.replication_revision = report_ ? report_->revision : kNoRevisionYet;
}

}  // namespace multiraft::node
