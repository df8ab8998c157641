#include "service/node_administration.h"

#include <algorithm>
#include <utility>

#include "cluster/placer/removal_check.h"
#include "registry/machine.h"
#include "service/authorization.h"
#include "service/backup_records.h"
#include "service/forgotten_stores.h"
#include "service/group_metrics.h"
#include "service/health/feed_health.h"
#include "service/health/stop_check.h"
#include "service/node_service.h"
#include "service/replies.h"
#include "service/requester.h"
#include "service/restore_gate.h"
#include "service/store_roles.h"

namespace multiraft::service {
namespace {

constexpr int64_t kSnapshotTimeoutNs = 30 * env::kSecond;

/// The group that a change concerns; 0 if it is not about one group.
GroupId group_of(const Change& change) {
  return std::visit(
      [](const auto& c) {
        if constexpr (requires { c.group; }) {
          return c.group;
        } else if constexpr (requires { c.left; }) {
          return c.left;
        } else {
          return GroupId();
        }
      },
      change);
}

template <class... Kinds>
bool is_one_of(const Change& change) {
  return (std::holds_alternative<Kinds>(change) || ...);
}

/// The user who makes this change of a feed without a role. The registry checks that it may.
std::string_view feed_user_of(const Change& change) {
  if (const auto* feed = std::get_if<DeleteFeed>(&change)) return feed->by_user;
  const auto* feed = std::get_if<registry::PutFeed>(&change);
  return feed && feed->is_by_user ? std::string_view(feed->user) : std::string_view();
}

/// A new kind of change needs an admin until it is listed here.
auth::Role role_for(const Caller& caller, const Change& change) {
  // A backup agent is the first to learn that its cluster was rewound.
  if (is_about_backups(change) || is_one_of<registry::BeginEpoch>(change))
    return auth::Role::kBackup;
  if (const auto* feed = std::get_if<registry::PutFeed>(&change)) {
    return role_for_feed(caller, feed->name, auth::Role::kOperator);
  }
  if (const auto* feed = std::get_if<registry::DeleteFeed>(&change)) {
    return role_for_feed(caller, feed->name, auth::Role::kOperator);
  }
  const bool is_for_operators =
      is_one_of<ChangeStore, CreateGroups, ChangeMembers, RemoveNode, DrainNode, CancelOperation,
                PutRule, DeleteRule, PausePlacement, MoveReplica, MergeRanges, KeepBorders>(change);
  return is_for_operators ? auth::Role::kOperator : auth::Role::kAdmin;
}

std::string_view not_found_reason(const Change& change) {
  if (is_one_of<DeleteUser, AddToken>(change)) return "no_such_user";
  if (is_one_of<RevokeToken>(change)) return "no_such_token";
  if (is_one_of<ReinstateKey>(change)) return "no_such_revocation";
  if (is_one_of<CancelOperation>(change)) return "no_such_operation";
  if (is_one_of<DeleteRule>(change)) return "no_such_rule";
  if (is_one_of<DeleteFeed, registry::FeedPinned, SetFeedConsumer>(change)) return "no_such_feed";
  if (is_one_of<registry::NoteFeedRestart>(change)) return "no_such_feed";
  if (is_one_of<registry::UpdateFence>(change)) return "no_such_fence";
  if (is_about_backups(change)) return "no_such_backup";
  return is_one_of<RemoveNode, DrainNode>(change) ? "no_such_node" : "";
}

ChangeAnswer answer_of(cluster::ChangeResult result) {
  return {result.operation, result.state == OperationState::kRunning, std::move(result.groups)};
}

auto replying_to(Callback<void(Reply<PlacementStatus>)> done) {
  return [done = std::move(done)](Result<PlacementStatus> status) mutable {
    if (!status) return done({service::to_error(status.status())});
    done({std::move(*status)});
  };
}

/// The registry does not know which nodes are down, so its record cannot say that it waits for one.
std::shared_ptr<const OperationRecord> naming_dead_newcomer(
    const std::shared_ptr<const OperationRecord>& operation, const NodeServiceContext& context) {
  if (operation->kind == OperationKind::kMergeRanges) return operation;
  for (const registry::OperationTarget& target : operation->left) {
    const bool joins = target.before == Place::kNone && target.wanted != Place::kNone;
    if (!joins || !context.is_node_dead(target.node)) continue;
    auto explained = std::make_shared<OperationRecord>(*operation);
    explained->detail = "group " + to_string(target.group) + " is waiting for node " +
                        to_string(target.node) + ", which is down";
    return explained;
  }
  return operation;
}

void add_operation(const registry::RegistryView& view, const NodeServiceContext& context,
                   const std::shared_ptr<const OperationRecord>& operation, OperationPage& page) {
  page.operations.push_back(naming_dead_newcomer(operation, context));
  if (operation->kind != OperationKind::kDeleteGroup || !operation->is_running()) return;
  std::vector<NodeId>& nodes = page.pending_nodes[operation->id];
  auto left = std::ranges::lower_bound(view.remaining(), operation->group, {},
                                       &registry::RemainingReplica::group);
  for (; left != view.remaining().end() && left->group == operation->group; ++left) {
    nodes.push_back(left->replica.node());
  }
}

}  // namespace

Error NodeAdministration::to_error(const cluster::ChangeResult& result, GroupId group,
                                   std::string_view not_found) const {
  Error error = change_error(result.status);
  if (error.reason.empty()) error.reason = result.reason;
  error.operation = result.operation.value;
  if (error.code != StatusCode::kNotFound) return error;
  if (error.reason.empty()) error.reason = not_found;
  if (group && !context_.controller->view()->group(group)) error.code = StatusCode::kNoSuchGroup;
  return error;
}

void NodeAdministration::change(const Caller& caller, Change change, const ChangeOptions& given,
                                Callback<void(Reply<ChangeAnswer>)> done) {
  const bool is_own_feed = caller.user && feed_user_of(change) == caller.user->name;
  const auth::Role role = is_own_feed ? auth::Role::kReader : role_for(caller, change);
  if (Refusal refused = is_own_feed ? Refusal() : authorize(caller, role)) return done({*refused});
  if (context_.expects_restore && is_about_backups(change))
    return done({restoring_error(context_)});
  if (Refusal no = fit_backup_change(change, *context_.controller->view())) return done({*no});
  ChangeOptions options = given;
  options.requester = requester_of(caller, role);
  const bool is_admin = !authorize(caller, auth::Role::kAdmin);
  if (is_admin || !concerns_stores(change)) {
    return change_authorized(caller, std::move(change), options, std::move(done));
  }
  refresh_registry(
      [this, caller, wanted = std::move(change), options, done = std::move(done)]() mutable {
        if (Refusal no = authorize_store_effects(caller, wanted, *context_.controller->view())) {
          return done({std::move(*no)});
        }
        change_authorized(caller, std::move(wanted), options, std::move(done));
      });
}

void NodeAdministration::change_authorized(const Caller& caller, Change change,
                                           const ChangeOptions& options,
                                           Callback<void(Reply<ChangeAnswer>)> done) {
  if (auto* creation = std::get_if<CreateGroups>(&change)) {
    auto create = [this, caller, options, done = std::move(done)](CreateGroups found) mutable {
      // Whoever chooses the port and the authority of a store can read its keys.
      if (has_forgotten_stores(found)) {
        if (Refusal no = authorize(caller, auth::Role::kAdmin)) return done({std::move(*no)});
      }
      start(std::move(found), options, [this, done = std::move(done)](auto result) mutable {
        if (!result.status) return done({to_error(result, {}, {})});
        done({answer_of(std::move(result))});
      });
    };
    return find_forgotten_stores(context_, executor_, std::move(*creation), std::move(create));
  }
  const GroupId group = group_of(change);
  const std::string_view not_found = not_found_reason(change);
  const bool is_merge = std::holds_alternative<MergeRanges>(change);
  Started answer = [this, group, not_found, is_merge,
                    done = std::move(done)](cluster::ChangeResult result) mutable {
    if (!result.status) {
      Error error = to_error(result, group, not_found);
      // A merge names no member, so what is missing is the range.
      if (is_merge && error.code == StatusCode::kNotFound) error.code = StatusCode::kNoSuchGroup;
      return done({std::move(error)});
    }
    done({answer_of(std::move(result))});
  };
  if (is_one_of<ChangeStore, registry::UpdateRestore, registry::DeleteBackup, registry::BeginEpoch,
                registry::UpdateFence>(change)) {
    // The caller relies on the new record, which the registry here may not have yet.
    answer = [this, then = std::move(answer)](cluster::ChangeResult result) mutable {
      refresh_registry([then = std::move(then), result = std::move(result)]() mutable {
        then(std::move(result));
      });
    };
  }
  std::visit([&](auto& c) { start(std::move(c), options, std::move(answer)); }, change);
}

void NodeAdministration::start(registry::RegistryCommand command, const ChangeOptions& options,
                               Started done) {
  if (registry::precondition_of(command) &&
      registry::version_needed(command) > context_.controller->view()->cluster_version()) {
    return start_after_local_check(std::move(command), options, std::move(done));
  }
  const auto* removal = std::get_if<RemoveNode>(&command);
  if (!removal || options.force || context_.controller->view()->rules().empty()) {
    return context_.controller->change(std::move(command), options, executor_, std::move(done));
  }
  auto check = [this, removal = *removal, options,
                done = std::move(done)](const Result<PlacementStatus>& status) mutable {
    const auto view = context_.controller->view();
    const registry::NodeRecord* node = view->node(removal.node);
    // Without the labels the removal begins, and waits if a rule is in its way.
    const bool is_judged = status && node && node->state != registry::NodeState::kLeaving;
    std::string why = is_judged ? cluster::why_rules_keep(*view, *status, removal.node) : "";
    if (why.empty()) {
      return context_.controller->change(std::move(removal), options, executor_, std::move(done));
    }
    cluster::ChangeResult result;
    result.status = Status(StatusCode::kConflict, std::move(why));
    result.reason = "rule_unsatisfiable";
    done(std::move(result));
  };
  refresh_registry([this, check = std::move(check)]() mutable {
    context_.controller->explain_placement({}, executor_, std::move(check));
  });
}

void NodeAdministration::start(MoveReplica move, const ChangeOptions& options, Started done) {
  auto check = [this, move, options,
                done = std::move(done)](const Result<PlacementStatus>& status) mutable {
    if (!status) {
      cluster::ChangeResult result;
      result.status = status.status();
      return done(std::move(result));
    }
    auto checked = cluster::check_move(*context_.controller->view(), *status, move, options.force);
    if (auto* refusal = std::get_if<cluster::ChangeResult>(&checked)) return done(*refusal);
    start(std::get<registry::PlaceReplicas>(checked), options, std::move(done));
  };
  refresh_registry([this, check = std::move(check)]() mutable {
    context_.controller->explain_placement({}, executor_, std::move(check));
  });
}

void NodeServiceContext::refresh_registry(env::Executor& executor, Task task) const {
  // What this node knows is better than no answer.
  if (registry_silence_ns() > 0) return task();
  host->read(registry::kRegistryGroup, host::ReadMode::kLinearizable,
             [&executor, task = std::move(task)](const host::ReadPermit&) mutable {
               on(executor, std::move(task));
             });
}

void NodeAdministration::refresh_registry(Task task) {
  context_.refresh_registry(executor_, std::move(task));
}

void NodeAdministration::read_registry(Callback<void(const Status&)> done) {
  if (context_.registry_silence_ns() > 0) return done({StatusCode::kUnavailable, "no leader"});
  context_.host->read(registry::kRegistryGroup, host::ReadMode::kLinearizable,
                      [then = env::posted_to(executor_, std::move(done))](
                          const host::ReadPermit& permit) mutable { then(permit.status); });
}

void NodeAdministration::list_restores(Callback<void(Reply<registry::Restores>)> done) {
  read_registry([this, done = std::move(done)](const Status& read) mutable {
    const auto view = context_.controller->view();
    // An outdated list would say that a restore has finished, or that there is none to abandon.
    if (!read || view->empty()) {
      return done({Error{StatusCode::kUnavailable,
                         "this node cannot read the registry (group 0); see multiraftctl health"}});
    }
    done({view->restores()});
  });
}

std::shared_ptr<const registry::FeedTable> NodeAdministration::known_feeds() const {
  return context_.controller->view()->feeds();
}

void NodeAdministration::list_feeds(Callback<void(FeedList)> done) {
  read_registry([this, done = std::move(done)](const Status& read) mutable {
    const auto view = context_.controller->view();
    done({view->feeds(), assess_feeds(*view, *context_.reports), read.is_ok()});
  });
}

void NodeAdministration::list_operations(OperationId from, size_t limit,
                                         Callback<void(Reply<OperationPage>)> done) {
  refresh_registry([this, from, limit, done = std::move(done)]() mutable {
    OperationPage page;
    const auto view = context_.controller->view();
    for (const auto& operation : view->operations().all()) {
      if (operation->id < from) continue;
      page.more = page.operations.size() == limit;
      if (page.more) break;
      add_operation(*view, context_, operation, page);
    }
    done({std::move(page)});
  });
}

void NodeAdministration::operation(OperationId id, int64_t wait_ns,
                                   Callback<void(Reply<OperationPage>)> done) {
  context_.controller->await_operation(
      id, wait_ns, executor_,
      [this, id, done = std::move(done)](const cluster::ChangeResult& result) mutable {
        OperationPage page;
        // Even if this fails, its failure is what the client wants to know.
        const auto view = context_.controller->view();
        for (const auto& known : view->operations().all()) {
          if (known->id == id) add_operation(*view, context_, known, page);
        }
        if (!page.operations.empty()) return done({std::move(page)});
        done({to_error(result, GroupId(), "no_such_operation")});
      });
}

// -- Reports.

void NodeAdministration::explain_placement(GroupId range,
                                           Callback<void(Reply<PlacementStatus>)> done) {
  context_.controller->explain_placement(range, executor_, replying_to(std::move(done)));
}

void NodeAdministration::force_placement(const Caller& caller,
                                         Callback<void(Reply<PlacementStatus>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kOperator)) return done({*refused});
  context_.controller->force_placement(executor_, replying_to(std::move(done)));
}

Users NodeAdministration::known_users() const {
  const auto view = context_.controller->view();
  // A node that joins replays the history of the registry, with tokens that were revoked long ago.
  return view->node(context_.node) == nullptr ? nullptr : view->users();
}

bool NodeAdministration::has_caught_up() const { return context_.ready; }

uint64_t NodeAdministration::unix_ms() const {
  return static_cast<uint64_t>(context_.clock->wall_ns() / env::kMillisecond);
}

void NodeAdministration::list_users(const Caller& caller, Callback<void(Reply<Users>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kAdmin)) return done({*refused});
  refresh_registry(
      [this, done = std::move(done)]() mutable { done({context_.controller->view()->users()}); });
}

void NodeAdministration::list_revocations(const Caller& caller,
                                          Callback<void(Reply<CertificateKeys>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kOperator)) return done({*refused});
  refresh_registry(
      [this, done = std::move(done)]() mutable { done({context_.controller->view()->keys()}); });
}

void NodeAdministration::find_unconfirmed_nodes(int64_t wait_ns, Callback<void(Unconfirmed)> done) {
  auto report = [this, done = std::move(done)](Result<Unconfirmed> found) mutable {
    if (found) return done(std::move(*found));
    // This node is shutting down, and has asked no other.
    const auto view = context_.controller->view();
    std::vector<NodeId> all;
    for (const registry::NodeRecord& node : view->nodes()) all.push_back(node.id);
    done({std::move(all)});
  };
  context_.controller->find_unconfirmed_nodes(wait_ns, executor_, std::move(report));
}

void NodeAdministration::list_rules(
    Callback<void(std::shared_ptr<const placement::RuleSet>)> done) {
  refresh_registry([this, done = std::move(done)]() mutable {
    const auto view = context_.controller->view();
    done({view, &view->rule_set()});
  });
}

void NodeAdministration::health(Callback<void(const Health&)> done) {
  // There may be very many groups, so this runs on the pool and not on a worker.
  context_.host->pool().post(
      env::BlockingPool::Lane::kUrgent, [this, done = std::move(done)]() mutable {
        Health health = context_.health.assess(context_.health_facts());
        executor_.post(
            [done = std::move(done), health = std::move(health)]() mutable { done(health); });
      });
}

void NodeAdministration::check_stop(StopRequest request, Callback<void(Reply<StopVerdict>)> done) {
  done = env::posted_to(executor_, std::move(done));
  // An outdated registry may lack groups of the node, or the drain of another one.
  auto collect = [this, request = std::move(request),
                  done = std::move(done)](const Status& registry_read) mutable {
    if (!registry_read) {
      StopVerdict verdict;
      verdict.is_down = context_.controller->view()->node(request.node) != nullptr &&
                        context_.is_node_dead(request.node);
      verdict.reasons.push_back("node " + to_string(context_.node) +
                                " cannot read the registry (group 0); see multiraftctl health");
      return done({std::move(verdict)});
    }
    context_.collect_reports([this, request, done = std::move(done)](auto reports) mutable {
      check_stop_with(request, std::move(reports), std::move(done));
    });
  };
  if (context_.registry_silence_ns() > 0) return collect({StatusCode::kUnavailable, "no leader"});
  context_.host->read(registry::kRegistryGroup, host::ReadMode::kLinearizable,
                      [collect = std::move(collect)](const host::ReadPermit& permit) mutable {
                        collect(permit.status);
                      });
}

void NodeAdministration::check_stop_with(StopRequest request, nodes::FreshReports reports,
                                         Callback<void(Reply<StopVerdict>)> done) {
  if (!reports) {
    return done({Error{StatusCode::kOverloaded, "too many checks are waiting; retry in a moment"}});
  }
  auto assess = [this, request = std::move(request), reports = std::move(reports),
                 done = std::move(done)]() mutable {
    const HealthFacts facts = context_.health_facts();
    const auto& view = facts.view;
    const Zones zones(*view, facts.known_nodes);
    if (!request.zone.empty() && !zones.nodes().contains(request.zone)) {
      const std::string text = "no node is known to have the label zone=" + request.zone +
                               "; multiraftctl health lists the zones";
      return done({Error{StatusCode::kNotFound, text, {}, "no_such_zone"}});
    }
    if (request.zone.empty() && !view->node(request.node)) {
      const std::string text = "there is no node " + to_string(request.node);
      return done({Error{StatusCode::kNotFound, text, {}, "no_such_node"}});
    }
    cluster::ReplicationView replication(*view, *reports, [&](NodeId node) {
      return !reports->find(node) && context_.is_node_dead(node);
    });
    done({assess_stop(replication, zones, request)});
  };
  context_.host->pool().post(env::BlockingPool::Lane::kUrgent, std::move(assess));
}

ReadinessCheck NodeAdministration::voters_caught_up() {
  if (!context_.ready) return {"caught_up", false, "this node does not know its groups yet"};
  return context_.health.caught_up(context_.health_facts());
}

std::vector<env::KeptEvent> NodeAdministration::events(uint64_t after, size_t limit) const {
  // An id of an earlier process, which had counted further: return all events.
  return context_.events->after(after > context_.events->last_id() ? 0 : after, limit);
}

std::unique_ptr<EventWatch> NodeAdministration::watch_events(uint64_t after, Task wake) {
  return std::make_unique<EventWatch>(*context_.events, executor_, *context_.clock, after,
                                      std::move(wake));
}

void NodeAdministration::group_metrics(Callback<void(std::string)> done) {
  auto answer = env::posted_to(executor_, std::move(done));
  context_.host->list(executor_, [this, answer = std::move(answer)](
                                     std::vector<host::ReplicaStatus> replicas) mutable {
    context_.host->pool().post(
        env::BlockingPool::Lane::kUrgent,
        [replicas = std::move(replicas), answer = std::move(answer)]() mutable {
          answer(group_metrics_text(replicas));
        });
  });
}

void NodeAdministration::take_snapshot(const Caller& caller, GroupId group,
                                       Callback<void(Reply<SnapshotAnswer>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kOperator)) return done({*refused});
  context_.host->compact(
      group, kSnapshotTimeoutNs, executor_,
      [this, group, done = std::move(done)](const Result<LogIndex>& index) mutable {
        if (index) return done({SnapshotAnswer{*index}});
        finder_.refuse(GroupFinder::kGroup, group, index.status(), std::move(done));
      });
}

void NodeAdministration::recover(const Caller& caller, RecoveryRequest request,
                                 Callback<void(Reply<RecoveryAnswer>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kAdmin)) return done({*refused});
  request.requester = requester_of(caller);
  context_.controller->recover_groups(
      std::move(request), executor_,
      [done = std::move(done)](cluster::RecoveryResult result) mutable {
        if (result.status) {
          return done({RecoveryAnswer{std::move(result.plan), std::move(result.led)}});
        }
        Error error = change_error(result.status);
        if (error.reason.empty()) error.reason = result.reason;
        done({std::move(error)});
      });
}

void NodeAdministration::rebuild_registry(const Caller& caller, bool dry_run,
                                          Callback<void(Reply<RebuildAnswer>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kAdmin)) return done({*refused});
  context_.controller->rebuild_registry(
      dry_run, executor_,
      [done = std::move(done)](cluster::RebuildResult result) mutable {
        if (!result.status) return done({change_error(result.status)});
        done({RebuildAnswer{std::move(result.plan), std::move(result.silent)}});
      },
      requester_of(caller));
}

}  // namespace multiraft::service
