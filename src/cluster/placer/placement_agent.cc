#include "cluster/placer/placement_agent.h"

#include <utility>

#include "base/limits.h"
#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "cluster/members/leader_fitness.h"

namespace multiraft::cluster {
namespace {

constexpr int64_t kTimeoutElections = 2;

Result<CallPayload> empty_answer(const Status& status) {
  if (!status) return status;
  return CallPayload();
}

Status unavailable(std::string why) { return {StatusCode::kUnavailable, std::move(why)}; }
Status no_placer() { return unavailable("it no longer leads, or there are no ranges yet"); }

}  // namespace

void PlacementAgent::on_registry() {
  if (!context_.leads_registry() || context_.followed->ranges().size() == 0) {
    if (!placer_) return;
    board_.set_summary({});
    board_.set_scores({});
    placer_.reset();
  } else if (placer_) {
    placer_->on_registry();
  } else {
    placer_.emplace(context_, options_, board_,
                    [this](NodeId node, const AdminRequest& request, Reply reply) {
                      ask(node, request, std::move(reply));
                    });
  }
}

void PlacementAgent::on_leading(GroupId group) {
  if (is_range_group(group)) reporter_.on_leading(group);
}

void PlacementAgent::ask(NodeId node, const AdminRequest& request, Reply reply) {
  Reply later = context_.guard_posted(std::move(reply));
  if (node == context_.self) return serve(request, std::move(later));
  context_.host.ask(node, wire::RequestKind::kAdmin, encode(request),
                    kTimeoutElections * context_.timing.election_ns, context_.executor,
                    std::move(later));
}

void PlacementAgent::serve(const AdminRequest& request, Reply reply) {
  if (const auto* query = std::get_if<LoadQuery>(&request)) {
    if (query->from != kAfterAllRanges) board_.set_problems(query->problems);
    reporter_.report(query->from, [reply = std::move(reply)](const NodeLoad& load) mutable {
      reply(CallPayload(encode(load)));
    });
  } else if (const auto* transfer = std::get_if<TransferOrder>(&request)) {
    context_.replica_status(
        transfer->range, [this, to = transfer->to, reply = std::move(reply)](
                             const Result<host::ReplicaStatus>& status) mutable {
          reply(empty_answer(status ? hand_over(*status, to) : status.status()));
        });
  } else if (const auto* split = std::get_if<BorderOrder>(&request)) {
    if (!is_range_group(split->range) || split->key.size() > limits::kKeyBytesMax) {
      return reply(Status(StatusCode::kInvalidArgument, "a split needs a range and a valid key"));
    }
    divider_.split(
        split->range, split->key, /*is_automatic=*/true,
        [reply = std::move(reply)](const Status& status) mutable { reply(empty_answer(status)); });
  } else if (const auto* question = std::get_if<PlacementQuery>(&request)) {
    if (!placer_) return reply(no_placer());
    reply(CallPayload(encode(placer_->status(question->range))));
  } else if (std::holds_alternative<ForceOrder>(request)) {
    if (!placer_) return reply(no_placer());
    placer_->force();
    reply(CallPayload(encode(placer_->status({}))));
  } else {
    reply(Status(StatusCode::kInvalidArgument, "this request is not about placement"));
  }
}

/// The order is based on an older report, and a transfer that fails holds up writes.
Status PlacementAgent::hand_over(const host::ReplicaStatus& status, NodeId to) {
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::GroupRecord* record = view->group(status.group);
  if (!record || !record->range || status.raft.soft_state.role != raft::Role::kLeader) {
    return unavailable("this node does not lead such a range");
  }
  if (status.change_pending || record->range->offspring ||
      status.raft.transfer_target != raft::kNoReplica) {
    return unavailable("the range is being changed");
  }
  for (const raft::MemberProgress& member : status.raft.members) {
    const bool votes = contains(status.raft.conf_state.voters, member.id);
    if (member.id.node() != to || !votes || !keeps_up(status, member)) continue;
    context_.host.transfer_leadership(status.group, member.id);
    return Status::ok();
  }
  return unavailable("node " + to_string(to) + " has no voter that has caught up");
}

void PlacementAgent::ask_placer(const AdminRequest& request,
                                Callback<void(Result<PlacementStatus>)> done) {
  const NodeId leader = context_.registry_state.leader.node();
  if (!leader)
    return done(unavailable("group 0 has no leader, which would decide about placement"));
  ask(leader, request, [done = std::move(done)](const Result<CallPayload>& answer) mutable {
    if (answer) return done(decode_placement_status(answer->body));
    done(unavailable("no report from the leader of group 0: " + answer.status().message()));
  });
}

}  // namespace multiraft::cluster
