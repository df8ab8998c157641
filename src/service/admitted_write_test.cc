#include "service/admitted_write.h"

#include <gtest/gtest.h>

#include <string>

#include "admission/testing/callers.h"
#include "host/testing/sim_hosts.h"
#include "kv/command.h"
#include "kv/pins/pin_command.h"

namespace multiraft::service {
namespace {

using host::testing::SimHosts;

class AdmittedWriteTest : public ::testing::Test {
 protected:
  /// Deletes the span through a follower until the window is full, and returns how often that was.
  size_t fill_window(std::string_view start, std::string_view end, size_t count_max = SIZE_MAX) {
    size_t admitted = 0;
    size_t applied = 0;
    for (; admitted < count_max && !windows_.is_full(account_, SimHosts::kGroup); ++admitted) {
      write_admitted(follower_, windows_, follower_.executor(0), account_, SimHosts::kGroup,
                     kv::encode_delete_range(start, end),
                     [&applied](const host::WriteResult& result) {
                       EXPECT_TRUE(result.status) << result.status.message();
                       ++applied;
                     });
    }
    EXPECT_TRUE(hosts_.until([&] { return applied == admitted; }));
    return admitted;
  }

  SimHosts hosts_{1};
  host::NodeHost& follower_ = hosts_.host(1);
  admission::WriteWindows windows_{follower_.executor(0), hosts_.machine(1).clock(), limits::kMiB};
  const admission::Account account_ = admission::testing::new_account();
};

TEST_F(AdmittedWriteTest, DeletionsOfSmallPrefixes_GetMoreRoom_UntilALargeOneIsMeasured) {
  for (int i = 0; i < 999; ++i) {
    hosts_.start_write(0, kv::encode_put("large/" + std::to_string(i), "v"));
  }
  ASSERT_TRUE(hosts_.put(0, "large/last", "v"));
  EXPECT_EQ(fill_window("small/", "small0"), 8U);
  fill_window("small/", "small0");
  EXPECT_GE(fill_window("small/", "small0"), 60U);
  fill_window("large/", "large0", 1);
  EXPECT_LE(fill_window("small/", "small0"), 3U);
}

TEST_F(AdmittedWriteTest, PinCommands_AreControlCommands) {
  const SharedBytes pin = kv::encode_pin_command({.pin = {.id = 1}});
  EXPECT_TRUE(measure_command(SimHosts::kGroup, pin).is_control);
  EXPECT_FALSE(measure_command(SimHosts::kGroup, kv::encode_put("k", "v")).is_control);
}

}  // namespace
}  // namespace multiraft::service
