#include "sim_node.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/memory_budget.h"
#include "grpc/call.h"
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

Status SimNode::start(bool forces_new_cluster) {
  ready_ = removed_ = rejoins_ = false;
  failure_ = Status::ok();
  rollback_claimed_.clear();
  running_ = true;
  const Status status = compose(forces_new_cluster);
  settings_.first_version_max = 0;
  if (status.is_ok() || env_.disk().crashed()) return Status::ok();
  crash(env::CrashMode::kKeepAll, 0);
  return status;
}

Status SimNode::choose_workers() {
  env_.vary_thread_load(settings_.varies_thread_load);
  const std::string logs = std::string(kStateDir) + "/log";
  const Result<bool> has_run = env_.disk().exists(logs);
  if (!has_run) return has_run.status();
  if (*has_run && settings_.workers_max != 0) {
    settings_.workers = 1 + static_cast<uint32_t>(env_.random_u64() % settings_.workers_max);
  }
  if (*has_run || !settings_.has_log_per_worker) return Status::ok();
  MR_RETURN_IF_ERROR(env_.disk().create_directories(logs));
  return env_.disk().write_file_atomically(logs + "/workers", std::to_string(settings_.workers));
}

Status SimNode::compose(bool forces_new_cluster) {
  if (settings_.front_door) {
    front_door_.emplace(env_, host_name(settings_.id), *settings_.front_door);
  }
  node_ = std::make_unique<node::KvNode>(env_, *this, kv_node_options());
  MR_RETURN_IF_ERROR(node_->node().open(settings_.id, kStateDir, settings_.join.empty()));
  if (forces_new_cluster) MR_RETURN_IF_ERROR(node_->node().separate());
  if (node_->node().facts().phase == state_dir::NodePhase::kRemoved) {
    left_ = true;
    return Status(StatusCode::kConflict, "this node was removed from its cluster");
  }
  MR_RETURN_IF_ERROR(choose_workers());
  SimEngineOptions engine_options = settings_.engine;
  engine_options.born = [this] {
    if (watch_.born) watch_.born(settings_.id);
  };
  auto engine = std::make_unique<SimEngine>(
      env_.file_system(), std::string(kStateDir) + "/kv", std::move(engine_options),
      [this](GroupId group, const Command& command) {
        watch_.applied(settings_.id, group, command);
      },
      node_->listeners());
  engine_ = engine.get();
  node::NodeOptions options;
  options.id = settings_.id;
  options.state_dir = kStateDir;
  options.cluster = controller_options();
  if (front_door_) options.cluster.security = front_door_->security_hooks();
  options.host = host_options();
  options.gossip.facts = [labels = settings_.labels](nodes::NodeFacts& facts) {
    facts.labels = labels;
  };
  MR_RETURN_IF_ERROR(node_->start(std::move(options), std::move(engine)));
  settings_.workers = host().workers();
  return front_door_ ? front_door_->open(*node_) : Status::ok();
}

void SimNode::post(Callback<void(service::Service&)> task) {
  host().executor(0).post([this, task = std::move(task)]() mutable { task(node_->service(0)); });
}

node::KvNodeOptions SimNode::kv_node_options() {
  node::KvNodeOptions options;
  options.id = settings_.id;
  options.sizer.limits.bytes_max = settings_.range_bytes_max;
  if (settings_.history_bytes_max != 0) options.history_bytes_max = settings_.history_bytes_max;
  options.router.patience_ns = settings_.request_timeout_ns;  // As in the server.
  if (!settings_.has_usual_upkeep) {
    options.sizer.interval_ns = 2 * settings_.election_ns;
    options.sizer.idle_interval_ns = 6 * settings_.election_ns;
    options.balance_interval_ns = 10 * settings_.election_ns;
  }
  options.stores.on_service = [this](GroupId, grpc::Service* service) {
    takes_store_calls_ = service && !service->hands_over() && !service->is_starting();
    if (service == nullptr && watch_.store_ends) watch_.store_ends(settings_.id);
  };
  if (settings_.compare_interval_ns != 0) {
    options.compare_interval_ns = settings_.compare_interval_ns;
  }
  return options;
}

cluster::ControllerOptions SimNode::controller_options() const {
  cluster::ControllerOptions options;
  const std::string name = host_name(settings_.id);
  options.raft_address = env::Address{name, settings_.port}.to_string();
  options.api_address = env::Address{name, kApiPort}.to_string();
  if (settings_.serves_stores) options.etcd_host = name;
  for (const NodeId other : settings_.join) {
    options.join.push_back({host_name(other), kRaftPort});
  }
  if (settings_.first_version_max != 0) options.versions.max = settings_.first_version_max;
  options.replaces_lost_disk = !settings_.join.empty();
  options.heartbeat_ns = settings_.heartbeat_ns;
  options.election_ns = settings_.election_ns;
  // Short and small, so that ordinary crashes cause repairs, and a few ranges are balanced.
  options.placement.dead_after_ns = 5 * settings_.election_ns;
  options.placement.range_bytes_max =
      settings_.merges ? std::max<uint64_t>(settings_.range_bytes_max, 1) : 1;
  if (settings_.merges_all) options.placement.range_bytes_max = 64 * limits::kMiB;
  options.placement.repairs_groups = settings_.repairs_groups;
  options.placement.merges = settings_.merges;
  options.placement.merges_tiny = settings_.merges;
  options.placement.merge_after_ns = 3 * settings_.election_ns;
  if (settings_.has_usual_upkeep) {
    options.placement = {};
    options.placement.range_bytes_max = settings_.range_bytes_max;
  }
  const uint64_t disk_bytes = uint64_t{settings_.has_usual_upkeep ? 8U : 1U} << 40;
  options.placement.describe = [labels = settings_.labels, disk_bytes](cluster::NodeLoad& load) {
    load.labels = labels;
    load.disk_total_bytes = disk_bytes;
    load.disk_free_bytes = std::min(load.disk_free_bytes, load.disk_total_bytes);
  };
  options.operation_timeout_ns = settings_.operation_timeout_ns;
  options.registry_voter_patience_ns = settings_.registry_voter_patience_ns;
  return options;
}

void SimNode::on_ready() {
  say("ready");
  ready_ = true;
  node_->set_ready();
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
  options.buffer_bytes = settings_.worker_buffer_bytes;  // Each worker gets its minimum.
  options.worker_buffer_bytes_min = settings_.worker_buffer_bytes;
  options.log_retention.bytes = 4 * settings_.worker_buffer_bytes;
  options.leases = settings_.leases;
  options.heartbeat_ns = settings_.heartbeat_ns;
  options.election_ns = settings_.election_ns;
  options.request_timeout_ns = settings_.request_timeout_ns;
  options.log_writer = settings_.log_writer;
  options.log_segment_bytes = settings_.log_segment_bytes;
  options.compaction = settings_.compaction;
  return options;
}

void SimNode::stop() {
  if (front_door_) front_door_->stop(*node_);
  node_->close();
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
  running_ = takes_store_calls_ = false;
  if (node_ && watch_.store_ends) watch_.store_ends(settings_.id);
  if (front_door_) front_door_->crash();
  node_.reset();
  front_door_.reset();
  engine_ = nullptr;
}

}  // namespace multiraft::sim
