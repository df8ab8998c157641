#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "client/core/lock.h"
#include "client/core/resume_point.h"

namespace multiraft::client_core {
namespace {

using Kind = LockReply::Kind;

/// Returns the steps that an acquisition sends if it gets these replies, and its result.
std::string steps_for(uint32_t ttl_seconds, const std::vector<LockReply>& replies) {
  std::string steps;
  size_t count = 0;
  const LockReply last = acquire_lock("us", ttl_seconds, [&](const LockStep& step) {
    steps += (step.is_claim ? "claim " : "renew ") + std::to_string(step.ttl_seconds.value_or(0));
    steps += ", ";
    return replies.at(count++);
  });
  return steps + (last.kind == Kind::kOurs ? "ours" : last.kind == Kind::kFailed ? "failed" : "no");
}

TEST(Lock, Claim_HasAShortTimeToLive_WhichARenewalExtends) {
  EXPECT_EQ(steps_for(15, {{Kind::kOurs}}), "claim 15, ours");
  EXPECT_EQ(steps_for(16, {{Kind::kOurs}, {Kind::kOurs}}), "claim 15, renew 16, ours");
  EXPECT_EQ(steps_for(16, {{Kind::kOurs}, {Kind::kNotOurs}}), "claim 15, renew 16, no");
  EXPECT_EQ(steps_for(16, {{Kind::kOurs}, {Kind::kFailed}}), "claim 15, renew 16, failed");
}

TEST(Lock, ClaimThatFails_IsTheLastStep) {
  EXPECT_EQ(steps_for(60, {{Kind::kNotOurs, "them"}}), "claim 15, no");
  EXPECT_EQ(steps_for(60, {{Kind::kFailed, {}, true}}), "claim 15, failed");
}

TEST(Lock, KeyOfAnEarlierClaim_IsRenewed) {
  EXPECT_EQ(steps_for(5, {{Kind::kNotOurs, "us"}, {Kind::kOurs}}), "claim 5, renew 5, ours");
}

TEST(Lock, StoredResponse_DecidesNothing) {
  EXPECT_EQ(steps_for(5, {{Kind::kOurs, {}, true}, {Kind::kNotOurs}}), "claim 5, renew 5, no");
  EXPECT_EQ(steps_for(5, {{Kind::kNotOurs, "them", true}, {Kind::kOurs}}),
            "claim 5, claim 5, ours");
}

TEST(Lock, HolderText_IsJson) {
  EXPECT_EQ(lock_holder_text("a\"\\\n\xc3\xa4", "host", 7, "1-2"),
            "{\"value\":\"a\\\"\\\\\\u000a\xc3\xa4\",\"host\":\"host\",\"pid\":7,\"id\":\"1-2\"}");
}

TEST(ResumePoint, StreamThatBreaksAnywhere_DeliversEachChangeOnce) {
  // A digit is a position, and is also the index at which a stream from there begins.
  const std::string events = "ab3c56de9";
  for (size_t cut = 0; cut <= events.size(); ++cut) {
    ResumePoint<char, size_t> point;
    std::string delivered;
    for (const size_t end : {cut, events.size()}) {
      for (size_t i = point.position(); i < end; ++i) {
        if (events[i] >= 'a') {
          ASSERT_TRUE(point.hold(events[i], 0));
          continue;
        }
        for (const char change : point.advance(i + 1)) delivered += change;
      }
      point.rewind();
    }
    EXPECT_EQ(delivered, "abcde") << cut;
  }
}

TEST(ResumePoint, Limit_CountsOnlyTheChangesSinceThePosition) {
  ResumePoint<char, int> point;
  EXPECT_TRUE(point.hold('a', kHeldBytesMax - 1));
  EXPECT_EQ(point.advance(1).size(), 1U);
  EXPECT_TRUE(point.hold('b', kHeldBytesMax - 1));
  EXPECT_FALSE(point.hold('c', 0));
  point.rewind();
  EXPECT_TRUE(point.hold('b', 1));
}

}  // namespace
}  // namespace multiraft::client_core
