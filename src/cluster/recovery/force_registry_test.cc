// A node that is started with -force_new_registry, until group 0 is created again.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "cluster/testing/fake_cluster.h"
#include "cluster/testing/fake_host.h"

namespace multiraft::cluster {
namespace {

using testing::FakeCluster;
using testing::FakeNode;
using ::testing::HasSubstr;
using testing::StartOptions;

/// Three nodes. Node 3 is started again with the flag.
class ForceRegistryTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (uint64_t id = 1; id <= 3; ++id) {
      ASSERT_TRUE(cluster_.start(id, StartOptions{id == 1 ? 0u : 1u}));
      ASSERT_TRUE(cluster_.run_until([&] { return cluster_.voters(1).size() == id; }));
    }
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.voters(0).size() == 3; }));
    cluster_.run_for(env::kSecond);
    cluster_.kill(3);
    node_.forces_registry = true;
  }
  bool said(const std::string& text) const {
    return std::any_of(node_.lines.begin(), node_.lines.end(), [&](const std::string& line) {
      return line.find(text) != std::string::npos;
    });
  }

  FakeCluster cluster_;
  FakeNode& node_ = cluster_.node(3);
};

TEST_F(ForceRegistryTest, MajorityIsThere_IsRefused_AndTheNodeWasNeverReady) {
  ASSERT_TRUE(cluster_.start(3));
  ASSERT_TRUE(cluster_.run_until([&] { return node_.force_refused.has_value(); }));
  EXPECT_THAT(node_.force_refused->message(), HasSubstr("start without the flag"));
  EXPECT_FALSE(cluster_.ready(3));
}

TEST_F(ForceRegistryTest, SnapshotIsBeingInstalled_IsRefused_AndNothingIsGivenUp) {
  cluster_.kill(1);
  cluster_.kill(2);
  node_.is_installing = true;
  ASSERT_TRUE(cluster_.start(3));
  cluster_.run_until([&] { return node_.force_refused || said("creating group 0 again"); });
  ASSERT_FALSE(said("creating group 0 again"));
  ASSERT_TRUE(node_.force_refused.has_value());
  EXPECT_THAT(node_.force_refused->message(), HasSubstr("installing a snapshot"));
}

TEST_F(ForceRegistryTest, PlanThatFindsNoRoom_IsWrittenOnceThereIs) {
  cluster_.kill(1);
  cluster_.kill(2);
  ASSERT_TRUE(cluster_.start(3));
  node_.env->disk().set_space_limit(0);
  ASSERT_TRUE(cluster_.run_until([&] { return said("cannot be created again yet"); }));
  EXPECT_FALSE(node_.fatal.has_value()) << node_.fatal->message();
  node_.env->disk().set_space_limit(std::nullopt);
  EXPECT_TRUE(
      cluster_.run_until([&] { return said("creating group 0 again, on this node alone"); }));
}

TEST_F(ForceRegistryTest, Stop_WhileThePlanIsWritten_WaitsForIt) {
  cluster_.kill(1);
  cluster_.kill(2);
  ASSERT_TRUE(cluster_.start(3));
  node_.env->set_paused("new-registry", true);
  cluster_.run_for(10 * env::kSecond);
  ASSERT_FALSE(node_.force_refused.has_value()) << node_.force_refused->message();
  ASSERT_FALSE(said("creating group 0 again, on this node alone")) << "the plan is written already";
  cluster_.stop(3);
  const auto planned = node_.env->file_system().exists("state/new_registry");
  ASSERT_TRUE(planned.is_ok());
  EXPECT_TRUE(*planned) << "the next start goes on with it";
}

}  // namespace
}  // namespace multiraft::cluster
