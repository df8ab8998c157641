#include "cluster/members/admin_operations.h"

#include <utility>

#include "base/small_limits.h"
#include "cluster/members/leader_hints.h"

namespace multiraft::cluster {
namespace {

constexpr int64_t kLookAgainNs = 20 * env::kMillisecond;
constexpr size_t kWaitingMax = 1024;

/// The replica has left its group. If that was the node's last group, the node must also have left
/// group 0: before that its vote there still counts, and the operator must not switch it off.
bool is_complete(const registry::RegistryView& view, GroupId group, ReplicaId removed) {
  if (!view.is_removed(group, removed)) return false;
  const registry::NodeRecord* node = view.node(removed.node());
  return !node || node->state == registry::NodeState::kMember ||
         view.group_count_of(removed.node()) > 0;
}

}  // namespace

void AdminOperations::create_group(GroupId group, std::vector<NodeId> nodes,
                                   const std::optional<registry::Requester>& requester,
                                   Callback<void(Status)> done) {
  begin(requester, registry::CreateGroup{group, std::move(nodes), context_.creation_ms()}, group,
        For::kLeader, std::move(done));
}

void AdminOperations::remove_member(GroupId group, NodeId node, Callback<void(Status)> done) {
  begin(std::nullopt, registry::RemoveMember{group, node}, group, For::kRemoval, std::move(done));
}

void AdminOperations::begin(const std::optional<registry::Requester>& requester,
                            const registry::RegistryCommand& command, GroupId group, For what,
                            Callback<void(Status)> done) {
  if (waiting_.size() >= limit_of("waiting operators", kWaitingMax, 2)) {
    return done(Status(StatusCode::kOverloaded,
                       "too many changes are being made at once; try again after a moment"));
  }
  const uint64_t id = admit({For::kRegistry, group, std::move(done)}, timeout_ns_);
  context_.propose_for(requester, command,
                       [this, id, what](const Outcome& outcome) { registered(id, what, outcome); });
}

void AdminOperations::await_leader(GroupId group, int64_t timeout_ns, Callback<void(Status)> done) {
  done = env::posted_to(context_.executor, std::move(done));
  look_for_leader(admit({For::kLeader, group, std::move(done)}, timeout_ns));
}

uint64_t AdminOperations::admit(Waiting waiting, int64_t timeout_ns) {
  const uint64_t id = next_id_++;
  waiting_.emplace(id, std::move(waiting));
  context_.after(timeout_ns, [this, id] { expire(id); });
  return id;
}

void AdminOperations::registered(uint64_t id, For what, const Outcome& outcome) {
  if (!waiting_.contains(id)) return;
  const Status status = outcome ? outcome->status() : outcome.status();
  if (!status) return finish(id, status);
  waiting_.at(id).what = what;
  if (what == For::kLeader) return look_for_leader(id);
  waiting_.at(id).member = outcome->replica;
  on_registry(*context_.view());
}

std::vector<uint64_t> AdminOperations::waiting_for(For what) const {
  std::vector<uint64_t> ids;
  for (const auto& [id, waiting] : waiting_) {
    if (waiting.what == what) ids.push_back(id);
  }
  return ids;
}

void AdminOperations::finish(uint64_t id, Status status) {
  if (auto entry = waiting_.extract(id)) entry.mapped().done(std::move(status));
}

void AdminOperations::expire(uint64_t id) {
  if (!waiting_.contains(id)) return;
  const auto give_up = [&](const char* why) { finish(id, {StatusCode::kUnknownOutcome, why}); };
  switch (waiting_.at(id).what) {
    case For::kRegistry:
      return give_up("group 0 did not respond in time");
    case For::kLeader:
      return give_up(
          "the group exists, but has no leader yet: not enough of its nodes are reachable");
    case For::kRemoval:
      return give_up(
          "the removal is registered and continues, but the group could not complete it in time: "
          "not enough of its members are reachable, or the member that replaces it has not caught "
          "up. To cancel the removal, add the node again: POST /v1/groups/{group}/members");
  }
}

/// The view may be older than the awaited command.
void AdminOperations::on_registry(const registry::RegistryView& view) {
  for (const uint64_t id : waiting_for(For::kRemoval)) {
    Waiting& waiting = waiting_.at(id);
    const registry::GroupRecord* group = view.group(waiting.group);
    const registry::MemberRecord* member = group ? group->member(waiting.member) : nullptr;
    if (is_complete(view, waiting.group, waiting.member)) {
      finish(id, Status::ok());
    } else if (member && member->leaving) {
      waiting.seen_leaving = true;
    } else if (member && waiting.seen_leaving) {
      finish(id, Status(StatusCode::kConflict, "a later request asked for the opposite"));
    }
  }
}

void AdminOperations::on_removed() {
  for (const uint64_t id : waiting_for(For::kRemoval)) {
    if (waiting_.at(id).member.node() == context_.self) finish(id, Status::ok());
  }
}

void AdminOperations::fail_all(const Status& status) {
  while (!waiting_.empty()) finish(waiting_.rbegin()->first, status);
}

// -- The first leader of a group.

void AdminOperations::on_leader(GroupId group) {
  for (const uint64_t id : waiting_for(For::kLeader)) {
    if (waiting_.at(id).group == group) finish(id, Status::ok());
  }
}

void AdminOperations::look_for_leader(uint64_t id) {
  if (!waiting_.contains(id)) return;
  const GroupId group = waiting_.at(id).group;
  auto looked = [this, id](NodeId leader) {
    if (leader) return finish(id, Status::ok());
    context_.after(kLookAgainNs, [this, id] { look_for_leader(id); });
  };
  // A member waits until its own replica knows the leader, so that it can serve the next request.
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::GroupRecord* record = view->group(group);
  if (record && record->member_on(context_.self)) return leaders_.answer(group, looked);
  leaders_.find(group, looked);
}

}  // namespace multiraft::cluster
