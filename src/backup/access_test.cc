#include "backup/access.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "auth/authorizer.h"

namespace multiraft::backup {
namespace {

using auth::Role;
using auth::Scope;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Grants = std::vector<auth::Grant>;

auth::Token token_for(std::string_view secret, uint64_t expires_ms = 0) {
  return {auth::hash_of(secret), 1, expires_ms};
}
uint64_t id_for(std::string_view secret) { return auth::id_of(auth::hash_of(secret)); }
auth::Grant sharded(Role role, std::string prefix) {
  return {role, Scope::kSharded, {}, std::move(prefix)};
}
Grants grants_left(Grants saved, Grants newer) {
  return without_withdrawn({{{"ann", std::move(saved)}}}, {{{"ann", std::move(newer)}}})
      .users.at(0)
      .grants;
}
std::string pem_of(const std::string& body) {
  return "-----BEGIN CERTIFICATE-----\n" + body + "\n-----END CERTIFICATE-----\n";
}

// As in hashicorp/vault#28378, where a spent token reappears with a snapshot.
TEST(WithdrawnAccess, RevokedTokensAndDeletedUsers_StayAway_AndNewOnesAreNotAdded) {
  const Access saved{
      {{"ann", {{Role::kMonitor}}, {token_for("kept"), token_for("leaked"), token_for("old", 5)}},
       {"bob"}}};
  const Access newer{{{"ann", {{Role::kMonitor}}, {token_for("kept"), token_for("new")}}, {"eve"}}};
  const Access kept = without_withdrawn(saved, newer);
  EXPECT_THAT(kept.users, ElementsAre(auth::User{"ann", {{Role::kMonitor}}, {token_for("kept")}}));
  EXPECT_THAT(
      list_withdrawn(saved, kept, /*now_ms=*/9),
      ElementsAre("the token " + auth::id_text(id_for("leaked")) + " of ann", "the user bob"));
  EXPECT_EQ(without_withdrawn(saved, saved), saved);
  EXPECT_THAT(list_withdrawn(saved, saved, 0), IsEmpty());
}

TEST(WithdrawnAccess, NarrowedGrant_KeepsWhatBothAllow) {
  EXPECT_THAT(grants_left({sharded(Role::kWriter, "orders/")}, {{Role::kReader, Scope::kAll}}),
              ElementsAre(sharded(Role::kReader, "orders/")));
  EXPECT_THAT(grants_left({{Role::kAdmin}}, {sharded(Role::kWriter, "a")}),
              ElementsAre(sharded(Role::kWriter, "a")));
  EXPECT_THAT(grants_left({sharded(Role::kWriter, "a")}, {sharded(Role::kWriter, "b")}), IsEmpty());
}

TEST(WithdrawnAccess, AnyTwoGrants_LeaveExactlyWhatBothAllow) {
  Grants all = {{Role::kMonitor}, {Role::kOperator}, {Role::kAdmin}, {Role::kBackup}};
  for (const Role role : {Role::kReader, Role::kWriter}) {
    for (const char* prefix : {"", "a", "ab", "b"}) {
      all.push_back(sharded(role, prefix));
      all.push_back({role, Scope::kAll, {}, prefix});
      all.push_back({role, Scope::kGroup, GroupId(7), prefix});
    }
  }
  for (const auth::Grant& saved : all) {
    for (const auth::Grant& newer : all) {
      const Grants left = grants_left({saved}, {newer});
      for (const auth::Grant& probe : all) {
        ASSERT_EQ(auth::includes(left, Grants{probe}),
                  auth::includes(Grants{saved}, Grants{probe}) &&
                      auth::includes(Grants{newer}, Grants{probe}));
      }
    }
  }
}

TEST(WithdrawnAccess, RevocationsOfBothStates_Apply_AndTheNewerOnesWinAtTheLimit) {
  const Access saved{.revoked = {{"reinstated"}, {"both"}}};
  const Access kept = without_withdrawn(saved, {.revoked = {{"both"}}, .pending = {{"node"}}});
  EXPECT_EQ(kept, (Access{.revoked = {{"both"}, {"reinstated"}}, .pending = {{"node"}}}));
  EXPECT_THAT(list_withdrawn(saved, kept, 0), ElementsAre("the certificate node"));

  Access full;
  for (size_t i = 0; i < registry::KeyTable::kRevocationsMax; ++i) {
    full.revoked.push_back({std::to_string(i)});
  }
  EXPECT_EQ(without_withdrawn(saved, full), full);
}

TEST(WithdrawnAccess, Store_TrustsOnlyTheCasThatItStillTrusts) {
  const GroupId store(7);
  const Access saved{.client_cas = {{store, pem_of("AA") + pem_of("BB")}}};
  const auto left = [&](std::string newer) {
    return without_withdrawn(saved, {.client_cas = {{store, std::move(newer)}}});
  };
  EXPECT_EQ(left(pem_of("CC") + pem_of("B\r\nB")).client_cas.at(store), pem_of("BB"));
  EXPECT_EQ(left(pem_of("BB") + pem_of("AA")), saved);
  EXPECT_EQ(without_withdrawn(saved, {}), saved);
  EXPECT_THAT(list_withdrawn(saved, left(""), 0), ElementsAre("a client CA of store 7"));
}

class UserPlanTest : public ::testing::Test {
 protected:
  const auth::User saved_{"ann", {sharded(Role::kWriter, "")}, {token_for("a"), token_for("b")}};
  const auth::User narrowed_{"ann", {sharded(Role::kReader, "")}, {token_for("b")}};
  const PresentUser half_restored_{saved_.grants, {id_for("a")}};
};

TEST_F(UserPlanTest, MissingUser_IsCreated_UnlessItWasWithdrawnThereOrHere) {
  EXPECT_EQ(plan_user(saved_, &narrowed_, nullptr, UserProgress::kNotReached),
            (UserChange{.grants = narrowed_.grants, .added_tokens = narrowed_.tokens}));
  EXPECT_EQ(plan_user(saved_, nullptr, nullptr, UserProgress::kNotReached), UserChange());
  EXPECT_EQ(plan_user(saved_, &saved_, nullptr, UserProgress::kDone), UserChange());
}

// As in hashicorp/waypoint#3383, where a restore locks out the owner of the server.
TEST_F(UserPlanTest, UserOfTheCluster_IsNeverReplacedOrDeleted) {
  const PresentUser own{saved_.grants, {id_for("own")}};
  const PresentUser without_tokens{saved_.grants};
  EXPECT_EQ(plan_user(saved_, &saved_, &own, UserProgress::kNotReached),
            (UserChange{.is_foreign = true, .added_tokens = saved_.tokens}));
  for (const auth::User* kept : {&narrowed_, static_cast<const auth::User*>(nullptr)}) {
    EXPECT_EQ(plan_user(saved_, kept, &own, UserProgress::kMaybeBegun),
              (UserChange{.is_foreign = true}));
    EXPECT_EQ(plan_user(saved_, kept, &without_tokens, UserProgress::kNotReached),
              (UserChange{.is_foreign = true}));
  }
}

TEST_F(UserPlanTest, ResumedRun_CompletesAUser_ButReturnsNoTokenThatWasRevokedHere) {
  EXPECT_EQ(plan_user(saved_, &saved_, &half_restored_, UserProgress::kMaybeBegun),
            (UserChange{.added_tokens = {token_for("b")}}));
  EXPECT_EQ(plan_user(saved_, &saved_, &half_restored_, UserProgress::kDone), UserChange());
}

TEST_F(UserPlanTest, ResumedRun_TakesBackWhatWasWithdrawnSinceTheFirst) {
  EXPECT_EQ(plan_user(saved_, &narrowed_, &half_restored_, UserProgress::kDone),
            (UserChange{.grants = narrowed_.grants, .revoked_tokens = {id_for("a")}}));
  EXPECT_EQ(plan_user(saved_, nullptr, &half_restored_, UserProgress::kDone),
            (UserChange{.deletes = true}));
}

}  // namespace
}  // namespace multiraft::backup
