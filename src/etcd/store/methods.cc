#include "etcd/store/methods.h"

#include <absl/container/flat_hash_map.h>

#include <utility>
#include <variant>

#include "etcd/api/auth.pb.h"

namespace multiraft::etcd {
namespace {

class PlainCall final : public UnaryHandler {
 public:
  PlainCall(std::shared_ptr<Store> store, std::shared_ptr<grpc::Call> call, ServeCall* method)
      : UnaryHandler(std::move(store), std::move(call)), method_(method) {}

 private:
  void serve(std::string_view message) override { method_(*this, message); }

  ServeCall* const method_;
};

constexpr Error unimplemented(std::string_view text) {
  return {etcd_api::Code::kUnimplemented, text};
}

constexpr Error kMembersAreFixed = unimplemented(
    "multiraft: the members of a store are those of its group: change them with "
    "PUT /v1/groups/{group}/members");
constexpr Error kAuthHasNoEffect = unimplemented(
    "multiraft: users and roles of a store have no effect: set its client_ca to admit only "
    "clients with a certificate");
constexpr Error kNoDowngrade = unimplemented(
    "multiraft: a store has no version of its own: upgrade or downgrade the nodes instead");
constexpr Error kNoRangeStream =
    unimplemented("multiraft: RangeStream is not supported: use Range with a limit");
constexpr Error kUnknownMethod =
    unimplemented("multiraft: unknown method: this port serves the v3 API of etcd 3.5");

using Method = std::variant<ServeCall*, StartCall*, Error>;

const absl::flat_hash_map<std::string_view, Method>& all_methods() {
  namespace pb = etcdserverpb;
  using mvcc::Kind;
  static const auto* const methods = new absl::flat_hash_map<std::string_view, Method>{
      {"/etcdserverpb.KV/Range", &serve_range},
      {"/etcdserverpb.KV/RangeStream", kNoRangeStream},
      {"/etcdserverpb.KV/Put", &serve_put},
      {"/etcdserverpb.KV/DeleteRange", &serve_delete_range},
      {"/etcdserverpb.KV/Txn", &serve_txn},
      {"/etcdserverpb.KV/Compact", &start_compact},

      {"/etcdserverpb.Watch/Watch", &start_watch},

      {"/etcdserverpb.Lease/LeaseGrant", &serve_grant},
      {"/etcdserverpb.Lease/LeaseRevoke", &serve_write<pb::LeaseRevokeRequest, Kind::kLeaseRevoke>},
      {"/etcdserverpb.Lease/LeaseKeepAlive", &start_keep_alive},
      {"/etcdserverpb.Lease/LeaseTimeToLive", &serve_time_to_live},
      {"/etcdserverpb.Lease/LeaseLeases", &serve_leases},

      {"/v3lockpb.Lock/Lock", &start_lock},
      {"/v3lockpb.Lock/Unlock", &serve_unlock},

      {"/v3electionpb.Election/Campaign", &start_campaign},
      {"/v3electionpb.Election/Proclaim", &serve_proclaim},
      {"/v3electionpb.Election/Leader", &serve_leader},
      {"/v3electionpb.Election/Observe", &start_observe},
      {"/v3electionpb.Election/Resign", &serve_resign},

      {"/etcdserverpb.Cluster/MemberList", &serve_members},
      {"/etcdserverpb.Cluster/MemberAdd", kMembersAreFixed},
      {"/etcdserverpb.Cluster/MemberRemove", kMembersAreFixed},
      {"/etcdserverpb.Cluster/MemberUpdate", kMembersAreFixed},
      {"/etcdserverpb.Cluster/MemberPromote", kMembersAreFixed},

      {"/etcdserverpb.Maintenance/Status", &serve_status},
      {"/etcdserverpb.Maintenance/Alarm", &serve_alarm},
      {"/etcdserverpb.Maintenance/Defragment", &serve_defragment},
      {"/etcdserverpb.Maintenance/Hash", &serve_hash},
      {"/etcdserverpb.Maintenance/HashKV", &serve_hash_kv},
      {"/etcdserverpb.Maintenance/Snapshot", &start_snapshot},
      {"/etcdserverpb.Maintenance/MoveLeader", &serve_move_leader},
      {"/etcdserverpb.Maintenance/Downgrade", kNoDowngrade},

      {"/etcdserverpb.Auth/AuthEnable", kAuthHasNoEffect},
      {"/etcdserverpb.Auth/AuthDisable", &serve_auth_disable},
      {"/etcdserverpb.Auth/AuthStatus", &serve_auth_status},
      {"/etcdserverpb.Auth/Authenticate", etcd_api::kAuthNotEnabled},
      {"/etcdserverpb.Auth/UserAdd", &serve_write<pb::AuthUserRequest, Kind::kUserAdd>},
      {"/etcdserverpb.Auth/UserGet", &serve_user_get},
      {"/etcdserverpb.Auth/UserList", &serve_user_list},
      {"/etcdserverpb.Auth/UserDelete", &serve_write<pb::AuthUserRequest, Kind::kUserDelete>},
      {"/etcdserverpb.Auth/UserChangePassword",
       &serve_write<pb::AuthUserRequest, Kind::kUserChangePassword>},
      {"/etcdserverpb.Auth/UserGrantRole",
       &serve_write<pb::AuthUserGrantRoleRequest, Kind::kUserGrantRole>},
      {"/etcdserverpb.Auth/UserRevokeRole",
       &serve_write<pb::AuthUserRevokeRoleRequest, Kind::kUserRevokeRole>},
      {"/etcdserverpb.Auth/RoleAdd", &serve_write<pb::AuthRoleAddRequest, Kind::kRoleAdd>},
      {"/etcdserverpb.Auth/RoleGet", &serve_role_get},
      {"/etcdserverpb.Auth/RoleList", &serve_role_list},
      {"/etcdserverpb.Auth/RoleDelete", &serve_write<pb::AuthRoleRequest, Kind::kRoleDelete>},
      {"/etcdserverpb.Auth/RoleGrantPermission",
       &serve_write<pb::AuthRoleGrantPermissionRequest, Kind::kRoleGrantPermission>},
      {"/etcdserverpb.Auth/RoleRevokePermission",
       &serve_write<pb::AuthRoleRevokePermissionRequest, Kind::kRoleRevokePermission>},
  };
  return *methods;
}

}  // namespace

std::shared_ptr<Handler> start_method(std::shared_ptr<Store> store,
                                      std::shared_ptr<grpc::Call> call) {
  const auto found = all_methods().find(call->method());
  const Method method = found == all_methods().end() ? Method(kUnknownMethod) : found->second;
  if (ServeCall* const* serve = std::get_if<ServeCall*>(&method)) {
    return std::make_shared<PlainCall>(std::move(store), std::move(call), *serve);
  }
  if (StartCall* const* start = std::get_if<StartCall*>(&method)) {
    return (*start)(std::move(store), std::move(call));
  }
  finish(*call, std::get<Error>(method));
  return nullptr;
}

void write(Handler& handler, mvcc::Kind kind, std::unique_ptr<google::protobuf::Message> request) {
  handler.propose_in_turn(kind, std::move(request), [&handler](const mvcc::Applied& applied) {
    if (!handler.has_ended()) handler.reply(Reply::of(applied.answer, handler.store().signature()));
  });
}

}  // namespace multiraft::etcd
