// The reads of the service Auth. Users and roles are stored, but authentication is never enabled.

#include "etcd/api/auth.pb.h"
#include "etcd/mvcc/reads.h"
#include "etcd/store/methods.h"

namespace multiraft::etcd {
namespace {

/// `read` takes the rows and the request.
template <class Request, class Read>
void serve_auth_read(Handler& handler, std::string_view message, Read read) {
  Request request;
  if (!handler.parse(message, request)) return;
  handler.answer(host::ReadMode::kLinearizable, RowReader::Effort::kSomeKeys,
                 [read, request](kv::StoreRows& rows) { return read(rows, request); });
}

}  // namespace

void serve_auth_status(Handler& handler, std::string_view message) {
  etcdserverpb::AuthStatusRequest request;
  etcdserverpb::AuthStatusResponse response;
  response.set_authrevision(1);
  if (handler.parse(message, request)) handler.reply_with(response);
}

void serve_auth_disable(Handler& handler, std::string_view message) {
  etcdserverpb::AuthDisableRequest request;
  etcdserverpb::AuthResponse response;
  if (handler.parse(message, request)) handler.reply_with(response);
}

void serve_user_get(Handler& handler, std::string_view message) {
  serve_auth_read<etcdserverpb::AuthUserRequest>(
      handler, message, [](auto& rows, auto& user) { return mvcc::read_user(rows, user.name()); });
}

void serve_user_list(Handler& handler, std::string_view message) {
  serve_auth_read<etcdserverpb::AuthListRequest>(
      handler, message, [](auto& rows, auto&) { return mvcc::read_users(rows); });
}

void serve_role_get(Handler& handler, std::string_view message) {
  serve_auth_read<etcdserverpb::AuthRoleRequest>(
      handler, message, [](auto& rows, auto& role) { return mvcc::read_role(rows, role.role()); });
}

void serve_role_list(Handler& handler, std::string_view message) {
  serve_auth_read<etcdserverpb::AuthListRequest>(
      handler, message, [](auto& rows, auto&) { return mvcc::read_roles(rows); });
}

}  // namespace multiraft::etcd
