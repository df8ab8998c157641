#include "security/connect.h"

#include <utility>

#include "base/lifetime.h"
#include "security/tls_stream.h"

namespace multiraft::security {
namespace {

/// Belongs to its timer, so it ends with its executor at the latest.
struct OutgoingHandshake {
  env::Executor& executor;
  std::unique_ptr<TlsSession> session;
  std::unique_ptr<env::Stream> stream;
  Callback<void(Result<std::unique_ptr<env::Stream>>)> done;
  env::TimerId timer = 0;

  void finish(const Status& status) {
    executor.cancel(timer);
    if (status) return done(make_tls_stream(executor, std::move(stream), std::move(session)));
    stream->close();
    done(status);
  }
};

}  // namespace

void connect_with_tls(env::Environment& env, env::Executor& executor, const env::Address& address,
                      int64_t timeout_ns, std::unique_ptr<TlsSession> session,
                      Callback<void(Result<std::unique_ptr<env::Stream>>)> done) {
  env.network().connect(
      executor, address, timeout_ns,
      [&clock = env.clock(), &executor, timeout_ns, session = std::move(session),
       done = std::move(done)](Result<std::unique_ptr<env::Stream>> stream) mutable {
        if (!stream) return done(stream.status());
        const auto handshake = std::make_shared<OutgoingHandshake>(
            OutgoingHandshake{executor, std::move(session), std::move(*stream), std::move(done)});
        handshake->timer = executor.run_at(clock.now() + timeout_ns, [handshake] {
          handshake->finish({StatusCode::kUnavailable, "no response to the TLS handshake in time"});
        });
        shake_hands(*handshake->stream, *handshake->session,
                    if_alive(std::weak_ptr(handshake),
                             [self = handshake.get()](const Status& s) { self->finish(s); }));
      });
}

}  // namespace multiraft::security
