#include "cluster/recovery/missed_merges.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/range_groups.h"
#include "base/span.h"
#include "cluster/common/roll_call.h"

namespace multiraft::cluster {
namespace {

/// The newest range on the witness's node that continues its keys and has left the registry.
const ReplicaReport* absorbed_beside(const registry::RegistryView& view,
                                     const std::vector<ReplicaReport>& reports,
                                     const ReplicaReport& witness) {
  const ReplicaReport* newest = nullptr;
  for (const ReplicaReport& report : reports) {
    if (report.replica.node() != witness.replica.node() || report.start != witness.end) continue;
    if (report.version == 0 || report.voters.empty() || view.group(report.group)) continue;
    if (!newest || newest->version < report.version) newest = &report;
  }
  return newest;
}

/// The versions rise, so the leaders thaw their ranges and raise theirs (MergeDuty).
registry::LearnGroups undo_merge(const registry::RegistryView& view, const ReplicaReport& witness,
                                 const ReplicaReport* absorbed) {
  const registry::RangeRecord& known = *view.group(witness.group)->range;
  const uint64_t version = known.version + 1;
  registry::LearnGroups command;
  command.groups.push_back(
      {witness.group, {witness.replica}, {}, version, known.start, witness.end});
  if (absorbed && absorbed->version < version) {
    const std::string end(min_end(absorbed->end, known.end));
    command.groups.push_back({absorbed->group, {absorbed->replica}, {}, version, witness.end, end});
  }
  if (known.is_locked() && known.merge->left == witness.group) {
    // The next merge ends too, and its right range may be frozen. It keeps its members.
    const registry::GroupRecord& next = *view.group(known.merge->right);
    command.groups.push_back({next.id,
                              {next.members.front().replica},
                              {},
                              thawed_version(next.range->version),
                              next.range->start,
                              next.range->end});
  }
  return command;
}

}  // namespace

std::vector<MissedMerge> find_missed_merges(const registry::RegistryView& view,
                                            const std::vector<ReplicaReport>& reports) {
  std::map<GroupId, uint64_t> newest;
  for (const ReplicaReport& report : reports) {
    if (view.is_removed(report.group, report.replica)) continue;
    newest[report.group] = std::max(newest[report.group], report.version);
  }
  std::vector<MissedMerge> missed;
  for (const ReplicaReport& report : reports) {
    const registry::GroupRecord* group = view.group(report.group);
    if (!group || !group->range || group->is_reserved() || group->takeover) continue;
    if (report.version == 0 || !group->member(report.replica)) continue;
    const registry::RangeRecord& known = *group->range;
    const bool is_short = ends_before(report.end, known.end);
    if (!is_short || newest[report.group] >= known.version) continue;
    const ReplicaReport* absorbed = absorbed_beside(view, reports, report);
    MissedMerge found{report.group, report.replica, known.version,
                      undo_merge(view, report, absorbed)};
    const auto other = std::find_if(missed.begin(), missed.end(),
                                    [&](const MissedMerge& m) { return m.range == report.group; });
    if (other == missed.end()) {
      missed.push_back(std::move(found));
    } else if (found.undoing.groups.size() > other->undoing.groups.size()) {
      *other = std::move(found);  // Its node has the absorbed range.
    }
  }
  return missed;
}

void catch_up_replica(NodeContext& context, const MissedMerge& missed, Callback<void(bool)> done) {
  // Another node would deny a LeaderQuery if this one leads.
  const auto view = context.view();
  const registry::GroupRecord* group = view->group(missed.range);
  const bool is_member = group && group->member_on(context.self);
  const NodeId node = is_member ? context.self : missed.witness.node();
  ask_if_led(context, {node}, missed.range, std::move(done));
}

}  // namespace multiraft::cluster
