#pragma once
// A recovered range that had missed splits drops the keys of other ranges, and saves its former
// state as a remnant first. If one of those ranges has lost all replicas, its successor is created
// on the node with the remnant, and is filled from it.

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/checked_state.h"
#include "cluster/common/node_context.h"
#include "cluster/recovery/copy_saver.h"
#include "cluster/recovery/replica_reports.h"
#include "cluster/recovery/set_aside_store.h"

namespace multiraft::cluster {

/// Used on the controller's executor.
class Remnants {
 public:
  Remnants(NodeContext& context, SetAsideStore& store, CopySaver& saver)
      : context_(context), store_(store), saver_(saver) {}

  using Reported = Callback<void(Result<ReplicaReports>)>;
  /// Describes this node's remnants like replicas. Returns kUnavailable during a refill.
  void report(Reported done);
  /// First saves each replica that has missed a split or a merge and has keys that no range has.
  void save_and_report(Reported done);
  /// Asks all of these nodes, which may include this one. Fails if one of them does. They save
  /// replicas only if the registry was restored, and never in a dry run.
  void collect(const std::vector<NodeId>& nodes, bool is_dry_run, Reported done);

  /// Loads the keys of a new range from the newest remnant here that has its first key, if there is
  /// one. The range may claim its keys once `done` has received ok. A refill that has failed or was
  /// interrupted can be repeated. If one is running for this range already, `done` is not called.
  void refill(GroupId range, Callback<void(Status)> done);

 private:
  enum class Saving : uint8_t { kIdle, kBusy };
  struct Refill;
  void save_needed(std::vector<ReplicaReport> replicas, Reported done);
  void read_chunk(const std::shared_ptr<Refill>& job);
  void write_piece(const std::shared_ptr<Refill>& job);
  void end(Refill& job, const Status& status);

  NodeContext& context_;
  SetAsideStore& store_;
  CopySaver& saver_;
  CheckedState<Saving> saving_{Saving::kIdle};
  std::set<GroupId> refilling_;
};

}  // namespace multiraft::cluster
