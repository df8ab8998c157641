#include "library/composition.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/limits.h"
#include "cluster/lifecycle/version_hold.h"
#include "env/host_text.h"
#include "env/posix/own_machine.h"
#include "env/posix/process.h"
#include "kv/command.h"
#include "kv/kv_engine.h"
#include "library/engine_binding.h"
#include "node/machine_check.h"
#include "nodes/gossip/packet.h"
#include "placement/labels.h"

namespace multiraft::library {
namespace {

/// Long enough for nodes of an existing cluster to connect, if this node has only lost its disk.
constexpr int64_t kFoundingWaitNs = 750 * env::kMillisecond;
/// A port can be free for TCP but not for UDP.
constexpr int kPortTriesMax = 20;
constexpr int64_t kYearMs = int64_t{365} * 24 * 3'600 * 1'000;
constexpr uint64_t kMoveBytesPerSecond = 64 * limits::kMiB;

Status wrong(std::string text) {
  return {StatusCode::kInvalidArgument, "multiraft::Options: " + std::move(text)};
}

cluster::ControllerOptions controller_options(const Options& options,
                                              const std::string& advertised) {
  cluster::ControllerOptions controller;
  controller.raft_address = advertised;
  controller.api_address = advertised;  // An embedded node has no HTTP port.
  controller.founding_wait_ns = kFoundingWaitNs;
  controller.initial_group = options.initial_group;
  controller.hold_cluster_version = options.hold_cluster_version;
  controller.has_keyspace = options.keyspace.has_value();
  controller.replaces_lost_disk = options.replace_lost_disk;
  controller.force_new_registry = options.force_new_registry;
  controller.heartbeat_ns = options.heartbeat_ms * env::kMillisecond;
  controller.election_ns = options.election_ms * env::kMillisecond;
  controller.operation_timeout_ns = wait_ns(options.change_timeout_ms);
  return controller;
}

host::HostOptions host_options(const Options& options, const env::Address& listen,
                               const std::string& advertised) {
  host::HostOptions host;
  host.listen = listen;
  host.raft_address = advertised;
  host.workers = options.workers;
  host.heartbeat_ns = options.heartbeat_ms * env::kMillisecond;
  host.election_ns = options.election_ms * env::kMillisecond;
  host.request_timeout_ns = wait_ns(options.request_timeout_ms);
  host.leases = options.leases;
  host.hibernate = options.hibernate;
  host.log_segment_bytes = options.log_segment_bytes;
  host.compaction.tail_entries = options.log_keep_entries;
  host.compaction.backlog_bytes_max =
      options.log_in_memory ? host.compaction.tail_bytes : UINT64_MAX;
  // A segment takes up to two descriptors, so the backlogs get a sixteenth of the program's.
  host.log_retention.segments = env::open_files_max() / 32 / std::max(options.workers, 1U);
  host.snapshot_bytes_per_second = options.snapshot_bytes_per_second;
  if (options.keyspace) return host;
  host.moves_workers = false;  // The program's engine may find a worker's batch by its thread.
  StateMachineEngine& engine = engine_of(options);
  host.engine = [&engine](GroupId) -> StateMachineEngine& { return engine; };
  host.engines = {&engine};
  // Commands of other state machines are opaque: any of them can increase the state.
  host.increases_state_size = [](GroupId, std::string_view) { return true; };
  if (auto* keys = dynamic_cast<kv::KvEngine*>(&engine)) {
    host.increases_state_size = [](GroupId, std::string_view command) {
      return kv::grows(command);
    };
    host.reclaim_space = std::bind_front(&kv::KvEngine::reclaim, keys);
  }
  return host;
}

Status check_keyspace(const KeyspaceOptions& keyspace) {
  if (const auto labels = placement::Labels::parse(keyspace.labels); !labels) {
    return wrong("keyspace.labels: " + labels.status().message());
  }
  if (keyspace.labels.size() > registry::NodeRecord::kLabelsBytesMax) {
    return wrong("keyspace.labels must have at most " +
                 std::to_string(registry::NodeRecord::kLabelsBytesMax) + " bytes");
  }
  if (keyspace.dead_after_ms <= 0 || keyspace.dead_after_ms > kYearMs) {
    return wrong("keyspace.dead_after_ms must be positive and at most a year");
  }
  return Status::ok();
}

}  // namespace

int64_t wait_ns(int64_t wait_ms) {
  return std::clamp<int64_t>(wait_ms, 0, kYearMs) * env::kMillisecond;
}

state_dir::FirstStart first_start(const Options& options) {
  // Such a node has no disk that could be unmounted, and none that could hold the marker.
  if (options.log_in_memory) return state_dir::FirstStart::kHarmless;
  if (options.replace_lost_disk) return state_dir::FirstStart::kReplacesDisk;
  const auto names_a_machine = [](const std::string& text) {
    const Result<env::Address> address = env::Address::parse(text);
    return address && env::names_a_machine(address->host);
  };
  const bool may_span_machines =
      names_a_machine(options.listen) || names_a_machine(options.advertise);
  return options.join.empty() && may_span_machines ? state_dir::FirstStart::kCreatesCluster
                                                   : state_dir::FirstStart::kHarmless;
}

Status check(const Options& options) {
  if (!options.id || options.id.value > limits::kNodeIdMax)
    return wrong("id must be from 1 to 4294967294");
  if (options.state_dir.empty() && !options.log_in_memory) return wrong("state_dir is missing");
  if (!options.state_dir.empty() && options.log_in_memory) {
    return wrong("log_in_memory cannot be combined with state_dir: nothing would be stored there");
  }
  if (!options.state_machines && !options.keyspace) return wrong("state_machines is missing");
  if (options.state_machines && options.keyspace) {
    return wrong("keyspace cannot be combined with state_machines: the node makes its own engine");
  }
  if (options.keyspace) MR_RETURN_IF_ERROR(check_keyspace(*options.keyspace));
  MR_RETURN_IF_ERROR(cluster::check_hold(options.hold_cluster_version));
  if (options.workers == 0) return wrong("workers must be at least 1");
  if (options.election_ms > kYearMs) return wrong("election_ms must be at most a year");
  if (options.heartbeat_ms <= 0 || options.election_ms / 5 < options.heartbeat_ms ||
      options.election_ms % options.heartbeat_ms != 0) {
    return wrong("election_ms must be a multiple of heartbeat_ms, and at least 5 times as long");
  }
  if (options.request_timeout_ms <= 0 || options.change_timeout_ms <= 0) {
    return wrong("timeouts must be positive");
  }
  if (options.log_segment_bytes < limits::kLogSegmentBytesMin) {
    return wrong("log_segment_bytes must be at least 13 MiB");
  }
  if (options.replace_lost_disk && options.join.empty())
    return wrong("replace_lost_disk needs join");
  if (options.force_new_cluster && !options.join.empty())
    return wrong("force_new_cluster cannot be combined with join");
  if (options.force_new_registry && (options.replace_lost_disk || options.force_new_cluster)) {
    return wrong(
        "force_new_registry cannot be combined with replace_lost_disk or force_new_cluster");
  }
  if (options.security_dir.empty() &&
      (options.security_permissive || !options.peer_names.empty())) {
    return wrong("security_permissive and peer_names need security_dir");
  }
  if (!options.security_dir.empty() && !options.security_permissive &&
      !options.gossip_keys.empty()) {
    return wrong("security_dir cannot be combined with gossip_keys: it has its own");
  }
  return Status::ok();
}

security::NodeSecurityOptions security_options(const Options& options) {
  security::NodeSecurityOptions security;
  security.directory = options.security_dir;
  if (!options.log_in_memory) security.state_dir = options.state_dir;
  security.is_permissive = options.security_permissive;
  security.peer_names = options.peer_names;
  return security;
}

env::Reach reach_of(const Options& options) {
  const bool is_open = options.security_dir.empty() || options.security_permissive;
  return is_open && !options.insecure ? env::Reach::kOwnMachine : env::Reach::kAnyMachine;
}

Status check_reach(env::Environment& env, const Options& options) {
  if (reach_of(options) == env::Reach::kAnyMachine) return Status::ok();
  // A malformed address is reported where it is used.
  const auto host_of = [](const std::string& text) {
    const auto address = env::Address::parse(text);
    return address ? address->host : std::string();
  };
  node::MachineCheck check;
  check.id = options.id;
  if (!options.force_new_cluster) check.state_dir = options.state_dir;
  check.listen_hosts = {host_of(options.listen)};
  check.settings = {{"Options::advertise", host_of(options.advertise)}};
  for (const std::string& text : options.join) {
    check.settings.push_back({"Options::join", host_of(text)});
  }
  check.is_own_host = env::is_own_host;
  check.remedy =
      "To let anybody on the network change all data, set Options::insecure. Otherwise secure the "
      "cluster with Options::security_dir (docs/security.md)";
  return node::check_single_machine(env, check);
}

Result<env::Address> choose_listen_address(env::Environment& env, const std::string& text) {
  auto address = env::Address::parse(text);
  if (!address) return wrong("listen: " + address.status().message());
  if (address->port != 0) return address;
  const std::unique_ptr<env::Executor> executor = env.start_executor("free-port");
  Result<env::Address> found = Status(StatusCode::kUnavailable, "no port is free");
  executor->run_and_wait([&] {
    for (int i = 0; i < kPortTriesMax && !found; ++i) {
      const auto stream = env.network().listen(*executor, *address, [](auto) {});
      if (!stream) {
        found = stream.status();
        return;
      }
      env::Address candidate{address->host, (*stream)->port()};
      if (env.network().bind_datagrams(*executor, candidate, [](const auto&, auto) {})) {
        found = std::move(candidate);
      }
    }
  });
  executor->stop();
  return found;
}

Result<node::NodeOptions> node_options(const Options& options, const env::Address& listen,
                                       const std::string& advertised) {
  node::NodeOptions node;
  node.id = options.id;
  node.state_dir = options.state_dir;
  node.cluster = controller_options(options, advertised);
  for (const std::string& text : options.join) {
    auto address = env::Address::parse(text);
    if (!address) return wrong("join: " + address.status().message());
    node.cluster.join.push_back(std::move(*address));
  }
  for (const std::string& text : options.gossip_keys) {
    const auto keys = nodes::gossip::parse_keys(text);
    if (!keys || keys->size() != 1)
      return wrong("each of gossip_keys must be 64 hexadecimal digits");
    node.gossip.keys.push_back(keys->front());
  }
  node.host = host_options(options, listen, advertised);
  return node;
}

Status check_kind_of_directory(env::FileSystem& fs, const Options& options) {
  const std::string marker = options.state_dir + "/keyspace";
  const Result<bool> is_marked = fs.exists(marker);
  if (!is_marked) return is_marked.status();
  if (*is_marked == options.keyspace.has_value()) return Status::ok();
  const Result<bool> has_logs = fs.exists(options.state_dir + "/log");
  if (!has_logs) return has_logs.status();
  if (!*is_marked && !*has_logs) return fs.write_file_atomically(marker, "");
  return {StatusCode::kConflict, options.state_dir + " was made " +
                                     (*is_marked ? "with" : "without") +
                                     " multiraft::Options::keyspace. No data is lost: start the "
                                     "node as before"};
}

// -- With the sharded keyspace.

node::KvNodeOptions kv_node_options(const Options& options) {
  node::KvNodeOptions node;
  node.id = options.id;
  node.watch_history.bytes_per_node = options.keyspace->watch_history_bytes;
  node.sizer.limits = {options.keyspace->range_bytes_max,
                       options.keyspace->range_ops_per_second_max};
  node.sizer.thread_busy_ns = env::thread_busy_ns;
  return node;
}

Result<std::unique_ptr<kv::KvEngine>> open_engine(env::Environment& env, const Options& options,
                                                  const kv::KvListeners& listeners) {
  if (options.log_in_memory) return kv::make_memory_engine(listeners);
  kv::RocksOptions rocks;
  rocks.directory = options.state_dir + "/kv";
  rocks.listeners = listeners;
  rocks.block_cache_bytes = options.keyspace->cache_bytes;
  rocks.on_warning = [&env](std::string_view text) {
    env.event_log().warn("rocksdb", {{"says", std::string(text)}});
  };
  return kv::make_rocksdb_engine(rocks);
}

cluster::PlacementOptions placement_options(env::Environment& env, const Options& options) {
  const KeyspaceOptions& keyspace = *options.keyspace;
  cluster::PlacementOptions placement;
  placement.dead_after_ns = keyspace.dead_after_ms * env::kMillisecond;
  placement.move_bytes_per_s = kMoveBytesPerSecond;
  placement.range_bytes_max = keyspace.range_bytes_max;
  placement.split_ops_per_s = keyspace.range_ops_per_second_max;
  placement.merges = keyspace.merge;
  placement.merges_tiny = keyspace.merge_tiny;
  // Files in memory have no size, only free space; a node without a size would get no replicas.
  const auto space = env.file_system().space(options.state_dir);
  const uint64_t total_bytes = space ? std::max(space->total_bytes, space->free_bytes) : 0;
  placement.describe = [total_bytes, labels = keyspace.labels](cluster::NodeLoad& load) {
    load.labels = labels;
    load.disk_total_bytes = total_bytes;
  };
  return placement;
}

}  // namespace multiraft::library
