#include "cluster/controller.h"

#include <utility>

#include "base/assert.h"
#include "cluster/cluster_agent.h"

namespace multiraft::cluster {

Controller::Controller(state_dir::NodeIdentity& identity, registry::RegistryEngine& registry,
                       env::Environment& env, ControllerOptions options,
                       ControllerListener& listener)
    : identity_(identity),
      registry_(registry),
      env_(env),
      options_(std::move(options)),
      listener_(listener),
      serial_floor_(identity.facts().serial_floor) {}

Controller::~Controller() { MR_ASSERT_MSG(!live_.load(), "destroyed before it was stopped"); }

Status Controller::attach(host::NodeHost& host) {
  MR_ASSERT(!work_);
  work_ = std::make_unique<ClusterAgent>(host, env_, identity_, registry_, serial_floor_,
                                         range_stats_, placement_board_, options_, listener_);
  if (Status status = work_->check_start(); !status) {
    work_->context().stop();
    work_->close_files();
    return status;
  }
  // Start on the worker's thread, so that no event that group 0 causes there comes before start(),
  // which looks for everything it missed.
  work_->context().executor.run_and_wait([this] {
    live_.store(work_.get(), std::memory_order_release);
    work_->start();
  });
  return Status::ok();
}

void Controller::stop() {
  ClusterAgent* work = live_.exchange(nullptr);
  if (!work) return;
  work->context().executor.run_and_wait([work] { work->stop(); });
  work->close_files();
}

namespace {

void refuse_change(env::Executor& reply_on, Callback<void(ChangeResult)> done) {
  reply_on.post([done = std::move(done)]() mutable {
    ChangeResult result;
    result.status = Status(StatusCode::kUnavailable, "this node is starting or shutting down");
    done(std::move(result));
  });
}

}  // namespace

void Controller::change(registry::RegistryCommand command, const ChangeOptions& options,
                        env::Executor& reply_on, Callback<void(ChangeResult)> done) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) return refuse_change(reply_on, std::move(done));
  work->context().executor.post(work->context().guard(
      [work, command = std::move(command), options, &reply_on, done = std::move(done)]() mutable {
        work->changes().begin(std::move(command), options, reply_on, std::move(done));
      }));
}

void Controller::await_operation(registry::OperationId operation, int64_t wait_ns,
                                 env::Executor& reply_on, Callback<void(ChangeResult)> done) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) return refuse_change(reply_on, std::move(done));
  work->context().executor.post(work->context().guard(
      [work, operation, wait_ns, &reply_on, done = std::move(done)]() mutable {
        work->changes().await(operation, wait_ns, reply_on, std::move(done));
      }));
}

void Controller::recover_groups(RecoveryRequest request, env::Executor& reply_on,
                                Callback<void(RecoveryResult)> done) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) {
    return reply_on.post([done = std::move(done)]() mutable {
      RecoveryResult result;
      result.status = Status(StatusCode::kUnavailable, "this node starts or stops");
      done(std::move(result));
    });
  }
  work->context().executor.post(work->context().guard(
      [work, request = std::move(request), &reply_on, done = std::move(done)]() mutable {
        work->recovery().begin(std::move(request), reply_on, std::move(done));
      }));
}

void Controller::rebuild_registry(bool dry_run, env::Executor& reply_on,
                                  Callback<void(RebuildResult)> done) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) {
    return reply_on.post([done = std::move(done)]() mutable {
      done({Status(StatusCode::kUnavailable, "this node starts or stops"), {}, {}});
    });
  }
  work->context().executor.post(
      work->context().guard([work, dry_run, &reply_on, done = std::move(done)]() mutable {
        work->recovery().rebuild_registry(dry_run, reply_on, std::move(done));
      }));
}

void Controller::create_group(GroupId group, std::vector<NodeId> nodes, env::Executor& reply_on,
                              Callback<void(Status)> done) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) {
    return NodeContext::reply(
        reply_on, std::move(done),
        Status(StatusCode::kUnavailable, "this node is starting or shutting down"));
  }
  work->context().executor.post(work->context().guard(
      [work, group, nodes = std::move(nodes), &reply_on, done = std::move(done)]() mutable {
        work->operations().create_group(group, std::move(nodes), reply_on, std::move(done));
      }));
}

void Controller::find_leader(GroupId group, env::Executor& reply_on, Callback<void(NodeId)> done) {
  const auto reply = [&reply_on](Callback<void(NodeId)> to, NodeId leader) {
    reply_on.post([to = std::move(to), leader]() mutable { to(leader); });
  };
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) return reply(std::move(done), NodeId());
  work->context().executor.post(
      work->context().guard([work, group, reply, done = std::move(done)]() mutable {
        work->leader_hints().find(group, [reply, done = std::move(done)](NodeId leader) mutable {
          reply(std::move(done), leader);
        });
      }));
}

void Controller::add_member(GroupId group, NodeId node, bool voter, env::Executor& reply_on,
                            Callback<void(Status)> done) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) {
    return NodeContext::reply(
        reply_on, std::move(done),
        Status(StatusCode::kUnavailable, "this node is starting or shutting down"));
  }
  work->context().executor.post(work->context().guard(
      [work, group, node, voter, &reply_on, done = std::move(done)]() mutable {
        work->operations().add_member(group, node, voter, reply_on, std::move(done));
      }));
}

void Controller::remove_member(GroupId group, NodeId node, env::Executor& reply_on,
                               Callback<void(Status)> done) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) {
    return NodeContext::reply(
        reply_on, std::move(done),
        Status(StatusCode::kUnavailable, "this node is starting or shutting down"));
  }
  work->context().executor.post(
      work->context().guard([work, group, node, &reply_on, done = std::move(done)]() mutable {
        work->operations().remove_member(group, node, reply_on, std::move(done));
      }));
}

void Controller::split_range(GroupId range, std::string key, env::Executor& reply_on,
                             Callback<void(Status)> done) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) {
    return NodeContext::reply(
        reply_on, std::move(done),
        Status(StatusCode::kUnavailable, "this node is starting or shutting down"));
  }
  work->context().executor.post(work->context().guard(
      [work, range, key = std::move(key), &reply_on, done = std::move(done)]() mutable {
        work->divider().split(range, std::move(key),
                              [&reply_on, done = std::move(done)](Status status) mutable {
                                NodeContext::reply(reply_on, std::move(done), std::move(status));
                              });
      }));
}

void Controller::explain_placement(GroupId range, env::Executor& reply_on,
                                   Callback<void(Result<PlacementStatus>)> done) {
  ask_placer(PlacementQuery{range}, reply_on, std::move(done));
}

void Controller::force_placement(env::Executor& reply_on,
                                 Callback<void(Result<PlacementStatus>)> done) {
  ask_placer(ForceOrder{}, reply_on, std::move(done));
}

void Controller::ask_placer(std::variant<PlacementQuery, ForceOrder> request,
                            env::Executor& reply_on, Callback<void(Result<PlacementStatus>)> done) {
  auto reply = [&reply_on, done = std::move(done)](Result<PlacementStatus> status) mutable {
    reply_on.post([done = std::move(done), status = std::move(status)]() mutable {
      done(std::move(status));
    });
  };
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) {
    return reply(Status(StatusCode::kUnavailable, "this node is starting or shutting down"));
  }
  work->context().executor.post(
      work->context().guard([work, request, reply = std::move(reply)]() mutable {
        std::visit([&](const auto& each) { work->placement().ask_placer(each, std::move(reply)); },
                   request);
      }));
}

uint64_t Controller::range_splits() const {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  return work ? work->divider().splits() : 0;
}

MergeStats Controller::merge_stats() const {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  return work ? work->merger().stats() : MergeStats();
}

void Controller::on_born(GroupId group, ReplicaId replica) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) return;
  work->context().executor.post(
      work->context().guard([work, group, replica] { work->born(group, replica); }));
}

void Controller::on_leadership(GroupId group, const raft::SoftState& state, Term) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) return;
  {
    MutexLock lock(leadership_mutex_);
    leadership_.emplace_back(group, state);
    if (leadership_.size() > 1) return;  // A task that takes all is coming.
  }
  // When a node fails, leaderships of thousands of groups change. One task handles all changes that
  // have accumulated, instead of one task for each.
  work->context().executor.post(work->context().guard([this, work] {
    for (const auto& [changed, now] : take_leadership()) work->leadership(changed, now);
  }));
}

std::vector<std::pair<GroupId, raft::SoftState>> Controller::take_leadership() {
  MutexLock lock(leadership_mutex_);
  return std::exchange(leadership_, {});
}

void Controller::on_conf_state(GroupId group, const raft::ConfState& state) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) return;
  work->context().executor.post(
      work->context().guard([work, group, state] { work->conf_state(group, state); }));
}

void Controller::on_applied(GroupId group, LogIndex) {
  if (group != registry::kRegistryGroup) return;
  if (ClusterAgent* work = live_.load(std::memory_order_acquire)) work->applied();
}

void Controller::on_boots_changed() {
  if (ClusterAgent* work = live_.load(std::memory_order_acquire)) work->boots_changed();
}

void Controller::on_state_rollback(const transport::StateRollback& rollback) {
  if (ClusterAgent* work = live_.load(std::memory_order_acquire)) work->on_state_rollback(rollback);
}

void Controller::on_address(NodeId node, const env::Address& address) {
  if (ClusterAgent* work = live_.load(std::memory_order_acquire))
    work->address_heard(node, address);
}

void Controller::on_unknown_caller(const transport::UnknownCaller& caller) {
  if (ClusterAgent* work = live_.load(std::memory_order_acquire)) work->unknown_caller(caller);
}

void Controller::on_stray_message(GroupId group, NodeId from_node, ReplicaId from, ReplicaId) {
  if (ClusterAgent* work = live_.load(std::memory_order_acquire)) {
    work->notices().on_stray(group, from_node, from);
  }
}

void Controller::on_request(NodeId from, wire::Request request,
                            Callback<void(StatusCode, SharedBytes)> respond) {
  ClusterAgent* work = live_.load(std::memory_order_acquire);
  if (!work) {
    respond(StatusCode::kUnavailable,
            SharedBytes::copy_of("this node is starting or shutting down"));
    return;
  }
  work->context().executor.post(work->context().guard(
      [work, from, request = std::move(request), respond = std::move(respond)]() mutable {
        work->requests().on_request(from, request, std::move(respond));
      }));
}

void Controller::on_node_down(NodeId node) { listener_.on_node_down(node); }

void Controller::on_fatal(const Status& status) { listener_.on_fatal(status); }

}  // namespace multiraft::cluster
