#include "host/replica/lag_gauge.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

constexpr int64_t kMemoryNs = 50;

TEST(LagGauge, IndexThatIsNeverApplied_CountsFromItsFirstAnnouncement) {
  LagGauge gauge;
  gauge.announced({100}, LogIndex(10), LogIndex(5));
  gauge.announced({200}, LogIndex(20), LogIndex(5));
  EXPECT_EQ(gauge.lag_ns({900}, kMemoryNs), 800);
}

TEST(LagGauge, FollowerThatIsAlwaysBehind_NeverSeemsCurrent) {
  LagGauge gauge;
  gauge.announced({100}, LogIndex(10), LogIndex(5));
  ASSERT_TRUE(gauge.is_reached_at(LogIndex(10)));
  gauge.reached({900});
  EXPECT_EQ(gauge.lag_ns({910}, kMemoryNs), 800);
  gauge.announced({920}, LogIndex(90), LogIndex(10));
  EXPECT_EQ(gauge.lag_ns({1'000}, kMemoryNs), 800);
}

TEST(LagGauge, FollowerThatHasCaughtUp_IsCurrent_AlsoIfItsGroupHibernates) {
  LagGauge gauge;
  gauge.announced({100}, LogIndex(10), LogIndex(5));
  gauge.reached({900});
  EXPECT_EQ(gauge.lag_ns({900 + kMemoryNs}, kMemoryNs), 0);
  gauge.announced({910}, LogIndex(10), LogIndex(10));
  EXPECT_EQ(gauge.lag_ns({910}, kMemoryNs), 0);
}

}  // namespace
}  // namespace multiraft::host
