#include "backup/cut_renewer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

#include "env/posix/posix_env.h"

namespace multiraft::backup {
namespace {

using ::testing::HasSubstr;

/// Each call blocks until the test responds to it.
class ScriptedNode final : public client::Client {
 public:
  Result<client::Response> call(client::Request request, client::BodySink) override {
    const MutexLock lock(mutex_);
    target_ = std::move(request.target);
    changed_.notify_all();
    while (!response_ && !is_closed_) changed_.wait(mutex_);
    return std::exchange(response_, std::nullopt).value_or(client::Response());
  }
  std::string next_target() {
    const MutexLock lock(mutex_);
    while (target_.empty()) changed_.wait(mutex_);
    return std::exchange(target_, "");
  }
  void respond(int status, const std::string& code = "") {
    const MutexLock lock(mutex_);
    response_ = client::Response{
        status, {{"Content-Type", "application/problem+json"}}, "{\"code\":\"" + code + "\"}", ""};
    changed_.notify_all();
  }
  void close() {
    const MutexLock lock(mutex_);
    is_closed_ = true;
    changed_.notify_all();
  }

 private:
  Mutex mutex_;
  Condition changed_;
  std::string target_ MR_GUARDED_BY(mutex_);
  std::optional<client::Response> response_ MR_GUARDED_BY(mutex_);
  bool is_closed_ MR_GUARDED_BY(mutex_) = false;
};

class CutRenewerTest : public ::testing::Test {
 protected:
  static constexpr const char* kOnNode1 = "/v1/groups/12/backup/renew?view=b&forward=1";
  static constexpr const char* kOnNode2 = "/v1/groups/13/backup/renew?view=c&forward=1";

  void TearDown() override { node_.close(); }
  void expect(const std::string& target, int status, const std::string& code = "") {
    EXPECT_EQ(node_.next_target(), target);
    node_.respond(status, code);
  }

  const std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  const std::vector<KeptRange> ranges_ = {{GroupId(11), NodeId(1), "view=a"},
                                          {GroupId(12), NodeId(1), "view=b"},
                                          {GroupId(13), NodeId(2), "view=c"}};
  ScriptedNode node_;
  CutRenewer renewer_{node_, *env_, ranges_, env::kMillisecond};
};

TEST_F(CutRenewerTest, WhileOneRangeIsRead_EveryNodeIsRenewed) {
  ASSERT_TRUE(renewer_.begin_reading(0).is_ok());
  for (int round = 0; round < 3; ++round) {
    expect(kOnNode1, 204);
    expect(kOnNode2, 204);
  }
}

TEST_F(CutRenewerTest, StateThatWasReadMeanwhile_IsNoLoss_AndEndsItsRenewals) {
  EXPECT_EQ(node_.next_target(), kOnNode1);
  ASSERT_TRUE(renewer_.begin_reading(1).is_ok());
  node_.respond(409, "conflict");
  expect(kOnNode2, 204);
  expect(kOnNode2, 204);
  EXPECT_TRUE(renewer_.begin_reading(2).is_ok());
}

TEST_F(CutRenewerTest, LostState_IsReportedBeforeItsTurn) {
  expect(kOnNode1, 204);
  expect(kOnNode2, 409, "conflict");
  EXPECT_EQ(node_.next_target(), kOnNode1);
  EXPECT_THAT(renewer_.begin_reading(0).message(), HasSubstr("node 2"));
}

TEST_F(CutRenewerTest, OlderNode_IsLeftAlone) {
  expect(kOnNode1, 404, "no_such_path");
  expect(kOnNode2, 204);
  expect(kOnNode2, 204);
  EXPECT_TRUE(renewer_.begin_reading(0).is_ok());
}

TEST_F(CutRenewerTest, UnreachableNode_IsTriedInBothWays_AndDoesNotHoldUpTheOthers) {
  expect(kOnNode1, 503, "unavailable");
  expect(kOnNode2, 204);
  expect("/v1/groups/12/backup/renew?view=b", 421, "wrong_node");
  expect(kOnNode2, 204);
  expect(kOnNode1, 204);
  EXPECT_TRUE(renewer_.begin_reading(0).is_ok());
}

}  // namespace
}  // namespace multiraft::backup
