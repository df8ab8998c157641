#include "operators.h"

#include <algorithm>
#include <utility>

#include "admission/testing/callers.h"
#include "base/coverage.h"
#include "base/range_groups.h"
#include "placement_rules.h"

namespace multiraft::sim {
namespace {

constexpr GroupId kFirst{1};
/// A limit, because more groups would only cost time.
constexpr uint64_t kGroupsMadeLaterMax = 8;
/// The share of changes that skip the check for a live majority.
constexpr double kForced = 0.5;

template <class T>
Callback<void(service::Reply<T>)> as_status(Callback<void(Status)> done) {
  return [done = std::move(done)](const service::Reply<T>& reply) mutable {
    if (reply.is_ok()) return done(Status::ok());
    if (reply.error().reason == "change_in_progress") {
      MR_COVERAGE("sim: change refused because of another one");
    }
    done({reply.error().code, reply.error().detail});
  };
}

}  // namespace

Operators::Operators(Machines& machines, const Settings& settings)
    : machines_(machines),
      settings_(settings),
      random_(settings.seed ^ 0x09e7a702),
      executor_(machines.scheduler(), "operators", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {}

Operators::~Operators() { executor_.halt(); }

void Operators::process_ended(uint64_t node) {
  std::erase_if(open_questions_, [&](const auto& question) { return question.second == node; });
  std::erase_if(hashes_, [&](const auto& hash) { return hash.first.first == node; });
  seen_.erase(node);
}

// -- Requests.

/// Sends the request to any node. If that node's process ends, the answer never arrives.
void Operators::ask(const std::string& what, Question question) {
  const std::vector<uint64_t> serving = machines_.serving();
  if (serving.empty()) return;
  const uint64_t through = serving[random_.below(serving.size())];
  machines_.say(through, "is asked to " + what);
  const uint64_t number = next_question_++;
  open_questions_[number] = through;
  const auto answered = [this, number, what, through](const Status& status) {
    open_questions_.erase(number);
    machines_.say(through, what + ": " + status.to_string());
  };
  machines_.node(through).post([question = std::move(question), answered](
                                   service::Service& service) { question(service, answered); });
}

std::vector<NodeId> Operators::some_nodes() {
  std::vector<NodeId> nodes;
  for (const uint64_t id : machines_.ids()) {
    if (!machines_.left(id)) nodes.emplace_back(id);
  }
  const size_t wanted = random_.chance(0.2) ? 5 : 3;
  while (nodes.size() > wanted) {
    nodes.erase(nodes.begin() + static_cast<ptrdiff_t>(random_.below(nodes.size())));
  }
  return nodes;
}

void Operators::create_first_group(GroupId group, std::vector<NodeId> nodes, uint64_t& made) {
  const auto answered = [this, group, nodes, &made](const Status& status) {
    // With shrunk limits, a node does not accept all groups at once.
    if (status.code() == StatusCode::kOverloaded) {
      return machines_.later(settings_.heartbeat_ns, [this, group, nodes, &made] {
        create_first_group(group, nodes, made);
      });
    }
    ++made;
    if (!status)
      machines_.violate("REFUSED: group " + to_string(group) + ": " + status.to_string());
  };
  machines_.node(1).post([group, nodes = std::move(nodes), answered](service::Service& service) {
    service.create_group(admission::testing::new_caller(), group, nodes,
                         as_status<service::Done>(answered));
  });
}

bool Operators::found_cluster() {
  const int64_t limit_ns = 200 * settings_.election_ns();
  for (const uint64_t id : machines_.ids()) {
    machines_.start(id);
    if (!machines_.wait([&] { return machines_.node(id).ready(); }, limit_ns)) return false;
  }
  // From now on a node with an empty disk joins the others instead of founding its own cluster.
  for (const uint64_t id : machines_.ids()) {
    std::vector<NodeId> others;
    for (const uint64_t other : machines_.ids()) {
      if (other != id) others.emplace_back(other);
    }
    machines_.node(id).set_join(std::move(others));
  }
  groups_ = {kFirst};
  uint64_t made = 1;
  for (uint64_t number = 2; number <= settings_.groups; ++number) {
    const GroupId group(number);
    groups_.push_back(group);
    create_first_group(group, some_nodes(), made);
  }
  return machines_.wait([&] { return made == settings_.groups; }, limit_ns) &&
         (!settings_.store || create_store(limit_ns));
}

bool Operators::create_store(int64_t limit_ns) {
  service::NewGroup wanted{kStoreGroup, {}};
  for (const NodeId node : some_nodes()) wanted.members.push_back({node, service::Place::kVoter});
  wanted.store.emplace().settings.port = 2379;
  change("create the store", service::CreateGroups{{std::move(wanted)}});
  return machines_.wait([&] { return open_questions_.empty() && view()->store(kStoreGroup); },
                        limit_ns);
}

GroupId Operators::create_group() {
  if (members_fixed_ || groups_.size() >= settings_.groups + kGroupsMadeLaterMax) return GroupId();
  const GroupId group(groups_.back().value + 1);
  groups_.push_back(group);
  service::NewGroup wanted{group, {}};
  for (const NodeId node : some_nodes()) wanted.members.push_back({node, service::Place::kVoter});
  change("create group " + to_string(group), service::CreateGroups{{std::move(wanted)}});
  return group;
}

void Operators::add_member(GroupId group, uint64_t id) {
  if (members_fixed_) return;
  if (machines_.left(id) && !machines_.node(id).running()) {
    // A node that left the cluster comes back as a new one.
    machines_.wipe(id);
    machines_.start(id);
  }
  service::ChangeMembers request;
  request.group = group;
  const auto registry = view();
  const registry::GroupRecord* const record = registry->group(group);
  if (record && !record->range && !record->member_on(NodeId(id)) && random_.chance(0.3)) {
    MR_COVERAGE("sim: all members of a group are set at once");
    request.whole = true;
    request.members = registry::places_of(*record);
    if (!request.members.empty()) {
      const auto leaver = static_cast<ptrdiff_t>(random_.below(request.members.size()));
      request.members.erase(request.members.begin() + leaver);
    }
  }
  request.members.push_back({NodeId(id), service::Place::kVoter});
  change("add node " + std::to_string(id) + " to group " + to_string(group), std::move(request),
         random_.chance(kForced));
}

void Operators::remove_member(GroupId group, uint64_t id) {
  if (members_fixed_) return;
  if (random_.chance(0.5)) return ask_to_remove(group, id);
  shrunk_.insert(group);
  service::ChangeMembers request;
  request.group = group;
  request.members = {{NodeId(id), service::Place::kNone}};
  change("take node " + std::to_string(id) + " out of group " + to_string(group),
         std::move(request), random_.chance(kForced));
}

void Operators::set_members(const service::ChangeMembers& request) {
  change("set the members of group " + to_string(request.group), request);
}

/// The request after which a node without another explicit group leaves the cluster.
void Operators::ask_to_remove(GroupId group, uint64_t id) {
  shrunk_.insert(group);
  ask("remove node " + std::to_string(id) + " from group " + to_string(group),
      [group, id](service::Service& service, Done done) {
        service.remove_member(admission::testing::new_caller(), group, NodeId(id),
                              as_status<service::Done>(std::move(done)));
      });
}

void Operators::remove_from_all_groups(uint64_t id) {
  if (members_fixed_) return;
  for (const GroupId group : view()->groups_of(NodeId(id))) ask_to_remove(group, id);
}

void Operators::change(const std::string& what, service::Change change, bool force) {
  const service::ChangeOptions options{5 * settings_.election_ns(), force};
  ask(force ? what + " by force" : what,
      [change = std::move(change), options](service::Service& service, Done done) {
        service.administration().change(admission::testing::new_caller(), change, options,
                                        as_status<service::ChangeAnswer>(std::move(done)));
      });
}

void Operators::delete_group(GroupId group) {
  if (members_fixed_ || group == kFirst) return;
  may_be_deleted_.insert(group);
  change("delete group " + to_string(group), registry::DeleteGroup{group});
}

void Operators::remove_node(uint64_t id) {
  if (members_fixed_) return;
  change("remove node " + std::to_string(id), registry::RemoveNode{NodeId(id), {}});
}

void Operators::drain_node(uint64_t id) {
  change("drain node " + std::to_string(id), registry::DrainNode{NodeId(id)});
}

void Operators::move_replica(GroupId group, uint64_t to) {
  const auto registry = view();
  const registry::GroupRecord* const record = registry->group(group);
  if (members_fixed_ || !record || record->member_on(NodeId(to))) return;
  std::vector<registry::MemberPlace> places = registry::places_of(*record);
  const NodeId from = std::exchange(places[random_.below(places.size())].node, NodeId(to));
  const std::string what = "move group " + to_string(group) + " from node " + to_string(from) +
                           " to node " + std::to_string(to);
  // By force, because a random move often fits the range's rule worse.
  if (record->range) return change(what, service::MoveReplica{group, from, NodeId(to)}, true);
  service::ChangeMembers request;
  request.group = group;
  request.whole = true;
  request.members = std::move(places);
  change(what, std::move(request), /*force=*/true);
}

void Operators::merge(GroupId left) {
  if (left)
    change("merge range " + to_string(left) + " with its neighbour", registry::MergeRanges{left});
}

void Operators::change_rules() {
  if (members_fixed_) return;
  const placement::Rule rule = draw_rule(random_, settings_);
  if (random_.chance(0.2)) return change("delete " + rule.id, service::DeleteRule{rule.id});
  put_rule(rule);
}

void Operators::put_rule(const placement::Rule& rule) {
  change("put " + rule.id + " from " + rule.start, service::PutRule{rule});
}

void Operators::cancel_change(GroupId group) {
  const auto registry = view();
  const registry::OperationRecord* const running =
      registry->operations().of_group(registry::OperationKind::kChangeMembers, group);
  if (!running) return;
  MR_COVERAGE("sim: running change is cancelled");
  change("cancel the change of group " + to_string(group), registry::CancelOperation{running->id});
}

void Operators::give_up_machine(uint64_t id, int64_t lives_on_ns) {
  if (!can_lose_disk(id) || !machines_.damage(id)) return;
  MR_COVERAGE("sim: machine gone for good");
  given_up_ = id;
  repeated_at_ = {};
  repeat_requests();
  if (machines_.pass(lives_on_ns)) machines_.scrap(id);
}

/// Repeats the requests that must succeed for the cluster to recover.
void Operators::repeat_requests() {
  if (machines_.now() < repeated_at_ + 2 * settings_.election_ns()) return;
  repeated_at_ = machines_.now();
  if (settings_.labels) ask_for_probations();
  const auto registry = view();
  for (const registry::NodeRecord& node : registry->nodes()) {
    if (!node.draining || !ends_drains_) continue;
    change("end the drain of node " + to_string(node.id), registry::DrainNode{node.id, false});
  }
  for (const placement::Rule& rule : registry->rules()) {
    if (ends_rules_) change("delete " + rule.id, service::DeleteRule{rule.id});
  }
  if (given_up_ == 0) return;
  bool has_explicit_group = false;
  for (const GroupId group : registry->groups_of(NodeId(given_up_))) {
    if (group == registry::kRegistryGroup) continue;
    has_explicit_group |= !is_range_group(group);
    ask_to_remove(group, given_up_);
  }
  const registry::NodeRecord* const node = registry->node(NodeId(given_up_));
  if (node && node->state == registry::NodeState::kMember && !has_explicit_group) {
    change("remove node " + to_string(node->id), registry::RemoveNode{node->id, {}},
           /*force=*/true);
  }
}

void Operators::ask_for_probations() {
  const uint64_t leader = machines_.leader(registry::kRegistryGroup);
  if (leader == 0 || !machines_.node(leader).serves()) return;
  const auto take = [this](const service::Reply<service::PlacementStatus>& reply) {
    if (!reply.is_ok()) return;
    on_probation_.clear();
    for (const cluster::PlacedNode& node : reply.value().nodes) {
      if (std::ranges::count(node.report.reasons,
                             "takes no replicas: it was unreachable recently")) {
        on_probation_.insert(node.report.id);
      }
    }
  };
  machines_.node(leader).post(
      [take](service::Service& service) { service.administration().explain_placement({}, take); });
}

void Operators::transfer(GroupId group, uint64_t to) {
  const uint64_t leader = machines_.leader(group);
  const auto registry = view();
  const registry::GroupRecord* record = registry->group(group);
  const registry::MemberRecord* member = record ? record->member_on(NodeId(to)) : nullptr;
  if (leader == 0 || !member || !machines_.node(leader).serves()) return;
  machines_.say(leader, "is to hand over group " + to_string(group) + " to " + std::to_string(to));
  machines_.node(leader).host().transfer_leadership(group, member->replica);
}

bool Operators::can_lose_disk(uint64_t id) {
  const auto registry = view();
  std::string missing;
  if (!open_questions_.empty() || registry->nodes().size() < 3 || !settled(missing)) return false;
  // For group 0, settled() does not compare the voters with those that the registry wants.
  const host::ReplicaStatus* const zero = status(id, registry::kRegistryGroup);
  if (zero && zero->raft.conf_state.voters.size() < 3 &&
      std::ranges::count(zero->raft.conf_state.voters, zero->raft.id) > 0) {
    return false;
  }
  bool spare = true;
  registry->for_each_group([&](const registry::GroupRecord& group) {
    const bool member = group.member_on(NodeId(id)) != nullptr;
    const auto voters = std::count_if(group.members.begin(), group.members.end(),
                                      [](const registry::MemberRecord& m) { return m.voter; });
    spare = spare && (!member || voters >= 3);
  });
  members_fixed_ = members_fixed_ || spare;
  return spare;
}

// -- Checking.

bool Operators::are_idle() {
  const auto registry = view();
  if (std::ranges::any_of(registry->nodes(), &registry::NodeRecord::draining) ||
      !registry->rules().empty()) {
    repeat_requests();
    return false;
  }
  return open_questions_.empty() &&
         std::ranges::count(registry->nodes(), registry::NodeState::kLeaving,
                            &registry::NodeRecord::state) == 0;
}

std::shared_ptr<const registry::RegistryView> Operators::view() {
  auto newest = std::make_shared<const registry::RegistryView>();
  for (const uint64_t id : machines_.serving()) {
    auto view = machines_.node(id).controller().view();
    if (view->version() > newest->version()) newest = std::move(view);
  }
  for (const auto& operation : newest->operations().all()) {
    if (operation->state == registry::OperationState::kCancelled) {
      with_cancelled_move_.insert(operation->group);
    }
  }
  return newest;
}

void Operators::look() {
  repeat_requests();
  for (const uint64_t id : machines_.serving()) {
    machines_.node(id).host().list(executor_, [this, id](std::vector<host::ReplicaStatus> all) {
      auto& seen = seen_[id];
      seen.clear();
      for (host::ReplicaStatus& status : all) {
        // The removal of a node may seal group 1. The end of the run shows whether it recovers.
        const bool is_sealed = status.group == registry::kDefaultGroup &&
                               status.stopped.starts_with("group 1 is being recovered");
        if (!status.stopped.empty() && !is_sealed && !machines_.damaged()) {
          machines_.violate("STOPPED: node " + std::to_string(id) + ", group " +
                            to_string(status.group) + ": " + status.stopped);
        }
        seen.emplace(status.group, std::move(status));
      }
    });
  }
}

const host::ReplicaStatus* Operators::status(uint64_t node, GroupId group) const {
  const auto all = seen_.find(node);
  if (all == seen_.end()) return nullptr;
  const auto found = all->second.find(group);
  return found == all->second.end() ? nullptr : &found->second;
}

void Operators::describe_leaderless() const {
  std::map<GroupId, std::vector<std::string>> lines;
  std::set<GroupId> led;
  for (const auto& [node, groups] : seen_) {
    for (const auto& [group, s] : groups) {
      if (s.raft.soft_state.role == raft::Role::kLeader) led.insert(group);
      std::string line = "node " + std::to_string(node) + " in group " + to_string(group) +
                         ": term " + to_string(s.raft.hard_state.term) + ", commit " +
                         to_string(s.raft.hard_state.commit) + ", applied " +
                         to_string(s.raft.applied_index) + ", last " + to_string(s.last_term) +
                         "/" + to_string(s.last_index) + ", voters";
      for (const ReplicaId id : s.raft.conf_state.voters) line += " " + to_string(id);
      for (const ReplicaId id : s.raft.conf_state.voters_outgoing) line += " -" + to_string(id);
      for (const ReplicaId id : s.raft.conf_state.learners) line += " l" + to_string(id);
      lines[group].push_back(line + (s.stopped.empty() ? "" : ", stopped"));
    }
  }
  for (const auto& [group, all] : lines) {
    if (led.contains(group)) continue;
    for (const std::string& line : all) machines_.say(0, line);
  }
}

bool Operators::settled(std::string& missing) {
  for (const uint64_t id : machines_.ids()) {
    if (machines_.left(id)) continue;
    if (machines_.node(id).ready()) continue;
    missing = "node " + std::to_string(id) + " is not ready";
    return false;
  }
  const auto registry = view();
  for (GroupId id = kFirst; id.value <= settings_.groups; id = GroupId(id.value + 1)) {
    if (registry->group(id) || may_be_deleted_.contains(id)) continue;
    missing = "the registry has lost group " + to_string(id);
    return false;
  }
  bool all = true;
  registry->for_each_group([&](const registry::GroupRecord& group) {
    all = all && settled(group, missing);
    if (!all || !group.range) return;
    const std::string wrong = misplacement(*registry, group, settings_, on_probation_,
                                           with_cancelled_move_.contains(group.id));
    missing += wrong;
    all = wrong.empty();
  });
  return all && !has_leftovers(*registry, missing);
}

bool Operators::await_settled(int64_t limit_ns, std::string& missing) {
  return machines_.wait(
      [&] {
        look();
        return machines_.pass(0) && settled(missing);
      },
      limit_ns);
}

/// A replica that nobody wants goes, however it was made.
bool Operators::has_leftovers(const registry::RegistryView& registry, std::string& missing) const {
  for (const auto& [node, replicas] : seen_) {
    if (machines_.left(node)) continue;
    for (const auto& [group, status] : replicas) {
      const registry::GroupRecord* const record = registry.group(group);
      if (record && record->member(status.raft.id)) continue;
      missing = "node " + std::to_string(node) + " still has a replica of group " +
                to_string(group) + " that is not a member";
      return true;
    }
  }
  return false;
}

bool Operators::settled(const registry::GroupRecord& group, std::string& missing) const {
  missing = "group " + to_string(group.id);
  if (group.is_reserved()) {
    missing += " is still reserved for a split";
    return false;
  }
  if (group.range && group.range->merge) {
    missing += " is still being merged";
    return false;
  }
  std::vector<ReplicaId> voters;
  for (const registry::MemberRecord& member : group.members) {
    if (member.leaving) {
      missing += ": node " + to_string(member.replica.node()) + " has not left it";
      return false;
    }
    if (member.voter) voters.push_back(member.replica);
  }
  size_t leaders = 0;
  for (const registry::MemberRecord& member : group.members) {
    const uint64_t node = member.replica.node().value;
    const host::ReplicaStatus* s = status(node, group.id);
    const std::string who = ": node " + std::to_string(node);
    if (!s) {
      missing += who + " has no replica";
      return false;
    }
    if (!s->stopped.empty()) {
      missing += who + " has stopped: " + s->stopped;
      return false;
    }
    leaders += s->raft.soft_state.role == raft::Role::kLeader ? 1 : 0;
    // The leader of group 0 chooses the voters of group 0 by itself.
    if (group.id == registry::kRegistryGroup) continue;
    if (s->raft.conf_state.voters != voters || !s->raft.conf_state.voters_outgoing.empty()) {
      missing += who + " has other members in its configuration than the registry";
      return false;
    }
  }
  if (leaders != 1) missing += " has " + std::to_string(leaders) + " leaders";
  return leaders == 1;
}

bool Operators::logs_are_short(std::string& missing) const {
  // Cut when a batch has been applied; a state in memory has to be saved first.
  constexpr uint64_t kBeyond = 200;
  const uint64_t most = 2 * settings_.log_entries + kBeyond;
  for (const auto& [node, replicas] : seen_) {
    for (const auto& [group, status] : replicas) {
      const uint64_t entries = status.last_index.value + 1 - status.first_index.value;
      if (entries <= most) continue;
      // A state in memory is saved again only when the log has grown by half of its size.
      const auto saved = machines_.node(node).disk().read_file(
          "state/snap/state-" + to_string(group) + "-" + to_string(status.raft.id));
      if (saved && status.log_bytes <= saved->size()) continue;
      missing = "node " + std::to_string(node) + " keeps " + std::to_string(entries) +
                " entries of group " + to_string(group) + ", and should keep about " +
                std::to_string(settings_.log_entries);
      return false;
    }
  }
  return true;
}

bool Operators::equal_everywhere(std::string& missing) {
  const auto registry = view();
  bool equal = true;
  for (const registry::GroupRecord* group : registry->groups()) {
    std::optional<Hash> first;
    for (const registry::MemberRecord& member : group->members) {
      const uint64_t node = member.replica.node().value;
      const Hash& hash = hashes_[{node, group->id}];
      if (!first) first = hash;
      if (hash.index == first->index && hash.index != LogIndex()) {
        if (hash.hash == first->hash) continue;
        machines_.violate("DIVERGED: group " + to_string(group->id) + " at index " +
                          to_string(hash.index));
        return false;
      }
      equal = false;
      missing = "group " + to_string(group->id) + ": node " + std::to_string(node) +
                " has not applied what others have";
    }
    if (equal) continue;
    for (const registry::MemberRecord& member : group->members) {
      const uint64_t node = member.replica.node().value;
      if (!machines_.node(node).serves()) continue;
      machines_.node(node).host().read(
          group->id, host::ReadMode::kLocal,
          [this, at = std::pair(node, group->id)](const host::ReadPermit& permit) {
            if (!permit.status) return;
            const auto hash = permit.state_machine->hash();
            if (hash) hashes_[at] = {permit.state_machine->applied_index(), *hash};
          });
    }
    return false;
  }
  return equal;
}

}  // namespace multiraft::sim
