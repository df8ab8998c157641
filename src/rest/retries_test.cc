// What makes the retry of a write safe: its stamp, and the headers that carry the stamp's time.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/range_groups.h"
#include "kv/command.h"
#include "rest/testing/fake_service.h"

namespace multiraft::rest {
namespace {

using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

/// The keyspace and group 5 are on `there_`.
class RetriesTest : public ::testing::Test {
 protected:
  struct Write {
    const char* method;
    const char* target;
    const char* body;
  };
  static constexpr const char* kTransaction = R"({"then":[{"put":{"key":"k","value":"v"}}]})";
  /// Every route that remembers idempotency keys.
  static constexpr Write kWrites[] = {
      {"PUT", "/v1/kv/k", "v"},
      {"DELETE", "/v1/kv/k", ""},
      {"DELETE", "/v1/kv?prefix=k", ""},
      {"POST", "/v1/txn", kTransaction},
      {"PUT", "/v1/groups/5/kv/k?forward=1", "v"},
      {"DELETE", "/v1/groups/5/kv/k?forward=1", ""},
      {"DELETE", "/v1/groups/5/kv?prefix=k&forward=1", ""},
      {"POST", "/v1/groups/5/txn?forward=1", kTransaction},
      {"PUT", "/5?forward=1", R"({"Key":"k","Value":"v"})"},
      {"POST", "/5?forward=1", R"({"Key":"k","Value":"v"})"},
      {"DELETE", "/5/k?forward=1", ""},
  };

  RetriesTest() {
    there_.cluster.add_range(kFirstRangeGroup.value, "", "");
    there_.cluster.add_group(5);
    for (const uint64_t group : {kFirstRangeGroup.value, uint64_t{5}}) {
      here_.cluster.add_elsewhere(group, {here_.link(2, there_)});
    }
    for (TestServer* each : {&here_, &there_}) {
      each->cluster.set_ranges({{kFirstRangeGroup, 1, "", ""}});
    }
  }
  Answer send(const Write& write, const std::string& headers) {
    return here_.request(write.method, write.target, write.body, headers);
  }
  std::string new_key() { return "Idempotency-Key: " + std::to_string(++keys_) + "\r\n"; }
  std::string new_key_with(const std::string& time) {
    return new_key() + "Idempotency-Time: " + time + "\r\n";
  }
  std::string time() { return here_.request("GET", "/livez").header("multiraft-time"); }

  TestServer there_;
  TestServer here_;
  int keys_ = 0;
};

TEST_F(RetriesTest, Time_ComesWithLivez_AndWithTheResponseToAnIdempotencyKey) {
  const auto is_time = testing::MatchesRegex("[1-9][0-9]{12}");
  EXPECT_THAT(time(), is_time);
  EXPECT_THAT(here_.request("GET", "/livez", "", new_key()).header("multiraft-time"), is_time);
  for (const Write& write : kWrites) {
    EXPECT_THAT(send(write, new_key()).header("multiraft-time"), is_time) << write.target;
    EXPECT_EQ(send(write, "").header("multiraft-time"), "(absent)") << write.target;
  }
}

TEST_F(RetriesTest, TimeOfTheClient_IsTheStampOfEveryAttempt) {
  const std::string first_attempt = time();
  for (const Write& write : kWrites) {
    const std::string headers = new_key_with(first_attempt);
    const Answer first = send(write, headers);
    EXPECT_EQ(first.status / 100, 2) << write.target << first.body;
    EXPECT_EQ(first.header("idempotency-replayed"), "(absent)") << write.target;
    const Answer retry = send(write, headers + "Idempotency-Retry: true\r\n");
    EXPECT_EQ(retry.status, first.status) << write.target << retry.body;
    EXPECT_EQ(retry.header("idempotency-replayed"), "true") << write.target;
  }
  EXPECT_EQ(there_.cluster.stamps_ms().size(), 2 * std::size(kWrites));
  EXPECT_THAT(there_.cluster.stamps_ms(), Each(std::stoull(first_attempt)));
}

TEST_F(RetriesTest, WriteToAGroupOfThisNode_IsStampedOnlyWithAnIdempotencyKey) {
  const std::string first_attempt = time();
  for (const std::string& headers : {std::string(), new_key(), new_key_with(first_attempt)}) {
    EXPECT_EQ(here_.request("PUT", "/v1/groups/1/kv/k", "v", headers).status, 204);
  }
  const uint64_t time_ms = std::stoull(first_attempt);
  EXPECT_THAT(here_.cluster.stamps_ms(), ElementsAre(0u, testing::Gt(0u), time_ms));
}

TEST_F(RetriesTest, WriteWhoseResponseIsLost_IsResentOnlyWithAnIdempotencyKey) {
  for (const Write& write : kWrites) {
    const size_t before = here_.links.requests();
    here_.links.lose_responses(1);
    EXPECT_EQ(send(write, "").status, 504) << write.target;
    EXPECT_EQ(here_.links.requests(), before + 1) << write.target;
    here_.links.lose_responses(1);
    const Answer resent = send(write, new_key());
    EXPECT_EQ(resent.status / 100, 2) << write.target << resent.body;
    EXPECT_EQ(resent.header("idempotency-replayed"), "true") << write.target;
  }
}

TEST_F(RetriesTest, RetryThatTheGroupHasForgotten_HasAnUnknownOutcome) {
  there_.cluster.set_result_code(static_cast<uint64_t>(kv::ResultCode::kForgotten));
  for (const Write& write : kWrites) {
    EXPECT_THAT(send(write, new_key_with(time())).body,
                HasSubstr(R"("code":"idempotency_key_expired","outcome":"unknown")"))
        << write.target;
  }
}

TEST_F(RetriesTest, Refusal_SaysNotApplied_OnlyForAFirstAttempt) {
  there_.cluster.fail_with(service::Error{StatusCode::kOverloaded, "too many writes"});
  for (const Write& write : kWrites) {
    const std::string headers = new_key_with(time());
    EXPECT_THAT(send(write, headers).body, HasSubstr(R"("outcome":"not_applied")")) << write.target;
    EXPECT_THAT(send(write, headers + "Idempotency-Retry: true\r\n").body,
                HasSubstr(R"("outcome":"unknown")"))
        << write.target;
  }
}

TEST_F(RetriesTest, MalformedHeaders_AreRefused) {
  for (const std::string& headers :
       {"Idempotency-Time: " + time() + "\r\n", new_key() + "Idempotency-Retry: true\r\n",
        new_key_with("soon"), new_key_with("1800000000"), new_key_with("1800000000000000"),
        new_key_with(time()) + "Idempotency-Retry: yes\r\n"}) {
    EXPECT_EQ(send(kWrites[0], headers).status, 400) << headers;
  }
  EXPECT_THAT(there_.cluster.calls(), IsEmpty());
}

}  // namespace
}  // namespace multiraft::rest
