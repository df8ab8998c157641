#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "placement/testing/small_cluster.h"

namespace multiraft::placement {
namespace {

using ::testing::IsEmpty;
using ::testing::SizeIs;

/// Thirty ranges of 64 MiB on three nodes, and an empty fourth node.
SmallCluster unbalanced(const Options& options) {
  SmallCluster cluster(options);
  for (uint64_t node = 1; node <= 4; ++node) cluster.add_node(node);
  for (uint64_t range = 0; range < 30; ++range) cluster.add_range(range, {1, 2, 3});
  return cluster;
}

TEST(PlannerOptions, EssentialsOnly_EmptiesLeavingNodesButDoesNotBalance) {
  SmallCluster cluster = unbalanced({.essentials_only = true});
  EXPECT_THAT(cluster.settle(), IsEmpty());
  cluster.change_node(3, [](Node& node) { node.leaving = true; });
  EXPECT_THAT(cluster.settle(), SizeIs(30));
  EXPECT_EQ(cluster.replicas_on(3), 0);
}

TEST(PlannerOptions, IncomingRate_SpacesMoves) {
  SmallCluster cluster = unbalanced({.incoming_bytes_per_s = 8 * kMiB});
  for (int second = 0; second < 30; ++second) {
    for (const Action& action : cluster.plan()) cluster.finish(action);
  }
  EXPECT_EQ(cluster.replicas_on(4), 4);
}

TEST(PlannerOptions, OnlyNodeForAMissingReplicaIsOnProbation_GetsIt) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  cluster.add_range(0, {1, 2});
  cluster.silence(3);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.change_node(3, [](Node& node) { node.silent_since_ms = 0; });
  EXPECT_THAT(cluster.plan(), SizeIs(1));
}

}  // namespace
}  // namespace multiraft::placement
