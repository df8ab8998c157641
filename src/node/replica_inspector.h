#pragma once
// Keeps what this node reports about its replicas up to date.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "cluster/replication/progress_tracker.h"
#include "host/node_host.h"
#include "nodes/replication_report.h"
#include "nodes/self_report.h"
#include "registry/machine.h"

namespace multiraft::node {

/// Destroy the host before this object.
class ReplicaInspector {
 public:
  using Report = std::shared_ptr<const nodes::ReplicationReport>;
  /// Gets what each inspection has found, because the host tells that to only one caller.
  using OnProgress = std::function<void(const host::ProgressChanges&)>;

  /// `registry` and `clock` must outlive this object.
  ReplicaInspector(NodeId self, const registry::RegistryEngine& registry, const env::Clock& clock,
                   OnProgress on_progress)
      : self_(self), registry_(registry), clock_(clock), on_progress_(std::move(on_progress)) {}

  /// Call it on the first worker, where `done` gets the result of an inspection that began after
  /// this call. That never happens while a worker hangs; once too many callers wait, it gets null.
  void inspect(host::NodeHost& host, Callback<void(Report)> done);

  // -- Any thread.
  Report last_report() const;  ///< Null until the first inspection has ended.
  /// Fills in the fields about replicas and workers.
  void describe(nodes::SelfReport& report) const;

 private:
  void begin(host::NodeHost& host);
  void record(const host::NodeHost& host, const host::ProgressChanges& changes);

  const NodeId self_;
  const registry::RegistryEngine& registry_;
  const env::Clock& clock_;
  const OnProgress on_progress_;
  /// When the inspection that is under way began; the largest time: there is none.
  std::atomic<int64_t> inspecting_since_ns_{INT64_MAX};

  mutable Mutex mutex_;
  Report report_ MR_GUARDED_BY(mutex_);
  std::vector<GroupId> leaderless_ MR_GUARDED_BY(mutex_);
  uint64_t stopped_ MR_GUARDED_BY(mutex_) = 0;

  // -- On the first worker.
  cluster::ProgressTracker tracker_;
  std::vector<Callback<void(Report)>> waiting_;  ///< For the next inspection.
};

}  // namespace multiraft::node
