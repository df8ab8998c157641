#include "service/authorization.h"

#include <gtest/gtest.h>

#include "admission/testing/callers.h"
#include "auth/user_table.h"

namespace multiraft::service {
namespace {

TEST(Authorization, DefaultCaller_MayDoNothing) {
  const Caller caller{admission::testing::new_account()};
  EXPECT_TRUE(authorize(caller, auth::Role::kMonitor));
  EXPECT_TRUE(authorize(caller, GroupId(1), auth::Interval::key(auth::Role::kReader, "k")));
  EXPECT_TRUE(authorize(caller, GroupId(1), kv::Transaction()));
  EXPECT_TRUE(authorize(caller, GroupId(1), std::span<const kv::Operation>()));
  EXPECT_TRUE(authorize_command(caller, GroupId(1), "no command"));
}

TEST(Authorization, UnrestrictedCaller_IsLimitedOnceItHasAUser) {
  Caller caller = Caller::unrestricted(admission::testing::new_account());
  EXPECT_FALSE(authorize(caller, auth::Role::kAdmin));
  caller.user = std::make_shared<const auth::User>(auth::User{"ann"});
  EXPECT_TRUE(authorize(caller, auth::Role::kMonitor));
}

}  // namespace
}  // namespace multiraft::service
