#include "service/health/procedure_problems.h"

#include "cluster/lifecycle/version_hold.h"
#include "service/name_list.h"

namespace multiraft::service {
namespace {

void add_unfinished_restore(const registry::RegistryView& view, std::vector<Problem>& problems) {
  const registry::RestoreRecord* const restore = view.unfinished_restore();
  if (restore == nullptr) return;
  if (restore->is_adopted()) {
    problems.push_back({"restore_incomplete",
                        registry::summary_of(*restore) + ", so its keys are unavailable",
                        "Accept that keys are missing with multiraftctl backup abandon, or repeat "
                        "the restore",
                        "multiraftctl backup restore DIR --merge", /*is_outage=*/true});
    return;
  }
  problems.push_back({"restore_incomplete",
                      registry::summary_of(*restore) + ", so its keys are unavailable",
                      "If it was interrupted, abandon it with multiraftctl backup abandon, or "
                      "resume it with the same flags as before",
                      "multiraftctl backup restore DIR --continue", /*is_outage=*/true});
}

/// Not an outage, because the other keys are served.
void add_write_fences(const registry::RegistryView& view, std::vector<Problem>& problems) {
  for (const registry::FenceRecord& fence : view.fences().fences) {
    if (fence.is_loss()) continue;
    constexpr std::string_view kEffects[] = {
        " refuses writes to its keys",
        " refuses reads and writes of its keys, which may be half changed, and stops the restore "
        "points of continuous backups",
        " has not been lifted in all of its ranges"};
    std::string summary = "write fence " + std::to_string(fence.id);
    summary += kEffects[static_cast<size_t>(fence.phase)];
    if (!fence.note.empty()) summary += " (" + fence.note + ")";
    std::ranges::replace(summary, '\n', ' ');
    problems.push_back({"write_fence", std::move(summary),
                        "Wait if its command is still running. If that was interrupted, finish or "
                        "lift the fence as shown by",
                        "multiraftctl fence list"});
  }
}

void add_lost_keys(const registry::RegistryView& view, std::vector<Problem>& problems) {
  const size_t spans = view.fences().loss_count();
  if (spans == 0) return;
  problems.push_back(
      {"keys_lost",
       "spans of keys that have lost their last copy, and refuse reads and writes: " +
           std::to_string(spans),
       "Restore them from a backup, or accept their loss, as shown by", "multiraftctl fence list"});
}

void add_restoring_stores(const registry::RegistryView& view, std::vector<Problem>& problems) {
  NameList stores;
  for (const auto& [port, id] : *view.stores()) {
    if (view.store(id)->restoring) stores.add(id);
  }
  if (stores.count() == 0) return;
  problems.push_back({"store_restoring",
                      "etcd stores that are closed until their restore finishes: " + stores.text(),
                      "If the restore was interrupted, run the same group restore or backup "
                      "restore command with --continue",
                      "multiraftctl backup restore PATH --continue"});
}

void add_security_problems(const registry::RegistryView& view, const nodes::ReportTable& reports,
                           std::vector<Problem>& problems) {
  NameList affected;
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = reports.find(node.id);
    if (entry && entry->report.has_security_problems) affected.add(node.id);
  }
  if (affected.count() == 0) return;
  problems.push_back(
      {"security",
       "nodes with a certificate that expires soon, or with faults in their security files: " +
           affected.text(),
       "Ask each of them for the details", "multiraftctl --endpoints HOST:PORT health"});
}

void add_set_aside_copies(const registry::RegistryView& view, const nodes::ReportTable& reports,
                          std::vector<Problem>& problems) {
  NameList holders;
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = reports.find(node.id);
    const uint64_t copies = entry ? entry->report.set_aside_copies : 0;
    if (copies > 0)
      holders.add(node.id, " (" + std::to_string(copies) + (copies == 1 ? " copy)" : " copies)"));
  }
  if (holders.count() == 0) return;
  problems.push_back({"copies_set_aside",
                      "nodes with copies that were set aside: " + holders.text(),
                      "They may hold writes that the cluster lacks. Export what you need and then "
                      "delete them, starting with",
                      "multiraftctl set-aside list", /*is_outage=*/false, /*is_notice=*/true});
}

/// A notice, because maintenance waits for the status "ok" before it ends the drain.
void add_drained_nodes(const registry::RegistryView& view, std::vector<Problem>& problems) {
  NameList drained;
  for (const registry::NodeRecord& node : view.nodes()) {
    if (node.draining && node.state == registry::NodeState::kMember) drained.add(node.id);
  }
  if (drained.count() == 0) return;
  problems.push_back({"nodes_drained",
                      "drained nodes, which are not ready and count as stopped: " + drained.text(),
                      "A drain survives a restart, so end it when the maintenance is over",
                      "multiraftctl node undrain " + drained.first(), /*is_outage=*/false,
                      /*is_notice=*/true});
}

/// A notice, because each step of the upgrade waits for the status "ok".
void add_held_version(const registry::RegistryView& view, std::vector<Problem>& problems) {
  const uint32_t version = view.cluster_version();
  NameList holders;
  for (const registry::NodeRecord& node : view.nodes()) {
    if (cluster::holds_version(node.versions, version)) holders.add(node.id);
  }
  if (holders.count() == 0 || version >= kNewestClusterVersion) return;
  problems.push_back(
      {"version_held",
       "nodes that hold the cluster version at " + std::to_string(version) + ": " + holders.text(),
       "Until the upgrade is finalized, newer features are unavailable, and nodes can be "
       "downgraded to " +
           std::string(release_of(version)) +
           ". To finalize it, restart each of these nodes without MULTIRAFT_HOLD_CLUSTER_VERSION "
           "and -hold_cluster_version, after",
       "multiraftctl node ok-to-stop " + holders.first() + " --wait", /*is_outage=*/false,
       /*is_notice=*/true});
}

}  // namespace

void add_procedure_problems(const registry::RegistryView& view, const nodes::ReportTable& reports,
                            std::vector<Problem>& problems) {
  add_unfinished_restore(view, problems);
  add_write_fences(view, problems);
  add_lost_keys(view, problems);
  add_set_aside_copies(view, reports, problems);
  add_restoring_stores(view, problems);
  add_drained_nodes(view, problems);
  add_held_version(view, problems);
  add_security_problems(view, reports, problems);
}

}  // namespace multiraft::service
