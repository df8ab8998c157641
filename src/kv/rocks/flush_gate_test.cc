#include "kv/rocks/flush_gate.h"

#include <gtest/gtest.h>

namespace multiraft::kv {
namespace {

TEST(FlushGate, Closed_AdmitsOneProbePerInterval) {
  constexpr uint64_t kLater = FlushGate::kProbeIntervalNs;
  FlushGate gate;
  gate.close({StatusCode::kNoSpace, "full"}, gate.openings(), 0);
  EXPECT_EQ(gate.admit(kLater - 1).code(), StatusCode::kNoSpace);
  EXPECT_TRUE(gate.check(kLater).is_ok());
  EXPECT_TRUE(gate.admit(kLater).is_ok());
  EXPECT_EQ(gate.admit(kLater).code(), StatusCode::kNoSpace);
  gate.open();
  EXPECT_TRUE(gate.admit(kLater).is_ok());
}

TEST(FlushGate, ErrorFromBeforeTheRecovery_IsIgnored) {
  FlushGate gate;
  const uint64_t before = gate.openings();
  gate.open();
  gate.close({StatusCode::kNoSpace, "full"}, before, 0);
  EXPECT_TRUE(gate.admit(0).is_ok());
}

}  // namespace
}  // namespace multiraft::kv
