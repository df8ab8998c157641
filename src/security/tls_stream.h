#pragma once
// A TlsSession on a stream.

#include <memory>

#include "base/task.h"
#include "env/network.h"
#include "security/tls_session.h"

namespace multiraft::security {

/// Runs the handshake; has no time limit. `done` comes after all output was written, including the
/// alert of a failure, and never if the stream is closed before. `session` must outlive the stream.
void shake_hands(env::Stream& stream, TlsSession& session, Callback<void(Status)> done);

/// After the handshake. `stream` belongs to `executor`. The result is an env::AuthenticatedStream.
std::unique_ptr<env::Stream> make_tls_stream(env::Executor& executor,
                                             std::unique_ptr<env::Stream> stream,
                                             std::unique_ptr<TlsSession> session);

}  // namespace multiraft::security
