#include "cluster/recovery/group_sealer.h"

#include <memory>
#include <utility>

#include "base/sorted_ids.h"
#include "cluster/common/ask.h"
#include "cluster/common/roll_call.h"
#include "cluster/recovery/recovery_plan.h"

namespace multiraft::cluster {
namespace {

using registry::kDefaultGroup;

/// Null once a takeover has begun, or if the replica has left the group in another way.
const registry::GroupRecord* group_with(const registry::RegistryView& view, ReplicaId replica) {
  const registry::GroupRecord* group = view.group(kDefaultGroup);
  return group && !group->takeover && group->member(replica) ? group : nullptr;
}

}  // namespace

void GroupSealer::start() {
  const ReplicaId own = replicas_.hosted(kDefaultGroup);
  if (own) files_.if_sealed(own, [this, own] { keep_recovering(own); });
}

void GroupSealer::seal(ReplicaId replica, Sealed done) {
  context_.replica_status(kDefaultGroup, [this, replica, done = std::move(done)](
                                             const Result<host::ReplicaStatus>& status) mutable {
    if (!status || status->raft.id != replica || status->raft.conf_state.empty() ||
        replicas_.hosted(kDefaultGroup) != replica) {
      return done(Status(StatusCode::kNotFound, "this node has no state of the replica"));
    }
    if (sealed_ == replica) return stop_replica(replica, std::move(done));
    // The marker comes first, because a replica that stops applies uncommitted entries too.
    files_.save_seal(replica, [this, replica, done = std::move(done)](const Status& saved) mutable {
      if (!saved) return done(saved);
      keep_recovering(replica);
      stop_replica(replica, std::move(done));
    });
  });
}

void GroupSealer::stop_replica(ReplicaId replica, Sealed done) {
  auto report = [this, replica, done = std::move(done)](const host::ReadPermit& permit) mutable {
    if (!permit.status) return done(permit.status);
    // A leader that is cut off may serve reads for as long as this replica's promise lasts.
    if (!promise_ends_) promise_ends_ = context_.now() + context_.timing.election_ns;
    if (const int64_t left_ns = *promise_ends_ - context_.now(); left_ns > 0) {
      return context_.after(left_ns, [this, replica, done = std::move(done)]() mutable {
        stop_replica(replica, std::move(done));
      });
    }
    context_.replica_status(kDefaultGroup, [replica, done = std::move(done)](
                                               const Result<host::ReplicaStatus>& status) mutable {
      if (status && status->raft.id == replica) return done(ReplicaReports{{report_of(*status)}});
      done(Status(StatusCode::kNotFound, "the replica has been replaced"));
    });
  };
  context_.host.retire(kDefaultGroup, replica,
                       context_.guard_posted<host::ReadPermit>(std::move(report)));
}

void GroupSealer::keep_recovering(ReplicaId own) {
  if (std::exchange(sealed_, own) == own) return;
  promise_ends_.reset();
  context_.log(raft::LogLevel::kWarn,
               "group 1 is being recovered, and its replica here has stopped. The recovery needs "
               "half of the group's voters: start their nodes, or run multiraftctl unsafe recover "
               "if they are lost");
  begin_round(own);
}

void GroupSealer::begin_round(ReplicaId own) {
  if (replicas_.hosted(kDefaultGroup) != own) return files_.remove_seal(own);
  // Without a working registry, further seals would only stop a group that may be serving.
  context_.read_barrier([this, own](const Status& fresh) {
    if (!fresh || !group_with(*context_.view(), own)) return end_round(own);
    call_roll(context_, registered_nodes(*context_.view()), Patience::kElection,
              [this, own](const std::vector<NodeId>& live) { seal_members(own, live); });
  });
}

void GroupSealer::seal_members(ReplicaId own, const std::vector<NodeId>& live) {
  const auto view = context_.view();
  const registry::GroupRecord* group = group_with(*view, own);
  if (!group) return end_round(own);
  std::vector<ReplicaId> members;
  for (const registry::MemberRecord& member : group->members) {
    if (contains(live, member.replica.node())) members.push_back(member.replica);
  }
  const auto sealed = std::make_shared<std::vector<ReplicaReport>>();
  const auto count_down =
      countdown(members.size(), [this, own, sealed] { propose_takeover(own, *sealed); });
  const auto take = [sealed, count_down](const Result<ReplicaReports>& response) {
    if (response && !response->replicas.empty()) sealed->push_back(response->replicas.front());
    count_down();
  };
  for (const ReplicaId member : members) {
    if (member.node() == context_.self) {
      seal(member, take);
    } else {
      ask_node(context_, member.node(), SealOrder{member}, 4 * context_.timing.election_ns, take);
    }
  }
}

void GroupSealer::propose_takeover(ReplicaId own, const std::vector<ReplicaReport>& sealed) {
  // The members may have changed until the last seal.
  context_.read_barrier([this, own, sealed](const Status& fresh) {
    const auto view = context_.view();
    const registry::GroupRecord* group = fresh ? group_with(*view, own) : nullptr;
    const ReplicaId survivor = group ? lossless_survivor(*group, sealed) : ReplicaId();
    if (!survivor) return end_round(own);
    // The registry refuses it if another node has been faster. The next round finds that out.
    context_.execute(registry::RecoverGroups{{{kDefaultGroup, survivor}}, /*keeps_takeovers=*/true},
                     [this, own](const Status&) { end_round(own); });
  });
}

void GroupSealer::end_round(ReplicaId own) {
  context_.after(context_.timing.election_ns, [this, own] { begin_round(own); });
}

}  // namespace multiraft::cluster
