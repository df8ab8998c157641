#pragma once
// The HTTP interface of a node; the entry point of this module.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "env/env.h"
#include "http/connection_set.h"
#include "http/hosts.h"
#include "keyspace/router.h"
#include "multiraft/status.h"
#include "security/policy.h"
#include "service/service.h"

namespace multiraft::rest {

struct RestOptions {
  env::Address listen;
  bool redirect = true;  ///< If a group is not here: 307 to a member, or 421.
  service::Consistency reads =
      service::Consistency::kLinearizable;  ///< Unless the request says otherwise.
  bool console = true;                      ///< Serves /console/.
  /// The names under which clients reach this node, also through a proxy.
  std::vector<std::string> host_names;
  http::UnknownHosts unknown_hosts = http::UnknownHosts::kAllowed;
  std::string version;  ///< The program's version, for /openapi.json.
  http::Limits limits;
  /// Requests for keys that are in progress. Other requests have a quarter as many places.
  size_t requests_per_worker_max = multiraft::limits::kPendingRequestsPerWorkerMax;
  const security::Policy* security = nullptr;  ///< Null: off. Must outlive the server.
  /// Added to multiraft_insecure_requests_total. Called on any thread; may be null.
  std::function<uint64_t()> insecure_store_calls;
  /// Connections of each worker to each other node, for forwarded requests.
  size_t forward_connections_max = 128;
  int64_t stop_grace_ns = 5 * env::kSecond;  ///< For requests in progress during stop().
};

class RestServer {
 public:
  /// Binds at once; an error names the address and the reason. There is one router per worker,
  /// which also gives the executor, the service and the memory budget. They must outlive the
  /// server.
  static Result<std::unique_ptr<RestServer>> start(RestOptions options, env::Environment& env,
                                                   std::vector<keyspace::Router*> routers);
  virtual ~RestServer() = default;

  /// The actual port.
  virtual uint16_t port() const = 0;
  /// Any thread.
  virtual http::ConnectionLoad load() const = 0;
  /// From now on /readyz fails and every answer closes its connection, so that clients go to other
  /// nodes. Requests are still answered. Any thread.
  virtual void begin_drain() = 0;
  /// Stops accepting, finishes requests in progress within the grace period, closes connections and
  /// waits. Not on a worker's thread, and only while the executors run. Idempotent; also called by
  /// the destructor. Later replies of the service are ignored.
  virtual void stop() = 0;
  /// Instead of stop(), for a simulation: see http::Server::abandon().
  virtual void abandon() = 0;
};

}  // namespace multiraft::rest
