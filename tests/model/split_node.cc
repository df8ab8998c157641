#include "split_node.h"

#include <utility>

#include "kv/command.h"
#include "kv/txn/txn_table.h"

namespace multiraft::model {
namespace {

using kv::testing::commit;
using kv::testing::hash_of;
using kv::testing::open_group;

constexpr ReplicaId kReplica = ReplicaId::make(NodeId(1), 1);

void apply_command(kv::KvEngine& engine, kv::KvStateMachine& state, LogIndex index,
                   const SharedBytes& command, ReplicaId newborn) {
  const Command entry{index, Term(1), command.view()};
  ApplyResult result;
  const Status status = state.offspring_of(command.view())
                            ? state.apply_split(entry, newborn, result)
                            : state.apply({&entry, 1}, index, Term(1), {&result, 1});
  ASSERT_TRUE(status.is_ok()) << status.to_string();
  ASSERT_TRUE(commit(engine).is_ok());
  ASSERT_EQ(result.code, 0u);
}

}  // namespace

SplitNode::SplitNode() {
  start_engine();
  groups_[kParent].elsewhere = open_group(*elsewhere_, kParent.value);
  Replica& parent = replicas_[kParent];
  parent.in_log = true;
  parent.state = open_group(*engine_, kParent.value);
  append(kParent, kv::encode_claim("", ""));
}

SplitNode::~SplitNode() {
  replicas_.clear();
  groups_.clear();
}

void SplitNode::start_engine() {
  disk_ = std::make_unique<kv::testing::FaultyDisk>();
  engine_ = kv::testing::make_engine(kv::testing::EngineKind::kRocks, directory_.path(), *disk_);
}

void SplitNode::append(GroupId group, const SharedBytes& command) {
  if (power_lost()) return;
  groups_[group].entries.push_back(command);
  apply_elsewhere(group, command);
  apply_here(group);
}

void SplitNode::apply_elsewhere(GroupId group, const SharedBytes& command) {
  kv::KvStateMachine& state = *groups_[group].elsewhere;
  const auto offspring = state.offspring_of(command.view());
  apply_command(*elsewhere_, state, state.applied_index() + 1, command, kReplica);
  if (!offspring) return;
  Group& child = groups_[offspring->group];
  child.first = kOffspringIndex.value;
  child.elsewhere = open_group(*elsewhere_, offspring->group.value);
}

void SplitNode::apply_here(GroupId group) {
  Replica& replica = replicas_[group];
  if (!replica.in_log || replica.empty || replica.lags) return;
  const Group& log = groups_[group];
  const uint64_t applied = replica.state->applied_index().value;
  ASSERT_GE(applied, log.first) << "LOST: group " << group << " has a log and no state";
  for (uint64_t at = applied - log.first; at < log.entries.size(); ++at) {
    const SharedBytes& command = log.entries[at];
    ReplicaId newborn;
    if (const auto offspring = replica.state->offspring_of(command.view())) {
      Replica& child = replicas_[offspring->group];
      if (!child.destroyed && (!child.in_log || child.empty)) {
        newborn = kReplica;
        child.made_by_split = true;
        newborns_.push_back(offspring->group);
      }
    }
    apply_command(*engine_, *replica.state, LogIndex(log.first + at + 1), command, newborn);
  }
}

void SplitNode::catch_up(GroupId group) {
  replicas_[group].lags = false;
  if (!power_lost()) apply_here(group);
}

void SplitNode::put(GroupId group, const std::string& key, const std::string& value) {
  const std::string token = key + "=" + value;
  append(group, kv::testing::as_entry(kv::encode_put(key, value, {{}, 9, token})));
}

kv::Revision SplitNode::step(GroupId group, const kv::Step& step) {
  if (power_lost()) return kv::Revision(1);
  append(group, kv::testing::as_entry(kv::encode_step(step)));
  const kv::KvStateMachine& state = *groups_[group].elsewhere;
  return state.reader()->descriptor().revision_at(state.applied_index());
}

void SplitNode::split(GroupId group, const std::string& key, GroupId child) {
  if (power_lost()) return;
  const uint64_t version = groups_[group].elsewhere->reader()->descriptor().version;
  append(group, kv::encode_split({version, key, {child, {kReplica}, {}}}));
}

void SplitNode::start_newborns() {
  if (newborns_.empty()) return;
  (void)engine_->flush();
  if (power_lost()) return;
  for (const GroupId group : std::exchange(newborns_, {})) {
    Replica& replica = replicas_[group];
    replica.in_log = true;
    replica.empty = false;
    replica.state.reset();
    replica.state = open_group(*engine_, group.value);
    engine_->forget_birth(group);
    apply_here(group);
  }
  start_newborns();  // They may have been split too.
}

void SplitNode::create_empty(GroupId group) {
  if (power_lost()) return;
  Replica& replica = replicas_[group];
  replica.in_log = replica.empty = true;
  replica.state = open_group(*engine_, group.value);
}

void SplitNode::install(GroupId group) {
  if (power_lost()) return;
  Replica& replica = replicas_[group];
  const kv::testing::Snapshot snapshot =
      kv::testing::take_snapshot(*groups_[group].elsewhere, 1'000);
  const Status installed = kv::testing::restore(*replica.state, snapshot);
  if (power_lost()) return;
  ASSERT_TRUE(installed.is_ok()) << installed.to_string();
  replica.empty = false;
  replica.durable = replica.state->applied_index();
}

void SplitNode::destroy(GroupId group) {
  if (power_lost()) return;
  Replica& replica = replicas_[group];
  replica.destroyed = true;
  replica.in_log = false;
  replica.state.reset();
  const Status destroyed = engine_->destroy(group);
  if (power_lost()) return;
  ASSERT_TRUE(destroyed.is_ok()) << destroyed.to_string();
  replica.erased = true;
}

void SplitNode::restart(uint64_t keep_seed) {
  disk_->lose_power();
  for (auto& [group, replica] : replicas_) replica.state.reset();
  newborns_.clear();
  engine_.reset();
  disk_->cut_unsynced(keep_seed);
  start_engine();
  recover_births();
  for (auto& [group, replica] : replicas_) {
    replica.lags = false;
    if (!replica.in_log) continue;
    replica.state = open_group(*engine_, group.value);
    ASSERT_GE(replica.state->applied_index(), replica.durable) << "LOST: an installed snapshot";
    // If an announced installation has happened, the log completes it at the restart.
    if (replica.state->applied_index() > LogIndex(0)) replica.empty = false;
  }
  for (auto& [group, log] : groups_) apply_here(group);
  start_newborns();
  drop_leftovers();
}

void SplitNode::recover_births() {
  const auto births = engine_->births();
  ASSERT_TRUE(births.is_ok());
  for (const StateMachineEngine::Birth& birth : *births) {
    Replica& replica = replicas_[birth.group.group];
    if (replica.in_log && !replica.empty) {
      engine_->forget_birth(birth.group.group);
    } else if (!replica.destroyed) {
      replica.in_log = true;
      replica.empty = false;
    }
  }
}

void SplitNode::drop_leftovers() {
  const auto groups = engine_->groups();
  ASSERT_TRUE(groups.is_ok());
  for (const GroupId group : *groups) {
    if (replicas_[group].in_log) continue;
    EXPECT_FALSE(replicas_[group].erased) << "the state of group " << group << " has come back";
    ASSERT_TRUE(engine_->destroy(group).is_ok());
  }
}

void SplitNode::check() {
  for (auto& [group, replica] : replicas_) {
    SCOPED_TRACE("group " + to_string(group));
    EXPECT_TRUE(replica.in_log || replica.destroyed || !replica.made_by_split)
        << "LOST: the split has made a replica, and it is not there";
    if (!replica.in_log || replica.empty) continue;
    kv::KvStateMachine& others = *groups_[group].elsewhere;
    EXPECT_EQ(replica.state->applied_index(), others.applied_index());
    EXPECT_EQ(replica.state->reader()->descriptor(), others.reader()->descriptor());
    EXPECT_EQ(hash_of(*replica.state), hash_of(others));
    // These follow from the rows, but are kept in memory.
    kv::TxnRows here;
    kv::TxnRows there;
    replica.state->reader()->transactions()->inspect([&](const auto& rows) { here = rows; });
    others.reader()->transactions()->inspect([&](const auto& rows) { there = rows; });
    EXPECT_EQ(here.locks.size(), there.locks.size());
    EXPECT_EQ(here.records.size(), there.records.size());
  }
}

}  // namespace multiraft::model
