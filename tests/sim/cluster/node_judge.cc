#include "node_judge.h"

#include <vector>

#include "base/coverage.h"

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
  processes_[node] = {processes_[node].number + 1, 0};
}

void NodeJudge::look() {
  for (const uint64_t node : machines_.serving()) look_at(node);
}

void NodeJudge::look_at(uint64_t node) {
  const auto still_runs = [this, node, number = processes_[node].number] {
    return processes_[node].number == number;
  };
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
  const uint64_t limit = settings.workers * settings.worker_buffer_bytes;
  if (stats.write_bytes_waiting <= limit) return;
  machines_.violate("INVARIANT 14: " + std::to_string(stats.write_bytes_waiting) +
                    " bytes of writes wait in node " + std::to_string(node) + "; the limit is " +
                    std::to_string(limit));
}

bool NodeJudge::queues_are_empty(std::string& missing) const {
  for (const auto& [node, process] : processes_) {
    if (process.requests_waiting == 0) continue;
    missing = std::to_string(process.requests_waiting) + " wait in node " + std::to_string(node);
    return false;
  }
  return true;
}

}  // namespace multiraft::sim
