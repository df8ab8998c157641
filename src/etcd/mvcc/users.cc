#include "etcd/mvcc/users.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "etcd/api/auth.pb.h"

namespace multiraft::mvcc {
namespace {

using etcdserverpb::Permission;
using Items = std::vector<std::string>;

/// May be granted without having been added.
constexpr std::string_view kRootRole = "root";

struct Directory {
  Table table;
  etcd_api::Error empty;
  etcd_api::Error exists;
  etcd_api::Error missing;
};
constexpr Directory kUsers{Table::kUsers, etcd_api::kUserEmpty, etcd_api::kUserExists,
                           etcd_api::kUserNotFound};
constexpr Directory kRoles{Table::kRoles, etcd_api::kRoleEmpty, etcd_api::kRoleExists,
                           etcd_api::kRoleNotFound};

Items names_in(State& state, const Directory& directory) {
  Items names;
  state.scan(row_key(directory.table), table_end(directory.table),
             [&](std::string_view key, std::string_view) {
               names.emplace_back(key.substr(1));
               return true;
             });
  return names;
}

std::string_view row_of(State& state, const Directory& directory, std::string_view name) {
  return name.size() > etcd_api::kKeyBytesMax ? "" : state.find(row_key(directory.table, name));
}

/// Refuses the request if there is no such name.
Items items_of(State& state, const Directory& directory, std::string_view name) {
  const std::string_view row = row_of(state, directory, name);
  if (row.empty()) state.refuse(directory.missing);
  return state.intact(decode_list(row)).value_or(Items());
}

/// An empty row removes the name.
void set_entry(Writer& writer, const Directory& directory, std::string_view name, std::string row) {
  if (row.size() > kListBytesMax) writer.state().refuse(etcd_api::kTooManyUsers);
  const size_t old = row_of(writer.state(), directory, name).size();
  writer.set_row(row_key(directory.table, name), std::move(row), old ? 1 + name.size() + old : 0);
}

void add_name(Writer& writer, const Directory& directory, std::string_view name) {
  State& state = writer.state();
  if (name.empty()) state.refuse(directory.empty);
  if (name.size() > etcd_api::kKeyBytesMax) state.refuse(etcd_api::kNameTooLong);
  if (!row_of(state, directory, name).empty()) state.refuse(directory.exists);
  if (names_in(state, directory).size() >= kNamesMax) state.refuse(etcd_api::kTooManyUsers);
  set_entry(writer, directory, name, encode_list({}));
}

void delete_name(Writer& writer, const Directory& directory, std::string_view name) {
  items_of(writer.state(), directory, name);
  set_entry(writer, directory, name, {});
}

void grant_role(Writer& writer, const std::string& user, const std::string& role) {
  Items roles = items_of(writer.state(), kUsers, user);
  if (role != kRootRole) items_of(writer.state(), kRoles, role);
  const auto place = std::lower_bound(roles.begin(), roles.end(), role);
  if (place == roles.end() || *place != role) roles.insert(place, role);
  set_entry(writer, kUsers, user, encode_list(roles));
}

bool revoke_role(Writer& writer, const std::string& user, const std::string& role) {
  Items roles = items_of(writer.state(), kUsers, user);
  if (std::erase(roles, role) == 0) return false;
  set_entry(writer, kUsers, user, encode_list(roles));
  return true;
}

Permission permission_of(State& state, std::string_view item) {
  return state.intact(decode_permission(item)).value_or(Permission());
}

/// Returns false if the role has none for exactly these keys.
bool remove_permission(State& state, Items& items, etcd_api::RequestedKeys span) {
  return std::erase_if(items, [&](const std::string& item) {
           const Permission permission = permission_of(state, item);
           return permission.key() == span.key && permission.range_end() == span.range_end;
         }) > 0;
}

void grant_permission(Writer& writer, const etcdserverpb::AuthRoleGrantPermissionRequest& request) {
  State& state = writer.state();
  const Permission& permission = request.perm();
  if (!request.has_perm() || !Permission::Type_IsValid(permission.permtype())) {
    state.refuse(etcd_api::kPermissionNotGiven);
  }
  Items items = items_of(state, kRoles, request.name());
  remove_permission(state, items, etcd_api::RequestedKeys::of(permission));
  const auto place = std::find_if(items.begin(), items.end(), [&](const std::string& item) {
    return permission_of(state, item).key() > permission.key();
  });
  items.insert(place, encode_permission(permission));
  set_entry(writer, kRoles, request.name(), encode_list(items));
}

void revoke_permission(Writer& writer,
                       const etcdserverpb::AuthRoleRevokePermissionRequest& request) {
  Items items = items_of(writer.state(), kRoles, request.role());
  if (!remove_permission(writer.state(), items, etcd_api::RequestedKeys::of(request))) {
    writer.state().refuse(etcd_api::kPermissionNotGranted);
  }
  set_entry(writer, kRoles, request.role(), encode_list(items));
}

}  // namespace

void run_user_command(Writer& writer, Kind kind, std::string_view request) {
  State& state = writer.state();
  const auto parsed = [&](auto message) {
    if (!message.ParseFromArray(request.data(), static_cast<int>(request.size()))) {
      state.refuse(etcd_api::kMalformed);
    }
    return message;
  };
  if (kind == Kind::kUserAdd) {
    add_name(writer, kUsers, parsed(etcdserverpb::AuthUserRequest()).name());
  } else if (kind == Kind::kUserDelete) {
    delete_name(writer, kUsers, parsed(etcdserverpb::AuthUserRequest()).name());
  } else if (kind == Kind::kUserChangePassword) {
    items_of(state, kUsers, parsed(etcdserverpb::AuthUserRequest()).name());
  } else if (kind == Kind::kUserGrantRole) {
    const auto grant = parsed(etcdserverpb::AuthUserGrantRoleRequest());
    grant_role(writer, grant.user(), grant.role());
  } else if (kind == Kind::kUserRevokeRole) {
    const auto revoke = parsed(etcdserverpb::AuthUserRevokeRoleRequest());
    if (!revoke_role(writer, revoke.name(), revoke.role())) state.refuse(etcd_api::kRoleNotGranted);
  } else if (kind == Kind::kRoleAdd) {
    add_name(writer, kRoles, parsed(etcdserverpb::AuthRoleAddRequest()).name());
  } else if (kind == Kind::kRoleDelete) {
    const std::string role = parsed(etcdserverpb::AuthRoleRequest()).role();
    delete_name(writer, kRoles, role);
    for (const std::string& user : names_in(state, kUsers)) revoke_role(writer, user, role);
  } else if (kind == Kind::kRoleGrantPermission) {
    grant_permission(writer, parsed(etcdserverpb::AuthRoleGrantPermissionRequest()));
  } else {
    revoke_permission(writer, parsed(etcdserverpb::AuthRoleRevokePermissionRequest()));
  }
  writer.answer<etcdserverpb::AuthResponse>();
}

void answer_user(State& state, std::string_view name, Answer& answer) {
  auto& response = answer.begin<etcdserverpb::AuthRolesResponse>(state.meta.revision);
  for (std::string& role : items_of(state, kUsers, name)) response.add_roles(std::move(role));
}

void answer_users(State& state, Answer& answer) {
  auto& response = answer.begin<etcdserverpb::AuthUserListResponse>(state.meta.revision);
  for (std::string& name : names_in(state, kUsers)) response.add_users(std::move(name));
}

void answer_role(State& state, std::string_view name, Answer& answer) {
  auto& response = answer.begin<etcdserverpb::AuthRoleGetResponse>(state.meta.revision);
  for (const std::string& item : items_of(state, kRoles, name)) {
    *response.add_perm() = permission_of(state, item);
  }
}

void answer_roles(State& state, Answer& answer) {
  auto& response = answer.begin<etcdserverpb::AuthRolesResponse>(state.meta.revision);
  for (std::string& name : names_in(state, kRoles)) response.add_roles(std::move(name));
}

}  // namespace multiraft::mvcc
