#pragma once
// A recovered range that had missed splits drops the keys of other ranges, and saves its former
// state as a remnant first. If one of those ranges has lost all replicas, its successor is created
// on the node with the remnant, and is filled from it. A replica that has missed the merge
// of its range becomes a remnant too, if no range has some of its keys.

#include <memory>
#include <set>
#include <string>
#include <vector>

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
  /// Describes this node's remnants like replicas. Returns kUnavailable during a refill, and while
  /// an earlier call is saving one.
  void report(Reported done);
  /// The same for all of these nodes, which may include this one. Fails if one of them does.
  void collect(const std::vector<NodeId>& nodes, Reported done);

  /// Loads the keys of a new range from the newest remnant here that has its first key, if there is
  /// one. The range may claim its keys once `done` has received ok. A refill that has failed or was
  /// interrupted can be repeated. If one is running for this range already, `done` is not called.
  void refill(GroupId range, Callback<void(Status)> done);

 private:
  struct Refill;
  void save_merged_ranges(std::vector<ReplicaReport> replicas, Reported done);
  void list(Reported done);
  void read_chunk(const std::shared_ptr<Refill>& job);
  void write_piece(const std::shared_ptr<Refill>& job);
  void end(Refill& job, const Status& status);

  NodeContext& context_;
  SetAsideStore& store_;
  CopySaver& saver_;
  bool is_saving_ = false;
  std::set<GroupId> refilling_;
};

}  // namespace multiraft::cluster
