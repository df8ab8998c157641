#include "service/range_hints.h"

#include <gtest/gtest.h>

namespace multiraft::service {
namespace {

constexpr env::MonotonicTime kNow{env::kSecond};

uint64_t id_of(const KeyRange* range) { return range == nullptr ? 0 : range->id.value; }

TEST(RangeHints, Keys_AreFoundOnlyWithinTheBorders) {
  RangeHints hints;
  hints.add({GroupId(1), 2, "b", "d"}, kNow);
  hints.add({GroupId(2), 2, "m", ""}, kNow);
  EXPECT_EQ(id_of(hints.find("a", kNow)), 0U);
  EXPECT_EQ(id_of(hints.find("b", kNow)), 1U);
  EXPECT_EQ(id_of(hints.find("d", kNow)), 0U);
  EXPECT_EQ(id_of(hints.find("z", kNow)), 2U);
  EXPECT_EQ(id_of(hints.find_below("b", kNow)), 0U);
  EXPECT_EQ(id_of(hints.find_below("d", kNow)), 1U);
  EXPECT_EQ(id_of(hints.find_below("m", kNow)), 0U);
  EXPECT_EQ(id_of(hints.find_below("", kNow)), 2U);
}

TEST(RangeHints, OverlappingHints_TheHigherVersionWins) {
  RangeHints hints;
  hints.add({GroupId(1), 2, "", ""}, kNow);
  hints.add({GroupId(2), 3, "m", ""}, kNow);
  EXPECT_EQ(id_of(hints.find("a", kNow)), 0U);
  hints.add({GroupId(1), 2, "", ""}, kNow);
  EXPECT_EQ(id_of(hints.find("z", kNow)), 2U);
  hints.add({GroupId(1), 3, "", "m"}, kNow);
  EXPECT_EQ(id_of(hints.find("a", kNow)), 1U);
  EXPECT_EQ(id_of(hints.find("z", kNow)), 2U);
}

TEST(RangeHints, OldHint_IsNeitherUsedNorInTheWay) {
  RangeHints hints;
  hints.add({GroupId(1), 5, "", ""}, kNow);
  const env::MonotonicTime later = kNow + RangeHints::kLifeNs;
  EXPECT_EQ(id_of(hints.find("a", later)), 0U);
  hints.add({GroupId(2), 4, "", ""}, later);
  EXPECT_EQ(id_of(hints.find("a", later)), 2U);
}

TEST(RangeHints, TooManyHints_TheOlderOnesAreForgotten) {
  RangeHints hints;
  for (size_t i = 0; i <= RangeHints::kHintsMax; ++i) {
    const std::string start = std::to_string(i) + "/";
    hints.add({GroupId(i + 1), 1, start, start + "z"}, kNow);
  }
  EXPECT_EQ(id_of(hints.find("0/", kNow)), 0U);
  EXPECT_NE(id_of(hints.find(std::to_string(RangeHints::kHintsMax) + "/", kNow)), 0U);
}

}  // namespace
}  // namespace multiraft::service
