#pragma once
// A client for requests that do no harm when they are applied twice.

#include <cstdint>

#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::backup {

/// Blocks the calling thread.
void wait_for(env::Environment& env, int64_t duration_ns);

/// Retries a call that gets no response or a temporary error, for up to `patience_ns`. A step may
/// therefore take longer than the timeout of `inner`. Calls with a sink are not retried.
class RetryingClient final : public client::Client {
 public:
  /// `inner` and `env` outlive it.
  RetryingClient(client::Client& inner, env::Environment& env, int64_t patience_ns)
      : inner_(inner), env_(env), patience_ns_(patience_ns) {}

  Result<client::Response> call(client::Request request, client::BodySink sink = nullptr) override;

 private:
  client::Client& inner_;
  env::Environment& env_;
  const int64_t patience_ns_;
};

}  // namespace multiraft::backup
