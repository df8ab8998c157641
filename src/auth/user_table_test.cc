#include "auth/user_table.h"

#include <gtest/gtest.h>

#include <string>

#include "base/range_groups.h"

namespace multiraft::auth {
namespace {

/// A user with the tokens "NAME/0", "NAME/1", ...
User user_with(const std::string& name, size_t grants, size_t tokens) {
  User user{name, std::vector<Grant>(grants, {Role::kMonitor})};
  for (size_t i = 0; i < tokens; ++i) {
    user.tokens.push_back({hash_of(name + "/" + std::to_string(i))});
  }
  return user;
}

TEST(Token, HashAndId_AreThoseOfSha256sum) {
  const std::string hash = hash_of("abc");
  EXPECT_EQ(to_hex(hash), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
  EXPECT_EQ(from_hex(to_hex(hash)), hash);
  EXPECT_EQ(id_text(id_of(hash)), "ba7816bf8f01cfea");
  EXPECT_EQ(parse_id("ba7816bf8f01cfea"), id_of(hash));
  EXPECT_EQ(parse_id("ba7816bf8f01cf"), std::nullopt);
}

TEST(Token, InAText_IsHidden) {
  const std::string token = token_text({1, 2, 3, UINT64_MAX});
  EXPECT_EQ(token.size(), 68u);
  EXPECT_EQ(without_tokens("/" + token + "?t=" + token), "/(token)?t=(token)");
}

TEST(UserTable, Token_FindsItsOwnerUntilItExpiresOrGoes) {
  UserTable table;
  User ann = user_with("ann", 1, 2);
  ann.tokens[1].expires_ms = 50;
  ASSERT_TRUE(table.put(ann));
  ASSERT_TRUE(table.put(user_with("bob", 1, 3)));
  EXPECT_EQ(table.owner_of(hash_of("ann/1"), 49)->name, "ann");
  EXPECT_EQ(table.owner_of(hash_of("ann/1"), 50), nullptr);
  std::string same_id = hash_of("ann/0");
  same_id.back() ^= 1;
  EXPECT_EQ(table.owner_of(same_id, 0), nullptr);

  const UserTable before = table;
  ASSERT_TRUE(table.put(user_with("bob", 1, 1)));
  EXPECT_TRUE(table.erase("ann"));
  EXPECT_EQ(table.owner_of(hash_of("ann/0"), 0), nullptr);
  EXPECT_EQ(table.owner_of(hash_of("bob/2"), 0), nullptr);
  EXPECT_EQ(table.owner_of(hash_of("bob/0"), 0)->name, "bob");
  EXPECT_EQ(before.owner_of(hash_of("bob/2"), 0)->name, "bob");
}

TEST(UserTable, TokenOfAnotherUser_IsRefused) {
  UserTable table;
  ASSERT_TRUE(table.put(user_with("ann", 0, 1)));
  EXPECT_EQ(table.put({"bob", {}, {{hash_of("ann/0")}}}).code(), StatusCode::kConflict);
  EXPECT_EQ(table.put({"bob", {}, {{hash_of("x")}, {hash_of("x")}}}).code(), StatusCode::kConflict);
}

TEST(UserTable, WrongNamesAndGrants_AreRefused) {
  UserTable table;
  for (const std::string name : {"", "admin", "a:b", "a/b", "..", "mrt_00", "\xc3\xa4"}) {
    EXPECT_EQ(table.put({name}).code(), StatusCode::kInvalidArgument) << name;
  }
  EXPECT_FALSE(table.put({std::string(kNameBytesMax + 1, 'a')}));
  for (const Grant& grant :
       {Grant{Role::kReader}, Grant{Role::kReader, Scope::kGroup}, Grant{Role::kAdmin, Scope::kAll},
        Grant{Role::kAdmin, Scope::kCluster, {}, "a"},
        Grant{Role::kReader, Scope::kGroup, kFirstRangeGroup},
        Grant{Role::kReader, Scope::kAll, GroupId(1)},
        Grant{Role::kReader, Scope::kAll, {}, std::string(kPrefixBytesMax + 1, 'a')}}) {
    EXPECT_EQ(table.put({"ann", {grant}}).code(), StatusCode::kInvalidArgument);
  }
  EXPECT_TRUE(table.users().empty());
}

TEST(UserTable, AtItsLimits_AcceptsOnlyWhatDoesNotGrow) {
  UserTable table;
  EXPECT_FALSE(table.put(user_with("ann", kGrantsPerUserMax + 1, 0)));
  EXPECT_FALSE(table.put(user_with("ann", 0, kTokensPerUserMax + 1)));
  constexpr size_t kGrants = kGrantsMax / kUsersMax;
  constexpr size_t kTokens = kTokensMax / kUsersMax;
  for (size_t i = 0; i < kUsersMax; ++i) {
    ASSERT_TRUE(table.put(user_with("u" + std::to_string(i), kGrants, kTokens)));
  }
  EXPECT_EQ(table.put({"ann"}).code(), StatusCode::kConflict);
  EXPECT_EQ(table.put(user_with("u1", kGrants + 1, kTokens)).code(), StatusCode::kConflict);
  EXPECT_EQ(table.put(user_with("u1", kGrants, kTokens + 1)).code(), StatusCode::kConflict);
  EXPECT_TRUE(table.put(user_with("u1", kGrants, kTokens)));
  EXPECT_TRUE(table.erase("u2"));
  EXPECT_TRUE(table.put(user_with("ann", kGrants, kTokens)));
}

}  // namespace
}  // namespace multiraft::auth
