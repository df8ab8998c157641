#pragma once
// Listens on a port and hands out connections whose TLS handshake is complete.
//
//   accepted --first byte--+--> queued --its turn--> handshake --> moved to the owner's executor
//                          |                            | fails
//                          +--> plain: moved or refused +--> alert, then closed
//
// All of this runs on a thread of the listener, so that no number of strangers delays a worker.
// Only a connection in its handshake has the memory of a TLS session. Addresses take turns, and the
// one with the most connections loses one when space is needed.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "env/env.h"
#include "security/refusal_log.h"
#include "security/tls_context.h"

namespace multiraft::security {

struct AcceptorOptions {
  std::string name;  ///< Of the port, for the log and the thread: "raft".
  /// The context for the next handshake. Called on the listener's thread.
  std::function<std::shared_ptr<const TlsContext>()> context;
  /// The answer to a connection without TLS. Empty: it is handed out as it is.
  std::string plain_refusal;
  RefusalLog* refusals = nullptr;
  /// Accepted connections that were not handed out yet; each has a file descriptor.
  size_t pending_max = 0;
};

/// The same thread and limits for connections that were accepted elsewhere, on any number of ports.
class Handshaker {
 public:
  struct Arrival {
    std::string port;   ///< For the log.
    std::string first;  ///< What the client has sent so far: at most 2 KiB, the start of TLS.
    /// Called on the thread of the handshake.
    std::function<Result<std::shared_ptr<const TlsContext>>()> context;
    env::Executor* owner = nullptr;
    /// Called on `owner` after the handshake. If that fails, it is destroyed on any thread.
    Callback<void(std::unique_ptr<env::Stream>)> on_accept;
  };

  /// Uses only `name`, `refusals` and `pending_max` of the options.
  static std::unique_ptr<Handshaker> start(env::Environment& env, AcceptorOptions options);
  virtual ~Handshaker() = default;

  /// On the executor of `stream`, which has no read or write under way.
  virtual void take(std::unique_ptr<env::Stream> stream, Arrival arrival) = 0;
  virtual env::Executor& thread() = 0;
};

/// Like Network::listen() on the network of `env`. `executor` must outlive the listener.
Result<std::unique_ptr<env::Listener>> listen_with_tls(
    env::Environment& env, env::Executor& executor, const env::Address& address,
    AcceptorOptions options, Callback<void(std::unique_ptr<env::Stream>)> on_accept);

}  // namespace multiraft::security
