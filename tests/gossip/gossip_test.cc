// The behaviour of clusters of Swim state machines, in simulated time. gossip_bench measures many
// sizes and networks (docs/internals/gossip.md).

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "world.h"

namespace multiraft::nodes::gossip {
namespace {

constexpr int64_t kLong = 60 * env::kSecond;

TEST(Gossip, DeadNode_IsSuspectedAndThenDead_Everywhere) {
  for (const size_t nodes : {3U, 5U, 100U}) {
    World world({.nodes = nodes, .seed = nodes});
    world.run_for(5 * env::kSecond);
    EXPECT_TRUE(world.all_see(0, MemberState::kLive));
    world.kill(0);
    const env::MonotonicTime killed = world.now();
    ASSERT_TRUE(world.run_until([&] { return world.all_see(0, MemberState::kDead); }, kLong));
    const int64_t limit_ns = (nodes <= 5 ? 13 : 30) * env::kSecond;
    EXPECT_LE(world.now() - killed, limit_ns) << nodes;
    for (size_t i = 2; i < nodes; ++i) EXPECT_TRUE(world.all_see(i, MemberState::kLive)) << i;
    world.restart(0);
    EXPECT_TRUE(world.run_until([&] { return world.views_agree(); }, kLong));
    EXPECT_TRUE(world.all_see(0, MemberState::kLive));
  }
}

TEST(Gossip, NodeThatLeaves_IsGoneAtOnce_WithoutASuspicion) {
  World world({.nodes = 10});
  world.run_for(5 * env::kSecond);
  world.with(3, [&](Swim& swim) { swim.leave(world.now()); });
  world.kill(3);
  EXPECT_TRUE(world.run_until([&] { return world.all_see(3, MemberState::kLeft); }, env::kSecond));
}

TEST(Gossip, FailedExchange_IsFollowedByAnotherSoon) {
  LeaderTable leaders;
  const SwimOptions options;
  env::MonotonicTime now{1};
  Swim swim(options, NodeId(1), 1, {}, leaders, 1, now);
  for (const uint64_t id : {2U, 3U}) swim.introduce(now, NodeId(id), {id, "node:1", ""});
  const auto next_exchange = [&] {
    const env::MonotonicTime asked = now;
    do {
      now = std::max(swim.next_tick(), now + 1);
      swim.tick(now);
    } while (!swim.take_exchange() && now - asked < kLong);
    return now - asked;
  };
  next_exchange();
  swim.exchange_failed(now);
  EXPECT_LE(next_exchange(), 2 * options.probe_interval_ns);
}

TEST(Gossip, SmallCluster_NewsReachTheOnlyNeighbourInOnePeriod) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    World world({.nodes = 5, .seed = seed});
    world.run_for(5 * env::kSecond);
    for (const size_t node : {0U, 1U}) world.set_part(node, 1);
    world.with(0, [&](Swim& swim) {
      swim.announce(world.now(), {GroupId(9), 1, Term(5), NodeId(1)});
    });
    world.run_for(SwimOptions().gossip_interval_ns + 10 * env::kMillisecond);
    EXPECT_EQ(world.leaders(1).digest(), world.leaders(0).digest()) << seed;
  }
}

TEST(Gossip, Loss_KillsNobody) {
  World world({.nodes = 50, .loss = 0.2});
  size_t deaths = 0;
  world.on_state = [&](size_t, size_t, MemberState state) {
    deaths += state == MemberState::kDead;
  };
  world.run_for(120 * env::kSecond);
  EXPECT_EQ(deaths, 0U);
}

// Traps 45 and 48: after a partition each side considers the other one dead. Only the nodes
// themselves can find out that it has ended.
TEST(Gossip, Partition_Heals_AndAllViewsAgree) {
  for (const size_t nodes : {5U, 60U}) {
    World world({.nodes = nodes});
    world.run_for(5 * env::kSecond);
    for (size_t i = 0; i < nodes / 2; ++i) world.set_part(i, 1);
    const auto buried = [&] {
      return world.state(0, nodes - 1) == MemberState::kDead &&
             world.state(nodes - 1, 0) == MemberState::kDead;
    };
    ASSERT_TRUE(world.run_until(buried, kLong));
    // Longer than dead nodes still receive gossip.
    world.run_for(60 * env::kSecond);
    world.with(0, [&](Swim& swim) {
      swim.announce(world.now(), {GroupId(9), 1, Term(5), NodeId(1)});
    });
    for (size_t i = 0; i < nodes; ++i) world.set_part(i, 0);
    EXPECT_TRUE(world.run_until([&] { return world.views_agree(); }, 10 * env::kSecond));
    for (size_t i = 0; i < nodes; ++i) EXPECT_TRUE(world.all_see(i, MemberState::kLive)) << i;
  }
}

TEST(Gossip, PausedNode_ObjectsWhenItWakes) {
  World world({.nodes = 5});
  world.run_for(5 * env::kSecond);
  world.pause(2);
  EXPECT_TRUE(world.run_until([&] { return world.all_see(2, MemberState::kSuspect); }, kLong));
  world.resume(2);
  EXPECT_TRUE(
      world.run_until([&] { return world.all_see(2, MemberState::kLive); }, 2 * env::kSecond));
  EXPECT_GT(world.swim(2).stats().refutations, 0U);
}

/// Five nodes that are a second apart, and know that.
World distant_world(const SwimOptions& swim = {}) {
  constexpr int64_t kDelayNs = 500 * env::kMillisecond;
  World world({.nodes = 5, .swim = swim, .delay_min_ns = kDelayNs, .delay_max_ns = kDelayNs});
  for (size_t i = 0; i < world.size(); ++i) world.swim(i).set_round_trip(2 * kDelayNs);
  return world;
}

TEST(Gossip, DistantNodes_AnswerTheirProbesInTime_AndADeadOneIsStillFound) {
  World world = distant_world();
  world.run_for(kLong);
  for (size_t i = 0; i < world.size(); ++i) {
    const SwimStats stats = world.swim(i).stats();
    EXPECT_EQ(stats.probes_failed, 0U) << i;
    EXPECT_GE(stats.acks + 2, stats.probes) << i;
  }
  world.kill(0);
  EXPECT_TRUE(world.run_until([&] { return world.all_see(0, MemberState::kDead); }, kLong));
}

TEST(Gossip, DistantNode_HasTheTimeToRefuteASuspicion) {
  World world = distant_world(
      {.suspicion_min_ns = 400 * env::kMillisecond, .suspicion_max_ns = 800 * env::kMillisecond});
  size_t deaths = 0;
  world.on_state = [&](size_t, size_t, MemberState state) {
    deaths += state == MemberState::kDead;
  };
  world.run_for(10 * env::kSecond);
  world.pause(2);
  ASSERT_TRUE(world.run_until([&] { return world.state(0, 2) == MemberState::kSuspect; }, kLong));
  world.resume(2);
  world.run_for(kLong);
  EXPECT_GT(world.swim(2).stats().refutations, 0U);
  EXPECT_EQ(deaths, 0U);
}

// The purpose of Lifeguard: a node that receives everything late would consider others dead.
TEST(Gossip, SlowNodes_HoldNobodyForDead_SinceTheyKnowThatTheyAreSlow) {
  const auto deaths = [](const SwimOptions& swim) {
    constexpr size_t kSlow = 3;
    World world({.nodes = 30, .swim = swim});
    world.run_for(20 * env::kSecond);
    size_t healthy = 0;
    world.on_state = [&](size_t, size_t node, MemberState state) {
      healthy += node >= kSlow && state == MemberState::kDead;
    };
    for (size_t i = 0; i < kSlow; ++i) world.set_lag(i, 7 * env::kSecond);
    world.run_for(120 * env::kSecond);
    return healthy;
  };
  EXPECT_GT(deaths(plain_swim()), 20U) << "so that there is something to prevent";
  EXPECT_EQ(deaths(SwimOptions()), 0U);
}

TEST(Gossip, RemovedNode_StaysRemoved_UnlessItReturnsWithAnotherHome) {
  World world({.nodes = 5});
  world.run_for(5 * env::kSecond);
  world.with(0, [&](Swim& swim) { swim.expel(world.now(), NodeId(3)); });
  const auto removed = [&] { return world.all_see(2, MemberState::kRemoved); };
  ASSERT_TRUE(world.run_until(removed, 2 * env::kSecond));
  // The node is still running and says so, but nobody listens.
  world.run_for(40 * env::kSecond);
  EXPECT_TRUE(removed());
  world.with(2, [&](Swim& swim) {
    MemberRecord record = swim.self().record;
    record.home = 77;
    swim.set_record(world.now(), record);
  });
  EXPECT_TRUE(world.run_until([&] { return world.all_see(2, MemberState::kLive); }, kLong));
}

TEST(Gossip, RemovedNode_IsForgottenOnceItIsGone_AndOthersDoNotBringItBack) {
  constexpr int64_t kForgetNs = 100 * env::kSecond;
  World world({.nodes = 5, .swim = {.forget_after_ns = kForgetNs}});
  const auto forgotten = [&](size_t node) {
    return world.swim(node).forget_former_members(world.now());
  };
  world.run_for(5 * env::kSecond);
  world.with(0, [&](Swim& swim) { swim.expel(world.now(), NodeId(3)); });
  world.kill(3);
  world.run_for(2 * kForgetNs);
  EXPECT_TRUE(forgotten(0).empty()) << "node 3 still runs, and the dead node 4 is still listed";

  world.kill(2);
  world.run_for(2 * kForgetNs);
  EXPECT_EQ(forgotten(0), std::vector{NodeId(3)});
  EXPECT_TRUE(forgotten(1).empty()) << "its registry still lists node 3";
  world.run_for(2 * kForgetNs);
  EXPECT_EQ(world.swim(0).member(NodeId(3)), nullptr);
  world.kill(4);
  EXPECT_TRUE(world.run_until([&] { return world.all_see(4, MemberState::kDead); }, kLong));
}

TEST(Gossip, LeaderHint_ReachesEverybodyWithinTwoSeconds) {
  for (const double loss : {0.0, 0.1}) {
    World world({.nodes = 100, .loss = loss});
    world.run_for(5 * env::kSecond);
    world.with(0, [&](Swim& swim) {
      for (uint64_t group = 1; group <= 100; ++group) {
        swim.announce(world.now(), {GroupId(group), 1, Term(2), NodeId(1)});
      }
    });
    const auto known = [&] {
      for (size_t i = 0; i < world.size(); ++i) {
        if (world.leaders(i).size() != 100) return false;
      }
      return true;
    };
    EXPECT_TRUE(world.run_until(known, 2 * env::kSecond)) << loss;
  }
}

// A new node gets older news, which gossip no longer spreads, by an exchange.
TEST(Gossip, NewNode_LearnsAllLeaders) {
  World world({.nodes = 5});
  world.kill(4);
  world.with(0, [&](Swim& swim) {
    for (uint64_t group = 1; group <= 5'000; ++group) {
      swim.announce(world.now(), {GroupId(group), 1, Term(2), NodeId(1)});
    }
  });
  world.run_for(60 * env::kSecond);
  world.restart(4);
  EXPECT_TRUE(world.run_until([&] { return world.leaders(4).size() == 5'000; }, 3 * env::kSecond));
}

TEST(Gossip, SameSeed_SameRun) {
  const auto run = [](uint64_t seed) {
    World world({.nodes = 30, .seed = seed, .loss = 0.1});
    world.run_for(10 * env::kSecond);
    world.kill(7);
    world.run_for(30 * env::kSecond);
    return std::pair(world.digest(), world.bytes());
  };
  EXPECT_EQ(run(1), run(1));
  EXPECT_NE(run(1), run(2));
}

}  // namespace
}  // namespace multiraft::nodes::gossip
