#include "service/node_service.h"

#include <algorithm>

#include "base/assert.h"
#include "base/feature.h"
#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "cluster/common/range_stats_query.h"
#include "registry/targets.h"
#include "service/authorization.h"
#include "service/fresh_health.h"
#include "service/leader_transfer.h"
#include "service/node_directory.h"
#include "service/replies.h"
#include "service/requester.h"
#include "service/restore_gate.h"

namespace multiraft::service {
namespace {

std::string_view role_word(raft::Role role, bool learner) {
  if (role == raft::Role::kFollower) return learner ? "learner" : "follower";
  return role == raft::Role::kLeader ? "leader" : "candidate";
}

std::string_view progress_word(raft::ProgressState state) {
  switch (state) {
    case raft::ProgressState::kProbe:
      return "probe";
    case raft::ProgressState::kReplicate:
      return "replicate";
    case raft::ProgressState::kSnapshot:
      return "snapshot";
  }
  return "";
}

/// How long the removal of a member may take.
constexpr int64_t kRemovalWaitNs = 20 * env::kSecond;

/// Without the registry an error is better than an empty list, which would mean: no groups.
Error no_registry() {
  return {
      StatusCode::kUnavailable,
      "this node does not know the cluster yet: it has not joined it, or waits for the registry. "
      "Ask another node, or wait until /readyz says ok; the node's log says what it waits for"};
}

MemberInfo member_info(const registry::RegistryView& view, ReplicaId replica, bool voter) {
  MemberInfo member;
  member.id = replica.node();
  member.replica = replica.value;
  member.voter = voter;
  if (const registry::NodeRecord* node = view.node(member.id)) {
    member.raft_address = node->raft_address;
    member.api_address = node->api_address;
  }
  return member;
}

}  // namespace

HealthFacts NodeServiceContext::health_facts() const {
  const auto view = controller->view();
  const env::MonotonicTime now = clock->now();
  HealthFacts facts{node, now, view, *reports,
                    list_known_nodes(*view, host->transport().nodes(), node, now)};
  // A handover is no outage. A node that has just started may never have known a leader.
  constexpr int64_t kHandoverNs = env::kSecond;
  facts.registry_has_leader =
      registry_silence_ns() <= (now - started > 2 * kHandoverNs ? kHandoverNs : 0);
  facts.unix_ms = static_cast<uint64_t>(clock->wall_ns() / env::kMillisecond);
  facts.expects_backup = expect_backup_ns > 0 && now - started >= expect_backup_ns;
  facts.version_wait = controller->serving_gate().wait();
  facts.placement_problems = controller->placement_stats().problems;
  if (security_problems) facts.security_problems = security_problems();
  return facts;
}

bool NodeServiceContext::is_node_dead(NodeId other) const {
  return other != node && is_dead(host->transport().nodes(), other, clock->now());
}

// -- Groups and nodes.

GroupInfo NodeService::describe(const registry::RegistryView& view, GroupId id) const {
  GroupInfo info;
  info.id = id;
  const registry::GroupRecord* group = view.group(id);
  if (group == nullptr) return info;
  for (const registry::MemberRecord& member : group->members) {
    info.members.push_back(member_info(view, member.replica, member.voter));
    info.members.back().leaving = member.leaving;
    const registry::NodeRecord* node = view.node(member.replica.node());
    if (group->store && node && !node->etcd_host.empty() && !member.leaving) {
      info.endpoints.push_back(registry::store_url(*node, *group->store));
    }
  }
  info.target_voters = registry::target_voters(view, *group);
  info.etag = registry::etag_of(*group);
  info.store = group->store;
  if (info.store) context_.describe_store(info);
  return info;
}

void NodeService::add_status(const registry::RegistryView& view, const host::ReplicaStatus& status,
                             GroupInfo& info) const {
  const raft::RaftStatus& raft = status.raft;
  const raft::ConfState& conf = raft.conf_state;
  info.hosted = true;
  info.role = role_word(raft.soft_state.role, contains(conf.learners, raft.id));
  info.leader = raft.soft_state.leader.node();
  info.term = raft.hard_state.term;
  info.commit = raft.hard_state.commit;
  info.applied = raft.applied_index;
  info.first = status.first_index;
  info.last = status.last_index;
  info.stopped = status.stopped;
  // A replica that was just created has no configuration yet.
  if (conf.empty()) return;
  // Show the group's actual configuration, not the one that the registry wants.
  info.registered = std::exchange(info.members, {});
  const registry::GroupRecord* record = view.group(status.group);
  auto add = [&](const std::vector<ReplicaId>& ids, bool voter) {
    for (ReplicaId id : ids) {
      MemberInfo& m = info.members.emplace_back(member_info(view, id, voter));
      m.leader = id == raft.soft_state.leader;
      const registry::MemberRecord* wanted = record ? record->member(id) : nullptr;
      m.leaving = wanted && wanted->leaving;
      for (const raft::MemberProgress& progress : raft.members) {
        if (progress.id != id) continue;
        m.match = progress.match_index.value;
        m.next = progress.next_index.value;
        m.lag = status.last_index.value - std::min(status.last_index, progress.match_index).value;
        m.active = progress.recent_active;
        m.progress = progress_word(progress.state);
      }
    }
  };
  // In a joint configuration the outgoing voters still vote, also those that become learners.
  std::vector<ReplicaId> voters = conf.voters;
  for (const ReplicaId id : conf.voters_outgoing) insert_id(voters, id);
  add(voters, true);
  add(conf.learners, false);
  std::sort(info.members.begin(), info.members.end(),
            [](const auto& a, const auto& b) { return a.id < b.id; });
}

std::string_view NodeService::state_of(const registry::RegistryView& view,
                                       const GroupInfo& info) const {
  const registry::GroupRecord* record = view.group(info.id);
  // Without gossip, the leader of a group on other nodes is not known by name.
  const bool is_led =
      info.leader ||
      (record && !record->member_on(context_.node) &&
       cluster::is_reported_as_led(*context_.reports, view, *record).value_or(false));
  if (!is_led) return "leaderless";
  if (!record) return "ok";
  cluster::ReplicationView replication(view, *context_.reports,
                                       [this](NodeId id) { return context_.is_node_dead(id); });
  const bool is_complete = replication.of(*record).state == cluster::GroupReplication::State::kOk;
  return is_complete ? "ok" : "under_replicated";
}

void NodeService::list_groups(GroupId from, size_t limit, Callback<void(Reply<GroupPage>)> done) {
  struct Listing {
    GroupPage page;
    size_t missing = 0;
    Callback<void(Reply<GroupPage>)> done;
  };
  const auto view = context_.controller->view();
  if (view->empty()) return done({no_registry()});
  std::vector<const registry::GroupRecord*> records = view->groups_from(from, limit + 1);
  std::erase_if(records, [](const auto* record) { return is_range_group(record->id); });
  GroupPage page{{}, records.size() > limit};
  if (page.more) records.pop_back();
  for (const auto* record : records) page.groups.push_back(describe(*view, record->id));
  const auto listing =
      std::make_shared<Listing>(Listing{std::move(page), records.size(), std::move(done)});
  // Post it even if all answers come from this thread, so that other work can run in between.
  const auto finish = [this, listing] {
    executor_.post([listing] { listing->done({std::move(listing->page)}); });
  };
  if (records.empty()) return finish();
  for (size_t i = 0; i < records.size(); ++i) {
    context_.host->status(records[i]->id, executor_,
                          [this, view, listing, finish, i](Result<host::ReplicaStatus> status) {
                            GroupInfo& info = listing->page.groups[i];
                            if (status) {
                              add_status(*view, *status, info);
                            } else {
                              info.leader = finder_.rumoured_leader(info.id);
                            }
                            info.state = state_of(*view, info);
                            if (--listing->missing == 0) finish();
                          });
  }
}

/// The only live member whose last report says that it leads the group, or 0.
static NodeId reported_leader(const NodeServiceContext& context, GroupId group) {
  const auto view = context.controller->view();
  const registry::GroupRecord* const record = view->group(group);
  if (record == nullptr) return {};
  NodeId leader;
  for (const registry::MemberRecord& member : record->members) {
    const NodeId node = member.replica.node();
    const auto entry = context.reports->find(node);
    if (!entry || !entry->replication || !entry->replication->copies_of(group)) continue;
    const nodes::Contact contact = context.host->transport().contact(node);
    if (leader || !contact.connected || contact.last_failed > contact.last_heard) return {};
    leader = node;
  }
  return leader;
}

void NodeService::describe_elsewhere(GroupId group, Callback<void(Reply<GroupInfo>)> done) {
  auto answer = [this, group, done = std::move(done)](NodeId leader) mutable {
    const auto view = context_.controller->view();
    GroupInfo info = describe(*view, group);
    info.leader = leader;
    info.age_ms = static_cast<uint64_t>(context_.registry_silence_ns() / env::kMillisecond);
    for (MemberInfo& member : info.members) member.leader = leader && member.id == leader;
    info.state = state_of(*view, info);
    if (!view->group(group) && leader) {
      MemberInfo& member = info.members.emplace_back();
      member.id = leader;
      member.voter = member.leader = true;
      if (const auto known = context_.host->transport().nodes().member(leader)) {
        member.raft_address = known->facts.raft_address;
        member.api_address = known->facts.api_address;
      }
    }
    done({std::move(info), {{}, {}, leader}});
  };
  const bool registered = context_.controller->view()->group(group) != nullptr;
  const NodeId leader = registered ? finder_.likely_leader(group) : finder_.rumoured_leader(group);
  if (leader) return answer(leader);
  // Gossip takes long to carry the leaders of many ranges, and asking would cost a call for each.
  if (const NodeId reported = is_range_group(group) ? reported_leader(context_, group) : NodeId()) {
    return answer(reported);
  }
  context_.controller->find_leader(group, executor_, std::move(answer));
}

void NodeService::group_info(GroupId group, Callback<void(Reply<GroupInfo>)> done) {
  context_.host->status(
      group, executor_,
      [this, group, done = std::move(done)](Result<host::ReplicaStatus> status) mutable {
        const auto view = context_.controller->view();
        if (status) {
          GroupInfo info = describe(*view, group);
          add_status(*view, *status, info);
          info.state = state_of(*view, info);
          const Position position{info.term, info.applied, info.leader};
          return done({std::move(info), position});
        }
        if (view->group(group) || finder_.rumoured_leader(group)) {
          return describe_elsewhere(group, std::move(done));
        }
        finder_.find(group, [this, group, done = std::move(done)](Error error) mutable {
          if (!context_.controller->view()->group(group)) return done({std::move(error)});
          describe_elsewhere(group, std::move(done));
        });
      });
}

void NodeService::range_stats(GroupId range, NodeId leader,
                              Callback<void(Result<RangeStats>)> done) {
  if (leader != context_.node) {
    return cluster::ask_range_stats(*context_.host, leader, range, executor_, std::move(done));
  }
  std::optional<RangeStats> stats = context_.controller->range_stats().find(range);
  if (!stats) return done(Status(StatusCode::kNotFound, "the range is not measured yet"));
  done(std::move(*stats));
}

const NodeService::GroupsByNode& NodeService::groups_by_node(
    const std::shared_ptr<const registry::RegistryView>& view) {
  registry::RegistryView::for_each_change(*indexed_view_, *view, [&](GroupId id) {
    if (id == registry::kRegistryGroup || is_range_group(id)) return;
    if (const registry::GroupRecord* former = indexed_view_->group(id)) {
      for (const registry::MemberRecord& member : former->members) {
        NodeGroups& groups = groups_by_node_[member.replica.node().value];
        groups.all.erase(id);
        groups.leaving.erase(id);
      }
    }
    const registry::GroupRecord* group = view->group(id);
    if (!group) return;
    for (const registry::MemberRecord& member : group->members) {
      NodeGroups& groups = groups_by_node_[member.replica.node().value];
      groups.all.insert(id);
      // A leaving replica and its successor may be on the same node.
      if (!group->member_on(member.replica.node())) groups.leaving.insert(id);
    }
  });
  indexed_view_ = view;
  return groups_by_node_;
}

void NodeService::list_nodes(Callback<void(Reply<std::vector<NodeInfo>>)> done) {
  const auto view = context_.controller->view();
  if (view->empty()) return done({no_registry()});
  const GroupsByNode& groups = groups_by_node(view);
  std::vector<NodeInfo> nodes = list_known_nodes(*view, context_.host->transport().nodes(),
                                                 context_.node, context_.clock->now());
  for (NodeInfo& info : nodes) {
    info.ranges = view->range_count_of(info.id);
    const auto found = groups.find(info.id.value);
    if (found == groups.end()) continue;
    const NodeGroups& of_node = found->second;
    // With its last group a node leaves the cluster.
    const bool leaves = !of_node.all.empty() && of_node.leaving.size() == of_node.all.size();
    if (leaves) info.state = "leaving";
    info.groups.assign(of_node.all.begin(), of_node.all.end());
  }
  done({std::move(nodes)});
}

/// After a restart the view may be empty until group 0 has a leader again. After -force_new_cluster
/// it has the id of the former cluster for a moment.
ClusterId NodeService::cluster() const {
  return context_.stored_cluster ? context_.stored_cluster : context_.controller->view()->cluster();
}

void NodeService::cluster_info(Callback<void(Reply<ClusterInfo>)> done) {
  context_.host->status(
      registry::kRegistryGroup, executor_,
      [this, done = std::move(done)](const Result<host::ReplicaStatus>& status) mutable {
        const auto view = context_.controller->view();
        ClusterInfo info;
        info.id = cluster();
        info.node = context_.node;
        info.version = context_.program_version;
        info.versions = kSupportedVersions;
        info.cluster_version = view->cluster_version();
        if (has_feature(info.cluster_version, Feature::kEpochs)) info.epoch = view->epoch();
        info.nodes = view->nodes().size();
        info.ranges = view->ranges().size();
        info.groups = view->group_count() - info.ranges - (view->empty() ? 0 : 1);
        if (status) info.registry_leader = status->raft.soft_state.leader.node();
        done({std::move(info)});
      });
}

// -- Changes of the cluster.

void NodeService::create_group(const Caller& caller, GroupId group, std::vector<NodeId> nodes,
                               Callback<void(Reply<Done>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kOperator)) return done({*refused});
  context_.controller->create_group(
      group, std::move(nodes), executor_,
      [done = std::move(done)](const Status& status) mutable {
        status ? done({Done{}}) : done({change_error(status)});
      },
      requester_of(caller));
}

void NodeService::split_range(const Caller& caller, GroupId range, std::string key,
                              Callback<void(Reply<Done>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kOperator)) return done({*refused});
  if (context_.controller->view()->ranges().boundary_bytes() + key.size() >
      limits::kBoundariesBytesMax) {
    return done({Error{StatusCode::kConflict,
                       "the boundaries of all ranges may have " +
                           std::to_string(limits::kBoundariesBytesMax / limits::kMiB) +
                           " MiB together: merge ranges, and split at shorter keys"}});
  }
  context_.controller->split_range(
      range, std::move(key), executor_,
      [this, range, done = std::move(done)](Status status) mutable {
        if (status) return done({Done{}});
        if (status.code() == StatusCode::kConflict) return done({range_moved()});
        if (status.code() != StatusCode::kNotLeader) {
          return finder_.refuse(GroupFinder::kKeys, range, status, std::move(done));
        }
        context_.host->status(
            range, executor_,
            [this, done = std::move(done)](const Result<host::ReplicaStatus>& replica) mutable {
              Error error{StatusCode::kUnavailable, "the range has no leader now"};
              const auto view = context_.controller->view();
              const NodeId leader = replica ? replica->raft.soft_state.leader.node() : NodeId();
              if (const registry::NodeRecord* node = view->node(leader);
                  node != nullptr && leader != context_.node) {
                error = {StatusCode::kWrongNode,
                         "another node leads the range",
                         {{leader, node->api_address}}};
                error.leader = leader;
              }
              done({std::move(error)});
            });
      });
}

void NodeService::transfer_leadership(const Caller& caller, GroupId group, NodeId to,
                                      Callback<void(Reply<GroupInfo>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kOperator)) return done({*refused});
  service::transfer_leadership(
      *context_.host, executor_, *context_.clock, context_.controller->view(), group, to,
      [this, group, done = std::move(done)](const TransferResult& result) mutable {
        if (result.status) return group_info(group, std::move(done));
        const Position position{{}, {}, result.leader};
        const auto view = context_.controller->view();
        const registry::NodeRecord* leader = result.leader ? view->node(result.leader) : nullptr;
        if (result.status.code() != StatusCode::kNotLeader || leader == nullptr) {
          return finder_.refuse(GroupFinder::kGroup, group, result.status, std::move(done),
                                position);
        }
        const MemberAddress there{leader->id, leader->api_address};
        done({Error{StatusCode::kWrongNode, result.status.message(), {there}}, position});
      });
}

void NodeService::remove_member(const Caller& caller, GroupId group, NodeId node,
                                Callback<void(Reply<Done>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kOperator)) return done({*refused});
  if (!has_feature(context_.controller->view()->cluster_version(), Feature::kMemberOperations)) {
    // The registry refuses operations at this cluster version.
    return context_.controller->remove_member(
        group, node, executor_, [this, group, done = std::move(done)](Status status) mutable {
          if (status) return done({Done{}});
          // Either the member or the whole group may be missing.
          const bool lacks_group =
              status.code() == StatusCode::kNotFound && !context_.controller->view()->group(group);
          done({Error{lacks_group ? StatusCode::kNoSuchGroup : status.code(), status.message()}});
        });
  }
  ChangeMembers change;
  change.group = group;
  change.node_stays = false;
  change.members = {{node, Place::kNone}};
  administration_.change(
      caller, std::move(change), {kRemovalWaitNs, false},
      [done = std::move(done)](Reply<ChangeAnswer> reply) mutable {
        if (!reply.is_ok()) return done({reply.error()});
        if (!reply.value().goes_on) return done({Done{}});
        const std::string id = to_string(reply.value().operation);
        done({Error{StatusCode::kUnknownOutcome,
                    "the removal continues as operation " + id + ": GET /v1/operations/" + id +
                        " shows what it is waiting for, DELETE cancels it"}});
      });
}

// -- Probes and metrics.

std::optional<std::string> NodeService::version_wait() const {
  const std::optional<cluster::VersionWait> wait = context_.controller->serving_gate().wait();
  return wait ? std::optional(wait->text()) : std::nullopt;
}

std::vector<ReadinessCheck> NodeService::readiness() {
  const bool draining = context_.draining.load();
  const bool member = context_.ready.load();
  const host::NodeHost& host = *context_.host;
  ReadinessCheck disk{"disk", true, ""};
  if (const std::optional<int64_t> stalled_ns = host.disk_stalled_ns()) {
    disk = {"disk", false,
            "stalled: a write of the log has been waiting for " +
                std::to_string(*stalled_ns / env::kMillisecond) + " ms"};
    if (host.disk().low()) disk.detail += "; " + host.disk().no_space_status().message();
  } else if (host.disk().low()) {
    disk.detail = host.disk().no_space_status().message();  // It still serves reads and deletions.
  }
  ReadinessCheck engine{"engine", true, ""};
  if (const std::optional<int64_t> stalled_ns = host.engine_stalled_ns()) {
    engine = {"engine", false,
              "stalled: it has not stored any applied write for " +
                  std::to_string(*stalled_ns / env::kMillisecond) + " ms"};
  }
  ReadinessCheck workers{"workers", true, ""};
  if (const std::optional<int64_t> stalled_ns = host.worker_stalled_ns(); stalled_ns && disk.ok) {
    workers = {"workers", false,
               "a worker has not run for " + std::to_string(*stalled_ns / env::kMillisecond) +
                   " ms: give the node more CPU time, or restart it"};
  }
  ReadinessCheck version{"version", true, ""};
  if (const uint64_t replicas = host.replicas_to_upgrade(); replicas > 0) {
    version = {"version", false,
               std::to_string(replicas) + (replicas == 1 ? " replica has" : " replicas have") +
                   " stopped at commands of a newer version: upgrade this node"};
  } else if (std::optional<std::string> wait = version_wait()) {
    version = {"version", false, std::move(*wait)};
  }
  const LeaderGauge leaders = context_.leaders();
  LeaderGauge::Verdict registry = leaders.registry();
  if (!member) registry = {false, "this node has not caught up with the cluster's registry yet"};
  LeaderGauge::Verdict groups = leaders.groups();
  const auto view = context_.controller->view();
  const registry::NodeRecord* self = view->node(context_.node);
  const bool drained = self && self->draining;
  return {{"accepting", !draining && !drained,
           draining  ? "this node is shutting down"
           : drained ? "an operator is draining this node: DELETE /v1/nodes/" +
                           to_string(context_.node) + "/drain ends the drain"
                     : ""},
          {"registry", registry.ok, std::move(registry.detail)},
          {"groups", groups.ok, std::move(groups.detail)},
          restore_readiness(context_),
          std::move(disk),
          std::move(engine),
          std::move(workers),
          std::move(version)};
}

void NodeService::metrics(Callback<void(std::string)> done) {
  confirm_problems(context_, executor_, [this, done = std::move(done)]() mutable {
    context_.host->stats(executor_, [this, done = std::move(done)](host::HostStats stats) mutable {
      done(context_.render_metrics(stats));
    });
  });
}

}  // namespace multiraft::service
