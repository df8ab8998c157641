#include "service/reported_facts.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <string_view>

#include "env/clock.h"
#include "service/name_list.h"

namespace multiraft::service {
namespace {

constexpr size_t kPortProblemsShownMax = 16;

void add_store_problems(const nodes::ReportTable& reports, const registry::RegistryView& view,
                        std::vector<std::string>& problems) {
  std::set<GroupId> full;
  size_t port_problems = 0;
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = reports.find(node.id);
    if (!entry) continue;
    full.insert(entry->report.full_stores.begin(), entry->report.full_stores.end());
    for (const std::string& problem : entry->report.port_problems) {
      if (++port_problems > kPortProblemsShownMax) break;
      problems.push_back("node " + to_string(node.id) + ": " + problem);
    }
  }
  NameList names;
  for (const GroupId group : full) names.add(group);
  names.report(problems, "etcd stores that have used up their quota and refuse puts",
               "Delete keys and compact, or: multiraftctl group set GROUP --quota-bytes N");
  NameList unreachable;
  for (const auto& [port, id] : *view.stores()) {
    const registry::GroupRecord& group = *view.group(id);
    const bool has_port = std::ranges::any_of(group.members, [&](const auto& member) {
      const registry::NodeRecord* node = view.node(member.replica.node());
      return node && !node->etcd_host.empty();
    });
    if (!has_port) unreachable.add(id);
  }
  unreachable.report(problems, "etcd stores that no client can reach",
                     "Start their members with -etcd HOST");
}

}  // namespace

std::optional<bool> is_reported_as_led(const nodes::ReportTable& reports,
                                       const registry::RegistryView& view,
                                       const registry::GroupRecord& group) {
  size_t voters = 0;
  size_t with_leader = 0;
  size_t without_leader = 0;
  for (const registry::MemberRecord& member : group.members) {
    if (!member.voter || !member.confirmed) continue;
    ++voters;
    const registry::NodeRecord* node = view.node(member.replica.node());
    // A node with a new disk says nothing of the replicas that were on the old one.
    if (!node || member.replica.serial() <= node->serial_floor) continue;
    const auto entry = reports.find(node->id);
    const std::optional<bool> knows = entry ? entry->report.knows_leader(group.id) : std::nullopt;
    if (knows) ++(*knows ? with_leader : without_leader);
  }
  if (2 * with_leader > voters) return true;
  return without_leader > 0 ? std::optional(false) : std::nullopt;
}

std::vector<std::string> reported_problems(const nodes::ReportTable& reports,
                                           const registry::RegistryView& view) {
  NameList disks;
  NameList engines;
  NameList workers;
  NameList stopped;
  NameList clocks;
  NameList locks;
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = reports.find(node.id);
    if (!entry) continue;
    if (entry->report.disk_stalled) disks.add(node.id);
    if (entry->report.engine_stalled) engines.add(node.id);
    if (entry->report.worker_stalled) workers.add(node.id);
    if (entry->report.replicas_stopped > 0) stopped.add(node.id);
    if (const uint64_t age_s = entry->report.old_lock_s; age_s != 0) {
      locks.add(node.id, " (" + std::to_string(age_s) + " s)");
    }
    if (const int64_t error_ns = entry->clock_error_ns; error_ns != 0) {
      clocks.add(node.id, " (" + std::to_string(std::abs(error_ns) / env::kSecond) +
                              (error_ns > 0 ? " s ahead)" : " s behind)"));
    }
  }
  std::vector<std::string> problems;
  disks.report(problems, "nodes whose disk hangs",
               "See \"A disk that hangs\" in docs/operate/disks.md");
  engines.report(problems, "nodes whose engine accepts no writes",
                 "See \"An engine that accepts no writes\" in docs/operate/disks.md");
  workers.report(problems, "nodes with a worker that does not respond",
                 "Restart them if this lasts");
  stopped.report(problems, "nodes with replicas that have stopped",
                 "Their logs say why; see docs/operate/failures.md");
  locks.report(problems, "nodes with keys that a transaction has locked for a long time",
               "Bring back the range with the transaction's first key; GET /v1/ranges/ID lists "
               "the locks of a range");
  clocks.report(problems, "nodes whose clock differs from the cluster's time",
                "Set the clocks: see \"Clocks\" in docs/operate/monitor.md");
  add_store_problems(reports, view, problems);
  return problems;
}

}  // namespace multiraft::service
