#include "registry/precondition.h"

#include <gtest/gtest.h>

#include <string>

#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

constexpr RegistryCode kUnmet = RegistryCode::kPreconditionFailed;
const Precondition kIfAbsent{Precondition::Kind::kAbsent};
const auth::Grant kMonitors{auth::Role::kMonitor, auth::Scope::kCluster};
const auth::Grant kOperates{auth::Role::kOperator, auth::Scope::kCluster};

Precondition if_match(uint64_t etag) { return {Precondition::Kind::kMatches, {etag}}; }

auth::Grant writes_group(uint64_t group) {
  return {auth::Role::kWriter, auth::Scope::kGroup, GroupId(group)};
}

class Preconditions : public ::testing::Test {
 protected:
  Preconditions() { apply_(testing::bootstrap()); }

  const auth::User& ann() const { return *apply_.view().users()->find("ann"); }
  Precondition same_group(uint64_t id) const { return if_match(*etag_of(apply_.group(id))); }

  testing::Applied apply_;
};

TEST_F(Preconditions, User_ChangesOnlyFromTheStateThatWasRead) {
  ASSERT_TRUE(apply_(PutUser{"ann", {kOperates}, kIfAbsent}).changed);
  const Precondition read = if_match(etag_of(ann()));
  ASSERT_TRUE(apply_(PutUser{"ann", {}, read}).changed);
  EXPECT_EQ(apply_(PutUser{"ann", {kOperates, kMonitors}, read}).code, kUnmet);
  EXPECT_EQ(apply_(PutUser{"ann", {kMonitors}, kIfAbsent}).code, kUnmet);
  EXPECT_EQ(apply_(DeleteUser{"ann", read}).code, kUnmet);
  EXPECT_TRUE(ann().grants.empty());
}

TEST_F(Preconditions, RemovedUser_DoesNotMatch_NorDoesItsNamesake) {
  apply_(PutUser{"ann", {kOperates}});
  apply_(AddToken{"ann", {auth::hash_of("first")}});
  const Precondition read = if_match(etag_of(ann()));
  ASSERT_TRUE(apply_(DeleteUser{"ann", read}).changed);
  EXPECT_EQ(apply_(PutUser{"ann", {kOperates}, read}).code, kUnmet);
  EXPECT_EQ(apply_(PutUser{"ann", {}, {Precondition::Kind::kExists}}).code, kUnmet);
  apply_(PutUser{"ann", {kOperates}});
  apply_(AddToken{"ann", {auth::hash_of("second")}});
  EXPECT_EQ(apply_(PutUser{"ann", {kMonitors}, read}).code, kUnmet);
  EXPECT_EQ(apply_(PutUser{"ann", {kOperates}, kIfAbsent}).code, kUnmet) << "it has a token";
}

TEST_F(Preconditions, Retry_IsNoConflict) {
  const auto twice = [this](const RegistryCommand& command) {
    EXPECT_TRUE(apply_(command).changed);
    const RegistryOutcome retry = apply_(command);
    EXPECT_FALSE(retry.changed);
    return retry.code;
  };
  EXPECT_EQ(twice(PutUser{"ann", {}, kIfAbsent}), RegistryCode::kOk);
  EXPECT_EQ(twice(PutUser{"ann", {kMonitors}, if_match(etag_of(ann()))}), RegistryCode::kOk);
  EXPECT_EQ(twice(DeleteUser{"ann", if_match(etag_of(ann()))}), RegistryCode::kNotFound);
  placement::Rule rule = placement::default_rule();
  const Precondition built_in = if_match(etag_of(rule));
  rule.voters = 5;
  EXPECT_EQ(apply_(PutRule{rule, kIfAbsent}).code, kUnmet);
  EXPECT_EQ(twice(PutRule{rule, built_in}), RegistryCode::kOk);
  EXPECT_EQ(apply_(DeleteRule{rule.id, built_in}).code, kUnmet);
  EXPECT_EQ(twice(DeleteRule{rule.id, if_match(etag_of(rule))}), RegistryCode::kOk);
  apply_(CreateGroups{{{GroupId(7), {{NodeId(1), Place::kVoter}}, StoreRecord{{2379}}}}});
  const Precondition created = same_group(7);
  EXPECT_EQ(twice(ChangeStore{GroupId(7), {.quota_bytes = 5}, created}), RegistryCode::kOk);
  EXPECT_EQ(apply_(ChangeStore{GroupId(7), {.quota_bytes = 6}, created}).code, kUnmet);
  EXPECT_EQ(twice(DeleteGroup{GroupId(7), 0, same_group(7)}), RegistryCode::kOk);
}

TEST_F(Preconditions, LaterGroup_HasNeitherTheETagNorTheGrantsOfItsPredecessor) {
  EXPECT_EQ(apply_(PutUser{"ann", {writes_group(7)}}).code, RegistryCode::kConflict);
  apply_(testing::create(7, {1}));
  apply_(PutUser{"ann", {writes_group(7), writes_group(1)}});
  const Precondition first = same_group(7);
  apply_(DeleteGroup{GroupId(7)});
  apply_(ReplicasDestroyed{apply_.view().remaining()});
  ASSERT_TRUE(apply_(testing::create(7, {1})).changed);
  EXPECT_EQ(apply_(DeleteGroup{GroupId(7), 0, first}).code, kUnmet);
  EXPECT_EQ(ann().grants, std::vector{writes_group(1)});
}

TEST_F(Preconditions, NewClusterOfOneSurvivor_HasNoGrantsForTheLostGroups) {
  apply_(testing::create(7, {1}));
  apply_(PutUser{"ann", {writes_group(7), writes_group(1)}});
  RegistryWriter writer(apply_.registry.share());
  std::string state;
  for (std::string piece; writer.next(4096, piece), !piece.empty();) state += piece;
  testing::Applied next;
  const ReplicaId replica = restored_replica(apply_.view(), NodeId(1));
  const RestoreRegistry restore{NodeId(1),      testing::uuid_of(1),
                                replica,        state,
                                ClusterId(123), {{GroupId(1), apply_.replica(1, 1)}}};
  ASSERT_TRUE(next(restore).changed);
  EXPECT_EQ(next.view().users()->find("ann")->grants, std::vector{writes_group(1)});
}

TEST(PreconditionsBeforeVersion7, AreRefused_AndGrantsOutliveTheirGroupUntilTheUpgrade) {
  testing::Applied apply;
  apply(testing::bootstrap(1, 1, {1, 6}));
  EXPECT_EQ(apply(PutUser{"ann", {}, kIfAbsent}).code, RegistryCode::kConflict);
  ASSERT_TRUE(apply(PutUser{"ann", {writes_group(1), writes_group(7), kMonitors}}).changed);
  ASSERT_TRUE(apply(DeleteGroup{GroupId(1)}).changed);
  EXPECT_EQ(apply.view().users()->find("ann")->grants.size(), 3u);
  apply(UpdateNode{NodeId(1), testing::uuid_of(1), "a:1", "a:2", {1, 7}});
  ASSERT_TRUE(apply(RaiseClusterVersion{7}).changed);
  EXPECT_EQ(apply.view().users()->find("ann")->grants, std::vector{kMonitors});
}

TEST(PreconditionFormat, HasTheDocumentedBytes) {
  const auto fields_of = [](const RegistryCommand& command) {
    const SharedBytes bytes = encode_command(command);
    EXPECT_EQ(*decode_command(bytes.view()), command);
    return auth::to_hex(bytes.view().substr(2));
  };
  EXPECT_EQ(fields_of(DeleteUser{"u", if_match(5)}),
            "0100000075"
            "03010000000500000000000000");
  EXPECT_EQ(fields_of(ChangeStore{GroupId(7), {}, kIfAbsent}),
            "0700000000000000"
            "0000000000000000"
            "0100000000");
}

TEST(PreconditionFormat, ETags_NeverChange) {
  EXPECT_EQ(auth::id_text(etag_of(auth::User{"u", {kMonitors}})), "71eab958db44ec55");
  placement::Rule rule;
  rule.id = "r";
  EXPECT_EQ(auth::id_text(etag_of(rule)), "a56391485518d91d");
  GroupRecord group;
  group.id = GroupId(7);
  group.founders = {ReplicaId(9)};
  EXPECT_EQ(auth::id_text(*etag_of(group)), "5556283bb3b3c09f");
  group.store = StoreRecord{{2379}};
  EXPECT_EQ(auth::id_text(*etag_of(group)), "1b4419014bf8963c");
}

}  // namespace
}  // namespace multiraft::registry
