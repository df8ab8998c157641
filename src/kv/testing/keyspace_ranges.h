#pragma once
// All ranges of a keyspace in one engine, found by their keys.

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/range_groups.h"
#include "kv/range_merge.h"
#include "kv/testing/snapshots.h"
#include "kv/txn/txn_table.h"

namespace multiraft::kv::testing {

class KeyspaceRanges {
 public:
  explicit KeyspaceRanges(EngineKind kind, const KvListeners& listeners = {},
                          uint32_t cluster_version = kNewestClusterVersion)
      : kind_(kind),
        listeners_(listeners),
        cluster_version_(cluster_version),
        engine(make_engine(kind, directory_.path(), disk_, listeners, cluster_version)) {
    open("", kFirstRangeGroup);
    run("", encode_claim("", ""));
  }

  GroupId id_of(std::string_view key) const { return range_of(key).id; }
  KvStateMachine& operator[](std::string_view key) const { return *range_of(key).machine; }
  RangeDescriptor descriptor(std::string_view key) const {
    return (*this)[key].reader()->descriptor();
  }
  /// Applies and commits the command in the range of `key`.
  Outcome run(std::string_view key, const SharedBytes& command, WallTime now = WallTime(1'000)) {
    Outcome outcome = outcomes_of((*this)[key], {command}, now).front();
    EXPECT_TRUE(commit(*engine).is_ok());
    return outcome;
  }
  bool has_transactions() const {
    for (const auto& entry : ranges_) {
      if (!entry.second.machine->reader()->transactions()->empty()) return true;
    }
    return false;
  }

  void split(const std::string& key) {
    const GroupId child(++last_id_);
    const SplitRange order{descriptor(key).version, key, {child, {kMember}, {}}};
    ASSERT_EQ(testing::split(*engine, (*this)[key], order, kMember), ResultCode::kApplied);
    open(key, child);
  }
  void merge(const std::string& border) {
    const std::string left = std::prev(ranges_.find(border))->first;
    MergeStep step{id_of(left), id_of(border), descriptor(left).version,
                   descriptor(border).version};
    ASSERT_EQ(run(border, encode_merge_step(CommandKind::kFreeze, step)).code,
              ResultCode::kApplied);
    step.voters = {kMember};
    ASSERT_EQ(run(left, encode_keeping_absorb(step)).code, ResultCode::kApplied);
    ranges_.erase(border);
    ASSERT_TRUE(engine->destroy(step.right).is_ok());
  }
  /// Replaces the replica by one that a snapshot has made, as a move does.
  void move(std::string_view key) {
    const GroupId id = id_of(key);
    const std::string start = descriptor(key).start;
    const uint64_t hash = hash_of((*this)[key]);
    const Snapshot snapshot = take_snapshot((*this)[key]);
    ranges_.erase(start);
    ASSERT_TRUE(engine->destroy(id).is_ok());
    open(start, id);
    ASSERT_TRUE(restore((*this)[key], snapshot).is_ok());
    EXPECT_EQ(hash_of((*this)[key]), hash);
  }
  void upgrade() { engine->allow_formats_of(cluster_version_ = kNewestClusterVersion); }
  /// Does nothing in memory, where states end with their engine.
  void restart() {
    if (kind_ == EngineKind::kMemory) return;
    ASSERT_TRUE(engine->flush().is_ok());
    for (auto& entry : ranges_) entry.second.machine.reset();
    engine.reset();
    engine = make_engine(kind_, directory_.path(), disk_, listeners_, cluster_version_);
    for (auto& entry : ranges_) entry.second.machine = open_group(*engine, entry.second.id.value);
  }

 private:
  static constexpr ReplicaId kMember = ReplicaId::make(NodeId(1), 7);
  struct Range {
    GroupId id;
    std::unique_ptr<KvStateMachine> machine;
  };

  const Range& range_of(std::string_view key) const {
    return std::prev(ranges_.upper_bound(key))->second;
  }
  void open(const std::string& start, GroupId id) {
    ranges_[start] = {id, open_group(*engine, id.value)};
  }

  const EngineKind kind_;
  const KvListeners listeners_;
  uint32_t cluster_version_;
  TempDir directory_;
  FaultyDisk disk_;

 public:
  std::unique_ptr<KvEngine> engine;

 private:
  std::map<std::string, Range, std::less<>> ranges_;  ///< By their first keys.
  uint64_t last_id_ = kFirstRangeGroup.value;
};

}  // namespace multiraft::kv::testing
