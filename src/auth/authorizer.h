#pragma once
// Decides whether grants allow a request. Pure functions; any thread.

#include <optional>
#include <span>
#include <string_view>

#include "auth/grant.h"
#include "multiraft/types.h"

namespace multiraft::auth {

/// Keys that a request may read (Role::kReader) or change (Role::kWriter).
struct Interval {
  Role role = Role::kWriter;
  std::string_view start;
  std::string_view end;  ///< The key after the last. Empty: the end of the keyspace.
  bool is_key = false;   ///< Only `start` itself.

  static Interval key(Role role, std::string_view key) { return {role, key, {}, true}; }
};

/// All that a request needs, whichever way it goes.
struct Demand {
  /// For a reader or writer: the role on at least some keys of `group`.
  Role role = Role::kAdmin;
  GroupId group = {};  ///< The number of any range stands for the sharded keyspace.
  std::span<const Interval> intervals = {};
};

/// A role that the demand needs and the grants do not give; nullopt if the request is allowed.
/// Several grants may cover one interval together. The borders of an interval without keys must
/// touch a grant, because even the answer to that says in which range they are.
std::optional<Role> missing_role(std::span<const Grant> grants, const Demand& demand);

/// True if `grants` allow everything that `others` do.
bool includes(std::span<const Grant> grants, std::span<const Grant> others);

}  // namespace multiraft::auth
