#pragma once
// Roles, and the grants that give them to users.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/field_codec.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::auth {

/// Stored in the registry, so the values must not change.
enum class Role : uint8_t {
  kReader = 0,    ///< Reads and watches keys.
  kWriter = 1,    ///< Also changes them.
  kMonitor = 2,   ///< Sees the state of the cluster, but no values.
  kOperator = 3,  ///< Also changes members, leaders, ranges and rules, and creates groups.
  kAdmin = 4,     ///< Everything.
  kBackup = 5,    ///< Reads all keys, saves backups and reports them. Needs Feature::kBackups.
};
constexpr Role last_of(Role) { return Role::kBackup; }
constexpr bool is_for_keys(Role role) { return role == Role::kReader || role == Role::kWriter; }

/// "reader", "writer", ...
std::string_view name_of(Role role);
std::optional<Role> role_named(std::string_view name);

/// Where a grant applies. Stored in the registry, so the values must not change.
enum class Scope : uint8_t {
  kCluster = 0,  ///< For the roles that are not for keys.
  kGroup = 1,    ///< The keys of one explicit group.
  kSharded = 2,  ///< The keys of the sharded keyspace.
  kAll = 3,      ///< Those of all explicit groups, and of the sharded keyspace.
};
constexpr Scope last_of(Scope) { return Scope::kAll; }

inline constexpr size_t kPrefixBytesMax = 256;

struct Grant {
  Role role = Role::kReader;
  Scope scope = Scope::kCluster;
  GroupId group = {};       ///< Only for Scope::kGroup.
  std::string prefix = {};  ///< Only keys that begin with these bytes.

  static constexpr size_t kEncodedBytesMin = 14;
  friend bool operator==(const Grant&, const Grant&) = default;
};

template <class Io, MaybeConst<Grant> T>
void fields(Io& io, T& grant) {
  io(grant.role, grant.scope, grant.group, grant.prefix);
}

/// True if one of the grants names Role::kBackup, which older versions cannot decode.
bool has_backup_role(std::span<const Grant> grants);

/// "7", "sharded" or "*", for a grant of keys.
std::string group_text(const Grant& grant);

/// kInvalidArgument says what is wrong.
Status validate(const Grant& grant);

}  // namespace multiraft::auth
