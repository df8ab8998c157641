#include "cluster/recovery/group_sealer.h"

#include <memory>
#include <utility>

#include "base/assert.h"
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

struct GroupSealer::Round {
  enum class Step : uint8_t { kReadingRegistry, kCallingRoll, kSealing, kProposing, kDone };

  ReplicaId own;
  CheckedState<Step> step{Step::kReadingRegistry};
  std::vector<ReplicaReport> sealed = {};
};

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
  seal_.expect({Seal::kDurable, Seal::kStopped});
  auto report = [this, replica, done = std::move(done)](const host::ReadPermit& permit) mutable {
    if (!permit.status) return done(permit.status);
    // A leader that is cut off may serve reads for as long as this replica's promise lasts.
    if (!seal_.is(Seal::kStopped)) {
      seal_.advance({Seal::kDurable}, Seal::kStopped);
      promise_ends_ = context_.now() + context_.timing.election_ns;
    }
    if (const int64_t left_ns = promise_ends_ - context_.now(); left_ns > 0) {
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
  seal_ = CheckedState(Seal::kDurable);
  context_.log(raft::LogLevel::kWarn,
               "group 1 is being recovered, and its replica here has stopped. The recovery needs "
               "half of the group's voters: start their nodes, or run multiraftctl unsafe recover "
               "if they are lost");
  begin_round(own);
}

void GroupSealer::begin_round(ReplicaId own) {
  if (replicas_.hosted(kDefaultGroup) != own) return files_.remove_seal(own);
  // Without a working registry, further seals would only stop a group that may be serving.
  context_.read_barrier([this, round = std::make_shared<Round>(Round{own})](const Status& fresh) {
    if (!fresh || !group_with(*context_.view(), round->own)) return end_round(*round);
    round->step.advance({Round::Step::kReadingRegistry}, Round::Step::kCallingRoll);
    call_roll(context_, registered_nodes(*context_.view()), Patience::kElection,
              [this, round](const std::vector<NodeId>& live) { seal_members(round, live); });
  });
}

void GroupSealer::seal_members(const RoundPtr& round, const std::vector<NodeId>& live) {
  round->step.advance({Round::Step::kCallingRoll}, Round::Step::kSealing);
  const auto view = context_.view();
  const registry::GroupRecord* group = group_with(*view, round->own);
  if (!group) return end_round(*round);
  std::vector<ReplicaId> members;
  for (const registry::MemberRecord& member : group->members) {
    if (contains(live, member.replica.node())) members.push_back(member.replica);
  }
  const auto count_down = countdown(members.size(), [this, round] { propose_takeover(round); });
  const auto take = [round, count_down](const Result<ReplicaReports>& response) {
    round->step.expect({Round::Step::kSealing});
    if (response && !response->replicas.empty())
      round->sealed.push_back(response->replicas.front());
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

void GroupSealer::propose_takeover(const RoundPtr& round) {
  round->step.advance({Round::Step::kSealing}, Round::Step::kProposing);
  // The members may have changed until the last seal.
  context_.read_barrier([this, round](const Status& fresh) {
    const auto view = context_.view();
    const registry::GroupRecord* group = fresh ? group_with(*view, round->own) : nullptr;
    const ReplicaId survivor = group ? lossless_survivor(*group, round->sealed) : ReplicaId();
    if (!survivor) return end_round(*round);
    MR_ASSERT(group->member(survivor) != nullptr);
    // The registry refuses it if another node has been faster. The next round finds that out.
    context_.execute(registry::RecoverGroups{{{kDefaultGroup, survivor}}, /*keeps_takeovers=*/true},
                     [this, round](const Status&) { end_round(*round); });
  });
}

void GroupSealer::end_round(Round& round) {
  round.step.finish(Round::Step::kDone);
  context_.after(context_.timing.election_ns, [this, own = round.own] { begin_round(own); });
}

}  // namespace multiraft::cluster
