#include "service/group_finder.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/coverage.h"
#include "service/node_directory.h"
#include "service/node_service.h"
#include "service/redirect_order.h"
#include "service/replies.h"
#include "service/reported_facts.h"

namespace multiraft::service {

/// A linearizable read of the registry with a time limit. Its callbacks keep it alive.
class GroupFinder::RegistryCheck final : public std::enable_shared_from_this<RegistryCheck> {
 public:
  RegistryCheck(env::Executor& executor, Callback<void(bool)> done)
      : executor_(executor), done_(std::move(done)) {}

  void start(host::NodeHost& host, env::MonotonicTime deadline) {
    timer_ = executor_.run_at(deadline, [self = shared_from_this()] { self->finish(false); });
    host.read(GroupId{}, host::ReadMode::kLinearizable,
              [self = shared_from_this()](const host::ReadPermit& permit) {
                on(self->executor_, [self, ok = permit.status.is_ok()] { self->finish(ok); });
              });
  }

 private:
  void finish(bool confirmed) {
    if (!done_) return;
    executor_.cancel(timer_);
    std::exchange(done_, nullptr)(confirmed);
  }

  env::Executor& executor_;
  Callback<void(bool)> done_;
  env::TimerId timer_ = 0;
};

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
      !record || is_reported_as_led(*context_.reports, *view, *record).value_or(true);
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

std::vector<MemberAddress> GroupFinder::rumoured(GroupId group) const {
  // This node may be cut off from the leader, but the client need not be.
  const NodeId leader = rumoured_leader(group);
  if (!leader) return {};
  const auto member = context_.host->transport().nodes().member(leader);
  if (!member || member->facts.api_address.empty()) return {};
  return {{leader, member->facts.api_address}};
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
    if (record && record->member_on(leader)) return done(not_here(*record, leader));
  }
  context_.controller->find_leader(
      group, executor_, [this, group, done = std::move(done)](NodeId leader) mutable {
        // Keeps the record alive.
        const auto view = context_.controller->view();
        if (const registry::GroupRecord* record = view->group(group)) {
          done(not_here(*record, leader));
        } else {
          done({StatusCode::kUnavailable, "group " + to_string(group) + " is changing: try again"});
        }
      });
}

Error GroupFinder::not_here(const registry::GroupRecord& group, NodeId leader) {
  const auto view = context_.controller->view();
  Error error{StatusCode::kWrongNode, missing_text(group.id)};
  error.leader = leader;
  transport::Transport& transport = context_.host->transport();
  bool any_gone = false;
  for (const registry::MemberRecord& member : group.members) {
    const registry::NodeRecord* node = view->node(member.replica.node());
    if (!node || member.leaving || member.replica.node() == context_.node) continue;
    if (is_gone(transport.nodes(), node->id, context_.clock->now())) {
      any_gone = true;
      continue;
    }
    error.members.push_back({node->id, node->api_address});
  }
  if (!error.members.empty() || any_gone) {
    error.members = order_for_redirect(
        std::move(error.members), [&](NodeId node) { return transport.contact(node); },
        context_.clock->now(), redirects_++, leader);
    if (error.members.empty()) {
      error.code = StatusCode::kUnavailable;
      error.detail += ", and none of the nodes that have one responds";
      return error;
    }
  }
  const registry::MemberRecord* own = group.member_on(context_.node);
  if (own) error.detail += " yet: it is still being created";
  if ((own && group.is_founder(own->replica)) || error.members.empty()) {
    // Other founders may be no further, and would send the client back to this node.
    error.code = StatusCode::kUnavailable;
    error.is_being_set_up = true;
    error.detail = "group " + to_string(group.id) + " is being set up on node " +
                   to_string(context_.node) + ": try again";
  }
  return error;
}

// -- Using both.

bool GroupFinder::answer_if_known(GroupId group, Callback<void(Error)>& done) {
  if (context_.controller->view()->group(group)) {
    refer(group, std::move(done));
    return true;
  }
  std::vector<MemberAddress> members = rumoured(group);
  if (members.empty()) return false;
  Error error{StatusCode::kWrongNode, missing_text(group), std::move(members)};
  error.leader = error.members.front().node;
  done(std::move(error));
  return true;
}

void GroupFinder::find(GroupId group, Callback<void(Error)> done) {
  if (answer_if_known(group, done)) return;
  // Nobody known has the group, so make sure that this information is current.
  auto answer = [this, group, done = std::move(done)](bool confirmed) mutable {
    if (answer_if_known(group, done)) return;
    if (confirmed) {
      return done({StatusCode::kNoSuchGroup,
                   "there is no group " + to_string(group) + ": create it with POST /v1/groups"});
    }
    MR_COVERAGE("service: registry silent about an unknown group");
    done({StatusCode::kUnavailable,
          "cannot find out whether group " + to_string(group) +
              " exists: the registry (group 0) does not respond, and this node knows of no such "
              "group" +
              age_text()});
  };
  const int64_t patience_ns = kRegistryPatienceNs - context_.registry_silence_ns();
  if (patience_ns <= 0) return answer(false);
  std::make_shared<RegistryCheck>(executor_, std::move(answer))
      ->start(*context_.host, context_.clock->now() + patience_ns);
}

}  // namespace multiraft::service
