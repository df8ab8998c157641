#include "server/flag_units.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace multiraft::server {
namespace {

TEST(FlagUnits, Memory_IsComparedWithTheMachine) {
  EXPECT_THAT(check_memory_flags(4 << 20, 0, 8'192).message(),
              testing::HasSubstr("has only 8192 MiB; the unit is MiB, so if you mean 4194304 KiB"));
  EXPECT_TRUE(check_memory_flags(4 << 20, 0, 4 << 20));
  EXPECT_THAT(check_memory_flags(0, 262'144, 8'192).message(),
              testing::HasSubstr("262144 KiB, write 256"));
}

TEST(FlagUnits, SettingsThatWork_StayValid) {
  EXPECT_TRUE(check_memory_flags(0, 0, 256));
  EXPECT_TRUE(check_memory_flags(16'384, 0, 4'096));
  EXPECT_TRUE(check_memory_flags(512, 512, 4'096));
  for (const uint64_t mib : {0U, 128U, 1U << 20, 99'999'999U, UINT32_MAX}) {
    EXPECT_TRUE(check_limit_flag("range_max_mb", mib)) << mib;
  }
  for (const char* value : {"512", " 512", "+512", "0x200"}) {
    EXPECT_EQ(*in_unit_of_flag("memory_mb", value), value);
  }
  EXPECT_EQ(*in_unit_of_flag("state_dir", "1d"), "1d");
}

}  // namespace
}  // namespace multiraft::server
