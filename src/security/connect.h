#pragma once
// Opens a TLS connection.

#include <cstdint>
#include <memory>

#include "env/env.h"
#include "security/tls_session.h"

namespace multiraft::security {

/// Like Network::connect() on the network of `env`, followed by the handshake of `session`, which
/// may take `timeout_ns` again. Besides the errors of the network there are those of TlsSession.
void connect_with_tls(env::Environment& env, env::Executor& executor, const env::Address& address,
                      int64_t timeout_ns, std::unique_ptr<TlsSession> session,
                      Callback<void(Result<std::unique_ptr<env::Stream>>)> done);

}  // namespace multiraft::security
