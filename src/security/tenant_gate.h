#pragma once
// TLS for ports that each admit the clients of their own authority. The handshakes of all these
// ports run on one thread, within the limits of acceptor.h, so that none delays a worker.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/task.h"
#include "env/env.h"

namespace multiraft::security {

struct Credentials;
class RefusalLog;

/// Thread-safe. It must outlive the calls of its methods, and the owners must outlive it.
class TenantGate {
 public:
  /// The authority of one port. It costs nothing before the first handshake.
  struct Tenant;

  static constexpr size_t kFirstBytesMax = 2 * 1024;
  static bool begins_tls(std::string_view first);

  /// For NodeSecurity::start_tenant_gate(). `credentials` returns those in force.
  static std::unique_ptr<TenantGate> start(
      env::Environment& env, const std::string& name, RefusalLog& refusals,
      std::function<std::shared_ptr<const Credentials>()> credentials);
  virtual ~TenantGate() = default;

  /// `port` names it in the log. `authority`: certificates in PEM.
  static std::shared_ptr<Tenant> make_tenant(std::string port, std::string authority);
  /// Shows the node's certificate, and accepts a client of the tenant or a node: env::peer_of()
  /// tells which. `stream` belongs to `owner`, and `first` was read from it. `done` is called on
  /// `owner`; if the handshake fails, it is destroyed on any thread.
  virtual void accept(std::shared_ptr<Tenant> tenant, env::Executor& owner,
                      std::unique_ptr<env::Stream> stream, std::string first,
                      Callback<void(std::unique_ptr<env::Stream>)> done) = 0;
  /// Connects as a node to such a port of another node. `done` is called on `owner`.
  virtual void connect(env::Executor& owner, const env::Address& address, int64_t timeout_ns,
                       Callback<void(Result<std::unique_ptr<env::Stream>>)> done) = 0;
};

}  // namespace multiraft::security
