#pragma once
// What a node tells about its replicas when groups have to be recovered.

#include <cstdint>
#include <string>
#include <vector>

#include "base/span.h"
#include "base/task.h"
#include "cluster/common/node_context.h"
#include "multiraft/types.h"

namespace multiraft::cluster {

struct ReplicaReport {
  GroupId group;
  ReplicaId replica;
  // The configuration that is applied; the outgoing voters of a joint one.
  std::vector<ReplicaId> voters;
  std::vector<ReplicaId> voters_outgoing;
  std::vector<ReplicaId> learners;
  Term last_term;  ///< Of the last entry in its log; 0 while it installs a snapshot.
  LogIndex last_index;
  /// The borders of a range, as in the replica's state. Version 0: not known.
  uint64_t version = 0;
  std::string start = {};
  std::string end = {};

  /// The replica ends up either at `last_index` or, if the installation fails, where it was before.
  bool is_installing() const { return last_index && !last_term; }

  bool has_key(const std::string& key) const { return version > 0 && span_of(*this).contains(key); }

  static constexpr size_t kEncodedBytesMin = 60;
  friend bool operator==(const ReplicaReport&, const ReplicaReport&) = default;
};

/// True if the replica has yet to adopt this version and end of its range. A rebuilt registry may
/// have shortened the range without knowing a newer version.
inline bool is_behind(const ReplicaReport& report, uint64_t version, const std::string& end) {
  return report.version < version ||
         (report.version == version && !end.empty() && report.has_key(end));
}

/// A page of them, group ids ascending.
struct ReplicaReports {
  std::vector<ReplicaReport> replicas;
  bool more = false;
  friend bool operator==(const ReplicaReports&, const ReplicaReports&) = default;
};

/// It leaves the boundaries of a range unknown.
ReplicaReport report_of(const host::ReplicaStatus& status);

/// Reports this node's replicas, except that of group 0, from group `from` on.
void report_replicas(NodeContext& context, GroupId from, Callback<void(ReplicaReports)> done);

/// Asks all of these nodes, which may include this one. `done`, on the controller's executor, gets
/// the nodes that answered to the end, ascending, with what they reported.
void collect_reports(NodeContext& context, std::vector<NodeId> nodes,
                     Callback<void(std::vector<NodeId>, std::vector<ReplicaReport>)> done);

}  // namespace multiraft::cluster
