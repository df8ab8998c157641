// Workers that share a log, threads and connections. Whole hosts on simulated machines.

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "host/testing/sim_hosts.h"
#include "host/worker/worker_count.h"

namespace multiraft::host::testing {
namespace {

constexpr uint32_t kWorkers = 4;

HostOptions with_workers(uint32_t workers) {
  HostOptions options;
  options.workers = workers;
  options.hibernate = false;
  return options;
}

/// Its worker is not the carrier.
GroupId passenger_group() {
  GroupId group(1);
  while (worker_of_group(group, kWorkers) != 3) ++group.value;
  return group;
}

TEST(SharedThreads, NumberOfWorkers_CanChangeAtEveryStart) {
  SimHosts s(1, with_workers(kWorkers));
  for (const uint32_t workers : {1U, 7U, 2U}) {
    ASSERT_TRUE(s.put(0, "key", std::to_string(workers)));
    s.set_workers(workers);
    for (size_t i = 0; i < SimHosts::kNodes; ++i) s.crash(i, env::CrashMode::kKeepNone);
    for (size_t i = 0; i < SimHosts::kNodes; ++i) s.start(i);
    EXPECT_EQ(s.host(0).workers(), workers);
    EXPECT_EQ(s.get(0, "key"), std::to_string(workers));
  }
}

TEST(SharedThreads, Passenger_LearnsAtOnceThatItsForwardedWriteIsLost) {
  SimHosts s(1, with_workers(kWorkers), passenger_group());
  s.pass(SimHosts::kElectionNs);
  ASSERT_TRUE(s.put(1, "key", "first"));
  ASSERT_EQ(s.stats(1).worker_threads, 1U);
  s.machine(0).freeze(true);
  const SimHosts::Write write = s.start_write(1, kv::encode_put("key", "second"));
  s.pass(SimHosts::kHeartbeatNs);
  s.network().break_connections(SimHosts::name(1), SimHosts::name(0));
  ASSERT_TRUE(s.until([&] { return write->has_value(); }, SimHosts::kHeartbeatNs));
  EXPECT_EQ((*write)->status.code(), StatusCode::kUnknownOutcome);
  s.machine(0).freeze(false);
}

// It carries the messages of its own node, and reads those that the other nodes' carriers send.
TEST(SharedThreads, StuckCarrier_SoonHoldsUpNoOtherWorker) {
  SimHosts s(1, with_workers(kWorkers), passenger_group());
  s.pass(SimHosts::kElectionNs);
  ASSERT_TRUE(s.put(1, "key", "first"));
  s.set_paused(0, true);
  s.pass(4 * SimHosts::kHeartbeatNs);
  const SimHosts::Write write = s.start_write(1, kv::encode_put("key", "second"));
  ASSERT_TRUE(s.until([&] { return write->has_value(); }, SimHosts::kHeartbeatNs));
  EXPECT_TRUE((*write)->status);
  s.set_paused(0, false);
  EXPECT_EQ(s.stats(0).worker_threads, kWorkers);
  s.pass(3 * env::kSecond);
  EXPECT_EQ(s.stats(0).worker_threads, 1U);
}

TEST(SharedThreads, Carrier_ThatCannotBeVisitedForAMoment_StillSendsWhatItTook) {
  for (int steps = 0; steps < 40; ++steps) {
    SimHosts s(1, with_workers(kWorkers), passenger_group());
    s.pass(SimHosts::kElectionNs);
    ASSERT_TRUE(s.put(0, "key", "first"));
    const SimHosts::Write write = s.start_write(0, kv::encode_put("key", "second"));
    s.until([left = steps]() mutable { return --left < 0; });
    s.set_paused(0, true);
    s.pass(env::kMillisecond);
    s.set_paused(0, false);
    EXPECT_TRUE(s.until([&] { return write->has_value(); }, SimHosts::kHeartbeatNs / 4)) << steps;
  }
}

TEST(SharedThreads, WorkersOfAProgramsEngine_KeepTheirThreads) {
  HostOptions options = with_workers(kWorkers);
  options.moves_workers = false;
  SimHosts s(1, options);
  ASSERT_TRUE(s.put(1, "key", "value"));
  EXPECT_EQ(s.stats(0).worker_threads, kWorkers);
}

}  // namespace
}  // namespace multiraft::host::testing
