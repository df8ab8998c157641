#include "cluster/cluster_agent.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "cluster/lifecycle/version_hold.h"

namespace multiraft::cluster {
namespace {

/// A cluster that misses this node calls it twice a second. A much later call is a stranger's, and
/// must not end the node.
constexpr int64_t kClaimsWithinNs = 60 * env::kSecond;

/// Group 0 starts with a single replica, that of the founder.
constexpr uint32_t kFounderSerial = 1;

bool forces_registry(env::Environment& env, const state_dir::NodeIdentity& identity,
                     const ControllerOptions& options) {
  // A node that has given up its replicas starts again without the flag, although it is still in
  // its configuration. That must not arm it.
  if (!options.force_new_registry && identity.facts().phase != state_dir::NodePhase::kMember) {
    return false;
  }
  return arm_force_new_registry(env.file_system(), identity.state_dir(),
                                options.force_new_registry);
}

}  // namespace

Controller::ClusterAgent::ClusterAgent(Controller& owner, host::NodeHost& host)
    : options_(owner.options_),
      range_stats_(owner.range_stats_),
      found_{host.recovered(), owner.identity_.state_dir(),
             read_plan(owner.env_.file_system(), owner.identity_.state_dir()),
             forces_registry(owner.env_, owner.identity_, options_)},
      context_(host, owner.env_, owner.registry_, owner.identity_.facts().node,
               owner.identity_.facts().uuid, Timing{options_.heartbeat_ns, options_.election_ns},
               owner.listener_),
      files_(context_, owner.identity_, owner.serial_floor_),
      addresses_(context_, files_),
      copy_saver_(context_, owner.set_aside_, options_.has_keyspace),
      remnants_(context_, owner.set_aside_, copy_saver_),
      replicas_(context_, files_, copy_saver_,
                [this] {
                  return_check_.on_replicas();
                  check_ready();
                  deletions_.look();
                }),
      keeper_(context_, options_.registry_voter_patience_ns),
      ranges_(context_, remnants_, options_.has_keyspace),
      flush_hints_(context_, options_.flush_engine),
      merger_(context_, flush_hints_, replicas_, options_.history_bytes_max),
      divider_(context_, flush_hints_, merger_, copy_saver_),
      placement_(context_, options_.placement, range_stats_, owner.placement_board_, divider_),
      deletions_(context_, files_, replicas_),
      drain_(context_),
      leader_hints_(context_),
      operations_(context_, leader_hints_, options_.operation_timeout_ns),
      changes_(context_, operations_, sealer_),
      search_(context_, files_, addresses_, options_.join,
              [this](const std::string& why) { other_cluster(why); }),
      registration_(context_, files_, options_),
      version_watch_(context_, addresses_, owner.serving_gate_),
      departure_(
          context_, addresses_, [this](MembershipStatus verdict) { removed(verdict); },
          [this](GroupId group, ReplicaId replica) { replicas_.removed(group, replica); },
          [this] { follow_new_registry(); }),
      return_check_(context_, addresses_, replicas_, departure_, [this] { check_ready(); }),
      notices_(context_),
      join_server_(context_, options_.versions),
      rollback_guard_(context_, addresses_, files_.facts().boot_count) {
  if (options_.cluster_clock) context_.cluster_clock = options_.cluster_clock;
  context_.reports = options_.reports;
  context_.fresh_reports = options_.collect_reports;
  for (const auto& [group, replica] : found_.replicas) {
    if (group == registry::kRegistryGroup) context_.registry_replica = replica;
  }
}

Status Controller::ClusterAgent::check_start() const {
  const state_dir::SavedIdentity& facts = files_.facts();
  for (const auto& [group, replica] : found_.replicas) {
    if (replica.node() != facts.node) {
      return Status(StatusCode::kCorruption, "the log holds a replica of node " +
                                                 to_string(replica.node()) + ", but this is node " +
                                                 to_string(facts.node));
    }
  }
  if (!found_.plan) return found_.plan.status();
  if (found_.plan->has_value()) return Status::ok();
  if (found_.forces_registry &&
      (facts.phase != state_dir::NodePhase::kMember || !context_.registry_replica)) {
    return Status(
        StatusCode::kConflict,
        "-force_new_registry works only on a member of the cluster, and this node is not one");
  }
  if (facts.phase == state_dir::NodePhase::kMember && !context_.registry_replica) {
    return Status(StatusCode::kCorruption,
                  "the log of group 0 is gone although the node is a member of a cluster. Remove "
                  "it from the cluster, wipe its state directory and join it again");
  }
  if (facts.phase == state_dir::NodePhase::kJoining && !context_.registry_replica &&
      join_targets().empty()) {
    return Status(StatusCode::kInvalidArgument,
                  "this node has begun to join a cluster: start it with -join to continue");
  }
  return Status::ok();
}

void Controller::ClusterAgent::start() {
  const state_dir::SavedIdentity& facts = files_.facts();
  if (facts.phase == state_dir::NodePhase::kRemoved) {
    context_.log(raft::LogLevel::kInfo,
                 "this node was removed from its cluster: its state directory can be deleted");
    return context_.listener.on_removed();
  }
  addresses_.learn(files_.addresses().nodes);
  replicas_.recovered(found_.replicas);
  warn_of_spent_flags();
  const bool separates = facts.phase == state_dir::NodePhase::kSeparating;
  return_check_.start(!separates && !replicas_.hosted_groups().empty());
  if (*found_.plan) {
    restore().resume(**found_.plan, options_.force_new_registry);
  } else if (found_.forces_registry || separates) {
    restore().start();
  } else if (context_.registry_replica) {
    if (facts.phase != state_dir::NodePhase::kMember) registry_replica_created(Status::ok());
    search_.look();
  } else if (facts.phase == state_dir::NodePhase::kFounding) {
    context_.after(std::max<int64_t>(0, options_.founding_wait_ns), [this] {
      if (!progress_.other_cluster) found_cluster();
    });
  } else {
    join();
  }
  context_.after(kClaimsWithinNs, [this] { progress_.established = true; });
  resync();
  trust_link_.start();
  departure_.start();
  divider_.start();
  merger_.watch_registry_link();
  sealer_.start();
  version_watch_.start();
  registry_changed();
}

void Controller::ClusterAgent::warn_of_spent_flags() {
  if (options_.force_new_registry && !found_.forces_registry) {
    context_.log(raft::LogLevel::kWarn,
                 "-force_new_registry is ignored: it already took effect at an earlier start. "
                 "Remove it; after one start without it, it can be used again");
  }
}

void Controller::ClusterAgent::boots_changed() {
  if (boots_posted_.exchange(true)) return;
  context_.post([this] {
    boots_posted_.store(false);
    files_.save_boots();
  });
}

/// Processes what has happened before the agent started.
void Controller::ClusterAgent::resync() {
  context_.list_replicas([this](const std::vector<host::ReplicaStatus>& replicas) {
    for (const host::ReplicaStatus& status : replicas) {
      if (status.group == registry::kRegistryGroup && !progress_.registry_state_known) {
        leadership(registry::kRegistryGroup, status.raft.soft_state);
      } else if (status.raft.soft_state.role == raft::Role::kLeader) {
        on_leading(status.group);
      }
    }
  });
}

void Controller::ClusterAgent::stop() {
  files_.save_boots();
  operations_.fail_all(Status(StatusCode::kUnknownOutcome, "this node is shutting down"));
  changes_.fail_all(Status(StatusCode::kUnknownOutcome, "this node is shutting down"));
  context_.stop();
}

// -- Joining the cluster.

void Controller::ClusterAgent::found_cluster() {
  const ReplicaId founder = ReplicaId::make(context_.self, kFounderSerial);
  context_.log(raft::LogLevel::kInfo,
               "new cluster " + to_string(files_.facts().cluster) + " on an empty state directory");
  context_.registry_replica = founder;
  context_.create_replica(registry::kRegistryGroup, founder, {founder},
                          [this](const Status& status) { registry_replica_created(status); });
}

/// A node that gave up its replicas knows other nodes of its cluster, while -join may name one that
/// no longer exists.
std::vector<env::Address> Controller::ClusterAgent::join_targets() const {
  std::vector<env::Address> targets = options_.join;
  if (!files_.facts().cluster) return targets;
  for (const state_dir::NodeAddress& node : files_.addresses().nodes) {
    auto address = env::Address::parse(node.raft_address);
    if (address && node.node != context_.self) targets.push_back(*address);
  }
  return targets;
}

void Controller::ClusterAgent::join() {
  JoinRequest request;
  request.cluster = files_.facts().cluster;
  request.node = context_.self;
  request.uuid = context_.uuid;
  request.raft_address = options_.raft_address;
  request.api_address = options_.api_address;
  // Every release lets a node join without group 1 if the cluster lacks it.
  request.initial_group = options_.initial_group ? options_.initial_group : registry::kDefaultGroup;
  request.replaces_lost_disk = options_.replaces_lost_disk;
  request.versions =
      versions_for_join(versions_under_hold(options_.versions, options_.hold_cluster_version, 0));
  joiner_.emplace(context_, join_targets(), std::move(request), options_.replaced_disk,
                  options_.versions.max, [this](const JoinAnswer& answer) { accepted(answer); });
  joiner_->attempt();
}

void Controller::ClusterAgent::accepted(const JoinAnswer& answer) {
  if (answer.registry_replica.serial() <= files_.facts().registry_floor) {
    MR_COVERAGE("meta: offer of a former group 0 declined");
    return context_.after(context_.timing.election_ns, [this] { join(); });
  }
  context_.log(raft::LogLevel::kInfo, "joined cluster " + to_string(answer.cluster));
  // Save the floor before the first replica exists. If the process ends in between, the next one
  // knows which replicas it must never create.
  files_.change(
      [&](state_dir::SavedIdentity& facts) {
        facts.cluster = answer.cluster;
        facts.serial_floor = std::max(facts.serial_floor, answer.serial_floor);
      },
      [this, answer] {
        // As soon as the node knows its cluster, it accepts the connections of other nodes.
        trust_link_.adopt_revoked_keys(answer.revoked_keys,
                                       [this, answer] { enter_registry(answer); });
      });
}

void Controller::ClusterAgent::enter_registry(const JoinAnswer& answer) {
  context_.registry_replica = answer.registry_replica;
  context_.host.transport().set_cluster(answer.cluster);
  addresses_.learn(answer.nodes);
  state_dir::KnownNodes book;
  book.nodes = answer.nodes;
  std::erase_if(book.nodes,
                [&](const state_dir::NodeAddress& node) { return node.node == context_.self; });
  // Save the addresses before the replica exists. Afterwards a restart does not ask to join again,
  // and without addresses it could not answer the nodes that send it the registry.
  files_.save_addresses(std::move(book), [this, replica = answer.registry_replica] {
    context_.create_replica(registry::kRegistryGroup, replica, {},
                            [this](const Status& status) { registry_replica_created(status); });
  });
}

void Controller::ClusterAgent::registry_replica_created(const Status& status) {
  if (!status) return context_.listener.on_fatal(status);
  files_.set_phase(state_dir::NodePhase::kMember, [this] { progress_.following = false; });
}

// -- The registry.

void Controller::ClusterAgent::applied() {
  if (registry_posted_.exchange(true)) return;
  context_.post([this] {
    registry_posted_.store(false);
    registry_changed();
  });
}

void Controller::ClusterAgent::registry_changed() {
  const std::shared_ptr<const registry::RegistryView> before = context_.followed;
  const std::shared_ptr<const registry::RegistryView> after = context_.view();
  if (before == after) return;
  // A moment between an old group 0 and its successor.
  if (after->empty()) return;
  if (restore_ && restore_->under_way()) return restore_->on_leadership();
  context_.followed = after;
  if (after->equals_except_for_backups(*before)) return;
  if (!registration_.check_version(*after)) return;
  if (&before->nodes() != &after->nodes()) addresses_.update(*after);
  registry::RegistryView::for_each_change(*before, *after, [&](GroupId group) {
    replicas_.update(group);
    if (group == registry::kRegistryGroup || replicas_.hosted(group)) keeper_.enqueue(group);
  });
  replicas_.update_unlisted();
  replicas_.advance();
  ranges_.on_registry();
  placement_.on_registry();
  merger_.on_registry();
  divider_.on_registry(*before, *after);
  deletions_.look();
  drain_.on_registry(*after);
  operations_.on_registry(*after);
  changes_.on_registry(*after);
  if (context_.leads_registry()) notices_.on_registry_change(*before, *after);
  departure_.on_registry(*after);
  registration_.publish();
  trust_link_.update();
  registration_.raise_version();
  check_ready();
}

void Controller::ClusterAgent::address_heard(NodeId node, const env::Address& address) {
  if (!addresses_.others().contains(node)) return search_.ask_stranger(node, address);
  addresses_.heard(node, address.to_string());
}

/// An unknown node believes that this one is a member of its cluster.
void Controller::ClusterAgent::unknown_caller(const transport::UnknownCaller& caller) {
  if (caller.other_cluster) return called_by_other_cluster(caller.node, caller.remote_address);
  search_.ask_about_stranger(caller.node);
}

/// A node that lost its disk, and was started again without -join, must not offer a second, empty
/// cluster under its old address.
void Controller::ClusterAgent::called_by_other_cluster(NodeId caller, const std::string& from) {
  if (options_.founding_wait_ns < 0 || !addresses_.others().empty()) return;
  if (progress_.established || context_.view()->nodes().size() > 1) return;
  if (files_.facts().former_cluster) return;  // It is known to be that, and not of this cluster.
  const state_dir::NodePhase phase = files_.facts().phase;
  const bool founded = context_.registry_replica != raft::kNoReplica;
  if (phase == state_dir::NodePhase::kRemoved ||
      (phase == state_dir::NodePhase::kJoining && !founded))
    return;
  MR_COVERAGE("meta: a founder is a member of another cluster");
  other_cluster("node " + to_string(caller) + " (" + from + ") knows this node as node " +
                to_string(context_.self) + " of an existing cluster, but this node has " +
                (founded ? "created a new cluster" : "an empty state directory") +
                ". If its disk was lost or emptied, run multiraft -init" +
                (founded ? " on another, empty state directory" : "") +
                ", and start the node with -join and -replace_lost_disk; if it is meant to be a "
                "cluster of its own, start it with -bootstrap");
}

void Controller::ClusterAgent::other_cluster(const std::string& why) {
  if (std::exchange(progress_.other_cluster, true)) return;
  auto report = [this, why] { context_.listener.on_other_cluster({StatusCode::kConflict, why}); };
  if (context_.registry_replica) return report();
  // No cluster was founded, so the next start may join one.
  files_.change(
      [](state_dir::SavedIdentity& facts) {
        facts.phase = state_dir::NodePhase::kJoining;
        facts.cluster = ClusterId();
      },
      report);
}

void Controller::ClusterAgent::check_ready() {
  if (progress_.ready || is_restoring() || !return_check_.is_serving()) return;
  const std::shared_ptr<const registry::RegistryView> view = context_.view();
  const registry::NodeRecord* self = view->node(context_.self);
  if (!self || self->uuid != context_.uuid || !replicas_.up_to_date()) return;
  progress_.ready = true;
  if (options_.before_ready) options_.before_ready();
  context_.listener.on_ready();
}

void Controller::ClusterAgent::removed(MembershipStatus verdict) {
  if (verdict == MembershipStatus::kGivenUp) return_check_.check();
  files_.set_phase(state_dir::NodePhase::kRemoved, [this, verdict] {
    operations_.on_removed();
    changes_.on_removed();
    if (verdict != MembershipStatus::kReplaced) return context_.listener.on_removed();
    MR_COVERAGE("meta: node learns that it was replaced");
    context_.listener.on_replaced(
        {StatusCode::kConflict,
         "another machine has taken over node id " + to_string(context_.self) +
             " with -replace_disk or -replace_lost_disk while this node was away. Its state "
             "directory is left "
             "as it is; if the wrong id was given there, that machine must leave the "
             "cluster, and this one can join again with an empty directory"});
  });
}

// -- Events from the host.

void Controller::ClusterAgent::leadership(GroupId group, const raft::SoftState& state) {
  if (group == registry::kRegistryGroup) {
    progress_.registry_state_known = true;
    context_.registry_state = state;
    keeper_.on_registry_leadership(state.role == raft::Role::kLeader);
    successors_.on_leadership(state.role == raft::Role::kLeader);
    placement_.on_registry();
    if (!is_restoring()) {
      registration_.bootstrap();
    } else if (context_.leads_registry()) {
      restore_->on_leadership();
    }
    registration_.raise_version();
    trust_link_.update();
    if (state.leader == raft::kNoReplica && !is_restoring()) search_.on_leader_lost();
  }
  if (state.role == raft::Role::kLeader) on_leading(group);
  if (state.leader != raft::kNoReplica) operations_.on_leader(group);
}

void Controller::ClusterAgent::on_leading(GroupId group) {
  keeper_.enqueue(group);
  ranges_.on_leading(group);
  placement_.on_leading(group);
  if (is_range_group(group)) divider_.on_leading(group);
}

void Controller::ClusterAgent::conf_state(GroupId group, const raft::ConfState& state) {
  if (group == registry::kRegistryGroup) departure_.on_registry_conf(state);
  keeper_.enqueue(group);
}

}  // namespace multiraft::cluster
