#include "rest/etag.h"

#include <gtest/gtest.h>

namespace multiraft::rest {
namespace {

using Kind = kv::Condition::Kind;

TEST(Etag_Condition, OfAWrite_IsItsLowestTagOrAStar) {
  struct Case {
    std::vector<std::string_view> if_match;
    std::vector<std::string_view> if_none_match;
    kv::Condition condition;
  };
  const Case kCases[] = {
      {{}, {}, {}},
      {{"*"}, {}, {Kind::kExists, {}}},
      {{" \"17\" "}, {}, {Kind::kRevision, kv::Revision(17)}},
      {{}, {"*"}, {Kind::kAbsent, {}}},
      {{"\"9\", W/\"1\"", "\"2\""}, {}, {Kind::kRevision, kv::Revision(2)}},
      {{"W/\"17\", \"x\", \"0\""}, {}, {Kind::kRevision, kUnmatchedRevision}},
  };
  for (const Case& c : kCases) {
    kv::Condition condition;
    EXPECT_EQ(take_condition(c.if_match, c.if_none_match, condition), "");
    EXPECT_EQ(condition, c.condition);
  }
}

TEST(Etag_Condition, ThatCannotBeKept_IsRefused) {
  const std::pair<std::vector<std::string_view>, std::vector<std::string_view>> kCases[] = {
      {{"*"}, {"*"}}, {{"17"}, {}},     {{"\"1\", 2"}, {}}, {{"\"1\"", "*"}, {}},
      {{""}, {}},     {{}, {"\"17\""}}, {{}, {"*", "*"}},   {{"\""}, {}},
  };
  for (const auto& [if_match, if_none_match] : kCases) {
    kv::Condition condition;
    EXPECT_NE(take_condition(if_match, if_none_match, condition), "")
        << (if_match.empty() ? "If-None-Match" : if_match.front());
  }
}

}  // namespace
}  // namespace multiraft::rest
