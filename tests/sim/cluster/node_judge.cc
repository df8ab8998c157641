#include "node_judge.h"

#include <vector>

#include "base/coverage.h"
#include "base/limits.h"

namespace multiraft::sim {

NodeJudge::NodeJudge(Machines& machines)
    : machines_(machines),
      executor_(machines.scheduler(), "judge", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {}

NodeJudge::~NodeJudge() { executor_.halt(); }

void NodeJudge::sent(const wire::GroupMessage& message) {
  machines_.violate(messages_.sent(message));
}

void NodeJudge::process_ended(uint64_t node) {
  messages_.process_ended(NodeId(node));
  processes_[node] = {.number = processes_[node].number + 1};
}

void NodeJudge::look() {
  for (const uint64_t node : machines_.serving()) look_at(node);
}

void NodeJudge::look_at(uint64_t node) {
  const auto still_runs = [this, node, number = processes_[node].number] {
    return processes_[node].number == number;
  };
  const node::KvNodeStats compared = machines_.node(node).stats();
  if (compared.states_equal > 0) MR_COVERAGE("sim: replicas find their states equal");
  if (compared.states_different > 0) {
    machines_.violate("DIVERGED: node " + std::to_string(node) + " reports replicas that differ");
  }
  host::NodeHost& host = machines_.node(node).host();
  host.list(executor_, [this, node, still_runs](const std::vector<host::ReplicaStatus>& replicas) {
    // A damaged disk does not keep promises. Then the judges of the clients decide.
    if (!still_runs() || machines_.damaged(node)) return;
    for (const host::ReplicaStatus& replica : replicas) machines_.violate(messages_.judge(replica));
  });
  host.stats(executor_, [this, node, still_runs](const host::HostStats& stats) {
    if (still_runs()) judge_queues(node, stats);
  });
}

void NodeJudge::judge_queues(uint64_t node, const host::HostStats& stats) {
  processes_[node].requests_waiting = stats.writes_waiting + stats.reads_waiting;
  if (stats.log.cache_misses > 0) MR_COVERAGE("sim: entries read back from the disk");
  const NodeSettings& settings = machines_.node(node).settings();
  const auto at_most = [&](uint64_t per_worker, uint64_t held, const char* what) {
    const uint64_t limit = settings.workers * per_worker;
    if (held <= limit) return;
    machines_.violate("INVARIANT 14: node " + std::to_string(node) + " holds " +
                      std::to_string(held) + " " + what + "; the limit is " +
                      std::to_string(limit));
  };
  at_most(settings.worker_buffer_bytes, stats.write_bytes_waiting, "bytes of waiting writes");
  at_most(limits::kPendingWritesPerWorkerMax, stats.writes_waiting, "waiting writes");
  at_most(limits::kWaitingReadsPerWorkerMax, stats.reads_waiting, "waiting reads");
  processes_[node].cache_is_over_limit =
      stats.log.cache_bytes > settings.workers * settings.worker_buffer_bytes;
}

bool NodeJudge::queues_are_empty(std::string& missing) const {
  for (const auto& [node, process] : processes_) {
    if (process.cache_is_over_limit) {
      missing = "INVARIANT 14: the logs of node " + std::to_string(node) + " cache too much";
      return false;
    }
    if (process.requests_waiting == 0) continue;
    missing = std::to_string(process.requests_waiting) + " wait in node " + std::to_string(node);
    return false;
  }
  return true;
}

}  // namespace multiraft::sim
