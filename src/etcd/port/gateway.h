#pragma once
// A connection in HTTP/1.1: `POST /v3/...` in JSON, `GET /version`, and probes of health.
//
// It does not use http::Server, whose connections are checked by a timer that ticks, and whose
// handlers do not learn at once that a client has gone, as the waiter for a lock must.

#include <memory>
#include <string>
#include <string_view>

#include "env/network.h"
#include "grpc/connection.h"
#include "http/hosts.h"

namespace multiraft::etcd {

/// The whole response for a client that is not admitted.
std::string gateway_refusal(std::string_view reason);

/// `probed` answers the calls behind /version and the probes, and must live as long as the service.
/// `json_thread` converts large requests and answers. `hosts` must outlive the connection.
std::shared_ptr<grpc::Connection> make_gateway_connection(const grpc::CallContext& context,
                                                          grpc::Service& probed,
                                                          env::Executor& json_thread,
                                                          const http::HostNames& hosts,
                                                          std::unique_ptr<env::Stream> stream);

}  // namespace multiraft::etcd
