#include "cluster/lifecycle/version_watch.h"

#include <vector>

#include "nodes/node_table.h"

namespace multiraft::cluster {
namespace {

/// The nodes of a stopped cluster start one after the other, and must then elect a leader.
constexpr int64_t kElectionsBeforeWarning = 2;

}  // namespace

Status VersionWatch::check(uint32_t version) const {
  if (version <= gate_.minimum() && gate_.has_minimum()) return Status::ok();
  if (version <= context_.view()->cluster_version()) return Status::ok();
  return {StatusCode::kUnavailable, "this node has not seen that cluster version"};
}

void VersionWatch::look() {
  if (gate_.has_minimum()) {
    if (logged_.empty()) return;
    return context_.log(raft::LogLevel::kInfo, "the cluster version has risen: serving clients");
  }
  const int64_t election_ns = context_.timing.election_ns;
  context_.after(election_ns / 2, [this] { look(); });
  const std::optional<VersionWait> wait = gate_.wait();
  if (!wait) return;
  ask_next_node();
  const bool is_late = context_.now() - started_ >= kElectionsBeforeWarning * election_ns;
  if (!is_late || wait->text() == logged_) return;
  logged_ = wait->text();
  context_.log(raft::LogLevel::kWarn, logged_);
}

void VersionWatch::ask_next_node() {
  const std::vector<NodeId> others = addresses_.other_ids();
  if (others.empty()) return;
  addresses_.ask(others[turn_++ % others.size()], VersionCheck{gate_.minimum()},
                 context_.timing.election_ns, [this](const AnswerTo<VersionCheck>& answer) {
                   if (!answer) return;
                   gate_.confirm();
                   context_.host.transport().nodes().versions().on_cluster_version(gate_.minimum());
                 });
}

}  // namespace multiraft::cluster
