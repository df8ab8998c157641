#include "server/cpu_meter.h"

#include <gtest/gtest.h>

namespace multiraft::server {
namespace {

using env::kSecond;

TEST(CpuMeter, Percent_IsOfAllProcessorsSinceTheLastWindow) {
  CpuMeter meter({{10 * kSecond}, 50 * kSecond, 4});
  EXPECT_EQ(meter.percent({{12 * kSecond}, 52 * kSecond, 4}), 25);
  EXPECT_EQ(meter.percent({{12 * kSecond}, 52 * kSecond, 4}), 25) << "no time has passed";
  EXPECT_EQ(meter.percent({{14 * kSecond}, 58 * kSecond, 4}), 75);
  EXPECT_EQ(meter.percent({{16 * kSecond}, 64 * kSecond, 1}), 100) << "it has lost processors";
}

}  // namespace
}  // namespace multiraft::server
