#pragma once
// A client for requests that do no harm when they are applied twice.

#include <cstdint>

#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::backup {

/// Blocks the calling thread.
void wait_for(env::Environment& env, int64_t duration_ns);

/// Repeats a call that gets no answer, or one that may be different later, for up to `patience_ns`.
/// So a step may take longer than the time limit of `inner`. Calls with a sink are made once.
class PatientClient final : public client::Client {
 public:
  /// `inner` and `env` outlive it.
  PatientClient(client::Client& inner, env::Environment& env, int64_t patience_ns)
      : inner_(inner), env_(env), patience_ns_(patience_ns) {}

  Result<client::Response> call(client::Request request, client::BodySink sink = nullptr) override;

 private:
  client::Client& inner_;
  env::Environment& env_;
  const int64_t patience_ns_;
};

}  // namespace multiraft::backup
