#include "cluster/recovery/registry_recovery.h"

#include <algorithm>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/checked_state.h"
#include "base/feature.h"
#include "base/sorted_ids.h"
#include "cluster/common/ask.h"
#include "cluster/common/roll_call.h"

namespace multiraft::cluster {
namespace {

// Times in election timeouts.
/// A read waits longer for a leader than an operator should for this answer.
constexpr int64_t kLeaderSearchElections = 3;
constexpr int64_t kRestorationElections = 20;

class RegistryRecovery : public std::enable_shared_from_this<RegistryRecovery> {
 public:
  RegistryRecovery(NodeContext& context, const RestoreNow& restore_here,
                   const RecoveryRequest& request, std::vector<NodeId> live,
                   Callback<void(RegistryRecoveryResult)> done)
      : context_(context),
        restore_here_(restore_here),
        request_(request),
        live_(std::move(live)),
        restorations_(context.view()->restorations()),
        done_(std::move(done)) {}

  void start() {
    context_.replica_status(registry::kRegistryGroup,
                            [self = shared_from_this()](const Result<host::ReplicaStatus>& own) {
                              if (!own) return self->fail("this node is joining it");
                              self->look_for_leader(*own);
                            });
  }

 private:
  enum class Step : uint8_t {
    kReadingOwnLog,
    kAwaitingLeader,
    kSurveying,  ///< It asks for the positions of the other copies.
    kOrdering,   ///< The survivor creates group 0 again.
    kFollowing,  ///< This node joins the new group 0.
    kDone,
  };

  bool keeps_majority(const std::vector<ReplicaId>& voters) const {
    const auto view = context_.view();
    const auto left = std::count_if(voters.begin(), voters.end(), [&](ReplicaId voter) {
      return !contains(request_.lost, voter.node()) && view->node(voter.node());
    });
    return voters.empty() || static_cast<size_t>(left) > voters.size() / 2;
  }

  void look_for_leader(const host::ReplicaStatus& own) {
    const raft::ConfState& conf = own.raft.conf_state;
    const bool is_lost = !keeps_majority(conf.voters) || !keeps_majority(conf.voters_outgoing);
    own_.last_term = own.last_term;
    own_.last_index = own.last_index;
    if (is_lost && own.raft.soft_state.leader == raft::kNoReplica) return survey();
    step_.advance({Step::kReadingOwnLog}, Step::kAwaitingLeader);
    const auto decide = [self = shared_from_this(), is_lost](const Status& fresh) {
      // Both the read and the timer get here, and the first one decides.
      if (!self->step_.is(Step::kAwaitingLeader)) return;
      if (fresh) return self->finish({});
      if (is_lost) return self->survey();
      self->fail(
          "the nodes named as lost are not a majority of its voters. Start the others, or name "
          "them too");
    };
    context_.read_barrier(decide);
    context_.after(kLeaderSearchElections * context_.timing.election_ns, [decide] {
      decide({StatusCode::kUnavailable, "no leader"});
    });
  }

  /// Every node has a copy of group 0, so all have to answer.
  void survey() {
    step_.advance({Step::kReadingOwnLog, Step::kAwaitingLeader}, Step::kSurveying);
    std::vector<NodeId> others = registered_nodes(*context_.view());
    std::erase_if(others,
                  [&](NodeId id) { return id == context_.self || contains(request_.lost, id); });
    using Position = Result<RegistryPosition>;
    const auto ask_one = [this](NodeId node, Callback<void(Position)> answer) {
      if (!contains(live_, node)) return answer(Status(StatusCode::kUnavailable, "silent"));
      ask_node(context_, node, RegistryQuery{}, context_.timing.election_ns, std::move(answer));
    };
    ask_all<Position>(others, ask_one, [self = shared_from_this()](const Answers<Position>& all) {
      self->choose(all);
    });
  }

  void choose(const Answers<Result<RegistryPosition>>& positions) {
    NodeId survivor = context_.self;
    RegistryPosition best = own_;
    std::vector<NodeId> silent;
    for (const auto& [node, position] : positions) {
      if (!position) {
        insert_id(silent, node);
      } else if (position->restorations > restorations_) {
        return follow(node);  // An earlier request has got this far.
      } else if (std::tie(best.last_term, best.last_index, node) <
                 std::tie(position->last_term, position->last_index, survivor)) {
        // Of equal copies the lowest node's, so that requests to different nodes choose the same.
        survivor = node;
        best = *position;
      }
    }
    if (!silent.empty()) return finish({silence_of(silent), "node_is_silent"});
    if (request_.dry_run) return finish({{}, {}, survivor});
    order(survivor);
  }

  void order(NodeId survivor) {
    step_.advance({Step::kSurveying}, Step::kOrdering);
    MR_ASSERT(!request_.dry_run);
    const auto restored = [self = shared_from_this(), survivor](const Status& status) {
      if (status) return self->follow(survivor);
      self->fail("node " + to_string(survivor) + " has not created it again: " + status.message() +
                 ". Retry in a moment");
    };
    if (survivor == context_.self) return restore_here_(request_.lost, restored);
    if (!has_feature(context_.view()->cluster_version(), Feature::kRecoveryRemovals)) {
      return fail("node " + to_string(survivor) +
                  " has its newest copy. Send this request there, or restart that node with "
                  "-force_new_registry");
    }
    ask_node(context_, survivor, RestoreOrder{request_.lost},
             kRestorationElections * context_.timing.election_ns,
             [restored](const AnswerTo<RestoreOrder>& answer) { restored(answer.status()); });
  }

  void follow(NodeId survivor) {
    step_.advance({Step::kSurveying, Step::kOrdering}, Step::kFollowing);
    await_view(survivor, context_.now() + kRestorationElections * context_.timing.election_ns);
  }

  /// A node without a leader of group 0 finds the new one by itself.
  void await_view(NodeId survivor, env::MonotonicTime deadline) {
    step_.expect({Step::kFollowing});
    if (context_.now() >= deadline) {
      return fail("node " + to_string(survivor) +
                  " has created it again, but this node has not joined it yet. Retry in a moment");
    }
    const auto later = [self = shared_from_this(), survivor, deadline] {
      self->context_.after(self->context_.timing.heartbeat_ns / 2,
                           [self, survivor, deadline] { self->await_view(survivor, deadline); });
    };
    if (context_.followed->restorations() <= restorations_) return later();
    context_.read_barrier([self = shared_from_this(), survivor, later](const Status& fresh) {
      fresh ? self->finish({{}, {}, survivor}) : later();
    });
  }

  void fail(const std::string& why) {
    finish({Status(StatusCode::kUnavailable, "group 0, the registry, has no leader: " + why),
            "registry_lost"});
  }

  void finish(RegistryRecoveryResult result) {
    step_.finish(Step::kDone);
    done_(std::move(result));
  }

  NodeContext& context_;
  const RestoreNow& restore_here_;
  const RecoveryRequest& request_;
  const std::vector<NodeId> live_;
  const size_t restorations_;  ///< Before this recovery.
  Callback<void(RegistryRecoveryResult)> done_;
  RegistryPosition own_;
  CheckedState<Step> step_{Step::kReadingOwnLog};
};

}  // namespace

void recover_registry(NodeContext& context, const RestoreNow& restore_here,
                      const RecoveryRequest& request, std::vector<NodeId> live,
                      Callback<void(RegistryRecoveryResult)> done) {
  MR_ASSERT(is_id_set(request.lost));
  MR_ASSERT(is_id_set(live));
  std::make_shared<RegistryRecovery>(context, restore_here, request, std::move(live),
                                     std::move(done))
      ->start();
}

std::string nodes_text(const std::vector<NodeId>& nodes) {
  std::string text = nodes.size() == 1 ? "node " : "nodes ";
  for (const NodeId node : nodes) text += (node == nodes.front() ? "" : ", ") + to_string(node);
  return text;
}

Status silence_of(const std::vector<NodeId>& nodes) {
  return {StatusCode::kConflict, nodes_text(nodes) +
                                     " did not respond and may have newer copies: start the nodes "
                                     "that still exist, and list the others as lost"};
}

}  // namespace multiraft::cluster
