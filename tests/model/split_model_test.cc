// Cuts the power before every single disk change while a range is split (README.md).

#include <gtest/gtest.h>

#include <functional>

#include "base/span.h"
#include "split_node.h"

namespace multiraft::model {
namespace {

constexpr GroupId kParent = SplitNode::kParent;
constexpr GroupId kChild = SplitNode::child(1);
constexpr GroupId kGrandchild = SplitNode::child(2);

/// More than any scenario needs.
constexpr uint64_t kChangesMax = 2'000;

void tell_with_every_crash(const std::function<void(SplitNode&)>& story) {
  bool ended = false;
  for (uint64_t change = 1; !ended; ++change) {
    SCOPED_TRACE("power lost before change " + std::to_string(change));
    ASSERT_LT(change, kChangesMax);
    SplitNode node;
    for (const char* key : {"a", "h", "m", "t", "z"}) node.put(kParent, key, "1");
    node.lose_power_after(change);
    story(node);
    ended = !node.power_lost();
    ASSERT_FALSE(ended && change == 1) << "the scenario never touches the disk";
    node.restart(change % 3);
    node.check();
    // Recovered data is durable, or is recovered again.
    node.put(kParent, "a", "3");
    node.restart(0);
    node.check();
    if (::testing::Test::HasFailure()) return;
  }
}

/// One transaction commits and one aborts, while their locks go through a snapshot and a split.
TEST(SplitModel, Transactions_KeepTheirLocksAndRecords) {
  using Kind = kv::Step::Kind;
  tell_with_every_crash([](SplitNode& node) {
    const auto run = [&](GroupId range, const kv::Step& step) {
      const kv::Revision revision = node.step(range, step);
      node.flush();
      return revision;
    };
    const auto lock = [&](GroupId range, Kind kind, const kv::TxnId& id, const std::string& key) {
      const kv::Transaction part{{}, {{kv::Operation::Kind::kPut, key, "moved"}}, {}};
      return kv::TxnPart{key, key_after(key), run(range, {.kind = kind, .id = id, .part = part})};
    };
    node.split(kParent, "m", kChild);
    node.start_newborns();
    const kv::TxnPart at_home = lock(kParent, Kind::kBegin, {"b", {}}, "b");
    const kv::TxnId kept{"b", at_home.revision};
    const kv::TxnId dropped{"h", lock(kParent, Kind::kBegin, {"h", {}}, "h").revision};
    const kv::TxnPart away = lock(kChild, Kind::kLock, kept, "z");
    lock(kChild, Kind::kLock, dropped, "n");
    node.install(kChild);
    run(kParent, {.kind = Kind::kCommit, .id = kept, .decision = {true, {at_home, away}}});
    node.split(kChild, "t", kGrandchild);
    node.start_newborns();
    run(kParent, {.kind = Kind::kAbort, .id = dropped});
    run(kGrandchild, {.kind = Kind::kFinish, .id = kept, .decision = {true, {away}}});
    run(kChild, {.kind = Kind::kFinish, .id = dropped, .decision = {false, {{"n", "o"}}}});
    run(kParent, {.kind = Kind::kForget, .id = kept});
  });
}

TEST(SplitModel, Split_ThenWritesToBothHalves) {
  tell_with_every_crash([](SplitNode& node) {
    node.split(kParent, "m", kChild);
    node.put(kParent, "b", "2");
    node.start_newborns();
    node.put(kChild, "m", "2");
    node.put(kParent, "a", "2");
  });
}

TEST(SplitModel, Split_ThenTheChildsLogDoesNotStart) {
  tell_with_every_crash([](SplitNode& node) {
    node.split(kParent, "m", kChild);
    node.put(kParent, "b", "2");
    node.flush();
  });
}

TEST(SplitModel, Split_ThenSnapshotsOfBothHalves) {
  tell_with_every_crash([](SplitNode& node) {
    node.split(kParent, "m", kChild);
    node.start_newborns();
    node.lag(kParent);
    node.lag(kChild);
    node.put(kParent, "a", "2");
    node.put(kChild, "m", "2");
    node.install(kParent);
    node.install(kChild);
    node.catch_up(kChild);
    node.put(kChild, "z", "2");
  });
}

TEST(SplitModel, Split_ThenTheChildIsDestroyed) {
  tell_with_every_crash([](SplitNode& node) {
    node.split(kParent, "m", kChild);
    node.start_newborns();
    node.put(kChild, "m", "2");
    node.destroy(kChild);
    node.put(kParent, "a", "2");
  });
}

TEST(SplitModel, Split_ThenTheParentIsDestroyed) {
  tell_with_every_crash([](SplitNode& node) {
    node.split(kParent, "m", kChild);
    node.start_newborns();
    node.put(kChild, "m", "2");
    node.destroy(kParent);
    node.put(kChild, "z", "2");
  });
}

TEST(SplitModel, ChildThatGotASnapshotBefore_KeepsIt) {
  tell_with_every_crash([](SplitNode& node) {
    node.lag(kParent);
    node.split(kParent, "m", kChild);
    node.create_empty(kChild);
    node.install(kChild);
    node.put(kChild, "m", "2");
    node.catch_up(kParent);
    node.put(kChild, "z", "2");
    node.flush();  // Of the batch in which the parent drops its upper part.
  });
}

// The node was away during the split. Until the child has its snapshot, nobody here has its keys.
TEST(SplitModel, SnapshotFromBehindTheSplit_OfTheParentFirst) {
  tell_with_every_crash([](SplitNode& node) {
    node.flush();
    node.lag(kParent);
    node.split(kParent, "m", kChild);
    node.put(kParent, "a", "2");
    node.put(kChild, "m", "2");
    node.install(kParent);
    node.create_empty(kChild);
    node.install(kChild);
    node.put(kChild, "z", "2");
  });
}

// For a while the old parent and the child both have rows of the same keys.
TEST(SplitModel, SnapshotFromBehindTheSplit_OfTheChildFirst) {
  tell_with_every_crash([](SplitNode& node) {
    node.flush();
    node.lag(kParent);
    node.split(kParent, "m", kChild);
    node.put(kParent, "a", "2");
    node.put(kChild, "m", "2");
    node.create_empty(kChild);
    node.install(kChild);
    node.put(kChild, "z", "2");
    node.install(kParent);
  });
}

TEST(SplitModel, ChildThatWasDestroyedBefore_IsNotMadeAgain) {
  tell_with_every_crash([](SplitNode& node) {
    node.lag(kParent);
    node.split(kParent, "m", kChild);
    node.create_empty(kChild);
    node.install(kChild);
    node.destroy(kChild);
    node.catch_up(kParent);
    node.put(kParent, "a", "2");
  });
}

TEST(SplitModel, EmptyChild_IsFilled) {
  tell_with_every_crash([](SplitNode& node) {
    node.create_empty(kChild);
    node.split(kParent, "m", kChild);
    node.start_newborns();
    node.put(kChild, "m", "2");
  });
}

TEST(SplitModel, ThreeRangesInOneTablet_OneAfterTheOtherIsDestroyed) {
  tell_with_every_crash([](SplitNode& node) {
    node.split(kParent, "t", kGrandchild);
    node.split(kParent, "h", kChild);
    node.start_newborns();
    node.put(kChild, "m", "2");
    node.destroy(kChild);
    node.put(kGrandchild, "z", "2");
    node.destroy(kParent);
    node.put(kGrandchild, "t", "2");
  });
}

}  // namespace
}  // namespace multiraft::model
