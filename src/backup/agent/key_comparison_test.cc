#include "backup/agent/key_comparison.h"

#include <gtest/gtest.h>

#include <optional>

namespace multiraft::agent {
namespace {

constexpr uint64_t kPointMs = 1'000'000;
constexpr uint64_t kPresentMs = 2'000'000;
constexpr uint64_t kPassedMs = 1'500'000;
constexpr uint64_t kComingMs = 3'000'000;
constexpr std::nullopt_t kNoKey = std::nullopt;
constexpr const char* kAda = R"({"value":"","host":"ada","pid":7,"id":"a1"})";
constexpr const char* kBob = R"({"host": "bob", "id": "b2", "pid": 8, "value": "bob:25"})";

KeyComparison compared(std::optional<KeyState> saved, std::optional<KeyState> live,
                       std::optional<uint64_t> revived_ttl_seconds = std::nullopt) {
  return compare_key(saved, live, {kPointMs, kPresentMs, revived_ttl_seconds});
}

Difference difference_of(std::optional<KeyState> saved, std::optional<KeyState> live) {
  return compared(saved, live).difference;
}

TEST(CompareKey, PermanentKeys_AreComparedByValue) {
  EXPECT_EQ(difference_of({{"a"}}, {{"a"}}), Difference::kEqual);
  EXPECT_EQ(difference_of({{"a"}}, {{"b"}}), Difference::kChanged);
  EXPECT_EQ(difference_of({{"a"}}, kNoKey), Difference::kMissing);
  EXPECT_EQ(difference_of(kNoKey, {{"b"}}), Difference::kExtra);
}

TEST(CompareKey, TimeToLiveThatWasAddedShortenedOrRemoved_IsUndone) {
  EXPECT_EQ(difference_of({{"a"}}, {{"a", kComingMs}}), Difference::kChanged);
  EXPECT_EQ(difference_of({{"a", kComingMs}}, {{"a", kPresentMs + 1}}), Difference::kChanged);
  EXPECT_EQ(difference_of({{"a", kComingMs}}, {{"a"}}), Difference::kChanged);
  EXPECT_EQ(difference_of(kNoKey, {{"b", kComingMs}}), Difference::kExtra);
  EXPECT_EQ(compared({{"a", kComingMs}}, kNoKey).expires_ms, kComingMs);
}

TEST(CompareKey, RenewedSession_IsLeftAlone) {
  for (const uint64_t saved_ms : {kPointMs, kPassedMs, kPresentMs + 1}) {
    EXPECT_EQ(difference_of({{"a", saved_ms}}, {{"a", kComingMs}}), Difference::kEqual);
    EXPECT_EQ(compared({{"a", saved_ms}}, {{"a", kComingMs}}, 0).difference, Difference::kEqual);
  }
  EXPECT_EQ(difference_of({{"a", kPassedMs}}, {{"b", kComingMs}}), Difference::kExpired);
}

TEST(CompareKey, HeldLock_IsLeftAlone_WhoeverHeldItThen) {
  for (const std::optional<KeyState>& saved : std::initializer_list<std::optional<KeyState>>{
           kNoKey, {{"data"}}, {{kAda, kPassedMs}}, {{kAda, kComingMs}}, {{kBob, kPassedMs}}}) {
    EXPECT_EQ(difference_of(saved, {{kBob, kComingMs}}), Difference::kLock);
    EXPECT_EQ(compared(saved, {{kBob, kComingMs}}, 0).difference, Difference::kLock);
  }
}

TEST(CompareKey, ReleasedLock_NeverComesBack) {
  EXPECT_EQ(difference_of({{kAda, kComingMs}}, kNoKey), Difference::kLock);
  EXPECT_EQ(compared({{kAda, kPassedMs}}, kNoKey, 0).difference, Difference::kLock);
}

TEST(CompareKey, DataThatResemblesALock_IsRestored) {
  EXPECT_EQ(difference_of({{kAda}}, kNoKey), Difference::kMissing);
  for (const char* value : {R"({"host":"h","pid":7,"id":1})", R"({"pid")",
                            R"({"value":"","host":"h","pid":7,"id":1,"load":2})"}) {
    EXPECT_EQ(difference_of({{value, kComingMs}}, kNoKey), Difference::kMissing) << value;
  }
}

// Dragonfly's issue 3858 asks for this.
TEST(CompareKey, KeyThatHasExpiredSinceThePoint_ComesBackOnRequest) {
  EXPECT_EQ(difference_of({{"a", kPassedMs}}, kNoKey), Difference::kExpired);
  for (const uint64_t ttl_seconds : {0u, 60u}) {
    const KeyComparison revived = compared({{"a", kPassedMs}}, kNoKey, ttl_seconds);
    EXPECT_EQ(revived.difference, Difference::kMissing);
    EXPECT_EQ(revived.expires_ms, ttl_seconds == 0 ? 0 : kPresentMs + 60'000);
  }
  EXPECT_EQ(compared({{"a", kPassedMs}}, {{"b"}}, 0).difference, Difference::kChanged);
  EXPECT_EQ(compared({{"a", kPassedMs}}, {{"a"}}, 0).difference, Difference::kEqual);
  EXPECT_EQ(compared({{"a", kPointMs}}, kNoKey, 0).difference, Difference::kAbsent);
}

TEST(CompareKey, ExpiredKeyThatTheClusterHasNotRemovedYet_CountsAsMissing) {
  EXPECT_EQ(compared({{"a", kPassedMs}}, {{"a", kPassedMs}}, 0).difference, Difference::kMissing);
  EXPECT_EQ(difference_of({{"a", kPassedMs}}, {{"a", kPassedMs}}), Difference::kExpired);
  EXPECT_EQ(difference_of(kNoKey, {{"a", kPassedMs}}), Difference::kAbsent);
}

// As in Redis's pull request 7472.
TEST(CompareKey, ExpiredKeyThatAMistakeHasMadePermanent_IsDeleted) {
  EXPECT_EQ(difference_of({{"a", kPassedMs}}, {{"wrong"}}), Difference::kExtra);
  EXPECT_EQ(difference_of({{"a", kPassedMs}}, {{"a"}}), Difference::kExtra);
  EXPECT_EQ(compared({{"a", kPassedMs}}, {{"a"}}, 60).expires_ms, kPresentMs + 60'000);
}

// In Kvrocks's pull request 1705, a key that expired in that very millisecond became permanent.
TEST(CompareKey, KeyThatIsAboutToExpire_NeverBecomesPermanent) {
  EXPECT_EQ(difference_of({{"a", kPresentMs}}, kNoKey), Difference::kExpired);
  EXPECT_EQ(compared({{"a", kPresentMs + 1}}, kNoKey).expires_ms, kPresentMs + 1);
}

}  // namespace
}  // namespace multiraft::agent
