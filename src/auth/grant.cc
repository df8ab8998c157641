#include "auth/grant.h"

#include <algorithm>
#include <array>

#include "base/range_groups.h"

namespace multiraft::auth {
namespace {

constexpr std::array<std::string_view, 6> kRoleNames = {"reader",   "writer", "monitor",
                                                        "operator", "admin",  "backup"};

}  // namespace

std::string_view name_of(Role role) { return kRoleNames[static_cast<size_t>(role)]; }

std::optional<Role> role_named(std::string_view name) {
  for (size_t i = 0; i < kRoleNames.size(); ++i) {
    if (kRoleNames[i] == name) return static_cast<Role>(i);
  }
  return std::nullopt;
}

bool has_backup_role(std::span<const Grant> grants) {
  return std::ranges::find(grants, Role::kBackup, &Grant::role) != grants.end();
}

std::string group_text(const Grant& grant) {
  if (grant.scope == Scope::kGroup) return to_string(grant.group);
  return grant.scope == Scope::kSharded ? "sharded" : "*";
}

Status validate(const Grant& grant) {
  const auto wrong = [&grant](const std::string& why) {
    return Status(StatusCode::kInvalidArgument,
                  "a grant of the role " + std::string(name_of(grant.role)) + " " + why);
  };
  if (!is_for_keys(grant.role)) {
    const bool is_whole = grant.scope == Scope::kCluster && !grant.group && grant.prefix.empty();
    return is_whole ? Status::ok() : wrong("is for the whole cluster: it has no group or prefix");
  }
  if (grant.scope == Scope::kCluster) return wrong("needs a group: a number, \"sharded\" or \"*\"");
  if (is_range_group(grant.group)) {
    return wrong("cannot name a range: use the group \"sharded\" and a prefix");
  }
  if ((grant.scope == Scope::kGroup) != static_cast<bool>(grant.group)) {
    return wrong("needs a group number of 1 or more");
  }
  if (grant.prefix.size() > kPrefixBytesMax) {
    return wrong("may have a prefix of at most " + std::to_string(kPrefixBytesMax) + " bytes");
  }
  return Status::ok();
}

}  // namespace multiraft::auth
