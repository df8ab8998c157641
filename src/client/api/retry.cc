#include "client/api/retry.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "base/mutex.h"
#include "client/policy.h"

namespace multiraft::client_api {
namespace {

constexpr int64_t kStopCheckNs = 250 * env::kMillisecond;

void block_for(env::Environment& env, int64_t duration_ns) {
  const env::MonotonicTime until = env.clock().now() + duration_ns;
  Mutex mutex;
  Condition changed;
  bool is_over = false;
  const std::unique_ptr<env::Executor> timer = env.start_executor("pause");
  timer->post([&] {
    timer->run_at(until, [&] {
      const MutexLock lock(mutex);
      is_over = true;
      changed.notify_one();
    });
  });
  {
    const MutexLock lock(mutex);
    while (!is_over) changed.wait(mutex);
  }
  timer->stop();
}

}  // namespace

Status pause(env::Environment& env, int64_t duration_ns, const StopCheck& check_running) {
  if (!check_running) {
    block_for(env, duration_ns);
    return Status::ok();
  }
  for (int64_t left_ns = duration_ns; left_ns > 0; left_ns -= kStopCheckNs) {
    MR_RETURN_IF_ERROR(check_running());
    block_for(env, std::min(left_ns, kStopCheckNs));
  }
  return check_running();
}

MaybeFailure retry(env::Environment& env, const Patience& patience,
                   absl::FunctionRef<MaybeFailure()> step) {
  const env::MonotonicTime began = env.clock().now();
  for (uint32_t pauses = 0;; ++pauses) {
    MaybeFailure failure = step();
    if (!failure || !patience.may_pass(*failure)) return failure;
    if (pauses + 1 >= patience.attempts_max) return failure;
    if (env.clock().now() - began >= patience.duration_ns) return failure;
    if (pauses == 0 && patience.on_outage) patience.on_outage(*failure);
    // The client has already waited for any Retry-After.
    const int64_t pause_ns = std::max(client::policy::pause_ns(pauses, ""), patience.pause_min_ns);
    if (Status paused = pause(env, pause_ns, patience.check_running); !paused) return paused;
  }
}

Result<client::Response> RetryingClient::call(client::Request request, client::BodySink sink) {
  if (sink) return inner_.call(std::move(request), std::move(sink));
  client::Response success;
  MaybeFailure failure = retry(env_, patience_, [&]() -> MaybeFailure {
    Result<client::Response> response = inner_.call(request);
    if (!response || response->status / 100 != 2) return {std::move(response)};
    success = std::move(*response);
    return std::nullopt;
  });
  if (failure) return std::move(*failure);
  return success;
}

}  // namespace multiraft::client_api
