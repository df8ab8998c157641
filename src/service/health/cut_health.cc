#include "service/health/cut_health.h"

#include <string>
#include <string_view>

#include "service/health/names.h"

namespace multiraft::service {
namespace {

struct LongestStall {
  void add(NodeId reporter, const nodes::CutReport::Stall& reported) {
    if (reported.seconds <= stall.seconds) return;
    node = reporter;
    stall = reported;
  }

  NodeId node;
  nodes::CutReport::Stall stall;
};

void add_stall(const LongestStall& longest, bool is_backup, std::vector<Problem>& problems) {
  if (longest.stall.seconds == 0) return;
  problems.push_back(
      {.code = "checkpoints_stalled",
       .summary = std::string(is_backup ? "a continuous backup" : "a feed or a watch") +
                  " has had no checkpoint from node " + to_string(longest.node) + " for " +
                  std::to_string(longest.stall.seconds) + " s, because " + longest.stall.cause,
       .advice = "Checkpoints continue automatically once the cause has ended. Resolve the other "
                 "problems first, and then check the leaders and locks of the ranges",
       .command = "multiraftctl range list",
       .is_notice = !is_backup});
}

}  // namespace

void add_cut_problems(const registry::RegistryView& view, const nodes::ReportTable& reports,
                      std::vector<Problem>& problems) {
  LongestStall of_backups;
  LongestStall of_others;
  NameList full;
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = reports.find(node.id);
    if (!entry) continue;
    const nodes::CutReport& report = entry->report.cuts;
    of_backups.add(node.id, report.of_backups);
    of_others.add(node.id, report.of_others);
    for (const GroupId id : report.full_ranges) {
      if (const registry::GroupRecord* const range = view.group(id)) add_group(full, *range);
    }
  }
  add_stall(of_backups, /*is_backup=*/true, problems);
  add_stall(of_others, /*is_backup=*/false, problems);
  add_problem(problems, full,
              {.code = "snapshots_full",
               .summary = "ranges that refuse further snapshots, except those of backups",
               .advice = "Release the snapshots that are no longer needed with multiraftctl "
                         "snapshot release. To see their users and ages",
               .command = "multiraftctl snapshot list",
               .is_notice = true});
}

}  // namespace multiraft::service
