#pragma once
// TLS for a program that is not a node.

#include <functional>
#include <memory>
#include <string>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::security {

/// Paths of PEM files.
struct ClientFiles {
  std::string authorities;  ///< Empty: those of the system.
  std::string certificate;  ///< Empty: none.
  std::string key;
};

/// Returns the content of the file with this path.
using ReadClientFile = std::function<Result<std::string>(const std::string& path)>;

class TlsContext;

/// A network that only connects, by TLS on the network of `env`, which must outlive it.
class ClientNetwork final : public env::Network {
 public:
  ClientNetwork(env::Environment& env, std::shared_ptr<const TlsContext> context);

  Result<std::unique_ptr<env::Listener>> listen(
      env::Executor&, const env::Address&, Callback<void(std::unique_ptr<env::Stream>)>) override;
  /// The server's certificate must have the host of `address`.
  void connect(env::Executor& executor, const env::Address& address, int64_t timeout_ns,
               Callback<void(Result<std::unique_ptr<env::Stream>>)> done) override;
  /// The server's certificate must have `host`, which the caller has resolved to `address`.
  void connect_to_host(env::Executor& executor, const std::string& host,
                       const env::Address& address, int64_t timeout_ns,
                       Callback<void(Result<std::unique_ptr<env::Stream>>)> done);

 private:
  env::Environment& env_;
  const std::shared_ptr<const TlsContext> context_;
};

/// kInvalidArgument names a file and its fault.
/// Without `read`, the files are read from the file system of `env`.
Result<std::shared_ptr<ClientNetwork>> make_client_network(env::Environment& env,
                                                           const ClientFiles& files,
                                                           ReadClientFile read = nullptr);

}  // namespace multiraft::security
