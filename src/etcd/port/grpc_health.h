#pragma once
// gRPC's health protocol, grpc.health.v1, which probes and load balancers use.

#include <memory>

#include "grpc/call.h"

namespace multiraft::etcd {

/// Answers Check and Watch as etcd does: the server as a whole is serving, even without a leader,
/// and no other name is known. Null if `call` is neither of them.
std::shared_ptr<grpc::CallHandler> start_health_call(const std::shared_ptr<grpc::Call>& call);

}  // namespace multiraft::etcd
