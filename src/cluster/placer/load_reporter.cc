#include "cluster/placer/load_reporter.h"

#include <memory>
#include <utility>

#include "cluster/members/leader_fitness.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kRangesMax = 1'000;

/// A report that waits for the workers of its ranges.
struct Report {
  NodeLoad load;
  size_t open = 1;
  Callback<void(const NodeLoad&)> done;

  void close_one() {
    if (--open == 0) done(load);
  }
};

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
  auto report = std::make_shared<Report>();
  report->load = describe_node();
  report->done = std::move(done);
  auto next = led_.lower_bound(from);
  for (size_t count = 0; next != led_.end() && count < kRangesMax; ++count) {
    const GroupId range = *next;
    // Erased before the question, so that a late answer cannot undo on_leading().
    next = led_.erase(next);
    ++report->open;
    context_.replica_status(range, [this, report](const Result<host::ReplicaStatus>& status) {
      if (status && status->raft.soft_state.role == raft::Role::kLeader) {
        led_.insert(status->group);
        report->load.ranges.push_back(describe_range(*status));
      }
      report->close_one();
    });
  }
  if (next != led_.end()) report->load.next = *next;
  report->close_one();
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
