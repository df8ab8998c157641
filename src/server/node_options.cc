#include "server/node_options.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "env/posix/process.h"

namespace multiraft::server {
namespace {

/// Other nodes try to reach a lost member twice per second (TransportOptions). So after this time
/// it is clear whether an empty state directory means a first start or a lost disk.
constexpr int64_t kFoundingWaitNs = 750 * env::kMillisecond;

log::WriterKind writer_kind(const std::string& name) {
  if (name == "pwrite") return log::WriterKind::kPwrite;
  if (name == "uring") return log::WriterKind::kUring;
  return log::WriterKind::kAuto;
}

/// Measures the CPU use of the process. Thread-safe: gossip asks from its own thread, and from the
/// one that stops the node.
class CpuLoad {
 public:
  /// The use since the last call; 1000 is one processor.
  uint64_t update(env::MonotonicTime now) {
    MutexLock lock(mutex_);
    const env::ProcessUsage usage = env::process_usage();
    const int64_t used_ns = static_cast<int64_t>(usage.cpu_user_ns + usage.cpu_system_ns);
    const int64_t passed_ns = std::max<int64_t>(now - then_, 1);
    if (then_.ns != 0 && passed_ns > env::kSecond) {
      per_mille_ = static_cast<uint64_t>((used_ns - used_ns_) * 1'000 / passed_ns);
    } else if (then_.ns != 0) {
      return per_mille_;
    }
    then_ = now;
    used_ns_ = used_ns;
    return per_mille_;
  }

 private:
  Mutex mutex_;
  env::MonotonicTime then_ MR_GUARDED_BY(mutex_);
  int64_t used_ns_ MR_GUARDED_BY(mutex_) = 0;
  uint64_t per_mille_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace

cluster::ControllerOptions controller_options(const ServerOptions& flags) {
  cluster::ControllerOptions options;
  options.raft_address = flags.advertise_raft.to_string();
  options.api_address = flags.advertise_api.to_string();
  options.etcd_host = flags.advertise_etcd;
  options.join = flags.join;
  options.replaces_lost_disk = flags.replace_lost_disk;
  options.replaced_disk = flags.replace_disk;
  options.force_new_registry = flags.force_new_registry;
  options.founding_wait_ns = flags.bootstrap ? -1 : kFoundingWaitNs;
  options.initial_group = flags.initial_group;
  options.hold_cluster_version = flags.hold_cluster_version;
  options.placement.enabled = flags.placement;
  options.placement.repairs_groups = flags.repair_groups;
  options.placement.dead_after_ns = flags.dead_after_ns;
  options.placement.move_bytes_per_s = flags.move_bytes_per_s;
  options.placement.range_bytes_max = flags.range_bytes_max;
  options.placement.split_ops_per_s = flags.split_ops_per_s;
  options.placement.merges = flags.merge;
  options.placement.merge_after_ns = flags.merge_after_ns;
  options.placement.merges_tiny = flags.merge_tiny;
  if (flags.has_merge_after) options.placement.tiny_after_ns = flags.merge_after_ns;
  options.heartbeat_ns = flags.heartbeat_ns;
  options.election_ns = flags.election_ns;
  return options;
}

host::HostOptions host_options(const ServerOptions& flags, const DiskBudget& disk) {
  host::HostOptions options;
  options.raft_address = flags.advertise_raft.to_string();
  options.listen = flags.raft;
  options.log_segment_bytes =
      flags.log_segment_bytes != 0 ? flags.log_segment_bytes : disk.segment_bytes;
  options.log_segments_kept = disk.segments_kept;
  options.log_spares_max = disk.spares_max;
  options.compaction.tail_entries = flags.log_keep_entries;
  options.compaction.tail_bytes =
      flags.log_keep_bytes != 0 ? flags.log_keep_bytes : disk.log_keep_bytes;
  options.compaction.bytes = 2 * options.compaction.tail_bytes;
  options.compaction.backlog_bytes_max =
      flags.log_keep_bytes != 0 ? flags.log_keep_bytes : UINT64_MAX;
  options.heartbeat_ns = flags.heartbeat_ns;
  options.election_ns = flags.election_ns;
  options.leases = flags.leases;
  options.hibernate = flags.hibernate;
  options.snapshot_bytes_per_second = flags.snapshot_bytes_per_second;
  options.log_writer = writer_kind(flags.log_writer);
  return options;
}

node::GossipOptions gossip_options(const ServerOptions& flags, uint64_t disk_total_bytes,
                                   env::Clock& clock) {
  node::GossipOptions options;
  options.enabled = flags.gossip_enabled;
  options.listen = flags.gossip;
  options.keys = flags.gossip_keys;
  options.swim.probe_interval_ns = flags.suspect_ns / 3;
  options.swim.probe_timeout_ns = options.swim.probe_interval_ns / 2;
  const int64_t to_object_ns = flags.gone_ns - flags.suspect_ns;
  options.swim.suspicion_max_ns = to_object_ns * 6 / 7;
  options.swim.suspicion_min_ns = to_object_ns * 3 / 7;
  options.facts = [&clock, disk_total_bytes, labels = flags.labels,
                   load = std::make_shared<CpuLoad>()](nodes::NodeFacts& facts) {
    facts.version = MULTIRAFT_VERSION;
    facts.labels = labels;
    facts.disk_total_bytes = disk_total_bytes;
    facts.cpu_per_mille = load->update(clock.now());
  };
  return options;
}

}  // namespace multiraft::server
