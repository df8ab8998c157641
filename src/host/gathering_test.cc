// Under load a leader sends fewer, larger appends, and nothing waits for a heartbeat because of it.

#include <gtest/gtest.h>

#include "host/testing/sim_hosts.h"
#include "kv/command.h"

namespace multiraft::host::testing {
namespace {

TEST(Gathering, WriteBehindOthers_WaitsForTheirCommit_AndSoonShowsEverywhere) {
  SimHosts s(1);
  ASSERT_TRUE(s.put(0, "first", "v"));
  for (const char* key : {"a", "b", "c"}) {
    const LogIndex before = s.status(0).last_index;
    for (int i = 0; i < 8; ++i) s.start_write(0, kv::encode_put("load", "v"));
    s.pass(env::kMicrosecond);
    const SimHosts::Write last = s.start_write(0, kv::encode_put(key, "v"));
    s.pass(env::kMicrosecond);
    EXPECT_EQ(s.status(0).last_index, before + 8);
    s.pass(5 * env::kMillisecond);
    ASSERT_TRUE(last->has_value());
    for (size_t i = 0; i < SimHosts::kNodes; ++i) EXPECT_EQ(s.get(i, key, ReadMode::kLocal), "v");
  }
}

}  // namespace
}  // namespace multiraft::host::testing
