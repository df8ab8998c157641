#include "comparison.h"

#include "scene.h"

namespace multiraft::backup_sim {
namespace {

template <class T>
Status compare_part(const std::string& part, const History<T>& history, const T& restored,
                    const Window& wanted, int64_t& written_ns) {
  const std::optional<Window> lifetime = history.lifetime_of(restored, wanted);
  if (!lifetime) return {StatusCode::kInternal, "WRONG: " + part + " never had the restored state"};
  written_ns = lifetime->from_ns;
  if (lifetime->from_ns > wanted.until_ns) {
    return {StatusCode::kInternal, "TOO NEW: " + part + " got the restored state at " +
                                       elapsed_text(lifetime->from_ns) + ", which is after " +
                                       elapsed_text(wanted.until_ns)};
  }
  if (lifetime->until_ns >= wanted.from_ns) return Status::ok();
  return {StatusCode::kInternal, "TOO OLD: " + part + " had the restored state until " +
                                     elapsed_text(lifetime->until_ns) + ", which is before " +
                                     elapsed_text(wanted.from_ns)};
}

}  // namespace

Result<Moments> compare_keys(const Cluster& cluster, const Rows& restored, const Demand& demand) {
  Moments written;
  MR_RETURN_IF_ERROR(compare_part("the keyspace", cluster.keys(), restored,
                                  {demand.earliest.keys_ns, demand.latest_ns}, written.keys_ns));
  return written;
}

Status compare_access(const Cluster& cluster, const Access& restored, const AccessDemand& demand) {
  const History<Access>& history = cluster.access();
  const uint64_t newest = history.number_at(demand.newest_ns - 1);
  const auto is_revocation = [](const std::string& item) { return item.starts_with("revoked "); };
  for (const std::string& item : restored) {
    uint64_t number = newest;
    while (number <= history.last_number() && !history.at(number).contains(item)) ++number;
    if (number > history.last_number() && !is_revocation(item)) {
      return {StatusCode::kInternal,
              "RETURNED: the " + item + " was withdrawn before " + elapsed_text(demand.newest_ns)};
    }
  }
  for (const std::string& item : history.at(newest)) {
    if (is_revocation(item) && !restored.contains(item)) {
      return {StatusCode::kInternal, "RETURNED: a certificate is no longer " + item};
    }
  }
  for (const std::string& item : demand.saved) {
    if (history.current().contains(item) && !restored.contains(item)) {
      return {StatusCode::kInternal, "TOO OLD: the " + item + " is missing"};
    }
  }
  return Status::ok();
}

Result<Moments> compare(const Cluster& cluster, const Contents& restored, const Demand& demand) {
  const Moments& earliest = demand.earliest;
  const Result<Moments> keys = compare_keys(cluster, restored.keys, demand);
  if (!keys) return keys;
  Moments written = *keys;
  if (!demand.ignores_access) {
    MR_RETURN_IF_ERROR(compare_part("the table of users", cluster.access(), restored.access,
                                    {earliest.users_ns, demand.latest_ns}, written.users_ns));
  }
  for (const auto& [id, history] : cluster.groups()) {
    if (demand.ignored_groups.contains(id)) continue;
    const auto found = restored.groups.find(id);
    const bool is_absent = found == restored.groups.end();
    const auto own = earliest.groups_ns.find(id);
    const int64_t from_ns =
        own == earliest.groups_ns.end() ? earliest.other_groups_ns : own->second;
    MR_RETURN_IF_ERROR(compare_part((is_absent ? "the absent group " : "group ") + to_string(id),
                                    history,
                                    is_absent ? std::nullopt : std::optional(found->second),
                                    {from_ns, demand.latest_ns}, written.groups_ns[id]));
  }
  return written;
}

}  // namespace multiraft::backup_sim
