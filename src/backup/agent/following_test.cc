// Which location an agent accepts, and how often it uploads a base.

#include <gmock/gmock.h>

#include "backup/agent/base_pacing.h"
#include "backup/agent/identification.h"
#include "backup/agent/test_location.h"

namespace multiraft::agent {
namespace {

class Identify : public testing::Test {
 protected:
  Result<Identification> at(const std::string& place) {
    return identify(location.storage, place, ClusterId(5), records);
  }

  TestLocation location;
  std::vector<Record> records = {{.name = "backup-1", .location = "here", .location_id = "id"}};
};

TEST_F(Identify, AnEmptyLocation_IsRefusedOnlyWhereABackupIsExpected) {
  EXPECT_THAT(at("here").status().message(), testing::HasSubstr("backup forget backup-1"));
  EXPECT_EQ(at("there")->identity.name, guess_name(records, "there"));
  // A cluster below version 6 knows no id.
  records[0].location_id.clear();
  EXPECT_EQ(at("here")->identity.name, "backup-1");
  records[0].period.newest_ms = 1;
  EXPECT_EQ(at("here").status().code(), StatusCode::kConflict);
}

TEST_F(Identify, TheNameOfALocationThatHasMoved_IsNotGivenAgain) {
  records[0].name = guess_name({}, "there");
  EXPECT_NE(guess_name(records, "there"), records[0].name);
}

TEST_F(Identify, OnlyTheRecordedIdIsAccepted_AtAnyAddress) {
  location.storage.put(kIdentityFile, encode(Identity{ClusterId(5), "backup-1", "id"}));
  EXPECT_TRUE(at("there")->is_stored);
  for (const Identity& other :
       {Identity{ClusterId(5), "backup-1", "other"}, Identity{ClusterId(5), "backup-1", ""},
        Identity{ClusterId(5), "backup-2", "id"}, Identity{ClusterId(6), "backup-1", "id"}}) {
    location.storage.put(kIdentityFile, encode(other));
    EXPECT_EQ(at("here").status().code(), StatusCode::kConflict);
  }
}

TEST_F(Identify, ALocationOf0_4_0_KeepsItsName) {
  location.storage.put(kIdentityFile, encode(Identity{ClusterId(5), "backup-old"}));
  EXPECT_EQ(at("there")->identity.name, "backup-old");
  EXPECT_FALSE(at("there")->is_stored);
}

TEST_F(Identify, ALostIdentity_IsRebuiltFromSegments_ButNotFromStrayChangeFiles) {
  const Point start = location.add_base(100);
  location.add_changes(start, 110);
  EXPECT_EQ(at("here")->identity, (Identity{ClusterId(5), "backup-1", "id"}));
  location.storage.erase(start.path());
  EXPECT_EQ(at("here").status().code(), StatusCode::kConflict);
}

constexpr int64_t kPacingDayNs = 86'400 * env::kSecond;

/// The attempts in one day, if each takes ten minutes.
int attempts_per_day(BasePacing& pacing, BasePacing::Outcome outcome) {
  int attempts = 0;
  for (env::MonotonicTime now; now.ns < kPacingDayNs; now = now + env::kSecond) {
    if (!pacing.allows(BasePacing::Reason::kRepair, now)) continue;
    const env::MonotonicTime began = std::exchange(now, now + 600 * env::kSecond);
    pacing.note(BasePacing::Reason::kRepair, outcome, began, now);
    ++attempts;
  }
  return attempts;
}

TEST(BasePacing, ALastingRefusal_CostsFewUploads_ButARequestIsServed) {
  BasePacing pacing(kPacingDayNs);
  EXPECT_LE(attempts_per_day(pacing, BasePacing::Outcome::kFailed), 8);
  EXPECT_FALSE(pacing.allows(BasePacing::Reason::kSchedule, {kPacingDayNs}));
  EXPECT_TRUE(pacing.allows(BasePacing::Reason::kRequest, {kPacingDayNs}));
}

TEST(BasePacing, AnOutageOfTheCluster_IsRetriedSoon) {
  BasePacing pacing(kPacingDayNs);
  EXPECT_GT(attempts_per_day(pacing, BasePacing::Outcome::kFailedBeforeRanges), 70);
}

TEST(BasePacing, TheFirstRepairIsImmediate_AndRepeatedOnesWait) {
  BasePacing pacing(kPacingDayNs);
  const auto repair = [&] {
    return pacing.note(BasePacing::Reason::kRepair, BasePacing::Outcome::kSaved, {}, {});
  };
  EXPECT_EQ(repair(), 0);
  repair();
  const int64_t pause_ns = repair();
  EXPECT_GT(pause_ns, 0);
  EXPECT_GT(repair(), pause_ns);
}

}  // namespace
}  // namespace multiraft::agent
