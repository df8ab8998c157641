#include "auth/authorizer.h"

#include <algorithm>
#include <string>

#include "base/range_groups.h"
#include "base/span.h"

namespace multiraft::auth {
namespace {

/// Keys are not empty, so no key is below this one.
constexpr std::string_view kLowestKey("\0", 1);

bool implies(Role held, Role wanted) {
  return held == wanted || held == Role::kAdmin ||
         ((held == Role::kWriter || held == Role::kBackup) && wanted == Role::kReader) ||
         (held == Role::kOperator && wanted == Role::kMonitor);
}

/// The keys of a group, of the sharded keyspace, or of all; or the cluster.
struct Space {
  Scope scope;
  GroupId group;
};

Space space_of(const Demand& demand) {
  // Group 0 has no keys. No grant for keys applies to it, not even one for all groups.
  if (!is_for_keys(demand.role) || !demand.group) return {Scope::kCluster, {}};
  return is_range_group(demand.group) ? Space{Scope::kSharded, {}}
                                      : Space{Scope::kGroup, demand.group};
}

bool applies(const Grant& grant, Role role, Space space) {
  if (!implies(grant.role, role)) return false;
  if (grant.role == Role::kAdmin) return true;
  const bool is_for_all_keys =
      grant.scope == Scope::kAll || (grant.role == Role::kBackup && is_for_keys(role));
  if (is_for_all_keys) return space.scope != Scope::kCluster;
  return grant.scope == space.scope && grant.group == space.group;
}

const Grant* grant_for(std::span<const Grant> grants, Role role, Space space,
                       std::string_view key) {
  for (const Grant& grant : grants) {
    if (applies(grant, role, space) && key.starts_with(grant.prefix)) return &grant;
  }
  return nullptr;
}

bool touches(std::span<const Grant> grants, Role role, Space space, std::string_view border) {
  return std::any_of(grants.begin(), grants.end(), [&](const Grant& grant) {
    return applies(grant, role, space) &&
           (border.starts_with(grant.prefix) || border == prefix_end(grant.prefix));
  });
}

bool covers(std::span<const Grant> grants, Space space, const Interval& interval) {
  const Role role = interval.role;
  if (interval.is_key) return grant_for(grants, role, space, interval.start) != nullptr;
  std::string next(interval.start.empty() ? kLowestKey : interval.start);
  if (Span(next, interval.end).is_empty()) {
    return touches(grants, role, space, next) && touches(grants, role, space, interval.end);
  }
  // Each step passes the end of a grant, so there are no more steps than grants.
  while (const Grant* grant = grant_for(grants, role, space, next)) {
    next = prefix_end(grant->prefix);
    if (!ends_before(next, interval.end)) return true;
  }
  return false;
}

}  // namespace

std::optional<Role> missing_role(std::span<const Grant> grants, const Demand& demand) {
  const Space space = space_of(demand);
  for (const Interval& interval : demand.intervals) {
    if (!covers(grants, space, interval)) return interval.role;
  }
  for (const Grant& grant : grants) {
    if (applies(grant, demand.role, space)) return std::nullopt;
  }
  return demand.role;
}

bool includes(std::span<const Grant> grants, std::span<const Grant> others) {
  return std::all_of(others.begin(), others.end(), [grants](const Grant& other) {
    const std::string end = prefix_end(other.prefix);
    return covers(grants, {other.scope, other.group}, {other.role, other.prefix, end});
  });
}

}  // namespace multiraft::auth
