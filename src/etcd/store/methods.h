#pragma once
// The methods of the etcd v3 API. methods.cc has their table; the other files named here have the
// methods themselves.

#include <memory>
#include <string_view>

#include "etcd/store/handler.h"

namespace multiraft::etcd {

/// Null if there is no such method; then the call is finished.
std::shared_ptr<Handler> start_method(std::shared_ptr<Store> store,
                                      std::shared_ptr<grpc::Call> call);

/// A method that has a handler of its own.
using StartCall = std::shared_ptr<Handler>(std::shared_ptr<Store>, std::shared_ptr<grpc::Call>);
/// A method that needs no state but its callbacks.
using ServeCall = void(Handler&, std::string_view message);

// key_calls.cc
ServeCall serve_range, serve_put, serve_delete_range, serve_txn;
StartCall start_compact;
// watch_call.cc
StartCall start_watch;
// lease_calls.cc
ServeCall serve_grant, serve_time_to_live, serve_leases;
StartCall start_keep_alive;
// contest.cc
StartCall start_lock, start_campaign;
// election_calls.cc
ServeCall serve_unlock, serve_proclaim, serve_resign, serve_leader;
StartCall start_observe;
// maintenance_calls.cc
ServeCall serve_status, serve_members, serve_alarm, serve_defragment, serve_hash, serve_hash_kv,
    serve_move_leader;
// snapshot_call.cc
StartCall start_snapshot;
// auth_calls.cc
ServeCall serve_auth_status, serve_auth_disable, serve_user_get, serve_user_list, serve_role_get,
    serve_role_list;

/// Proposes a valid request, and replies with its answer.
void write(Handler& handler, mvcc::Kind kind, std::unique_ptr<google::protobuf::Message> request);
/// Serves a write whose request can be validated only when it is applied.
template <class Request, mvcc::Kind kKind>
void serve_write(Handler& handler, std::string_view message) {
  auto request = std::make_unique<Request>();
  if (handler.parse(message, *request)) write(handler, kKind, std::move(request));
}
/// Proposes a lease, with an id of the store's choice if the request has none.
void grant(Handler& handler, std::unique_ptr<etcdserverpb::LeaseGrantRequest> request,
           Proposals::Done done);

}  // namespace multiraft::etcd
