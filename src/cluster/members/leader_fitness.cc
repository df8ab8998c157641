#include "cluster/members/leader_fitness.h"

#include <utility>

#include "cluster/common/ask.h"
#include "cluster/members/plan.h"

namespace multiraft::cluster {

bool may_lead(const registry::RegistryView& view, NodeId node) {
  const registry::NodeRecord* const record = view.node(node);
  return record && !record->draining && record->state == registry::NodeState::kMember;
}

bool is_drained(const registry::RegistryView& view, NodeId node) {
  return view.node(node) && !may_lead(view, node);
}

bool keeps_up(const host::ReplicaStatus& leader, const raft::MemberProgress& member) {
  // Each check of the quorum clears `recent_active` until the next answer, which is a heartbeat
  // away in an idle group.
  return (member.recent_active || member.match_index == leader.last_index) &&
         member.state == raft::ProgressState::kReplicate &&
         member.match_index + kCaughtUpEntries >= leader.last_index;
}

void ask_whether_fit_to_lead(host::NodeHost& host, NodeId node, env::Executor& reply_on,
                             Callback<void(bool)> done) {
  constexpr int64_t kTimeoutNs = 500 * env::kMillisecond;
  ask_node(host, node, LoadQuery{kAfterAllRanges, {}}, kTimeoutNs, reply_on,
           [done = std::move(done)](const Result<NodeLoad>& load) mutable {
             done(load && !load->stopping && !load->disk_low && !load->stalled);
           });
}

}  // namespace multiraft::cluster
