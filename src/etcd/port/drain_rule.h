#pragma once
// The calls that a store's port does not wait for when it drains a connection.

#include <string_view>

#include "grpc/connection.h"

namespace multiraft::etcd {

/// True for calls that last as long as their client wants, or that wait for another client. All of
/// them can safely be started again on another member.
inline bool is_open_ended(std::string_view method) {
  return method == "/etcdserverpb.Watch/Watch" || method == "/etcdserverpb.Lease/LeaseKeepAlive" ||
         method == "/v3lockpb.Lock/Lock" || method == "/v3electionpb.Election/Campaign" ||
         method == "/v3electionpb.Election/Observe" || method == "/grpc.health.v1.Health/Watch";
}

inline constexpr grpc::DrainRule kDrainRule{
    &is_open_ended, "multiraft: this member is closing the connection: connect again"};

}  // namespace multiraft::etcd
