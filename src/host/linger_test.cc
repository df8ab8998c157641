// Writes that nobody waits for travel with the next one. Whole hosts on simulated machines.

#include "host/replica/linger.h"

#include <gtest/gtest.h>

#include "host/testing/sim_hosts.h"
#include "kv/command.h"

namespace multiraft::host::testing {
namespace {

class Lingering : public ::testing::Test {
 protected:
  static constexpr int64_t kMomentNs = Linger::kIntervalNs / 4;

  Lingering() { EXPECT_TRUE(s_.put(0, "first", "v")); }

  HostOptions options() {
    HostOptions options;
    options.may_linger = [this](GroupId, std::string_view command) {
      return !is_awaited_ && command.contains("finish");
    };
    return options;
  }
  void finish(size_t writes = Linger::kFromWrites) {
    before_ = s_.status(0).last_index;
    for (size_t i = 0; i < writes; ++i) s_.start_write(0, kv::encode_put("finish", "v"));
  }
  uint64_t proposed_after(int64_t ns) {
    s_.pass(ns);
    return s_.status(0).last_index - before_;
  }

  bool is_awaited_ = false;
  LogIndex before_;
  SimHosts s_{1, options()};
};

TEST_F(Lingering, Writes_LeaveWithTheNextOne) {
  finish();
  EXPECT_EQ(proposed_after(kMomentNs), 0U);
  s_.start_write(0, kv::encode_put("key", "v"));
  EXPECT_EQ(proposed_after(env::kMicrosecond), Linger::kFromWrites + 1);
}

TEST_F(Lingering, Writes_LeaveAlone_IfNoOtherComes) {
  for (int i = 0; i < 3; ++i) {
    finish();
    EXPECT_EQ(proposed_after(kMomentNs), 0U);
    EXPECT_EQ(proposed_after(2 * Linger::kIntervalNs), Linger::kFromWrites);
    s_.pass(SimHosts::kHeartbeatNs);
  }
}

TEST_F(Lingering, WriteOfAQuietNode_LeavesAtOnce) {
  finish(1);
  EXPECT_EQ(proposed_after(env::kMicrosecond), 1U);
}

TEST_F(Lingering, ReadAtAnyMember_EndsTheWait_AlsoIfItCameFirst) {
  for (size_t node = 0; node < SimHosts::kNodes; ++node) {
    finish();
    EXPECT_EQ(proposed_after(env::kMicrosecond), 0U);
    s_.start_read(node, "first");
    EXPECT_EQ(proposed_after(3 * kMomentNs), Linger::kFromWrites) << node;
    EXPECT_EQ(s_.get(node, "first"), "v");
    finish();
    EXPECT_EQ(proposed_after(env::kMicrosecond), Linger::kFromWrites) << node;
    s_.pass(SimHosts::kHeartbeatNs);
  }
}

TEST_F(Lingering, RequestThatBeginsToWait_EndsTheWait) {
  finish();
  EXPECT_EQ(proposed_after(kMomentNs), 0U);
  is_awaited_ = true;
  s_.host(0).executor(0).post([this] { s_.host(0).resume_writes(SimHosts::kGroup); });
  EXPECT_EQ(proposed_after(env::kMicrosecond), Linger::kFromWrites);
}

}  // namespace
}  // namespace multiraft::host::testing
