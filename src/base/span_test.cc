#include "base/span.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <iterator>
#include <set>
#include <vector>

namespace multiraft {
namespace {

// The model lists the keys of a span. Bounds have at most two bytes and keys up to three, so spans
// that differ also differ in their lists. RapidCheck prints its seed.
using Keys = std::set<std::string, std::less<>>;

Keys keys_up_to(size_t bytes) {
  Keys keys{""};
  if (bytes == 0) return keys;
  for (const std::string& rest : keys_up_to(bytes - 1)) {
    for (const char first : {'\0', 'a', 'b', '\xff'}) keys.insert(first + rest);
  }
  return keys;
}

const Keys kKeys = keys_up_to(3);

std::string any_bound() {
  const Keys bounds = keys_up_to(*rc::gen::element<size_t>(0, 1, 2, 2));
  return *rc::gen::elementOf(std::vector(bounds.begin(), bounds.end()));
}

Keys listed(Span span) {
  Keys keys = kKeys;
  keys.erase(keys.begin(), keys.lower_bound(span.start));
  if (!span.end.empty()) keys.erase(keys.lower_bound(span.end), keys.end());
  return keys;
}

RC_GTEST_PROP(SpanTest, HasTheKeysOfTheModel, ()) {
  const KeySpan owner{any_bound(), any_bound()};
  const Span span = owner;
  const Keys keys = listed(span);
  for (const std::string& key : kKeys) RC_ASSERT(owner.contains(key) == keys.contains(key));
  RC_ASSERT(span.is_empty() == keys.empty());
  RC_ASSERT(span.is_all() == (keys == kKeys));
  const auto [first, last] = entries_in(kKeys, span);
  RC_ASSERT(Keys(first, last) == keys);
  RC_ASSERT(span.owned() == owner);
}

RC_GTEST_PROP(SpanTest, CombinesLikeSets, ()) {
  const KeySpan a{any_bound(), any_bound()};
  const KeySpan b{any_bound(), any_bound()};
  Keys both;
  std::ranges::set_intersection(listed(a), listed(b), std::inserter(both, both.end()));
  RC_ASSERT(listed(Span(a).intersection(b)) == both);
  RC_ASSERT(Span(a).overlaps(b) == !both.empty());
  if (!listed(a).empty() && !listed(b).empty()) RC_ASSERT(Span(a).meets(b) == !both.empty());
  if (!listed(b).empty()) RC_ASSERT(Span(a).covers(b) == (both == listed(b)));
}

RC_GTEST_PROP(SpanTest, OrdersEndsByTheKeysBelowThem, ()) {
  const std::string a = any_bound();
  const std::string b = any_bound();
  const auto below = [](std::string_view end) { return listed({"", end}).size(); };
  RC_ASSERT(ends_before(a, b) == (below(a) < below(b)));
  RC_ASSERT(below(min_end(a, b)) == std::min(below(a), below(b)));
}

RC_GTEST_PROP(SpanTest, SelectsAPrefixOrOneKey, ()) {
  const std::string bound = any_bound();
  const std::string from = any_bound();
  const KeySpan prefixed = KeySpan::with_prefix(bound);
  for (const std::string& key : kKeys) {
    RC_ASSERT(prefixed.contains(key) == key.starts_with(bound));
    RC_ASSERT(prefixed.from(from).contains(key) == (key.starts_with(bound) && key >= from));
  }
  RC_ASSERT(listed(KeySpan::of_key(bound)) == Keys{bound});
}

TEST(SpanTest, CoversASpanWithoutKeysOnlyWithinItsBounds) {
  EXPECT_TRUE(Span("b", "d").covers({"c", "c"}));
  EXPECT_TRUE(Span("b", "d").covers({"d", "d"}));
  EXPECT_FALSE(Span("b", "d").covers({"a", "a"}));
  EXPECT_FALSE(Span("b", "d").covers({"e", "e"}));
}

TEST(SpanTest, MeetsASpanWithoutKeysOnlyWithinItsBounds) {
  EXPECT_TRUE(Span("b", "e").meets({"c", "c"}));
  EXPECT_TRUE(Span("b", "e").meets({"d", "c"}));
  EXPECT_FALSE(Span("b", "e").meets({"c", "b"}));
  EXPECT_FALSE(Span("b", "e").meets({"e", "c"}));
}

}  // namespace
}  // namespace multiraft
