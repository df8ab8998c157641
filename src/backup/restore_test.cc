#include "backup/restore.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/revision_floor.h"

namespace multiraft::backup {
namespace {

using ::testing::ElementsAre;

std::vector<NodeId> ids(std::initializer_list<uint64_t> numbers) {
  std::vector<NodeId> out;
  for (const uint64_t number : numbers) out.emplace_back(number);
  return out;
}

TEST(Placer, SameNodes_KeepTheirGroups) {
  Placer placer(ids({1, 2, 3, 4}));
  EXPECT_EQ(placer.place(ids({2, 4}), {}), ids({2, 4}));
}

TEST(Placer, OtherNodes_ShareTheGroups) {
  Placer placer(ids({11, 12, 13}));
  EXPECT_EQ(placer.place(ids({1}), {}), ids({11}));
  EXPECT_EQ(placer.place(ids({1}), {}), ids({12}));
  EXPECT_EQ(placer.place(ids({1, 2}), {}), ids({11, 13}));
}

TEST(Placer, FewerNodes_HaveOneReplicaEach) {
  Placer placer(ids({1, 9}));
  EXPECT_EQ(placer.place(ids({1, 2, 3, 4, 5}), {}), ids({1, 9}));
  EXPECT_EQ(placer.place(ids({1}), ids({1, 9})), ids({}));
}

TEST(RevisionFloor, LaterRestoration_IsAboveWhatAnEarlierOneCanHaveGivenOut) {
  constexpr uint64_t kNowMs = 1'800'000'000'000;
  constexpr uint64_t kWritesPerSecond = 1'000'000;
  const kv::Revision first = kv::revision_floor(kv::Revision(900), kNowMs);
  EXPECT_LT(first.value, uint64_t{1} << 53);
  // Also from an older backup.
  EXPECT_GT(kv::revision_floor(kv::Revision(5), kNowMs + 1000), first + kWritesPerSecond);
  // The backup of a restored cluster, and a clock that was never set.
  for (const uint64_t now_ms : {kNowMs + 5000, uint64_t{5000}}) {
    const kv::Revision second = kv::revision_floor(first, now_ms);
    EXPECT_GE(second, first + (uint64_t{1} << 40));
    EXPECT_GT(kv::revision_floor(first, now_ms + 1000), second + kWritesPerSecond);
  }
}

}  // namespace
}  // namespace multiraft::backup
