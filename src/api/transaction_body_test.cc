#include "api/transaction_body.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace multiraft::api {
namespace {

using testing::HasSubstr;

TEST(TransactionBody, HasComparesAndTwoBranches) {
  TransactionBody body;
  EXPECT_EQ(parse_transaction_body(
                R"({"compare":[{"key":"a","exists":true},{"key":"b","exists":false},
                               {"key":"c","value":"x"},{"key_base64":"/w","etag":"7"},
                               {"key":"d","value_base64":"/w=="},{"key":"e","etag":"\"8\""}],
                    "then":[{"put":{"key":"a","value":"1","ttl":60}},{"delete":{"key":"b"}}],
                    "else":[{"get":{"key":"a"}}]})",
                body),
            "");
  using Kind = kv::Compare::Kind;
  const std::vector<kv::Compare> compares = {
      {Kind::kExists, "a"},
      {Kind::kAbsent, "b"},
      {Kind::kValue, "c", {}, "x"},
      {Kind::kRevision, "\xff", kv::Revision(7)},
      {Kind::kValue, "d", {}, "\xff"},
      {Kind::kRevision, "e", kv::Revision(8)},
  };
  EXPECT_EQ(body.transaction.compares, compares);
  EXPECT_EQ(body.transaction.then,
            (std::vector<kv::Operation>{{kv::Operation::Kind::kPut, "a", "1", 60},
                                        {kv::Operation::Kind::kDelete, "b"}}));
  EXPECT_EQ(body.transaction.otherwise,
            (std::vector<kv::Operation>{{kv::Operation::Kind::kGet, "a"}}));
}

TEST(TransactionBody, ReusedMemory_HasNothingOfTheFormer) {
  TransactionBody body;
  EXPECT_EQ(parse_transaction_body(R"({"then":[{"get":{"key":"a"}}]})", body), "");
  EXPECT_EQ(parse_transaction_body("{}", body), "");
  EXPECT_TRUE(body.transaction.then.empty());
}

TEST(TransactionBody, Mistakes_AreNamed) {
  struct Case {
    const char* text;
    const char* wrong;
  };
  constexpr Case kCases[] = {
      {"", "JSON"},
      {"[]", "not a JSON object"},
      {R"({"compares":[]})", "compares"},
      {R"({"then":{}})", "not a list"},
      {R"({"then":[1]})", "then[0]"},
      {R"({"then":[{}]})", "one of"},
      {R"({"then":[{"get":{"key":"a"},"put":{"key":"a","value":""}}]})", "one of"},
      {R"({"then":[{"get":{"key":"a"}},{"got":{"key":"a"}}]})", "then[1]"},
      {R"({"then":[{"put":{"key":"a"}}]})", "no \"value\""},
      {R"({"then":[{"put":{"value":"a"}}]})", "no \"key\""},
      {R"({"then":[{"put":{"key":"","value":"a"}}]})", "empty key"},
      {R"({"then":[{"put":{"key":"a","value":1}}]})", "not a string"},
      {R"({"then":[{"put":{"key":"a","value":"","ttl":0}}]})", "ttl"},
      {R"({"then":[{"put":{"key":"a","value":"","ttl":"5"}}]})", "ttl"},
      {R"({"then":[{"put":{"key":"a","key_base64":"YQ","value":""}}]})", "twice"},
      {R"({"then":[{"put":{"key_base64":"!","value":""}}]})", "base64"},
      {R"({"then":[{"get":{"key":"a","value":"b"}}]})", "unknown field"},
      {R"({"then":[],"then":[]})", "appears twice"},
      {R"({"then":[{"put":{"key":"a","key":"b","value":""}}]})", "appears twice"},
      {R"({"compare":[{"key":"a"}]})", "one of"},
      {R"({"compare":[{"key":"a","exists":true,"value":"x"}]})", "one of"},
      {R"({"compare":[{"key":"a","exists":1}]})", "neither true nor false"},
      {R"({"compare":[{"key":"a","exists":"true"}]})", "neither true nor false"},
      {R"({"compare":[{"key":"a","etag":7}]})", "etag"},
      {R"({"compare":[{"key":"a","etag":"x"}]})", "etag"},
      {R"({"compare":[{"exists":true}]})", "no \"key\""},
  };
  for (const Case& c : kCases) {
    TransactionBody body;
    EXPECT_THAT(parse_transaction_body(c.text, body), HasSubstr(c.wrong)) << c.text;
  }
}

TEST(BatchBody_UnknownFieldAfterTheOperations, BlamesTheBody) {
  TransactionBody body;
  EXPECT_EQ(parse_batch_body(R"({"ops":[{"get":{"key":"a"}}],"else":[]})", body),
            R"(the body has the unknown field "else": send {"ops":[...]})");
}

}  // namespace
}  // namespace multiraft::api
