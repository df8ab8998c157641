#include "server/descriptor_plan.h"

#include <gtest/gtest.h>

#include "base/limits.h"

namespace multiraft::server {
namespace {

uint64_t planned(const DescriptorPlan& plan) {
  return static_cast<uint64_t>(plan.engine_files_max) + plan.raft_connections_max +
         plan.http_connections_max + plan.http_probes_max + plan.forward_connections_max;
}

TEST(DescriptorPlan, ForwardedRequests_HaveAShare) {
  EXPECT_EQ(plan_for_descriptors(65'536, 2).forward_connections_max, 128u);
  EXPECT_GT(plan_for_descriptors(1'024, 2).forward_connections_max, 16u);
  EXPECT_EQ(plan_for_descriptors(32, 64).forward_connections_max, 1u);
}

TEST(DescriptorPlan, AnyUsableLimit_LeavesDescriptorsForTheLog) {
  for (const uint64_t limit : {256u, 300u, 512u, 1'024u, 4'096u, 65'536u, 1'048'576u}) {
    for (const uint32_t workers : {1u, 2u, 8u}) {
      const DescriptorPlan plan = plan_for_descriptors(limit, workers);
      EXPECT_LE(planned(plan) + 32 + 12 * workers, limit) << limit << ", " << workers;
    }
  }
}

TEST(DescriptorPlan, StoresOfEtcd_TakeTheirPartFromTheClients) {
  for (const uint64_t limit : {512u, 1'024u, 65'536u, 1'048'576u}) {
    const DescriptorPlan plan = plan_for_descriptors(limit, 2, 0, /*serves_etcd=*/true);
    EXPECT_GE(plan.etcd_descriptors_max, limit / 8);
    EXPECT_LE(planned(plan) + plan.etcd_descriptors_max + 32 + 12 * 2, limit);
  }
}

TEST(DescriptorPlan, AmpleLimit_AllowsTheMostConnections) {
  const DescriptorPlan plan = plan_for_descriptors(1'048'576, 16);
  EXPECT_EQ(plan.http_connections_max, limits::kHttpConnectionsMax);
  EXPECT_EQ(plan.http_probes_max, 256u);
}

TEST(DescriptorPlan, EngineFiles_GrowWithTheMemory_AndLeaveTheClientsTheirs) {
  constexpr uint64_t kGiB = 1'024 * limits::kMiB;
  EXPECT_EQ(plan_for_descriptors(524'288, 2, 0, false, kGiB / 2).engine_files_max, 4'096);
  EXPECT_EQ(plan_for_descriptors(524'288, 2, 0, false, 8 * kGiB).engine_files_max, 65'536);
  const DescriptorPlan plan = plan_for_descriptors(65'536, 16, 0, true, 64 * kGiB);
  EXPECT_GT(plan.engine_files_max, 16'000);
  EXPECT_EQ(plan.http_connections_max, limits::kHttpConnectionsMax);
  EXPECT_LE(planned(plan) + plan.etcd_descriptors_max, 65'536u);
}

TEST(DescriptorPlan, UsualLimit_ServesSomeHundredClients) {
  EXPECT_GT(plan_for_descriptors(1'024, 2).http_connections_max, 300u);
}

TEST(DescriptorPlan, AbsurdLimit_StillAllowsAFew) {
  const DescriptorPlan plan = plan_for_descriptors(32, 64);
  EXPECT_GE(plan.http_connections_max, 16u);
  EXPECT_GE(plan.http_probes_max, 8u);
}

TEST(DescriptorPlan, EngineFiles_AsTheOperatorWants_AreTakenFromTheClients_UpToHalfOfTheLimit) {
  EXPECT_EQ(plan_for_descriptors(8'192, 2, 3'000).engine_files_max, 3'000);
  EXPECT_LT(plan_for_descriptors(8'192, 2, 3'000).http_connections_max,
            plan_for_descriptors(8'192, 2).http_connections_max);
  EXPECT_LE(plan_for_descriptors(8'192, 2, 100'000).engine_files_max, 4'096);
}

}  // namespace
}  // namespace multiraft::server
