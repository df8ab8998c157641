#include "cluster.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "backup/stream_format.h"
#include "base/assert.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "kv/snapshot_format.h"
#include "kv/stored_value.h"
#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::backup_sim {
namespace {

constexpr NodeId kNode{1};
constexpr GroupId kStoreGroup{7};
constexpr size_t kGroupsMax = 4;
constexpr size_t kUsersMax = 3;
/// Every transaction writes it.
const std::string kLastKey = "0/last";

std::string row_of(uint64_t revision, const std::string& value) {
  return std::string(kv::ValueHead(kv::Revision(revision)).view()) + value;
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

Access access_of(const registry::RegistryView& view) {
  Access access;
  for (const auto& user : view.users()->users()) {
    access.insert("user " + user->name);
    for (const auth::Token& token : user->tokens) {
      access.insert("token " + auth::id_text(auth::id_of(token.hash)) + " of " + user->name);
    }
  }
  for (const registry::Revocation& revocation : view.keys()->revoked) {
    access.insert("revoked " + revocation.fingerprint.substr(0, 12));
  }
  return access;
}

Rows values_in(const Rows& rows, const KeySpan& span) {
  Rows values;
  for (const auto& [key, row] : rows) {
    if (span.contains(key)) values.emplace(key, kv::decode_stored(row)->value);
  }
  return values;
}

Cluster::Cluster(const Scheduler& scheduler, ClusterId id)
    : clock(scheduler), scheduler_(scheduler), label_(absl::StrCat("c", id.value, "-")) {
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
    change_access(random);
  }
}

Cluster Cluster::copy(std::string label) {
  // Each registry then copies the state before it changes it.
  registry_.share();
  Cluster copied = *this;
  copied.label_ = std::move(label);
  copied.snapshots.clear();
  copied.unavailable.clear();
  copied.failure_chance = 0;
  return copied;
}

void Cluster::start_from_copy(bool has_flag, Prng& random) {
  if (!has_flag) return;
  const registry::BeginEpoch begin{.previous = view().epoch().text(),
                                   .id = static_cast<uint32_t>(random.next()),
                                   .now_ms = clock.now_ms()};
  MR_ASSERT(apply(begin).is_ok());
  // The revisions jump, which ends all positions.
  for (auto& [name, feed] : feeds) feed.is_lost = true;
}

void Cluster::write_keys(Prng& random) {
  const std::string prefix(1, "ahp"[random.below(3)]);
  const std::string key = absl::StrCat(prefix, "/", random.below(4));
  const std::string other = absl::StrCat(prefix, "/", random.below(4));
  const std::string end = prefix + "0";
  settle_fences();
  for (const KeySpan& keys : {KeySpan{std::min(key, other), end}, KeySpan::with_prefix(kLastKey)}) {
    if (fence_on(keys, registry::FencePhase::kWrites) != nullptr) return;
  }
  const uint64_t revision = keys_.last_number() + 1;
  const std::string value = absl::StrCat(label_, revision);
  Rows rows = keys_.current();
  std::vector<FeedEvent> events;
  Writes writes{{kLastKey, value}};
  if (random.chance(0.05)) {
    rows.erase(rows.lower_bound(key), rows.lower_bound(end));
    events.push_back({"delete_span", absl::StrCat(R"({"start":")", key, R"(","end":")", end,
                                                  R"(","etag":")", revision, R"("})")});
  } else {
    writes[other] = value;
    writes[key] = random.chance(0.4) ? std::nullopt : std::optional(value);
  }
  commit(writes, std::move(rows), std::move(events));
}

void Cluster::write_for_command(const Writes& writes) {
  commit(writes, keys_.current(), {});
  command_revisions_.push_back(keys_.last_number());
}

void Cluster::commit(const Writes& writes, Rows rows, std::vector<FeedEvent> events) {
  const uint64_t revision = keys_.last_number() + 1;
  for (const auto& [key, value] : writes) {
    if (value) {
      rows[key] = row_of(revision, *value);
      events.push_back({"put", absl::StrCat(R"({"key":")", key, R"(","value":")", *value,
                                            R"(","etag":")", revision, R"("})")});
    } else {
      rows.erase(key);
      events.push_back({"delete", absl::StrCat(R"({"key":")", key, R"("})")});
    }
  }
  events_[revision] = std::move(events);
  keys_.add(scheduler_.now_ns(), std::move(rows));
}

std::vector<registry::RangeEntry> Cluster::ranges_of(const KeySpan& keys) const {
  std::vector<registry::RangeEntry> ranges;
  view().ranges().for_each([&](const registry::RangeEntry& range) {
    if (span_of(range).overlaps(keys)) ranges.push_back(range);
  });
  return ranges;
}

bool Cluster::is_available(const KeySpan& keys) const {
  return unavailable.empty() || std::ranges::none_of(ranges_of(keys), [this](const auto& range) {
           return unavailable.contains(range.group);
         });
}

void Cluster::settle_fences() {
  using Action = registry::UpdateFence::Action;
  const std::vector<registry::FenceRecord> fences = view().fences().fences;
  if (fences.empty()) return;
  for (const registry::RangeEntry& range : ranges_of({})) {
    if (unavailable.contains(range.group)) continue;
    std::vector<registry::FenceRecord>& enforced = enforced_fences_[range.group] = fences;
    std::erase_if(enforced, [&](const registry::FenceRecord& fence) {
      return fence.phase == registry::FencePhase::kLifting ||
             !fence.overlaps(range.start, range.end);
    });
  }
  for (const registry::FenceRecord& fence : fences) {
    if (!is_available({fence.start, fence.end})) continue;
    const bool is_lifted = fence.phase == registry::FencePhase::kLifting;
    if (fence.is_enforced && !is_lifted) continue;
    apply(registry::UpdateFence{.action = is_lifted ? Action::kRemove : Action::kConfirm,
                                .id = fence.id,
                                .holder = fence.holder,
                                .phase = fence.phase});
  }
}

const registry::FenceRecord* Cluster::fence_on(const KeySpan& keys,
                                               registry::FencePhase phase) const {
  if (view().fences().fences.empty()) return nullptr;
  for (const registry::RangeEntry& range : ranges_of(keys)) {
    const auto enforced = enforced_fences_.find(range.group);
    if (enforced == enforced_fences_.end()) continue;
    for (const registry::FenceRecord& fence : enforced->second) {
      if (fence.phase >= phase && fence.overlaps(keys.start, keys.end)) return &fence;
    }
  }
  return nullptr;
}

void Cluster::write_group(Prng& random) {
  std::vector<History<std::optional<Rows>>*> writable;
  for (auto& [id, history] : groups_) {
    if (history.current() && !unavailable.contains(id)) writable.push_back(&history);
  }
  if (writable.empty()) return;
  History<std::optional<Rows>>& history = *writable[random.below(writable.size())];
  Rows rows = *history.current();
  rows[absl::StrCat("g", random.below(3))] = row_of(history.last_number() + 1, label_);
  history.add(scheduler_.now_ns(), std::move(rows));
}

/// What is withdrawn is never granted again.
void Cluster::change_access(Prng& random) {
  const auth::UserTable::Users users = view().users()->users();
  const std::string unique = absl::StrCat(label_, access_.last_number());
  const auth::User* const user = users.empty() ? nullptr : users[random.below(users.size())].get();
  registry::RegistryCommand command;
  if (user == nullptr || (users.size() < kUsersMax && random.chance(0.3))) {
    command = registry::PutUser{"user-" + unique, {}};
  } else if (random.chance(0.15)) {
    command = registry::DeleteUser{user->name};
  } else if (random.chance(0.2)) {
    command = registry::RevokeKey{{auth::to_hex(auth::hash_of(unique))}};
  } else if (user->tokens.empty() || (user->tokens.size() < 2 && random.chance(0.3))) {
    command = registry::AddToken{user->name, {auth::hash_of(unique), clock.now_ms()}};
  } else {
    command = registry::RevokeToken{user->name, auth::id_of(user->tokens.front().hash)};
  }
  MR_ASSERT(apply(command).is_ok());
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
  const auto users = view().users();
  const auto revocations = view().keys();
  registry::RegistryOutcome outcome = registry_.apply(command, LogIndex(++registry_index_));
  if (users != view().users() || revocations != view().keys()) {
    access_.add(scheduler_.now_ns(), access_of(view()));
  }
  return outcome;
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

void Cluster::load(GroupId group, const Rows& rows) {
  Rows all = is_range_group(group) ? keys_.current() : *groups_.at(group).current();
  all.insert(rows.begin(), rows.end());
  if (is_range_group(group)) return commit({}, std::move(all), {});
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
  Contents contents{keys_.current(), {}, access_.current()};
  for (const auto& [id, history] : groups_) {
    if (history.current()) contents.groups[id] = *history.current();
  }
  return contents;
}

}  // namespace multiraft::backup_sim
