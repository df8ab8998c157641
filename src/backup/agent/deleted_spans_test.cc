#include "backup/agent/deleted_spans.h"

#include <absl/strings/str_cat.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/prng.h"
#include "env/posix/posix_env.h"

namespace multiraft::agent {
namespace {

/// Number 0 is the empty key.
std::string numbered_key(size_t number) {
  return number == 0 ? "" : absl::StrCat("key/", absl::Dec(number, absl::kZeroPad10));
}

void check_random_spans(uint64_t seed, size_t keys, size_t count, size_t width_max) {
  SCOPED_TRACE(seed);
  const auto env = env::make_posix_environment();
  Prng random(seed);
  DeletedSpans spans(*env, testing::TempDir());
  std::vector<uint64_t> turns(keys);
  for (size_t i = 0; i < count; ++i) {
    const size_t start = random.between(0, keys - 1);
    const size_t end = std::min<size_t>(start + random.between(1, width_max), keys);
    const uint64_t turn = random.between(1, count);
    for (size_t key = start; key < end; ++key) turns[key] = std::max(turns[key], turn);
    ASSERT_TRUE(spans.add({numbered_key(start), numbered_key(end % keys)}, turn).is_ok());
  }
  ASSERT_TRUE(spans.finish().is_ok());
  for (const size_t first : {size_t{0}, keys / 2, keys - 1}) {
    DeletedSpans::Cursor cursor(spans, numbered_key(first));
    for (size_t key = first; key < keys; ++key) {
      ASSERT_EQ(*cursor.turn_of(numbered_key(key)), turns[key]) << key;
    }
  }
  std::vector<std::string> expected;
  for (size_t key = 0; key <= keys; ++key) {
    if ((key < keys && turns[key] > 0) != (key > 0 && turns[key - 1] > 0)) {
      expected.push_back(numbered_key(key % keys));
    }
  }
  std::vector<std::string> boundaries;
  const auto collect = [&](const KeySpan& span) {
    boundaries.insert(boundaries.end(), {span.start, span.end});
    return Status::ok();
  };
  ASSERT_TRUE(spans.for_each(collect).is_ok());
  EXPECT_EQ(boundaries, expected);
}

TEST(DeletedSpans, OverlappingSpans_GiveEachKeyItsLastTurn) {
  for (uint64_t seed = 1; seed <= 300; ++seed) check_random_spans(seed, 20, seed % 12, 12);
}

TEST(DeletedSpans, MoreSpansThanFitIntoMemory_AreReadFromAnyKey) {
  check_random_spans(1, 300'000, 100'000, 4);
}

}  // namespace
}  // namespace multiraft::agent
