#include "backup/agent/group_set.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "backup/answers.h"
#include "backup/archive_writer.h"
#include "backup/group_fetcher.h"
#include "backup/node_clients.h"
#include "backup/source.h"
#include "backup/workers.h"
#include "client/api/groups.h"
#include "registry/types.h"

namespace multiraft::agent {
namespace {

/// A group that is down delays the others by this much.
constexpr int64_t kProbeTimeoutMs = 5'000;
/// A node sends only a few backups at once, and a base may be using some of them.
constexpr size_t kProbesAtOnce = 4;
constexpr size_t kGroupsAtOnce = 2;

/// Reads a group's backup up to its first row. The registry has no rows, so it is read as a whole.
Status read_beginning(client::Client& client, GroupId group, backup::StateReader& reader) {
  Status stopped(StatusCode::kCancelled, "only the beginning is needed");
  Status taken;
  const auto call = client_api::download_group(to_string(group)).with_parameter("forward", "1");
  reader = backup::StateReader([&](const kv::Record&) { return stopped; });
  const client_api::Failure response = client.call(call.request, [&](std::string_view bytes) {
    taken = reader.append(bytes);
    return taken.is_ok();
  });
  if (!taken) return taken.code() == stopped.code() ? Status::ok() : taken;
  return response && response->status == 200 ? reader.finish() : client_api::status_of(response);
}

}  // namespace

Result<FoundersByGroup> list_explicit_groups(const backup::Clients& clients) {
  backup::StateReader reader;
  MR_RETURN_IF_ERROR(read_beginning(*clients.make(), registry::kRegistryGroup, reader));
  FoundersByGroup groups;
  const RegistrySummary summary(reader.registry());
  for (const auto& [id, group] : summary.groups) groups[id] = group.founders;
  return groups;
}

GroupSet::GroupSet(Workplace& place, SavedRegistries& registries,
                   std::map<GroupId, GroupCopy> copies)
    : place_(place),
      registries_(registries),
      client_(place.clients.make()),
      copies_(std::move(copies)),
      clock_falls_(place.clock_falls) {}

GroupSet::~GroupSet() {
  if (id_) place_.end_saving(groups_directory(*id_));
}

Status GroupSet::read_clock() {
  if (began_ms_ != 0) return Status::ok();
  const Result<uint64_t> now_ms = place_.confirm_turn();
  if (now_ms) began_ms_ = *now_ms;
  return now_ms.status();
}

bool GroupSet::has_copy(GroupId group) const {
  return copies_.contains(group) && !copies_.at(group).directory.empty();
}

const registry::GroupRecord* GroupSet::former(GroupId group) {
  if (!has_copy(group)) return nullptr;
  const auto [at, is_new] = formers_.try_emplace(copies_.at(group).directory);
  if (is_new) at->second = registries_.find(at->first);
  return at->second && at->second->groups.contains(group) ? &at->second->groups.at(group) : nullptr;
}

Result<GroupPlanner::Probe> GroupSet::probe(const std::string& registry_directory, bool asks_all) {
  MR_RETURN_IF_ERROR(read_clock());
  backup::StateReader reader;
  MR_RETURN_IF_ERROR(read_beginning(*client_, registry::kRegistryGroup, reader));
  const RegistrySummary now(reader.registry());
  const std::shared_ptr<const RegistrySummary> then = registries_.find(registry_directory);
  GroupPlanner::Probe probe{.time_ms = began_ms_, .registry_directory = registry_directory};
  if (then) probe.saved_access = then->access_digest;
  const auto id_of = [](const auto& entry) { return entry.first; };
  probe.has_registry_changed = !then || then->access_digest != now.access_digest ||
                               then->losses != now.losses ||
                               then->former_ports != now.former_ports ||
                               !std::ranges::equal(then->groups, now.groups, {}, id_of, id_of);
  std::vector<const registry::GroupRecord*> groups;
  for (const auto& [id, group] : now.groups) {
    if (asks_all || (probe.has_registry_changed && !has_copy(id))) groups.push_back(&group);
  }
  MR_RETURN_IF_ERROR(probe_groups(groups, probe));
  return probe;
}

Status GroupSet::probe_groups(const std::vector<const registry::GroupRecord*>& groups,
                              GroupPlanner::Probe& probe) {
  std::vector<Result<kv::Revision>> revisions(groups.size(), kv::Revision());
  const size_t workers = std::min(kProbesAtOnce, groups.size());
  MR_RETURN_IF_ERROR(backup::run_parallel(place_.env, workers, workers, [&](size_t worker) {
    const auto client = place_.clients.make(kProbeTimeoutMs);
    for (size_t i = worker; i < groups.size(); i += workers) {
      backup::StateReader reader;
      const Status read = read_beginning(*client, groups[i]->id, reader);
      revisions[i] = read ? Result<kv::Revision>(reader.summary().revision()) : read;
    }
    return place_.clients.check_running();
  }));

  for (size_t i = 0; i < groups.size(); ++i) {
    const GroupId group = groups[i]->id;
    if (!revisions[i]) {
      if (!is_dispensable(group)) failures_[group] = revisions[i].status();
      continue;
    }
    const auto copy = copies_.find(group);
    const registry::GroupRecord* then = former(group);
    // A group that was created again or recovered can reach the same revision with other data, but
    // it has other replicas.
    if (then != nullptr && *then == *groups[i] && copy->second.file.revision == *revisions[i]) {
      unchanged_[group] = *revisions[i];
      probe.unchanged[group] = copy->second.directory;
      continue;
    }
    probe.changed.insert(group);
    if (then != nullptr && then->founders != groups[i]->founders) probe.replaced.insert(group);
  }
  return Status::ok();
}

/// Its probe has taken about as long as health needs to learn of a first write.
bool GroupSet::is_dispensable(GroupId group) {
  const bool is_unused =
      group == registry::kDefaultGroup && backup::is_default_group_dispensable(*client_) &&
      place_.clients.pause(3 * env::kSecond) && backup::is_default_group_dispensable(*client_);
  if (is_unused) dispensable_.insert(group);
  return is_unused;
}

Result<GroupPlanner::SavedSet> GroupSet::write(const GroupPlanner::Order& order) {
  MR_RETURN_IF_ERROR(read_clock());
  const Result<RunId> id = place_.next_id(began_ms_);
  if (!id) return id.status();
  id_ = *id;
  const std::string directory = groups_directory(*id);
  place_.begin_saving(directory);
  const auto inner = storage::subdirectory(place_.storage, directory);
  Result<backup::Archive> archive = write_files(*inner, order.groups);
  // It may have filled the location. If this fails too, retention removes it.
  if (!archive && place_.clients.check_running() &&
      backup::read_archive(*inner).status().code() == StatusCode::kNotFound) {
    (void)place_.storage.remove_tree(directory);
  }
  if (!archive) return archive.status();
  GroupPlanner::SavedSet saved{*id, std::move(*archive), written_->access_digest};
  // No earlier set can take the place of one with the first copy of a group.
  const auto has_earlier_copy = [this](const backup::ArchiveFile& file) {
    if (file.is_registry()) return true;
    const registry::GroupRecord* then = former(file.group);
    return then != nullptr && then->founders == written_->groups.at(file.group).founders;
  };
  // Without its mark, the set is only kept for longer.
  saved.is_interim = order.may_be_interim &&
                     std::ranges::all_of(saved.archive.files, has_earlier_copy) &&
                     storage::write_small(*inner, kInterimFile, "").is_ok();
  registries_.add(directory, std::move(*written_));
  return saved;
}

Result<backup::Archive> GroupSet::write_files(storage::Storage& directory,
                                              const std::set<GroupId>& chosen) {
  backup::ArchiveWriter writer(directory, std::to_string(place_.env.random_u64()));
  MR_RETURN_IF_ERROR(writer.begin());
  backup::NodeClients nodes(place_.clients, *client_);
  backup::GroupFetcher fetcher(place_.clients, nodes, writer, place_.options.temporary_directory);
  const auto fetch = [&](const backup::GroupFetcher::Order& order,
                         backup::StateReader& reader) -> Result<backup::ArchiveFile> {
    const Result<bool> exists = fetcher.fetch(order, reader);
    if (!exists) return exists.status();
    if (!*exists) return Status(StatusCode::kUnavailable, "the node does not know the group");
    return reader.as_file(order.name);
  };
  backup::StateReader registry_reader;
  const auto registry_file =
      fetch({registry::kRegistryGroup, std::string(backup::kRegistryFile)}, registry_reader);
  if (!registry_file) return registry_file.status();
  const registry::RegistryView& view = registry_reader.registry();
  backup::Archive archive{.cluster = view.cluster(), .files = {*registry_file}, .is_packed = true};
  // Until this turn has a segment, nothing else tells which history the set belongs to.
  if (view.epoch().text() != backup::kFirstEpoch) archive.epoch = view.epoch().text();

  std::erase_if(failures_, [&](const auto& each) { return view.group(each.first) == nullptr; });
  std::vector<backup::GroupFetcher::Order> orders;
  for (const auto& [id, group] : written_.emplace(view).groups) {
    if (dispensable_.contains(id)) continue;
    const bool may_skip = !chosen.contains(id);
    if (may_skip && unchanged_.contains(id)) {
      archive.unchanged.push_back({id, unchanged_.at(id)});
    } else if (failures_.contains(id) || (may_skip && has_copy(id))) {
      archive.missing.push_back(id);
    } else {
      orders.push_back({id, "group-" + to_string(id)});
      for (const registry::MemberRecord& member : group.members) {
        if (member.voter && !member.leaving) orders.back().voters.push_back(member.replica.node());
      }
    }
  }
  std::vector<Result<backup::ArchiveFile>> files(orders.size(), backup::ArchiveFile());
  MR_RETURN_IF_ERROR(backup::run_parallel(place_.env, kGroupsAtOnce, orders.size(), [&](size_t i) {
    backup::StateReader reader;
    files[i] = fetch(orders[i], reader);
    return place_.clients.check_running();
  }));
  for (size_t i = 0; i < orders.size(); ++i) {
    if (files[i]) {
      archive.files.push_back(*files[i]);
    } else if (!is_dispensable(orders[i].group)) {
      archive.missing.push_back(orders[i].group);
      failures_[orders[i].group] = files[i].status();
    }
  }

  // An agent that has taken over deletes unfinished archives.
  const Result<uint64_t> now_ms = place_.confirm_turn();
  if (!now_ms) return now_ms.status();
  // A restore to a time before `taken_ms` does not use the set, so that time must not be too early.
  archive.taken_ms = std::max({*now_ms, began_ms_, place_.latest_ms.load()});
  if (place_.clock_falls != clock_falls_) {
    return Status(StatusCode::kUnavailable, "the cluster's clock has gone back meanwhile");
  }
  MR_RETURN_IF_ERROR(writer.finish(archive));
  return archive;
}

std::set<GroupId> GroupSet::failed_groups() const {
  std::set<GroupId> groups;
  for (const auto& [group, why] : failures_) groups.insert(group);
  return groups;
}

Status GroupSet::first_failure() const {
  if (failures_.empty()) return Status::ok();
  const auto& [group, why] = *failures_.begin();
  const size_t others = failures_.size() - 1;
  return {why.code(), "cannot save group " + to_string(group) +
                          (others > 0 ? " and " + std::to_string(others) + " others" : "") + ": " +
                          why.message()};
}

}  // namespace multiraft::agent
