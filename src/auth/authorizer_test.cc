#include "auth/authorizer.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/prng.h"
#include "base/range_groups.h"

namespace multiraft::auth {
namespace {

using namespace std::string_literals;

constexpr GroupId kSeven{7};

bool allows(const std::vector<Grant>& grants, GroupId group, Interval interval) {
  return !missing_role(grants, {Role::kReader, group, {&interval, 1}});
}

TEST(Authorizer, RolesOfTheCluster_ImplyOnlyTheLowerOne_AndNoKeys) {
  const std::vector<Grant> operates = {{Role::kOperator}};
  EXPECT_EQ(missing_role(operates, {Role::kMonitor}), std::nullopt);
  EXPECT_EQ(missing_role(operates, {Role::kAdmin}), Role::kAdmin);
  EXPECT_EQ(missing_role(operates, {Role::kReader, kSeven}), Role::kReader);
  const std::vector<Grant> writes = {{Role::kWriter, Scope::kAll}};
  EXPECT_EQ(missing_role(writes, {Role::kMonitor, kSeven}), Role::kMonitor);
  EXPECT_EQ(missing_role({}, {Role::kMonitor}), Role::kMonitor);
}

TEST(Authorizer, BackupRole_ReadsAllKeys_AndChangesNothing) {
  const std::vector<Grant> saves = {{Role::kBackup}};
  for (const GroupId group : {kSeven, kFirstRangeGroup}) {
    EXPECT_TRUE(allows(saves, group, {Role::kReader, "", ""}));
    EXPECT_FALSE(allows(saves, group, Interval::key(Role::kWriter, "k")));
  }
  EXPECT_FALSE(allows(saves, GroupId(), Interval::key(Role::kReader, "k")));
  for (const Role role : {Role::kMonitor, Role::kOperator, Role::kAdmin}) {
    EXPECT_EQ(missing_role(saves, {role}), role);
  }
  const std::vector<Grant> others = {{Role::kOperator}, {Role::kWriter, Scope::kAll}};
  EXPECT_EQ(missing_role(others, {Role::kBackup, kSeven}), Role::kBackup);
  EXPECT_FALSE(includes(others, saves));
  EXPECT_TRUE(includes(saves, saves));
}

TEST(Authorizer, GroupZero_IsOnlyForAdmins) {
  const Interval key = Interval::key(Role::kWriter, "k");
  EXPECT_FALSE(allows({{Role::kWriter, Scope::kAll}}, GroupId(), key));
  EXPECT_TRUE(allows({{Role::kAdmin}}, GroupId(), key));
}

// etcd's GHSA-xg4h-6gfc-h4m8
TEST(Authorizer, IntervalWithoutAnEnd_NeedsAllLaterKeys) {
  const std::vector<Grant> grants = {{Role::kReader, Scope::kGroup, kSeven, "a"}};
  EXPECT_TRUE(allows(grants, kSeven, {Role::kReader, "a", "b"}));
  EXPECT_FALSE(allows(grants, kSeven, {Role::kReader, "a", "b\0"s}));
  EXPECT_FALSE(allows(grants, kSeven, {Role::kReader, "a", ""}));
}

TEST(Authorizer, IntervalWithoutKeys_MustTouchAGrant) {
  const std::vector<Grant> grants = {{Role::kReader, Scope::kGroup, kSeven, "a"}};
  EXPECT_TRUE(allows(grants, kSeven, {Role::kReader, "a", "a"}));
  EXPECT_TRUE(allows(grants, kSeven, {Role::kReader, "b", "b"}));
  EXPECT_FALSE(allows(grants, kSeven, {Role::kReader, "c", "c"}));
  EXPECT_FALSE(allows(grants, kSeven, {Role::kReader, "c", "a"}));
}

/// A world that is small enough to try every key. Grants and borders use the first four bytes of
/// the alphabet. The others stand for all that lie between those, and for all longer keys.
class SmallWorld {
 public:
  explicit SmallWorld(uint64_t seed) : random_(seed) {}

  static const std::vector<std::string>& keys() {
    static const std::vector<std::string> all = [] {
      std::vector<std::string> made = {""};
      for (size_t i = 0; made[i].size() < 3; ++i) {
        for (const char c : kAlphabet) made.push_back(made[i] + c);
      }
      return std::vector<std::string>(made.begin() + 1, made.end());
    }();
    return all;
  }
  static constexpr GroupId kGroups[] = {GroupId(1), GroupId(2), kFirstRangeGroup,
                                        GroupId(kFirstRangeGroup.value + 5)};

  uint64_t below(uint64_t n) { return random_.below(n); }
  std::string text(uint64_t bytes_min) {
    std::string out;
    for (uint64_t n = random_.between(bytes_min, 2); n > 0; --n) out += kAlphabet[below(4)];
    return out;
  }
  Role role_for_keys() { return below(2) == 0 ? Role::kReader : Role::kWriter; }
  std::vector<Grant> grants(uint64_t count_max) {
    std::vector<Grant> out(below(count_max + 1));
    for (Grant& grant : out) {
      if (below(30) == 0) {
        grant.role = static_cast<Role>(random_.between(2, 4));
        continue;
      }
      grant = {role_for_keys(), static_cast<Scope>(random_.between(1, 3)), {}, text(below(4) > 0)};
      if (grant.scope == Scope::kGroup) grant.group = kGroups[below(2)];
    }
    return out;
  }

 private:
  static constexpr char kAlphabet[] = {'\0', 'a', 'b', '\xff', '\1', 'c'};
  Prng random_;
};

bool model_allows(const std::vector<Grant>& grants, Role role, GroupId group,
                  const std::string& key) {
  for (const Grant& grant : grants) {
    if (grant.role == Role::kAdmin) return true;
    const bool has_role = grant.role == Role::kWriter || grant.role == role;
    const bool has_group = grant.scope == Scope::kAll ||
                           (grant.scope == Scope::kSharded && is_range_group(group)) ||
                           (grant.scope == Scope::kGroup && grant.group == group);
    if (has_role && has_group && key.compare(0, grant.prefix.size(), grant.prefix) == 0) {
      return true;
    }
  }
  return false;
}

TEST(Authorizer, RandomDemands_AreAllowedExactlyIfEachOfTheirKeysIs) {
  size_t allowed = 0;
  size_t refused = 0;
  for (uint64_t seed = 1; seed <= 20'000; ++seed) {
    SmallWorld world(seed);
    const std::vector<Grant> grants = world.grants(10);
    const GroupId group = SmallWorld::kGroups[world.below(4)];
    std::vector<std::pair<std::string, std::string>> borders(1 + world.below(2));
    std::vector<Interval> intervals;
    bool expected = true;
    for (auto& [start, end] : borders) {
      const bool is_key = world.below(3) == 0;
      const Role role = world.role_for_keys();
      start = world.text(is_key);
      do {
        end = world.text(0);
      } while (!end.empty() && end <= std::max(start, "\0"s));
      intervals.push_back({role, start, end, is_key});
      for (const std::string& key : SmallWorld::keys()) {
        const bool is_inside = is_key ? key == start : key >= start && (end.empty() || key < end);
        if (is_inside && !model_allows(grants, role, group, key)) expected = false;
      }
    }
    ASSERT_EQ(!missing_role(grants, {Role::kReader, group, intervals}), expected)
        << "seed " << seed;
    ++(expected ? allowed : refused);
  }
  EXPECT_GT(allowed, 2'000u);
  EXPECT_GT(refused, 2'000u);
}

TEST(Authorizer, RandomGrants_IncludeOthersOnlyIfNoKeyIsLost) {
  size_t included = 0;
  for (uint64_t seed = 1; seed <= 2'000; ++seed) {
    SmallWorld world(seed);
    const std::vector<Grant> now = world.grants(10);
    const std::vector<Grant> before = world.grants(2);
    ASSERT_TRUE(includes(now, now)) << "seed " << seed;
    if (before.empty() || !includes(now, before)) continue;
    ++included;
    for (const Role role : {Role::kMonitor, Role::kOperator, Role::kAdmin}) {
      ASSERT_TRUE(missing_role(before, {role}) || !missing_role(now, {role})) << "seed " << seed;
    }
    for (const GroupId group : {GroupId(1), GroupId(2), GroupId(3), kFirstRangeGroup}) {
      for (const std::string& key : SmallWorld::keys()) {
        for (const Role role : {Role::kReader, Role::kWriter}) {
          ASSERT_LE(model_allows(before, role, group, key), model_allows(now, role, group, key))
              << "seed " << seed;
        }
      }
    }
  }
  EXPECT_GT(included, 100u);
}

}  // namespace
}  // namespace multiraft::auth
