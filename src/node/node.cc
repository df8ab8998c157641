#include "node/node.h"

#include <future>
#include <utility>

#include "admission/pace_notice.h"
#include "cluster/common/node_files.h"
#include "cluster/lifecycle/version_hold.h"
#include "cluster/members/leader_fitness.h"
#include "host/worker/worker_count.h"
#include "node/report_exchange.h"

namespace multiraft::node {
namespace {

Status check_logs(env::FileSystem& fs, const state_dir::NodeIdentity& identity) {
  if (!identity.facts().needs_its_logs()) return Status::ok();
  return host::check_logs_exist(fs, identity.state_dir(), identity.facts().cluster_version);
}

}  // namespace

/// Passes the events of the host to the controller, and those of interest to programs to the node's
/// listener.
class Node::HostReports final : public host::HostListener {
 public:
  HostReports(Node& node, NodeOptions& options)
      : node_(node),
        controller_(*node.controller_),
        serve_keys_(std::move(options.serve_keys)),
        serve_pace_(std::move(options.serve_pace)),
        describe_epoch_(std::move(options.describe_epoch)),
        events_(std::move(options.replica_events)) {}

  void on_leadership(GroupId group, const raft::SoftState& state, Term term) override {
    if (state.role == raft::Role::kCandidate) ++node_.elections_.campaigns;
    if (state.leader != raft::kNoReplica) ++node_.elections_.new_leaders;
    node_.listener_.on_leadership(group, state, term);
    controller_.on_leadership(group, state, term);
    node_.gossip_->on_leadership(group, state, term);
    events_.on_leadership(group, state.leader, term);
  }
  void on_conf_state(GroupId group, const raft::ConfState& state) override {
    node_.listener_.on_conf_state(group, state);
    controller_.on_conf_state(group, state);
  }
  void on_born(GroupId group, ReplicaId replica) override { controller_.on_born(group, replica); }
  void on_applied(GroupId group, LogIndex applied) override {
    controller_.on_applied(group, applied);
    if (group == registry::kRegistryGroup) node_.gossip_->on_registry_changed();
    events_.on_applied(group);
  }
  void on_weak(GroupId group) override { events_.on_weak(group); }
  void on_stray_message(GroupId group, NodeId from_node, ReplicaId from, ReplicaId to) override {
    controller_.on_stray_message(group, from_node, from, to);
  }
  void on_request(NodeId from, wire::Request request,
                  Callback<void(StatusCode, CallPayload)> respond) override {
    if (request.kind == wire::RequestKind::kKeys) {
      serve_keys(from, std::move(request), std::move(respond));
    } else if (ReportExchange::is_query(request.payload.view())) {
      node_.report_exchange_->on_request(from, request.payload.view(), std::move(respond));
    } else if (serve_pace_ && admission::is_pace_notice(request.payload.view())) {
      respond_with(serve_pace_(from, request.payload.view()), respond);
    } else if (describe_epoch_ && from && request.payload.view() == kEpochQuery) {
      respond(StatusCode::kOk, SharedBytes::copy_of(describe_epoch_()));
    } else if (nodes::gossip::is_exchange(request.payload)) {
      node_.gossip_->on_request(std::move(request.payload), std::move(respond));
    } else {
      controller_.on_request(from, std::move(request), std::move(respond));
    }
  }
  void on_node_down(NodeId down) override {
    controller_.on_node_down(down);
    node_.gossip_->on_node_down(down);
  }
  void on_boots_changed() override { controller_.on_boots_changed(); }
  void on_state_rollback(const transport::StateRollback& rollback) override {
    node_.listener_.on_rollback_claimed(rollback);
    controller_.on_state_rollback(rollback);
  }
  void on_address(NodeId node, const env::Address& address) override {
    controller_.on_address(node, address);
  }
  void on_unknown_caller(const transport::UnknownCaller& caller) override {
    controller_.on_unknown_caller(caller);
  }
  void on_disk_state(host::DiskState state, const std::string& text) override {
    node_.listener_.on_disk_state(state, text);
  }
  void log(raft::LogLevel level, std::string_view text) override {
    node_.listener_.log(level, text);
  }
  void on_fatal(const Status& status) override { controller_.on_fatal(status); }

 private:
  static void respond_with(Result<CallPayload> reply,
                           Callback<void(StatusCode, CallPayload)>& respond) {
    if (reply) return respond(StatusCode::kOk, std::move(*reply));
    respond(reply.status().code(), SharedBytes::copy_of(reply.status().message()));
  }

  void serve_keys(NodeId from, wire::Request request,
                  Callback<void(StatusCode, CallPayload)> respond) {
    if (!serve_keys_) {
      return respond(StatusCode::kUnavailable, SharedBytes::copy_of("it does not serve keys"));
    }
    serve_keys_(from, {std::move(request.payload), std::move(request.tags)},
                {request.timeout_ms, request.leader_wait_ms},
                [respond = std::move(respond)](Result<CallPayload> reply) mutable {
                  respond_with(std::move(reply), respond);
                });
  }

  Node& node_;
  cluster::Controller& controller_;
  const KeyServer serve_keys_;
  const decltype(NodeOptions::serve_pace) serve_pace_;
  const decltype(NodeOptions::describe_epoch) describe_epoch_;
  const ReplicaEvents events_;
};

Node::Node(env::Environment& env, NodeListener& listener)
    : env_(env), listener_(listener), cluster_clock_(env.clock()) {}

Node::~Node() {
  stop();
  abandon();
}

Status Node::open(NodeId id, const std::string& state_dir, bool founds_cluster) {
  auto identity = state_dir::NodeIdentity::open(env_, state_dir, id, founds_cluster);
  if (!identity) return identity.status();
  identity_ = std::move(*identity);
  // This comes before separate(), which cannot be undone.
  return check_logs(env_.file_system(), *identity_);
}

Status Node::start(NodeOptions options) {
  // Read it now: from attach() on the identity belongs to the controller.
  const ClusterId cluster = identity_->facts().cluster;
  MR_RETURN_IF_ERROR(cluster::check_hold(options.cluster.hold_cluster_version,
                                         identity_->facts().cluster_version));
  // A removed node needs its logs only now, if it has been separated.
  MR_RETURN_IF_ERROR(check_logs(env_.file_system(), *identity_));
  if (identity_->rearm_separation()) {
    listener_.log(raft::LogLevel::kWarn,
                  "-force_new_cluster is ignored: it already took effect at an earlier start. "
                  "Remove it; after one start without it, it can be used again");
  }
  make_gossip(options);
  // A node that has just joined did not know its cluster before.
  options.cluster.before_ready = [this, then = std::move(options.cluster.before_ready)] {
    gossip_->start(*host_, registry_.view()->cluster());
    if (then) then();
  };
  options.cluster.cluster_clock = &cluster_clock_;
  options.cluster.reports = &reports_;
  options.cluster.collect_reports = std::bind_front(&Node::collect_reports, this);
  controller_ = std::make_unique<cluster::Controller>(*identity_, registry_, env_,
                                                      std::move(options.cluster), listener_);
  report_exchange_ = std::make_unique<ReportExchange>(
      options.id, registry_, cluster_clock_, reports_,
      [this](raft::LogLevel level, const std::string& text) { listener_.log(level, text); },
      std::move(options.describe), std::move(options.replica_events.on_progress));
  host_reports_ = std::make_unique<HostReports>(*this, options);
  auto host = host::NodeHost::start(complete(options), env_, *host_reports_);
  if (!host) return host.status();
  host_ = std::move(*host);
  if (Status status = controller_->attach(*host_); !status) {
    return Status(StatusCode::kConflict, status.message());
  }
  gossip_->start(*host_, cluster);
  report_exchange_->start(*host_);
  return Status::ok();
}

void Node::make_gossip(NodeOptions& options) {
  const state_dir::SavedIdentity& facts = identity_->facts();
  GossipIdentity identity{options.id,
                          facts.uuid,
                          facts.boot_count,
                          options.cluster.raft_address,
                          options.cluster.api_address,
                          options.host.listen};
  gossip_ = std::make_unique<Gossip>(
      std::move(options.gossip), std::move(identity), env_, registry_,
      [this](bool is_warning, const std::string& text) {
        listener_.log(is_warning ? raft::LogLevel::kWarn : raft::LogLevel::kInfo, text);
      });
}

host::HostOptions Node::complete(NodeOptions& options) {
  host::HostOptions host = std::move(options.host);
  const state_dir::SavedIdentity& facts = identity_->facts();
  host.state_dir = options.state_dir;
  host.identity = {facts.cluster, options.id,       env_.random_u64(),
                   facts.uuid,    facts.boot_count, facts.cluster_version};
  if (auto known = cluster::read_known_nodes(env_.file_system(), options.state_dir)) {
    host.boots = std::move(known->boots);
  }
  host.engine = [this, engine = std::move(host.engine)](GroupId group) -> StateMachineEngine& {
    if (group == registry::kRegistryGroup) return registry_;
    return engine(group);
  };
  host.was_destroyed = [this](ReplicaId replica) { return controller_->was_destroyed(replica); };
  host.starts_retired = [this](GroupId group, ReplicaId replica) -> Result<bool> {
    if (group != registry::kDefaultGroup) return false;
    return cluster::is_sealed(env_.file_system(), identity_->state_dir(), replica);
  };
  host.command_clock = &cluster_clock_;
  host.knows_time = [this] { return report_exchange_->knows_time(); };
  host.is_drained = [this](NodeId node) { return cluster::is_drained(*registry_.view(), node); };
  host.has_low_disk = std::bind_front(&nodes::ReportTable::has_low_disk, &reports_);
  host.engines.insert(host.engines.begin(), &registry_);
  if (host.increases_state_size) {
    host.increases_state_size = [grows = std::move(host.increases_state_size)](
                                    GroupId group, std::string_view command) {
      return group != registry::kRegistryGroup && grows(group, command);
    };
  }
  return host;
}

void Node::collect_reports(Callback<void(nodes::FreshReports)> done) {
  report_exchange_->collect(std::move(done));
}

void Node::drain() {
  if (!started()) return;
  std::promise<void> drained;
  const std::future<void> end = drained.get_future();
  begin_drain([drained = std::move(drained)]() mutable { drained.set_value(); });
  end.wait();
}

void Node::begin_drain(Task done) {
  report_exchange_->announce_stop();
  gossip_->set_draining();
  host_->drain(kDrainNs, host_->executor(0), std::move(done));
}

void Node::stop() {
  if (report_exchange_) report_exchange_->stop();
  if (gossip_) gossip_->stop();
  if (controller_) controller_->stop();
  if (host_) host_->stop();
}

void Node::abandon() {
  if (report_exchange_) report_exchange_->stop();
  if (gossip_) gossip_->stop();
  if (controller_) controller_->stop();
  host_.reset();
  host_reports_.reset();
  report_exchange_.reset();
  gossip_.reset();
  controller_.reset();
}

}  // namespace multiraft::node
