#include "cluster/placer/load_reporter.h"

#include <memory>
#include <utility>

#include "cluster/common/ask.h"
#include "cluster/common/footprint_codec.h"
#include "cluster/members/leader_fitness.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kRangesMax = 1'000;

uint64_t p99_us_between(const LatencyBuckets& before, const LatencyBuckets& after) {
  const uint64_t count = after.count() - before.count();
  if (count == 0) return 0;
  size_t bucket = 0;
  while (bucket + 1 < LatencyBuckets::kEndsUs.size() &&
         100 * (after.count_through(bucket) - before.count_through(bucket)) < 99 * count) {
    ++bucket;
  }
  return static_cast<uint64_t>(LatencyBuckets::kEndsUs[bucket]);
}

}  // namespace

void LoadReporter::report(GroupId from, Callback<void(const NodeLoad&)> done) {
  measure_syncs();
  const auto load = std::make_shared<NodeLoad>(describe_node());
  std::vector<GroupId> ranges;
  auto next = led_.lower_bound(from);
  // Erased before the question, so that a late answer cannot undo on_leading().
  for (; next != led_.end() && ranges.size() < kRangesMax; next = led_.erase(next))
    ranges.push_back(*next);
  if (next != led_.end()) load->next = *next;
  const auto count_down =
      countdown(ranges.size(), [load, done = std::move(done)]() mutable { done(*load); });
  for (const GroupId range : ranges) {
    context_.replica_status(range, [this, load, count_down](const auto& status) {
      if (status && status->raft.soft_state.role == raft::Role::kLeader) {
        led_.insert(status->group);
        load->ranges.push_back(describe_range(*status));
      }
      count_down();
    });
  }
}

NodeLoad LoadReporter::describe_node() const {
  NodeLoad load;
  load.uuid = context_.uuid;
  load.disk_free_bytes = context_.host.disk().free_bytes();
  load.disk_low = context_.host.disk().low();
  load.stalled = context_.host.disk_stalled_ns() || context_.host.engine_stalled_ns();
  load.sync_us_p99 = sync_us_p99_;
  if (options_.describe) options_.describe(load);
  return load;
}

LedRange LoadReporter::describe_range(const host::ReplicaStatus& status) const {
  LedRange range;
  range.id = status.group;
  if (const std::optional<RangeStats> stats = stats_.find(status.group)) {
    range.is_measured = true;
    range.size_bytes = stats->size_bytes;
    range.footprint = stats->footprint.value_or(Footprint());
    range.ops_per_s = stats->writes_per_s + stats->reads_per_s;
    range.bytes_per_s = stats->bytes_per_s;
  }
  for (const raft::MemberProgress& member : status.raft.members) {
    if (member.id == status.raft.id || keeps_up(status, member)) continue;
    range.lagging.push_back(member.id.node());
  }
  return range;
}

void LoadReporter::measure_syncs() {
  context_.host.stats(context_.executor,
                      context_.guard_posted<host::HostStats>([this](const host::HostStats& stats) {
                        sync_us_p99_ = p99_us_between(syncs_, stats.log.sync_latency);
                        syncs_ = stats.log.sync_latency;
                      }));
}

}  // namespace multiraft::cluster
