#include "service/group_finder.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "cluster/replication/replication_view.h"
#include "service/node_directory.h"
#include "service/node_service.h"
#include "service/redirect_order.h"
#include "service/replies.h"

namespace multiraft::service {

// -- Using gossip.

NodeId GroupFinder::rumoured_leader(GroupId group) const {
  nodes::NodeTable& table = context_.host->transport().nodes();
  const auto known = table.leaders().find(group);
  if (!known || known->hint.leader == context_.node) return {};
  const auto member = table.member(known->hint.leader);
  const bool lives = member && member->state == nodes::MemberState::kLive;
  if (!lives) return {};
  // Gossip never learns that a leader has stepped down, only who followed it.
  const auto view = context_.controller->view();
  const registry::GroupRecord* record = view->group(group);
  const bool is_led =
      !record || cluster::is_reported_as_led(*context_.reports, *view, *record).value_or(true);
  return is_led ? known->hint.leader : NodeId();
}

NodeId GroupFinder::likely_leader(GroupId group) const {
  const NodeId leader = rumoured_leader(group);
  if (!leader) return {};
  nodes::NodeTable& table = context_.host->transport().nodes();
  const auto known = table.leaders().find(group);
  // A connection that broke later is newer information: another node will lead soon.
  const bool broke = known && table.contacts().contact(leader).last_failed > known->heard_at;
  return broke ? NodeId() : leader;
}

std::string GroupFinder::age_text() const {
  const int64_t silence_ns = context_.registry_silence_ns();
  if (silence_ns == 0) return "";
  return " (as of " + std::to_string(silence_ns / env::kSecond) +
         " s ago, when this node last heard from the registry)";
}

std::string GroupFinder::missing_text(GroupId group) const {
  return "node " + to_string(context_.node) + " has no replica of group " + to_string(group) +
         age_text();
}

// -- Using the registry.

void GroupFinder::refer(GroupId group, Callback<void(Error)> done) {
  if (const NodeId leader = likely_leader(group)) {
    const auto view = context_.controller->view();
    const registry::GroupRecord* record = view->group(group);
    if (record && newest_replica_on(*record, leader))
      return refer_with_hint(group, leader, std::move(done));
  }
  context_.controller->find_leader(group, executor_,
                                   [this, group, done = std::move(done)](NodeId leader) mutable {
                                     refer_with_hint(group, leader, std::move(done));
                                   });
}

void GroupFinder::refer_with_hint(GroupId group, NodeId leader, Callback<void(Error)> done) {
  const uint64_t turn = redirects_++;
  Error error = not_here(group, leader, {}, turn);
  const auto view = context_.controller->view();
  const registry::GroupRecord* record = view->group(group);
  // Other nodes need not ask, because any member that they choose knows the way.
  const bool is_member = record && newest_replica_on(*record, context_.node);
  if (!is_member || error.is_being_set_up || error.members.empty() ||
      redirect_choice(*record, context_.node, error.members.front().node, leader, {}) ==
          RedirectChoice::kLeader) {
    return done(std::move(error));
  }
  std::vector<NodeId> others;
  for (const MemberAddress& member : error.members) others.push_back(member.node);
  context_.controller->find_state(group, std::move(others), executor_,
                                  [this, group, leader, turn, done = std::move(done)](
                                      const std::vector<NodeId>& with_state) mutable {
                                    done(not_here(group, leader, with_state, turn));
                                  });
}

Error GroupFinder::not_here(GroupId id, NodeId leader, std::span<const NodeId> with_state,
                            uint64_t turn) {
  const auto view = context_.controller->view();
  if (!view->group(id))
    return {StatusCode::kUnavailable, "group " + to_string(id) + " is changing: try again"};
  const registry::GroupRecord& group = *view->group(id);
  Error error{StatusCode::kWrongNode, missing_text(group.id)};
  error.leader = leader;
  transport::Transport& transport = context_.host->transport();
  bool is_elsewhere = false;
  for (const registry::MemberRecord& member : group.members) {
    const registry::NodeRecord* node = view->node(member.replica.node());
    if (!node || node->id == context_.node) continue;
    is_elsewhere = true;
    const bool is_duplicate = member.replica != newest_replica_on(group, node->id);
    if (registry::trust_in(*view, id, node->id) == ReplicaTrust::kWrong) continue;
    if (!is_duplicate && !is_gone(transport.nodes(), node->id, context_.clock->now()))
      error.members.push_back({node->id, node->api_address});
  }
  error.members = order_for_redirect(
      std::move(error.members), [&](NodeId node) { return transport.contact(node); },
      context_.clock->now(), turn, leader);
  const auto choice = [&](const MemberAddress& other) {
    return redirect_choice(group, context_.node, other.node, leader, with_state);
  };
  std::stable_sort(error.members.begin(), error.members.end(),
                   [&](const auto& a, const auto& b) { return choice(a) < choice(b); });
  const bool is_wrong = context_.replica_trust(id) == ReplicaTrust::kWrong;
  if (is_wrong) error.detail += " that agrees with the majority";
  const registry::MemberRecord* own = is_wrong ? nullptr : group.member_on(context_.node);
  if (is_elsewhere && error.members.empty()) {
    error.code = StatusCode::kUnavailable;
    error.detail += ", and none of the nodes that have one responds";
  } else if (!is_elsewhere || (own && group.is_founder(own->replica))) {
    // Other founders may be no further, and would send the client back to this node.
    error.code = StatusCode::kUnavailable;
    error.is_being_set_up = true;
    error.detail = "group " + to_string(group.id) + " is being set up on node " +
                   to_string(context_.node) + ": try again";
  } else if (choice(error.members.front()) == RedirectChoice::kMayRedirectBack) {
    error.code = StatusCode::kUnavailable;
    error.detail += ", and finds no leader: check that the group's nodes are up, and try again";
  } else if (own) {
    error.detail += " yet: it is still being created";
  }
  return error;
}

Error GroupFinder::name_others(Subject subject, GroupId group, const Status& why, NodeId leader) {
  if (!leader || leader == context_.node) leader = likely_leader(group);
  Error error = not_here(group, leader, {}, redirects_++);
  if (error.members.empty()) return to_error(why);
  MR_COVERAGE("service: weak replica names other members");
  // Only requests for keys pass the router. The others are redirected, which could loop between two
  // weak replicas unless it leads to the leader.
  const bool redirects = subject == kGroup && error.members.front().node == leader;
  return {redirects ? StatusCode::kWrongNode : StatusCode::kUnavailable, why.message(),
          std::move(error.members), redirects ? "" : kWeakReplica, leader};
}

// -- Using both.

bool GroupFinder::answer_if_known(GroupId group, Callback<void(Error)>& done) {
  if (context_.controller->view()->group(group)) {
    refer(group, std::move(done));
    return true;
  }
  // This node may be cut off from the leader, but the client need not be.
  const NodeId leader = rumoured_leader(group);
  const auto member = leader ? context_.host->transport().nodes().member(leader) : std::nullopt;
  if (!member || member->facts.api_address.empty()) return false;
  done({StatusCode::kWrongNode,
        missing_text(group),
        {{leader, member->facts.api_address}},
        {},
        leader});
  return true;
}

void GroupFinder::find(GroupId group, Callback<void(Error)> done) {
  if (answer_if_known(group, done)) return;
  // Nobody known has the group, so make sure that this information is current.
  auto answer = [this, group, done = std::move(done)](bool confirmed) mutable {
    if (answer_if_known(group, done)) return;
    if (confirmed) {
      // Newcomers try the paths of group 1, which a cluster need not have.
      const char* const advice =
          group == registry::kDefaultGroup
              ? ": use the sharded keyspace at /v1/kv/KEY, or create the "
                "group with POST /v1/groups or multiraftctl group create 1 --voters 3"
              : ": create it with POST /v1/groups";
      return done({StatusCode::kNoSuchGroup, "there is no group " + to_string(group) + advice});
    }
    MR_COVERAGE("service: registry silent about an unknown group");
    done({StatusCode::kUnavailable,
          "cannot find out whether group " + to_string(group) +
              " exists: the registry (group 0) does not respond, and this node knows of no such "
              "group" +
              age_text()});
  };
  const int64_t patience_ns =
      context_.host->time_limit_ns(kRegistryPatienceNs, 2) - context_.registry_silence_ns();
  if (patience_ns <= 0) return answer(false);
  // The read or its time limit answers, whichever comes first.
  const auto waiting = std::make_shared<Callback<void(bool)>>(std::move(answer));
  const auto finish = [waiting](bool confirmed) {
    if (*waiting) std::exchange(*waiting, nullptr)(confirmed);
  };
  const env::TimerId timer =
      executor_.run_at(context_.clock->now() + patience_ns, [finish] { finish(false); });
  context_.host->read(registry::kRegistryGroup, host::ReadMode::kLinearizable,
                      [&executor = executor_, timer, finish](const host::ReadPermit& permit) {
                        on(executor, [&executor, timer, finish, ok = permit.status.is_ok()] {
                          executor.cancel(timer);
                          finish(ok);
                        });
                      });
}

}  // namespace multiraft::service
