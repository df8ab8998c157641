#include "sim_node.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "cluster/members/leader_fitness.h"
#include "kv/command.h"
#include "state_dir/node_identity.h"
#include "state_dir/repair.h"

namespace multiraft::sim {
namespace {

constexpr const char* kStateDir = "state";

}  // namespace

SimNode::SimNode(env::SimScheduler& scheduler, env::SimNetwork& network, NodeSettings settings,
                 uint64_t seed, const NodeWatch& watch)
    : settings_(settings),
      watch_(watch),
      env_(scheduler, std::make_unique<env::SimFileSystem>(), seed,
           network.attach(host_name(settings.id))) {}

SimNode::~SimNode() {
  env_.kill();
  destroy();
}

Status SimNode::start() {
  ready_ = removed_ = rejoins_ = false;
  failure_ = Status::ok();
  rollback_claimed_.clear();
  running_ = true;
  const Status status = compose();
  if (status.is_ok() || env_.disk().crashed()) return Status::ok();
  crash(env::CrashMode::kKeepAll, 0);
  return status;
}

Status SimNode::compose() {
  feed_ = std::make_unique<service::WatchFeed>();
  SimEngineOptions engine = settings_.engine;
  engine.born = [this] {
    if (watch_.born) watch_.born(settings_.id);
  };
  engine_ = std::make_unique<SimEngine>(
      env_.file_system(), std::string(kStateDir) + "/kv", std::move(engine),
      [this](GroupId group, const Command& command) {
        watch_.applied(settings_.id, group, command);
      },
      *feed_);
  node_ = std::make_unique<node::Node>(env_, *this);
  MR_RETURN_IF_ERROR(node_->open(settings_.id, kStateDir, settings_.join.empty()));
  if (node_->facts().phase == state_dir::NodePhase::kRemoved) {
    left_ = true;
    return Status(StatusCode::kConflict, "this node was removed from its cluster");
  }
  node::NodeOptions options;
  options.id = settings_.id;
  options.state_dir = kStateDir;
  options.cluster = controller_options();
  options.cluster.flush_engine = [this](Task done) {
    engine_->request_flush();
    done();
  };
  options.host = host_options();
  MR_RETURN_IF_ERROR(node_->start(std::move(options)));
  sweeper_ = std::make_unique<upkeep::ExpirySweeper>(settings_.id, node_->host(), engine_->keys(),
                                                     env_.clock());
  balancer_ = std::make_unique<upkeep::LeaderBalancer>(
      node_->host(), env_.clock(), 10 * settings_.election_ns,
      [this](NodeId node) { return cluster::may_lead(*node_->controller().view(), node); });
  service_ = std::make_unique<SimService>(settings_.id, *node_, env_, *feed_,
                                          settings_.range_bytes_max, 2 * settings_.election_ns);
  return Status::ok();
}

cluster::ControllerOptions SimNode::controller_options() const {
  cluster::ControllerOptions options;
  const std::string name = host_name(settings_.id);
  options.raft_address = env::Address{name, settings_.port}.to_string();
  options.api_address = env::Address{name, 8080}.to_string();
  for (const NodeId other : settings_.join) {
    options.join.push_back({host_name(other), kRaftPort});
  }
  options.replaces_lost_disk = !settings_.join.empty();
  options.heartbeat_ns = settings_.heartbeat_ns;
  options.election_ns = settings_.election_ns;
  // Short and small, so that ordinary crashes cause repairs, and a few ranges are balanced.
  options.placement.dead_after_ns = 5 * settings_.election_ns;
  options.placement.range_bytes_max =
      settings_.merges ? std::max<uint64_t>(settings_.range_bytes_max, 1) : 1;
  options.placement.merges = settings_.merges;
  options.placement.merge_after_ns = 3 * settings_.election_ns;
  options.placement.describe = [](cluster::NodeLoad& load) {
    load.disk_total_bytes = uint64_t{1} << 40;
    load.disk_free_bytes = std::min(load.disk_free_bytes, load.disk_total_bytes);
  };
  options.operation_timeout_ns = settings_.operation_timeout_ns;
  options.registry_voter_patience_ns = settings_.registry_voter_patience_ns;
  return options;
}

void SimNode::on_ready() {
  say("ready");
  ready_ = true;
}

void SimNode::on_removed() {
  removed_ = true;
  ends();
}

void SimNode::on_state_rollback(const Status& status) {
  say("gives up its replicas: " + status.to_string());
  rejoins_ = true;
  ends();
}

void SimNode::on_fatal(const Status& status) {
  say(status.to_string());
  if (!env_.disk().crashed()) fail(status);
  ends();
}

void SimNode::fail(Status status) {
  say(status.to_string());
  if (failure_.is_ok()) failure_ = std::move(status);
  ends();
}

void SimNode::on_leadership(GroupId group, const raft::SoftState& state, Term term) {
  if (state.role == raft::Role::kLeader) watch_.leads(settings_.id, group, term);
}

host::HostOptions SimNode::host_options() {
  host::HostOptions options;
  options.listen = {"", settings_.port};
  options.raft_address = env::Address{host_name(settings_.id), settings_.port}.to_string();
  options.workers = settings_.workers;
  options.buffer_bytes = settings_.workers * settings_.worker_buffer_bytes;
  options.worker_buffer_bytes_min = settings_.worker_buffer_bytes;
  options.log_retention.bytes = 4 * settings_.worker_buffer_bytes;
  options.leases = settings_.leases;
  options.heartbeat_ns = settings_.heartbeat_ns;
  options.election_ns = settings_.election_ns;
  options.request_timeout_ns = settings_.request_timeout_ns;
  options.log_writer = settings_.log_writer;
  options.log_segment_bytes = settings_.log_segment_bytes;
  options.compaction = settings_.compaction;
  options.engines = {engine_.get()};
  options.engine = [this](GroupId) -> StateMachineEngine& { return *engine_; };
  options.increases_state_size = [](GroupId, std::string_view command) {
    return kv::grows(command);
  };
  return options;
}

void SimNode::stop() {
  sweeper_.reset();
  balancer_.reset();
  if (service_) service_->stop();
  node_->stop();
  destroy();
}

void SimNode::crash(env::CrashMode mode, uint64_t seed) {
  env_.kill();
  destroy();
  env_.set_disk(env_.disk().crash_image(mode, seed));
}

void SimNode::wipe() {
  MR_ASSERT(!running_);
  left_ = false;
  env_.set_disk(std::make_unique<env::SimFileSystem>());
}

std::unique_ptr<env::SimFileSystem> SimNode::copy_disk() {
  return env_.disk().crash_image(env::CrashMode::kKeepAll, 0);
}

void SimNode::replace_disk(std::unique_ptr<env::SimFileSystem> disk) {
  MR_ASSERT(!running_);
  env_.set_disk(std::move(disk));
}

Status SimNode::give_up_replicas() {
  MR_ASSERT(!running_);
  auto plan = state_dir::plan_repair(env_.file_system(), kStateDir);
  if (!plan) return plan.status();
  return state_dir::apply_repair(env_, *plan);
}

void SimNode::destroy() {
  running_ = false;
  sweeper_.reset();
  balancer_.reset();
  if (service_) service_->stop();
  if (node_) node_->abandon();
  service_.reset();
  node_.reset();
  engine_.reset();
}

}  // namespace multiraft::sim
