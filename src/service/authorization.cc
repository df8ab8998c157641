#include "service/authorization.h"

#include <string>
#include <vector>

#include "auth/user_table.h"
#include "kv/pins/pin.h"

namespace multiraft::service {
namespace {

bool is_restricted(const Caller& caller) {
  if (caller.is_authorized) return false;
  if (!caller.user) return !caller.is_unrestricted;
  return auth::missing_role(caller.user->grants, {auth::Role::kAdmin}).has_value();
}

void add_intervals(std::span<const kv::Operation> operations, std::vector<auth::Interval>& out) {
  for (const kv::Operation& operation : operations) {
    if (operation.kind == kv::Operation::Kind::kAppend) {
      out.push_back({auth::Role::kWriter, operation.lowest_key(), operation.key});
      continue;
    }
    const bool reads = operation.kind == kv::Operation::Kind::kGet;
    out.push_back(
        auth::Interval::key(reads ? auth::Role::kReader : auth::Role::kWriter, operation.key));
  }
}

}  // namespace

Refusal authorize(const Caller& caller, const auth::Demand& demand) {
  return is_restricted(caller) ? authorize_user(caller.user.get(), demand) : std::nullopt;
}

Refusal authorize_user(const auth::User* user, const auth::Demand& demand) {
  if (user == nullptr) {
    return Error{StatusCode::kInvalidArgument, "this request needs credentials", {}, kForbidden};
  }
  if (!auth::missing_role(user->grants, {auth::Role::kAdmin})) return std::nullopt;
  const std::optional<auth::Role> missing = auth::missing_role(user->grants, demand);
  if (!missing) return std::nullopt;
  std::string detail =
      "user " + user->name + " needs the role " + std::string(auth::name_of(*missing));
  if (auth::is_for_keys(*missing)) {
    detail += " for all keys of this request in ";
    detail +=
        is_range_group(demand.group) ? "the sharded keyspace" : "group " + to_string(demand.group);
  }
  detail += "; GET /v1/auth/whoami shows the user's grants";
  return Error{StatusCode::kInvalidArgument, std::move(detail), {}, kForbidden};
}

Refusal authorize(const Caller& caller, auth::Role role) {
  return authorize(caller, auth::Demand{role});
}

Refusal authorize(const Caller& caller, GroupId group, const auth::Interval& keys) {
  return authorize(caller, auth::Demand{keys.role, group, {&keys, 1}});
}

Refusal authorize(const Caller& caller, GroupId group, std::span<const kv::Operation> operations) {
  if (!is_restricted(caller)) return std::nullopt;
  std::vector<auth::Interval> intervals;
  add_intervals(operations, intervals);
  return authorize(caller, auth::Demand{auth::Role::kReader, group, intervals});
}

Refusal authorize(const Caller& caller, GroupId group, const kv::Transaction& transaction) {
  if (!is_restricted(caller)) return std::nullopt;
  std::vector<auth::Interval> intervals;
  for (const kv::Compare& compare : transaction.compares) {
    intervals.push_back(compare.is_count()
                            ? auth::Interval{auth::Role::kReader, compare.key, compare.end}
                            : auth::Interval::key(auth::Role::kReader, compare.key));
  }
  add_intervals(transaction.then, intervals);
  add_intervals(transaction.otherwise, intervals);
  return authorize(caller, auth::Demand{auth::Role::kReader, group, intervals});
}

Refusal authorize_command(const Caller& caller, GroupId group, std::string_view command) {
  if (!is_restricted(caller)) return std::nullopt;
  // The decoder reads log entries, to which the leader has appended its time.
  SharedBytes entry;
  if (kv::takes_time(command)) {
    entry = kv::with_time(command, kv::WallTime(1));
    command = entry.view();
  }
  kv::CommandView view;
  if (kv::decode_command(command, view) == kv::ResultCode::kApplied) {
    if (view.kind == kv::CommandKind::kPut || view.kind == kv::CommandKind::kDelete) {
      return authorize(caller, group, auth::Interval::key(auth::Role::kWriter, view.key));
    }
    if (view.kind == kv::CommandKind::kDeleteRange) {
      return authorize(caller, group, auth::Interval{auth::Role::kWriter, view.key, view.end});
    }
    if (view.kind == kv::CommandKind::kTransaction)
      return authorize(caller, group, view.transaction);
  }
  return authorize(caller, auth::Role::kAdmin);
}

bool is_backup_user(const Caller& caller) {
  return caller.user && !auth::missing_role(caller.user->grants, {auth::Role::kBackup});
}

auth::Role role_for_feed(const Caller& caller, std::string_view name, auth::Role usual) {
  return name.starts_with("backup-") && is_backup_user(caller) ? auth::Role::kBackup : usual;
}

bool acts_as_backup(const Caller& caller, bool claims_it) {
  if (!caller.user) return claims_it && caller.is_unrestricted;
  const bool is_admin = !auth::missing_role(caller.user->grants, {auth::Role::kAdmin});
  return is_admin ? claims_it : is_backup_user(caller);
}

uint64_t snapshot_owner_of(const Caller& caller) {
  return caller.user && is_restricted(caller) ? kv::pin_owner_of(caller.user->name) : 0;
}

Caller authorized(Caller caller) {
  caller.is_authorized = true;
  return caller;
}

}  // namespace multiraft::service
