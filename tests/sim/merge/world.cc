#include "world.h"

#include <algorithm>
#include <cstdio>
#include <numeric>
#include <utility>

#include "base/range_groups.h"
#include "kv/range_merge.h"
#include "registry/testing/commands.h"

namespace multiraft::merge_sim {

enum class World::Action : uint8_t {
  kDeliver,
  kLook,
  kApply,
  kReconcile,
  kRefreshView,
  kMerge,
  // A run may lack any of the rest.
  kLookImpatiently,
  kWrite,
  kSplit,
  kPersist,
  kInstall,
  kCrash,
  kReplaceMember,
  kLoseDisk,
  kDelay,
  kLose,
  kDuplicate,
};

namespace {

constexpr size_t kActions = 17;
constexpr size_t kCommonActions = 6;
constexpr std::array<uint64_t, kActions> kWeightsMax = {60, 24, 60, 24, 16, 4,  2, 8, 3,
                                                        6,  6,  6,  2,  2,  10, 4, 4};
constexpr size_t kSteps = 400;
constexpr size_t kSettlingRounds = 30;

/// Three nodes and one range of all keys.
const registry::RegistryView& first_registry() {
  static const registry::RegistryView view = [] {
    registry::testing::Applied apply;
    apply(registry::testing::bootstrap());
    for (uint64_t node = 2; node <= kNodes; ++node) apply(registry::testing::join(node));
    apply(registry::EnableRanges{{NodeId(1), NodeId(2), NodeId(3)}});
    apply.settle_all();
    return apply.view();
  }();
  return view;
}

std::string text_of(GroupId range) {
  return "range " + std::to_string(range.value - kFirstRangeGroup.value);
}

}  // namespace

World::World(uint64_t seed, Rule without, bool traces, Counts& counts)
    : without_(without),
      traces_(traces),
      counts_(counts),
      random_(seed),
      registry_(first_registry()) {
  State first{LogIndex(1), kv::RangeDescriptor::initial(kFirstRangeGroup)};
  first.descriptor.version = 1;
  logs_[kFirstRangeGroup].states = {first};
  for (Node& node : nodes_) {
    node.replicas[kFirstRangeGroup] = {0, first, first};
    node.view = registry_.share();
  }
}

std::string World::run() {
  for (uint64_t splits = random_.between(1, 3); splits > 0; --splits) {
    split(any_range());
    settle();
  }
  std::array<uint64_t, kActions> weights{};
  for (size_t i = 0; i < kActions; ++i) {
    const bool is_on = i < kCommonActions || random_.chance(0.7);
    weights[i] = is_on ? random_.between(kWeightsMax[i] / 2, kWeightsMax[i]) : 0;
  }
  std::partial_sum(weights.begin(), weights.end(), weights.begin());
  for (size_t step = 0; step < kSteps && violation_.empty(); ++step) {
    const auto drawn = std::ranges::upper_bound(weights, random_.below(weights.back()));
    act(static_cast<Action>(drawn - weights.begin()));
    ++counts_.steps;
  }
  messages_.push_back(delayed_);
  if (!settle()) violate("STUCK: a range stays frozen, a replica behind, or the index wrong");
  return violation_;
}

void World::act(Action action) {
  const size_t number = random_.below(kNodes);
  Node& node = nodes_[number];
  switch (action) {
    case Action::kDeliver:
    case Action::kLose:
    case Action::kDuplicate: {
      if (messages_.empty()) return;
      std::swap(messages_[random_.below(messages_.size())], messages_.back());
      const Message message = messages_.back();
      if (action != Action::kDuplicate) messages_.pop_back();
      if (action != Action::kLose) message();
      return;
    }
    case Action::kLook:
    case Action::kLookImpatiently:
      return look(any_range(), action == Action::kLook);
    case Action::kApply:
      for (uint64_t i = random_.between(1, 4); i > 0; --i) apply(number, any_range_of(node));
      return;
    case Action::kReconcile:
      return reconcile(number, any_range());
    case Action::kRefreshView:
      node.view = registry_.share();
      return;
    case Action::kMerge:
      tell(registry::MergeRanges{any_range()});
      return;
    case Action::kWrite:
      return write();
    case Action::kSplit:
      return split(any_range());
    case Action::kPersist:
      if (const GroupId range = any_range_of(node)) {
        node.replicas[range].durable = node.replicas[range].state;
      }
      return;
    case Action::kInstall:
      return install(number, any_range_of(node));
    case Action::kCrash:
      return crash(number);
    case Action::kReplaceMember:
      return append(any_range(), {Entry::Kind::kReplaceMember, number});
    case Action::kLoseDisk:
      return lose_disk(number);
    case Action::kDelay:
      // One message at a time is held back, until another takes its place.
      if (messages_.empty()) return;
      std::swap(messages_[random_.below(messages_.size())], delayed_);
      return;
  }
}

/// No more faults, and everything gets its turn.
bool World::settle() {
  for (size_t round = 0; round < kSettlingRounds && violation_.empty(); ++round) {
    while (!messages_.empty()) act(Action::kDeliver);
    for (size_t number = 0; number < kNodes; ++number) {
      Node& node = nodes_[number];
      node.view = registry_.share();
      for (const auto& [range, log] : logs_) {
        reconcile(number, range);
        const auto replica = node.replicas.find(range);
        if (replica == node.replicas.end()) continue;
        if (!replica->second.state) install(number, range);
        for (size_t i = 0; i < log.entries.size(); ++i) apply(number, range);
      }
    }
    if (is_quiet()) return true;
    for (const auto& [range, log] : logs_) look(range, round < kSettlingRounds / 2);
  }
  return false;
}

void World::violate(const std::string& what) {
  if (violation_.empty()) violation_ = what;
}

void World::say(const std::string& text) const { std::printf("%s\n", text.c_str()); }

/// Mostly one that exists.
GroupId World::any_range() {
  if (random_.chance(0.8))
    return registry_.state().ranges().find(key_of(random_.below(kKeys)))->group;
  return std::next(logs_.begin(), static_cast<long>(random_.below(logs_.size())))->first;
}

GroupId World::any_range_of(const Node& node) {
  if (node.replicas.empty()) return {};
  return std::next(node.replicas.begin(), static_cast<long>(random_.below(node.replicas.size())))
      ->first;
}

// -- The registry and the logs.

registry::RegistryOutcome World::tell(const registry::RegistryCommand& command) {
  registry::RegistryOutcome outcome = registry_.apply(command, LogIndex(++registry_index_));
  if (traces_ && outcome.changed) say("registry: command " + std::to_string(command.index() + 1));
  return outcome;
}

void World::append(GroupId range, Entry entry) {
  RangeLog& log = logs_.at(range);
  State state = log.last();
  const State* right = nullptr;
  if (absorbs(entry, state)) {
    RangeLog& other = logs_.at(entry.step.right);
    right = &other.last();
    if (!kv::is_frozen_for(entry.step, right->descriptor)) {
      return violate("TWO OWNERS: " + text_of(range) + " absorbs a range that is not frozen");
    }
    other.absorbed = true;
    ++counts_.merged;
  }
  State child;
  apply_entry(entry, state, right, child);
  const bool reshaped = state.descriptor.version != log.last().descriptor.version;
  if (reshaped && entry.step_kind == kv::CommandKind::kCancelMerge) ++counts_.cancelled;
  if (traces_) {
    say(text_of(range) + ": entry " + to_string(state.index) + " of kind " +
        std::to_string(static_cast<int>(entry.kind)) + "/" +
        std::to_string(static_cast<int>(entry.step_kind)) + ", version " +
        std::to_string(state.descriptor.version));
  }
  if (entry.child) logs_[entry.child].states = {std::move(child)};
  log.states.push_back(std::move(state));
  log.entries.push_back(std::move(entry));
  if (reshaped) judge_owners();
}

/// To whichever range a node takes for the owner.
void World::write() {
  const size_t key = random_.below(kKeys);
  const GroupId range = nodes_[random_.below(kNodes)].view->ranges().find(key_of(key))->group;
  const uint64_t before = logs_.at(range).last().values[key];
  append(range, {Entry::Kind::kWrite, key});
  const uint64_t revision = logs_.at(range).last().values[key];
  if (revision == before) return;
  if (logs_.at(range).absorbed) violate("INVARIANT 26: a merged range takes a write");
  if (revision <= written_[key]) violate("INVARIANT 27: the revision of a key does not grow");
  written_[key] = revision;
}

void World::split(GroupId range) {
  const kv::RangeDescriptor before = logs_.at(range).last().descriptor;
  const size_t key = random_.between(1, kKeys - 1);
  const registry::GroupRecord* record = registry_.state().group(range);
  if (!record || !before.owns(key_of(key)) || before.start == key_of(key)) return;
  registry::ReserveSplit reserve{range, before.version, Term(1), {}, {}};
  for (const registry::MemberRecord& member : record->members)
    reserve.voters.push_back(member.replica);
  if (tell(reserve).code != registry::RegistryCode::kOk) return;
  append(range, {Entry::Kind::kSplit, key, registry_.state().group(range)->range->offspring});
}

// -- Leaders.

void World::look(GroupId range, bool patient) {
  using Kind = cluster::MergeDuty::Kind;
  const kv::RangeDescriptor& truth = logs_.at(range).last().descriptor;
  const auto report = [this](registry::RegistryCommand command) {
    messages_.emplace_back([this, command = std::move(command)] { tell(command); });
  };
  const auto duty = cluster::merge_duty(*nodes_[random_.below(kNodes)].view, range, truth);
  if (!duty) {
    const registry::GroupRecord* record = registry_.state().group(range);
    if (record && record->range->offspring) {
      report(registry::SplitDone{range, truth.last_child, truth.end, truth.version});
    }
    return;
  }
  const kv::MergeStep& step = duty->step;
  switch (duty->kind) {
    case Kind::kWait:
      return;
    case Kind::kFreeze:
      return propose(range, kv::CommandKind::kFreeze, step);
    case Kind::kThaw:
      if (truth.frozen || without_ != Rule::kThawAlways)
        return propose(range, kv::CommandKind::kThaw, step);
      [[fallthrough]];
    case Kind::kReportThawed:
      return report(registry::RangeThawed{range, step.right_version});
    case Kind::kResume:
      return report(registry::ResumeMerge{step.left, range, step.left_version, step.right_version});
    case Kind::kRaiseVersion:
      return violate("WRONG: the registry is ahead of " + text_of(range));
    case Kind::kDecide:
      return patient ? ask_members(step) : propose(range, kv::CommandKind::kCancelMerge, step);
    case Kind::kReportAbsorbed:
    case Kind::kReportCancelled:
      return report(
          registry::MergeDecided{range, step.left_version, duty->kind == Kind::kReportAbsorbed});
  }
}

/// It may arrive long after its leader was deposed, which Raft would not even allow.
void World::propose(GroupId range, kv::CommandKind kind, const kv::MergeStep& step) {
  messages_.emplace_back([=, this] {
    append(range, {Entry::Kind::kMergeStep, 0, {}, kind, step});
  });
}

void World::ask_members(const kv::MergeStep& step) {
  const Members members = logs_.at(step.left).last().members;
  const auto ready = std::make_shared<std::array<bool, kNodes>>();
  const Message absorb = [=, this] {
    if (logs_.at(step.left).last().members != members && without_ != Rule::kSameVoters) return;
    append(step.left, {Entry::Kind::kMergeStep, 0, {}, kv::CommandKind::kAbsorb, step});
  };
  for (size_t node = 0; node < kNodes; ++node) {
    messages_.emplace_back([=, this] {
      (*ready)[node] |= is_ready(node, step, members[node]);
      const auto needed = static_cast<long>(without_ == Rule::kAllAreReady ? kNodes - 1 : kNodes);
      if (std::ranges::count(*ready, true) >= needed) messages_.push_back(absorb);
    });
  }
}

// -- Nodes.

bool World::is_ready(size_t node, const kv::MergeStep& step, uint64_t generation) {
  auto& replicas = nodes_[node].replicas;
  const auto left = replicas.find(step.left);
  const auto right = replicas.find(step.right);
  if (left == replicas.end() || right == replicas.end()) return false;
  Replica& frozen = right->second;
  if (left->second.generation != generation || left->second.doomed || !left->second.state ||
      !frozen.state)
    return false;
  if (frozen.doomed && without_ != Rule::kRemovedIsUnready) return false;
  if (!cluster::judge_readiness(step, left->second.state->descriptor, 1, frozen.state->descriptor,
                                1))
    return false;
  if (without_ != Rule::kFrozenIsDurable) frozen.durable = frozen.state;
  if (traces_) say("node " + std::to_string(node) + " is ready to merge " + text_of(step.right));
  return true;
}

void World::apply(size_t number, GroupId range) {
  Node& node = nodes_[number];
  const auto found = node.replicas.find(range);
  if (found == node.replicas.end() || !found->second.state) return;
  Replica& replica = found->second;
  State& state = *replica.state;
  const RangeLog& log = logs_.at(range);
  const size_t at = log.offset(state.index);
  // A replica gets the entries up to the one that removes it.
  if (at == log.entries.size() || state.members[number] != replica.generation) return;
  const Entry& entry = log.entries[at];
  const State* right = nullptr;
  if (absorbs(entry, state)) {
    const auto other = node.replicas.find(entry.step.right);
    if (other != node.replicas.end() && other->second.state) right = &*other->second.state;
    if (right == nullptr || !kv::is_frozen_for(entry.step, right->descriptor)) {
      return violate("LOST: " + text_of(range) + " has to absorb " + text_of(entry.step.right) +
                     ", which is not frozen on node " + std::to_string(number));
    }
  }
  State child;
  apply_entry(entry, state, right, child);
  if (traces_)
    say("node " + std::to_string(number) + " applies " + to_string(state.index) + " of " +
        text_of(range));
  if (state != log.states[at + 1]) violate("DIVERGED: " + text_of(range));
  if (!entry.child || node.next_generation.contains(entry.child)) return;
  Replica& born = node.replicas[entry.child];
  if (born.state || born.generation > 0) return;
  born.state = born.durable = child;
  replica.durable = state;  // The offspring starts once the split is durable.
}

void World::install(size_t node, GroupId range) {
  if (!range) return;
  Replica& replica = nodes_[node].replicas.at(range);
  const RangeLog& log = logs_.at(range);
  if (log.absorbed || log.last().members[node] != replica.generation) return;
  if (traces_) say("node " + std::to_string(node) + " installs a snapshot of " + text_of(range));
  replica.state = replica.durable = log.last();
}

/// One step of creating the replica that should be here, or of destroying one that should not.
void World::reconcile(size_t number, GroupId range) {
  Node& node = nodes_[number];
  const registry::GroupRecord* record = node.view->group(range);
  const uint64_t member = logs_.at(range).last().members[number];
  const auto found = node.replicas.find(range);
  if (found == node.replicas.end()) {
    const auto next = node.next_generation.find(range);
    const bool is_new = next == node.next_generation.end() || next->second <= member;
    if (record && !record->is_reserved() && is_new) node.replicas[range].generation = member;
    return;
  }
  Replica& replica = found->second;
  if (replica.doomed) {
    if (traces_) say("node " + std::to_string(number) + " destroys " + text_of(range));
    node.next_generation[range] = replica.generation + 1;
    node.replicas.erase(found);
    return;
  }
  const bool was_known = range.value - kFirstRangeGroup.value < node.view->next_serial();
  const bool is_removed = was_known && (!record || replica.generation != member);
  replica.doomed = is_removed && may_go(node, range, replica);
}

bool World::may_go(Node& node, GroupId range, const Replica& replica) {
  if (!replica.state) return true;
  const kv::RangeDescriptor& own = replica.state->descriptor;
  if (!node.view->group(range) && !cluster::is_superseded(node.view->ranges(), own)) return false;
  if (!own.frozen || without_ == Rule::kKeptForLeft) return true;
  const auto left = node.replicas.find(own.frozen->into);
  if (left == node.replicas.end() || !left->second.state) return true;
  if (cluster::may_absorb(left->second.state->descriptor, *own.frozen)) return false;
  if (without_ != Rule::kLeftIsDurable) left->second.durable = left->second.state;
  return true;
}

/// Each state goes back by itself, as in the memory engine. RocksDB keeps more.
void World::crash(size_t node) {
  if (traces_) say("node " + std::to_string(node) + " loses its power");
  for (auto& [range, replica] : nodes_[node].replicas) {
    replica.state = replica.durable;
    replica.doomed = false;
  }
}

void World::lose_disk(size_t number) {
  if (traces_) say("node " + std::to_string(number) + " loses its disk");
  nodes_[number].replicas.clear();
  for (const auto& [range, log] : logs_) append(range, {Entry::Kind::kReplaceMember, number});
}

// -- Judges.

void World::judge_owners() {
  for (size_t key = 0; key < kKeys; ++key) {
    size_t owners = 0;
    for (const auto& [range, log] : logs_) {
      const State& state = log.last();
      if (log.absorbed && !state.descriptor.frozen)
        return violate("TWO OWNERS: a merged range thaws");
      if (log.absorbed || !state.descriptor.contains(key_of(key))) continue;
      ++owners;
      if (state.values[key] != written_[key]) violate("LOST: a write to key " + key_of(key));
      if (std::exchange(versions_[key], state.descriptor.version) > state.descriptor.version) {
        violate("INVARIANT 25: the version of a key's owner falls");
      }
      const registry::GroupRecord* record = registry_.state().group(range);
      if (state.descriptor.frozen && !(record && record->range->is_locked())) {
        violate("INVARIANT 29: " + text_of(range) +
                " is frozen, and nobody is to decide its merge");
      }
    }
    if (owners != 1) violate("INVARIANT 16: key " + key_of(key) + " has no owner, or two");
  }
}

bool World::is_quiet() const {
  if (!messages_.empty() || registry_.state().operations().running() > 0) return false;
  return std::ranges::all_of(logs_, [&](const auto& each) {
    const auto& [range, log] = each;
    const registry::GroupRecord* record = registry_.state().group(range);
    const auto has_it = [&, id = range](const Node& node) { return node.replicas.contains(id); };
    if (log.absorbed) return !record && std::ranges::none_of(nodes_, has_it);
    const kv::RangeDescriptor& truth = log.last().descriptor;
    if (!record || truth.frozen || record->range->merge ||
        record->range->version != truth.version || record->range->start != truth.start ||
        record->range->end != truth.end) {
      return false;
    }
    for (size_t number = 0; number < kNodes; ++number) {
      if (!has_it(nodes_[number])) return false;
      const Replica& replica = nodes_[number].replicas.at(range);
      if (replica.state != log.last() || replica.generation != log.last().members[number])
        return false;
    }
    return true;
  });
}

}  // namespace multiraft::merge_sim
