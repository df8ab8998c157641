// Cuts the power before every single disk change while two ranges merge (README.md).

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/range_groups.h"
#include "kv/testing/snapshots.h"

namespace multiraft::model {
namespace {

namespace help = kv::testing;

constexpr GroupId kLeft = kFirstRangeGroup;
constexpr GroupId kRight{kLeft.value + 1};
constexpr ReplicaId kMember = ReplicaId::make(NodeId(1), 7);

/// A node that has said that it is ready: its right range is frozen, durably. The left range's log
/// is a list, and a second engine, in memory, stands for the other members.
class MergeNode {
 public:
  /// `apart`: the two ranges have different tablets.
  explicit MergeNode(bool apart) {
    start();
    for (Side* side : {&here_, &elsewhere_}) {
      kv::KvEngine& engine = *side->engine;
      side->left = help::open_group(engine, kLeft.value);
      help::run(engine, *side->left,
                {kv::encode_claim("", ""), kv::encode_put("a", "1"), kv::encode_put("m", "1"),
                 kv::encode_put("z", "1", {{}, 9, "token"})});
      help::split(engine, *side->left, {1, "m", {kRight, {kMember}, {}}}, kMember);
      side->right = help::open_group(engine, kRight.value);
      if (apart) {
        EXPECT_TRUE(help::restore(*side->right, help::take_snapshot(*side->right)).is_ok());
      }
      help::run(engine, *side->right,
                {kv::encode_merge_step(kv::CommandKind::kFreeze, {kLeft, kRight, 2, 2})});
      EXPECT_TRUE(engine.flush().is_ok());
    }
    first_ = here_.left->applied_index();
  }

  void absorb() {
    append(kv::encode_merge_step(kv::CommandKind::kAbsorb, {kLeft, kRight, 2, 2, {kMember}}));
  }
  void append(const SharedBytes& command) {
    log_.push_back(command);
    help::run(*elsewhere_.engine, *elsewhere_.left, {command});
    if (!lags) catch_up();
  }
  void install(GroupId range) {
    const auto machine = range == kLeft ? &Side::left : &Side::right;
    (void)help::restore(*(here_.*machine), help::take_snapshot(*(elsewhere_.*machine)));
  }
  /// By the rule of cluster::ReplicaReconciler: once the left range has passed the merge durably.
  void destroy_right() {
    (void)here_.engine->flush();
    right_is_gone_ |= !disk->power_lost();
    here_.right.reset();
    (void)here_.engine->destroy(kRight);
  }
  /// The node was removed from both ranges.
  void destroy_left() {
    left_is_gone_ |= !disk->power_lost();
    here_.left.reset();
    (void)here_.engine->destroy(kLeft);
  }

  void restart(uint64_t keep_seed) {
    disk->lose_power();
    here_.left.reset();
    here_.right.reset();
    here_.engine.reset();
    disk->cut_unsynced(keep_seed);
    start();
    ASSERT_TRUE(!right_is_gone_ || here_.engine->destroy(kRight).is_ok());
    ASSERT_TRUE(!left_is_gone_ || here_.engine->destroy(kLeft).is_ok());
    if (!right_is_gone_) here_.right = help::open_group(*here_.engine, kRight.value);
    if (left_is_gone_) return;
    here_.left = help::open_group(*here_.engine, kLeft.value);
    catch_up();
  }
  void check() {
    if (left_is_gone_) return;
    EXPECT_EQ(help::hash_of(*here_.left), help::hash_of(*elsewhere_.left));
  }
  size_t states() { return here_.engine->groups()->size(); }

  std::unique_ptr<help::FaultyDisk> disk;
  bool lags = false;

 private:
  struct Side {
    std::unique_ptr<kv::KvEngine> engine;
    std::unique_ptr<kv::KvStateMachine> left = nullptr;
    std::unique_ptr<kv::KvStateMachine> right = nullptr;
  };

  void start() {
    disk = std::make_unique<help::FaultyDisk>();
    here_.engine = help::make_engine(help::EngineKind::kRocks, directory_.path(), *disk);
  }
  void catch_up() {
    for (size_t at = here_.left->applied_index().value - first_.value; at < log_.size(); ++at) {
      help::run(*here_.engine, *here_.left, {log_[at]});
    }
  }

  help::TempDir directory_;
  Side here_;
  Side elsewhere_{kv::make_memory_engine()};
  LogIndex first_;  ///< The log begins after it.
  std::vector<SharedBytes> log_;
  bool right_is_gone_ = false;
  bool left_is_gone_ = false;
};

class MergeModel : public ::testing::TestWithParam<bool> {
 protected:
  static void tell_with_every_crash(const std::function<void(MergeNode&)>& story) {
    for (uint64_t change = 1; !HasFailure(); ++change) {
      SCOPED_TRACE("power lost before change " + std::to_string(change));
      MergeNode node(GetParam());
      node.disk->lose_power_after(change);
      story(node);
      const bool ended = !node.disk->power_lost();
      ASSERT_FALSE(ended && change == 1) << "the scenario never touches the disk";
      node.restart(change % 3);
      node.check();
      node.destroy_right();
      node.check();
      EXPECT_LE(node.states(), 1u);
      if (ended) return;
    }
  }
};

INSTANTIATE_TEST_SUITE_P(, MergeModel, ::testing::Bool(), [](const auto& apart) {
  return apart.param ? "TwoTablets" : "OneTablet";
});

TEST_P(MergeModel, Absorb_ThenWrites_ThenTheRightRangeGoes) {
  tell_with_every_crash([](MergeNode& node) {
    node.absorb();
    node.append(kv::encode_put("n", "2"));
    node.destroy_right();
    node.append(kv::encode_delete("m"));
  });
}

TEST_P(MergeModel, SnapshotOfTheFrozenRange_BeforeAndAfterTheAbsorb) {
  tell_with_every_crash([](MergeNode& node) {
    node.install(kRight);
    node.absorb();
    node.append(kv::encode_delete("m"));
    node.install(kRight);
  });
}

TEST_P(MergeModel, LeftRange_PassesTheMergeByASnapshot) {
  tell_with_every_crash([](MergeNode& node) {
    node.lags = true;
    node.absorb();
    node.append(kv::encode_put("n", "2"));
    node.install(kLeft);
    node.destroy_right();
  });
}

TEST_P(MergeModel, LeftRange_GetsASnapshotAfterTheAbsorb) {
  tell_with_every_crash([](MergeNode& node) {
    node.absorb();
    node.lags = true;
    node.append(kv::encode_delete("z"));
    node.install(kLeft);
  });
}

TEST_P(MergeModel, LeftRange_LeavesTheNodeAfterTheAbsorb) {
  tell_with_every_crash([](MergeNode& node) {
    node.absorb();
    node.destroy_left();
    node.destroy_right();
  });
}

}  // namespace
}  // namespace multiraft::model
