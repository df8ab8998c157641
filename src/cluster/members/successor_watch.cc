#include "cluster/members/successor_watch.h"

#include <algorithm>

#include "base/feature.h"
#include "registry/registry.h"

namespace multiraft::cluster {
namespace {

/// A member that does not vote seems to wait until its leader has reported it, which takes a
/// moment.
constexpr int kTicksBeforeProposal = 3;

bool is_impaired(const nodes::ReportTable* reports, NodeId node) {
  const auto entry = reports ? reports->find(node) : nullptr;
  if (!entry) return false;
  const nodes::SelfReport& report = entry->report;
  return report.disk_low || report.disk_stalled || report.engine_stalled || report.worker_stalled;
}

}  // namespace

void SuccessorWatch::on_leadership(bool leads) {
  if (leads == leads_) return;
  leads_ = leads;
  sightings_.clear();
  ticks_needed_ = 0;
  if (leads_) tick(++reign_);
}

void SuccessorWatch::tick(uint64_t reign) {
  if (!leads_ || reign != reign_) return;
  if (has_feature(context_.view()->cluster_version(), Feature::kKeptVoters)) {
    context_.replica_status(registry::kRegistryGroup,
                            [this](const Result<host::ReplicaStatus>& status) {
                              if (leads_ && status) consider(observe(status->raft));
                            });
  }
  // The period must differ from the election timeout; see RegistryVoters::tick().
  context_.after(context_.timing.election_ns * 5 / 8, [this, reign] { tick(reign); });
}

registry::AbandonSuccessors SuccessorWatch::observe(const raft::RaftStatus& raft) {
  const env::MonotonicTime now = context_.now();
  const auto view = context_.view();
  std::erase_if(sightings_, [&](const auto& known) { return !view->node(known.first); });
  std::vector<NodeId> active{context_.self};
  for (const raft::MemberProgress& member : raft.members) {
    if (member.recent_active) active.push_back(member.id.node());
  }
  std::ranges::sort(active);
  // One look can come just after Raft has cleared `recent_active`, so it proves no absence.
  const int64_t recent_ns = 2 * context_.timing.election_ns;
  const int64_t away_ns = std::max(dead_after_ns_, recent_ns);
  registry::AbandonSuccessors command;
  for (const registry::NodeRecord& node : view->nodes()) {
    Sighting& seen = sightings_.try_emplace(node.id, Sighting{now, now}).first->second;
    if (std::ranges::binary_search(active, node.id)) {
      seen.heard = now;
      if (!is_impaired(context_.reports, node.id)) seen.well = now;
    }
    if (now - seen.well < recent_ns) {
      command.alive.push_back(node.id);
    } else if (now - seen.well >= away_ns) {
      (now - seen.heard >= recent_ns ? command.unreachable : command.impaired).push_back(node.id);
    }
  }
  return command;
}

/// A node can be dead for months, so the command is tried on a copy of the registry first.
void SuccessorWatch::consider(registry::AbandonSuccessors command) {
  const auto view = context_.view();
  const int ticks = std::exchange(ticks_needed_, 0) + 1;
  if (command.unreachable.empty() && command.impaired.empty()) return;
  if (command == needless_.first && view->version() == needless_.second) return;
  if (!registry::Registry(*view).apply(command, view->version() + 1).changed) {
    needless_ = {std::move(command), view->version()};
    return;
  }
  if (ticks < kTicksBeforeProposal) {
    ticks_needed_ = ticks;
    return;
  }
  context_.execute(command, [this](const Status& status) {
    if (!status) return;
    context_.log(raft::LogLevel::kWarn,
                 "changes of members have stopped waiting for nodes that are away for longer than "
                 "-dead_after_s; `multiraftctl operation list` shows the results");
  });
}

}  // namespace multiraft::cluster
