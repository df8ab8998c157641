#pragma once
// The one loop with which the tools outlast an outage. The client retries a call until its timeout;
// this loop retries a whole step, which must do no harm when it is applied twice.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <utility>

#include "client/api/failure.h"
#include "env/env.h"

namespace multiraft::client_api {

/// Returns an error, usually kCancelled, once the tool is stopping. Null: it never stops.
using StopCheck = std::function<Status()>;

/// Blocks the calling thread. It ends early with the error of `check_running`.
Status pause(env::Environment& env, int64_t duration_ns, const StopCheck& check_running = nullptr);

/// By default, a step is retried for as long as its failure is temporary.
struct Patience {
  int64_t duration_ns = INT64_MAX;  ///< No pause starts later than this after the first attempt.
  uint32_t attempts_max = UINT32_MAX;
  /// The pauses are those of the policy table, from 50 ms to a second, but at least this long.
  int64_t pause_min_ns = 0;
  StopCheck check_running{};
  /// Gets the first failure that is retried.
  std::function<void(const Failure&)> on_outage{};
  /// A step may know better for a few problem codes. It leaves the others to is_temporary().
  std::function<bool(const Failure&)> may_pass = is_temporary;
};

/// Runs `step` until it succeeds, fails permanently or exhausts the patience, and returns its last
/// result. After a stop, it returns the error of `check_running`.
MaybeFailure retry(env::Environment& env, const Patience& patience,
                   absl::FunctionRef<MaybeFailure()> step);

/// Applies retry() to each call without a sink, for code that sends several requests.
class RetryingClient final : public client::Client {
 public:
  /// `inner` and `env` outlive it.
  RetryingClient(client::Client& inner, env::Environment& env, Patience patience)
      : inner_(inner), env_(env), patience_(std::move(patience)) {}

  Result<client::Response> call(client::Request request, client::BodySink sink = nullptr) override;

 private:
  client::Client& inner_;
  env::Environment& env_;
  const Patience patience_;
};

}  // namespace multiraft::client_api
