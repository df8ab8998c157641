#include "backup/restore_permissions.h"

#include <gtest/gtest.h>

namespace multiraft::backup {
namespace {

Status unrelated() { return {StatusCode::kConflict, "add --other-cluster"}; }

// As in pingcap/tidb#35744, a full restore must not land in a cluster that is in use.
TEST(RestorePermissions, EachFlag_GrantsOnlyItsOwn_AndTheRefusalNamesAllThatAreMissing) {
  const RestoreTarget production{"group 7 has keys", "group 7 has keys", unrelated(), {.users = 2}};
  for (int flags = 0; flags < 8; ++flags) {
    const RestorePermissions given{(flags & 1) != 0, (flags & 2) != 0, (flags & 4) != 0};
    const Status checked = check_permissions(production, given);
    const auto names = [&](const char* flag) {
      return checked.message().find(flag) != std::string::npos;
    };
    EXPECT_EQ(checked.is_ok(), flags == 7);
    EXPECT_NE(names("--merge"), given.merges);
    EXPECT_NE(names("--other-cluster"), given.uses_other_cluster);
    EXPECT_NE(names("--add-users"), given.adds_users);
  }
}

TEST(RestorePermissions, NewCluster_NeedsOnlyAChoiceForSavedCredentials) {
  EXPECT_TRUE(check_permissions({.relation = unrelated()}, {}).is_ok());
  for (const SavedCredentials saved :
       {SavedCredentials{.users = 2}, SavedCredentials{.stores = 1}}) {
    const RestoreTarget target{.relation = unrelated(), .credentials = saved};
    EXPECT_EQ(check_permissions(target, {}).code(), StatusCode::kConflict);
    EXPECT_TRUE(check_permissions(target, {.adds_users = true}).is_ok());
    EXPECT_TRUE(check_permissions(target, {.omits_users = true}).is_ok());
  }
}

// pingcap/tidb#51009 is the opposite fault: other keys must not stop the restore of a part.
TEST(RestorePermissions, EmptyPartOfAClusterInUse_NeedsOnlyARelatedBackup) {
  EXPECT_TRUE(check_permissions({.use = "group 7 has keys"}, {}).is_ok());
  EXPECT_FALSE(check_permissions({.use = "group 7 has keys", .relation = unrelated()}, {}).is_ok());
}

}  // namespace
}  // namespace multiraft::backup
