#pragma once
// Reduces requests to what they demand, and lets the authorizer decide on it. The service and the
// router call these functions before anything else, so a refusal says nothing about what exists.
// Any thread.

#include <optional>
#include <span>
#include <string_view>

#include "admission/caller.h"
#include "auth/authorizer.h"
#include "base/range_groups.h"
#include "kv/command.h"
#include "service/service.h"

namespace multiraft::service {

/// An error with the reason kForbidden; nullopt if the caller may proceed.
using Refusal = std::optional<Error>;

Refusal authorize(const Caller& caller, const auth::Demand& demand);
/// For a request that has no account yet. A null user may do nothing.
Refusal authorize_user(const auth::User* user, const auth::Demand& demand);
/// For a role that is not for keys.
Refusal authorize(const Caller& caller, auth::Role role);

// For the sharded keyspace, `group` is the number of any range, such as kFirstRangeGroup.
Refusal authorize(const Caller& caller, GroupId group, const auth::Interval& keys);
Refusal authorize(const Caller& caller, GroupId group, std::span<const kv::Operation> operations);
/// Demands the comparisons and both branches.
Refusal authorize(const Caller& caller, GroupId group, const kv::Transaction& transaction);
/// Commands other than puts, deletes and transactions demand an admin.
Refusal authorize_command(const Caller& caller, GroupId group, std::string_view command);

/// True if the caller's user has the role `backup` or `admin`, even if the request is authorized.
bool is_backup_user(const Caller& caller);
/// The role with which the caller may use a feed: `usual`, or `backup` if the caller has that role
/// and the name begins with "backup-".
auth::Role role_for_feed(const Caller& caller, std::string_view name, auth::Role usual);

/// True if the caller's snapshots and checkpoints get the share of backups. The role `backup`
/// always gets it. Administrators, and all clients of a cluster without users, get it if they claim
/// it.
bool acts_as_backup(const Caller& caller, bool claims_it);
/// The kv::Pin::owner of the snapshots that this caller creates; 0 for an administrator.
uint64_t snapshot_owner_of(const Caller& caller);

/// The caller for the parts of a request that was allowed as a whole.
Caller authorized(Caller caller);

}  // namespace multiraft::service
