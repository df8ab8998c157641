#include "cluster/ranges/pin_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "base/range_groups.h"
#include "base/small_limits.h"
#include "host/testing/sim_hosts.h"
#include "kv/pins/pin_command.h"

namespace multiraft::cluster {
namespace {

using host::testing::SimHosts;
using ::testing::HasSubstr;
using PinAction = kv::PinCommand::Action;

constexpr GroupId kLeft = kFirstRangeGroup;
constexpr GroupId kRight{kLeft.value + 1};

/// Two ranges on the first node, with a boundary at "m". A merged one may keep 10,000 bytes.
class PinCheckTest : public ::testing::Test {
 protected:
  PinCheckTest() {
    const ReplicaId replica = ReplicaId::make(NodeId(1), 1);
    raft::Snapshot founding{LogIndex(1), Term(1), {}};
    founding.conf_state.voters = {replica};
    hosts_.host(0).create_replica(kRight, replica, founding, context_.executor,
                                  [](const Status& status) { EXPECT_TRUE(status); });
    EXPECT_TRUE(hosts_.until([&] { return hosts_.leads(0, kRight); }));
    apply(kLeft, kv::encode_claim("", "m"));
    apply(kRight, kv::encode_claim("m", ""));
    apply(kLeft, kv::encode_pin_command({PinAction::kAdd, {.id = 1, .end = "m"}}));
    apply(kRight, kv::encode_pin_command({PinAction::kAdd, {.id = 1, .start = "m"}}));
  }

  LogIndex apply(GroupId range, SharedBytes command) {
    const SimHosts::Write write = hosts_.start_write(0, std::move(command), range);
    EXPECT_TRUE(hosts_.until([&] { return write->has_value(); }));
    const host::WriteResult result = write->value_or(host::WriteResult());
    EXPECT_TRUE(result.status) << result.status.to_string();
    EXPECT_EQ(result.result.code, 0U);
    return result.index;
  }
  /// Saves so many rows of about 1,000 bytes.
  LogIndex save(GroupId range, int rows) {
    const std::string key = range == kLeft ? "a" : "z";
    while (rows-- > 0) apply(range, kv::encode_put(key, std::string(1'000, 'v')));
    return apply(range, kv::encode_delete(key));
  }
  Status check(int64_t patience_ns = env::kSecond) {
    std::optional<Status> verdict;
    context_.post([&] {
      check_->run(context_.now() + patience_ns,
                  [&](Status status) { verdict = std::move(status); });
    });
    EXPECT_TRUE(hosts_.until([&] { return verdict.has_value(); }));
    return verdict.value_or(Status(StatusCode::kInternal, "no verdict"));
  }

  SmallLimits small_{[](std::string_view name, size_t usual, size_t) {
    return name == "rows per trim" ? 2 : usual;
  }};
  SimHosts hosts_{1, {}, kLeft};
  registry::RegistryEngine registry_;
  ControllerListener listener_;
  NodeContext context_{hosts_.host(0), hosts_.machine(0), registry_, NodeId(1), {}, {}, listener_};
  const kv::MergeStep step_{kLeft, kRight, 1, 1};
  std::shared_ptr<PinCheck> check_ = std::make_shared<PinCheck>(context_, step_, 40'000);
};

TEST_F(PinCheckTest, RowsThatAreSavedJustBeforeTheFreeze_AreCounted) {
  save(kLeft, 6);
  EXPECT_TRUE(check());
  save(kRight, 6);
  apply(kRight, kv::encode_merge_step(kv::CommandKind::kFreeze, step_));
  const Status refusal = check();
  EXPECT_EQ(refusal.code(), StatusCode::kConflict);
  EXPECT_THAT(refusal.message(), HasSubstr("-history_max_mb"));
  EXPECT_THAT(refusal.message(), HasSubstr("try again when"));
}

TEST_F(PinCheckTest, RowsThatAFeedHasReleased_DoNotCount) {
  const kv::Revision last(save(kLeft, 12).value);
  EXPECT_EQ(check().code(), StatusCode::kConflict);
  apply(kLeft,
        kv::encode_pin_command({PinAction::kAdvance, {.id = 1, .revision = last, .end = "m"}}));
  EXPECT_THAT(check(/*patience_ns=*/0).message(), HasSubstr("in time"));
  EXPECT_TRUE(check());
}

TEST_F(PinCheckTest, PinsThatTheMergeWouldDrop_ForbidIt) {
  const std::string padding(4'000, 'k');
  for (uint64_t id = 2; id < 20; ++id) {
    apply(kLeft, kv::encode_pin_command(
                     {PinAction::kAdd, {.id = id, .start = "a" + padding, .end = "b" + padding}}));
    apply(kRight,
          kv::encode_pin_command(
              {PinAction::kAdd, {.id = id + 20, .start = "x" + padding, .end = "y" + padding}}));
  }
  EXPECT_THAT(check().message(), HasSubstr("more snapshots and feeds"));
}

TEST_F(PinCheckTest, MissingReplica_IsNoPermissionAndNoRefusal) {
  check_ =
      std::make_shared<PinCheck>(context_, kv::MergeStep{kLeft, GroupId(kRight.value + 1)}, 40'000);
  EXPECT_EQ(check().code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace multiraft::cluster
