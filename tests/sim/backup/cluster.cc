#include "cluster.h"

#include <absl/strings/str_cat.h>

#include <utility>

#include "backup/stream_format.h"
#include "base/assert.h"
#include "base/range_groups.h"
#include "kv/snapshot_format.h"
#include "kv/stored_value.h"
#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::backup_sim {
namespace {

constexpr NodeId kNode{1};
constexpr GroupId kStoreGroup{7};
constexpr size_t kGroupsMax = 4;

std::string row_of(uint64_t revision, const std::string& value) {
  return std::string(kv::ValueHead(kv::Revision(revision)).view()) + value;
}

std::string random_key(Prng& random) {
  return absl::StrCat(std::string(1, "ahp"[random.below(3)]), "/", random.below(4));
}

std::string state_of(const kv::Position& position, const Rows& rows) {
  kv::SnapshotEncoder encoder(position);
  std::string state;
  encoder.begin(state);
  const bool is_range = position.descriptor.kind == kv::RangeDescriptor::Kind::kRange;
  for (const auto& [key, row] : rows) {
    if (!is_range || position.descriptor.owns(key)) {
      encoder.record({kv::Space::kData, key, row}, state);
    }
  }
  encoder.end(state);
  return state;
}

}  // namespace

Cluster::Cluster(const Scheduler& scheduler, ClusterId id)
    : clock(scheduler), scheduler_(scheduler) {
  registry::Bootstrap bootstrap = registry::testing::bootstrap();
  bootstrap.cluster = id;
  MR_ASSERT(apply(bootstrap).is_ok());
  MR_ASSERT(apply(registry::EnableRanges{{kNode}}).is_ok());
  groups_[registry::kDefaultGroup].add(0, Rows());
}

void Cluster::populate(Prng& random) {
  for (const char* boundary : {"h/2", "p"}) split(boundary);
  registry::StoreRecord store;
  store.settings.port = 2379;
  MR_ASSERT(create_group(kStoreGroup, store).is_ok());
  for (int i = 0; i < 5; ++i) {
    write_keys(random);
    write_group(random);
  }
  replace_user();
}

void Cluster::write_keys(Prng& random) {
  const uint64_t revision = keys_.last_number() + 1;
  Rows rows = keys_.current();
  std::vector<FeedEvent>& events = events_[revision];
  const auto put = [&](const std::string& key) {
    const std::string value = absl::StrCat("v", revision);
    rows[key] = row_of(revision, value);
    events.push_back({"put", absl::StrCat(R"({"key":")", key, R"(","value":")", value,
                                          R"(","etag":")", revision, R"("})")});
  };
  const std::string key = random_key(random);
  if (random.chance(0.05)) {
    const std::string end = key.substr(0, 1) + "0";
    rows.erase(rows.lower_bound(key), rows.lower_bound(end));
    events.push_back({"delete_span", absl::StrCat(R"({"start":")", key, R"(","end":")", end,
                                                  R"(","etag":")", revision, R"("})")});
  } else if (random.chance(0.25)) {
    rows.erase(key);
    events.push_back({"delete", absl::StrCat(R"({"key":")", key, R"("})")});
  } else {
    put(key);
  }
  put("0/last");
  keys_.add(scheduler_.now_ns(), std::move(rows));
}

void Cluster::write_group(Prng& random) {
  std::vector<History<std::optional<Rows>>*> writable;
  for (auto& [id, history] : groups_) {
    if (history.current() && !unavailable.contains(id)) writable.push_back(&history);
  }
  if (writable.empty()) return;
  History<std::optional<Rows>>& history = *writable[random.below(writable.size())];
  Rows rows = *history.current();
  rows[absl::StrCat("g", random.below(3))] = row_of(history.last_number() + 1, "v");
  history.add(scheduler_.now_ns(), std::move(rows));
}

void Cluster::replace_user() {
  UserNames names = users_.current();
  if (names.size() > 1) {
    MR_ASSERT(apply(registry::DeleteUser{*names.begin()}).is_ok());
    names.erase(names.begin());
    users_.add(scheduler_.now_ns(), std::move(names));
  }
  put_user(absl::StrCat("user", absl::Dec(users_.last_number(), absl::kZeroPad6)));
}

void Cluster::create_or_delete_group(Prng& random) {
  std::vector<GroupId> deletable;
  for (const auto& [id, history] : groups_) {
    if (id > kStoreGroup && history.current()) deletable.push_back(id);
  }
  if (deletable.empty() || (deletable.size() + 2 < kGroupsMax && random.chance(0.5))) {
    MR_ASSERT(create_group(GroupId(groups_.rbegin()->first.value + 1), std::nullopt).is_ok());
    return;
  }
  const GroupId id = deletable[random.below(deletable.size())];
  MR_ASSERT(apply(registry::DeleteGroup{id}).is_ok());
  MR_ASSERT(apply(registry::ReplicasDestroyed{view().remaining()}).is_ok());
  groups_[id].add(scheduler_.now_ns(), std::nullopt);
}

registry::RegistryOutcome Cluster::apply(const registry::RegistryCommand& command) {
  return registry_.apply(command, LogIndex(++registry_index_));
}

registry::RegistryOutcome Cluster::create_group(GroupId id,
                                                std::optional<registry::StoreRecord> store) {
  registry::RegistryOutcome outcome =
      apply(registry::CreateGroups{{registry::NewGroup{id, {{kNode}}, std::move(store)}}});
  if (!outcome.is_ok()) return outcome;
  const registry::NewGroupOutcome& group = outcome.groups.front();
  if (group.created) groups_[id].add(scheduler_.now_ns(), Rows());
  return {group.code, group.text};
}

void Cluster::split(const std::string& key) {
  const registry::RangeEntry range = *view().ranges().find(key);
  if (range.start == key) return;
  const ReplicaId replica = view().group(range.group)->members.front().replica;
  MR_ASSERT(
      apply(registry::ReserveSplit{range.group, range.version, Term(1), {replica}, {}}).is_ok());
  const GroupId upper = view().group(range.group)->range->offspring;
  MR_ASSERT(apply(registry::SplitDone{range.group, upper, key, range.version + 1}).is_ok());
}

void Cluster::put_user(const std::string& name) {
  MR_ASSERT(apply(registry::PutUser{name, {}}).is_ok());
  UserNames names = users_.current();
  names.insert(name);
  users_.add(scheduler_.now_ns(), std::move(names));
}

void Cluster::load(GroupId group, const Rows& rows) {
  Rows all = is_range_group(group) ? keys_.current() : *groups_.at(group).current();
  all.insert(rows.begin(), rows.end());
  if (is_range_group(group)) return keys_.add(scheduler_.now_ns(), std::move(all));
  groups_.at(group).add(scheduler_.now_ns(), std::move(all));
}

std::string Cluster::backup_of(GroupId id, uint64_t revision) {
  backup::StreamHeader header{view().cluster(), id, LogIndex(registry_index_), Term(1)};
  std::string state;
  if (id == registry::kRegistryGroup) {
    registry::RegistryWriter writer(registry_.share(), registry::RegistryWriter::Purpose::kBackup);
    for (std::string piece; writer.next(4096, piece), !piece.empty();) state += piece;
  } else if (is_range_group(id)) {
    kv::RangeDescriptor descriptor = kv::RangeDescriptor::initial(id);
    view().ranges().for_each([&](const registry::RangeEntry& range) {
      if (range.group != id) return;
      descriptor.version = range.version;
      descriptor.start = range.start;
      descriptor.end = range.end;
    });
    header.index = LogIndex(revision);
    state = state_of({header.index, header.term, descriptor}, keys_.at(revision));
  } else {
    if (const registry::StoreRecord* store = view().store(id)) header.store = *store;
    header.index = LogIndex(groups_.at(id).last_number());
    state = state_of({header.index, header.term}, *groups_.at(id).current());
  }
  backup::StreamWriter writer;
  std::string bytes;
  writer.header(header, bytes);
  writer.piece(state, bytes);
  writer.end(bytes);
  return bytes;
}

Contents Cluster::contents() const {
  Contents contents{keys_.current(), {}, users_.current()};
  for (const auto& [id, history] : groups_) {
    if (history.current()) contents.groups[id] = *history.current();
  }
  return contents;
}

}  // namespace multiraft::backup_sim
