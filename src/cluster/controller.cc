#include "cluster/controller.h"

#include <string_view>
#include <type_traits>
#include <utility>

#include "base/assert.h"
#include "cluster/cluster_agent.h"
#include "cluster/lifecycle/confirmations.h"
#include "cluster/members/state_search.h"

namespace multiraft::cluster {

Controller::Controller(state_dir::NodeIdentity& identity, registry::RegistryEngine& registry,
                       env::Environment& env, ControllerOptions options,
                       ControllerListener& listener)
    : identity_(identity),
      registry_(registry),
      env_(env),
      options_(std::move(options)),
      listener_(listener),
      serial_floor_(identity.facts().serial_floor),
      serving_gate_(registry, identity.facts(), options_.versions),
      set_aside_(env.file_system(), identity.state_dir()) {}

Controller::~Controller() { MR_ASSERT_MSG(!live_.load(), "destroyed before it was stopped"); }

Status Controller::attach(host::NodeHost& host) {
  MR_ASSERT(!work_);
  MR_RETURN_IF_ERROR(set_aside_.load());
  work_ = std::make_unique<ClusterAgent>(*this, host);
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

constexpr std::string_view kNotRunning = "this node is starting or shutting down";

/// The answer of a controller that does not run.
template <class Answer>
Answer refusal() {
  Status status(StatusCode::kUnavailable, std::string(kNotRunning));
  if constexpr (std::is_same_v<Answer, NodeId> || std::is_same_v<Answer, std::vector<NodeId>>) {
    return {};
  } else if constexpr (std::is_aggregate_v<Answer>) {
    Answer answer;
    answer.status = std::move(status);
    return answer;
  } else {
    return status;
  }
}

}  // namespace

template <class Work>
void Controller::post(Work work) {
  if (ClusterAgent* agent = live()) {
    agent->context().post([agent, work = std::move(work)]() mutable { work(*agent); });
  }
}

template <class Answer, class Work>
void Controller::request(env::Executor& reply_on, Callback<void(Answer)> done, Work work) {
  Callback<void(Answer)> reply = env::posted_to(reply_on, std::move(done));
  ClusterAgent* agent = live();
  if (!agent) return reply(refusal<Answer>());
  agent->context().post([agent, work = std::move(work), reply = std::move(reply)]() mutable {
    work(*agent, std::move(reply));
  });
}

void Controller::change(registry::RegistryCommand command, const ChangeOptions& options,
                        env::Executor& reply_on, Callback<void(ChangeResult)> done) {
  request(reply_on, std::move(done),
          [command = std::move(command), options](ClusterAgent& agent, auto to) mutable {
            agent.changes().begin(std::move(command), options, std::move(to));
          });
}

void Controller::await_operation(registry::OperationId operation, int64_t wait_ns,
                                 env::Executor& reply_on, Callback<void(ChangeResult)> done) {
  request(reply_on, std::move(done), [operation, wait_ns](ClusterAgent& agent, auto to) {
    agent.changes().await(operation, wait_ns, std::move(to));
  });
}

void Controller::find_unconfirmed_nodes(int64_t wait_ns, env::Executor& reply_on,
                                        Callback<void(Result<Unconfirmed>)> done) {
  request(reply_on, std::move(done), [wait_ns](ClusterAgent& agent, auto to) {
    cluster::find_unconfirmed_nodes(agent.context(), agent.trust_link(), wait_ns, std::move(to));
  });
}

void Controller::recover_groups(RecoveryRequest recovery, env::Executor& reply_on,
                                Callback<void(RecoveryResult)> done) {
  request(reply_on, std::move(done),
          [recovery = std::move(recovery)](ClusterAgent& agent, auto to) {
            agent.recover(recovery, std::move(to));
          });
}

void Controller::rebuild_registry(bool dry_run, env::Executor& reply_on,
                                  Callback<void(RebuildResult)> done,
                                  const std::optional<registry::Requester>& requester) {
  request(reply_on, std::move(done), [dry_run, requester](ClusterAgent& agent, auto to) {
    begin_rebuild(agent.context(), agent.remnants(), dry_run, requester, std::move(to));
  });
}

void Controller::create_group(GroupId group, std::vector<NodeId> nodes, env::Executor& reply_on,
                              Callback<void(Status)> done,
                              const std::optional<registry::Requester>& requester) {
  request(reply_on, std::move(done),
          [group, requester, nodes = std::move(nodes)](ClusterAgent& agent, auto to) {
            agent.operations().create_group(group, nodes, requester, std::move(to));
          });
}

void Controller::find_leader(GroupId group, env::Executor& reply_on, Callback<void(NodeId)> done) {
  request(reply_on, std::move(done), [group](ClusterAgent& agent, auto to) {
    agent.leader_hints().find(group, std::move(to));
  });
}

void Controller::find_state(GroupId group, std::vector<NodeId> nodes, env::Executor& reply_on,
                            Callback<void(std::vector<NodeId>)> done) {
  request(reply_on, std::move(done),
          [group, nodes = std::move(nodes)](ClusterAgent& agent, auto to) mutable {
            find_nodes_with_state(agent.context(), group, std::move(nodes), std::move(to));
          });
}

void Controller::remove_member(GroupId group, NodeId node, env::Executor& reply_on,
                               Callback<void(Status)> done) {
  request(reply_on, std::move(done), [group, node](ClusterAgent& agent, auto to) {
    agent.operations().remove_member(group, node, std::move(to));
  });
}

void Controller::split_range(GroupId range, std::string key, env::Executor& reply_on,
                             Callback<void(Status)> done) {
  request(reply_on, std::move(done), [range, key = std::move(key)](ClusterAgent& agent, auto to) {
    agent.divider().split(range, key, /*is_automatic=*/false, std::move(to));
  });
}

void Controller::split_automatically(GroupId range, std::string key, env::Executor& reply_on,
                                     Callback<void(Status)> done) {
  request(reply_on, std::move(done), [range, key = std::move(key)](ClusterAgent& agent, auto to) {
    agent.divider().split(range, key, /*is_automatic=*/true, std::move(to));
  });
}

void Controller::explain_placement(GroupId range, env::Executor& reply_on,
                                   Callback<void(Result<PlacementStatus>)> done) {
  request(reply_on, std::move(done), [range](ClusterAgent& agent, auto to) {
    agent.placement().ask_placer(PlacementQuery{range}, std::move(to));
  });
}

void Controller::force_placement(env::Executor& reply_on,
                                 Callback<void(Result<PlacementStatus>)> done) {
  request(reply_on, std::move(done), [](ClusterAgent& agent, auto to) {
    agent.placement().ask_placer(ForceOrder{}, std::move(to));
  });
}

uint64_t Controller::range_splits() const {
  ClusterAgent* work = live();
  return work ? work->divider().splits() : 0;
}

MergeStats Controller::merge_stats() const {
  ClusterAgent* work = live();
  return work ? work->merger().stats() : MergeStats();
}

void Controller::on_born(GroupId group, ReplicaId replica) {
  post([group, replica](ClusterAgent& agent) { agent.born(group, replica); });
}

void Controller::on_leadership(GroupId group, const raft::SoftState& state, Term) {
  ClusterAgent* work = live();
  if (!work) return;
  {
    MutexLock lock(leadership_mutex_);
    leadership_.emplace_back(group, state);
    if (leadership_.size() > 1) return;  // A task that takes all is coming.
  }
  // When a node fails, leaderships of thousands of groups change. One task handles all changes that
  // have accumulated, instead of one task for each.
  work->context().post([this, work] {
    for (const auto& [changed, now] : take_leadership()) work->leadership(changed, now);
  });
}

std::vector<std::pair<GroupId, raft::SoftState>> Controller::take_leadership() {
  MutexLock lock(leadership_mutex_);
  return std::exchange(leadership_, {});
}

void Controller::on_conf_state(GroupId group, const raft::ConfState& state) {
  post([group, state](ClusterAgent& agent) { agent.conf_state(group, state); });
}

void Controller::on_applied(GroupId group, LogIndex) {
  if (group != registry::kRegistryGroup) return;
  if (ClusterAgent* work = live()) work->applied();
}

void Controller::on_boots_changed() {
  if (ClusterAgent* work = live()) work->boots_changed();
}

void Controller::on_state_rollback(const transport::StateRollback& rollback) {
  post([rollback](ClusterAgent& agent) { agent.rollback_claimed(rollback); });
}

void Controller::on_address(NodeId node, const env::Address& address) {
  post([node, address](ClusterAgent& agent) { agent.address_heard(node, address); });
}

void Controller::on_unknown_caller(const transport::UnknownCaller& caller) {
  post([caller](ClusterAgent& agent) { agent.unknown_caller(caller); });
}

void Controller::on_stray_message(GroupId group, NodeId from_node, ReplicaId from, ReplicaId) {
  if (ClusterAgent* work = live()) work->notices().on_stray(group, from_node, from);
}

void Controller::on_request(NodeId from, wire::Request request,
                            Callback<void(StatusCode, CallPayload)> respond) {
  ClusterAgent* work = live();
  if (!work) return respond(StatusCode::kUnavailable, SharedBytes::copy_of(kNotRunning));
  work->context().post(
      [work, from, request = std::move(request), respond = std::move(respond)]() mutable {
        work->on_request(from, request, std::move(respond));
      });
}

void Controller::on_node_down(NodeId node) { listener_.on_node_down(node); }

void Controller::on_fatal(const Status& status) { listener_.on_fatal(status); }

}  // namespace multiraft::cluster
