#include "continuous/group_set.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "backup/answers.h"
#include "backup/archive_writer.h"
#include "backup/group_fetcher.h"
#include "backup/node_clients.h"
#include "backup/source.h"
#include "backup/workers.h"
#include "registry/types.h"

namespace multiraft::continuous {
namespace {

/// A group that is down delays the others by this much.
constexpr int64_t kProbeTimeoutMs = 5'000;
/// A node sends only a few backups at once, and a base may be using some of them.
constexpr size_t kProbesAtOnce = 4;
constexpr size_t kGroupsAtOnce = 2;

std::vector<const registry::GroupRecord*> explicit_groups_of(const registry::RegistryView& view) {
  std::vector<const registry::GroupRecord*> groups = view.groups();
  std::erase_if(groups, [](const registry::GroupRecord* group) {
    return group->id == registry::kRegistryGroup || group->range;
  });
  return groups;
}

/// Reads a group's backup up to its first row. The registry has no rows, so it is read as a whole.
Status read_beginning(client::Client& client, GroupId group, backup::StateReader& reader) {
  Status stopped(StatusCode::kCancelled, "only the beginning is needed");
  Status taken;
  client::Request request;
  request.target = "/v1/groups/" + to_string(group) + "/backup?forward=1";
  reader = backup::StateReader([&](const kv::Record&) { return stopped; });
  const backup::Failure response = client.call(std::move(request), [&](std::string_view bytes) {
    taken = reader.append(bytes);
    return taken.is_ok();
  });
  if (!taken) return taken.code() == stopped.code() ? Status::ok() : taken;
  return response && response->status == 200 ? reader.finish() : backup::status_of(response);
}

}  // namespace

Result<FoundersByGroup> list_explicit_groups(const backup::Clients& clients) {
  backup::StateReader reader;
  MR_RETURN_IF_ERROR(read_beginning(*clients.make(), registry::kRegistryGroup, reader));
  FoundersByGroup groups;
  for (const auto* group : explicit_groups_of(reader.registry()))
    groups[group->id] = group->founders;
  return groups;
}

GroupSet::GroupSet(Workplace& place, std::map<GroupId, GroupCopy> copies)
    : place_(place),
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

const registry::RegistryView* GroupSet::registry_in(const std::string& directory) {
  const auto [at, is_new] = saved_registries_.try_emplace(directory);
  if (is_new) {
    const auto inner = storage::subdirectory(place_.storage, directory);
    if (const auto source = backup::open_archive(*inner)) {
      if (auto view = (*source)->read_registry()) at->second = std::move(*view);
    }
  }
  return at->second ? &*at->second : nullptr;
}

Result<std::set<GroupId>> GroupSet::find_changed() {
  MR_RETURN_IF_ERROR(read_clock());
  backup::StateReader registry_reader;
  MR_RETURN_IF_ERROR(read_beginning(*client_, registry::kRegistryGroup, registry_reader));
  registry_ = registry_reader.registry();
  const std::vector<const registry::GroupRecord*> groups = explicit_groups_of(*registry_);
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

  std::set<GroupId> changed;
  for (size_t i = 0; i < groups.size(); ++i) {
    const GroupId group = groups[i]->id;
    if (!revisions[i]) {
      if (!is_dispensable(group)) failures_[group] = revisions[i].status();
      continue;
    }
    const auto copy = copies_.find(group);
    bool is_same = copy != copies_.end() && !copy->second.directory.empty() &&
                   copy->second.file.revision == *revisions[i];
    if (is_same) {
      // A group that was created again or recovered can reach the same revision with other data,
      // but it has other replicas.
      const registry::RegistryView* then = registry_in(copy->second.directory);
      const registry::GroupRecord* former = then != nullptr ? then->group(group) : nullptr;
      is_same = former != nullptr && *former == *groups[i];
    }
    if (is_same) {
      unchanged_[group] = *revisions[i];
    } else {
      changed.insert(group);
    }
  }
  return changed;
}

/// Its probe has taken about as long as health needs to learn of a first write.
bool GroupSet::is_dispensable(GroupId group) {
  const bool is_unused =
      group == registry::kDefaultGroup && backup::is_default_group_dispensable(*client_) &&
      place_.clients.pause(3 * env::kSecond) && backup::is_default_group_dispensable(*client_);
  if (is_unused) dispensable_.insert(group);
  return is_unused;
}

bool GroupSet::has_registry_changed(const std::string& directory) {
  const registry::RegistryView* then = registry_in(directory);
  const auto is_equal = [](const auto& a, const auto& b) { return *a == *b; };
  constexpr auto kId = &registry::GroupRecord::id;
  return then == nullptr || then->rules() != registry_->rules() ||
         !std::ranges::equal(explicit_groups_of(*then), explicit_groups_of(*registry_), {}, kId,
                             kId) ||
         !std::ranges::equal(then->users()->users(), registry_->users()->users(), is_equal);
}

Result<backup::Archive> GroupSet::write(const std::set<GroupId>& chosen) {
  MR_RETURN_IF_ERROR(read_clock());
  const Result<RunId> id = place_.next_id(began_ms_);
  if (!id) return id.status();
  id_ = *id;
  const std::string directory = groups_directory(*id);
  place_.begin_saving(directory);
  const auto inner = storage::subdirectory(place_.storage, directory);
  Result<backup::Archive> archive = write_files(*inner, chosen);
  // It may have filled the location. If this fails too, retention removes it.
  if (!archive && place_.clients.check_running() &&
      backup::read_archive(*inner).status().code() == StatusCode::kNotFound) {
    (void)place_.storage.remove_tree(directory);
  }
  return archive;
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

  std::erase_if(failures_, [&](const auto& each) { return view.group(each.first) == nullptr; });
  std::vector<backup::GroupFetcher::Order> orders;
  for (const registry::GroupRecord* group : explicit_groups_of(view)) {
    const GroupId id = group->id;
    if (dispensable_.contains(id)) continue;
    const bool has_copy = copies_.contains(id) && !copies_.at(id).directory.empty();
    const bool may_skip = !place_.keeps_first_format();
    if (may_skip && unchanged_.contains(id)) {
      archive.unchanged.push_back({id, unchanged_.at(id)});
    } else if (failures_.contains(id) || (may_skip && has_copy && !chosen.contains(id))) {
      archive.missing.push_back(id);
    } else {
      orders.push_back({id, "group-" + to_string(id)});
      for (const registry::MemberRecord& member : group->members) {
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

  // A follower that has taken over deletes unfinished archives.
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

}  // namespace multiraft::continuous
