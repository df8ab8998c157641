#include "backup/retrying_client.h"

#include <memory>
#include <utility>

#include "backup/failure.h"
#include "base/backoff.h"
#include "base/mutex.h"

namespace multiraft::backup {
namespace {

bool may_pass(const Result<client::Response>& answer) {
  if (answer) {
    const int status = answer->status;
    return status == 429 || (status >= 502 && status <= 504 && !is_too_old(answer));
  }
  const StatusCode code = answer.status().code();
  return code == StatusCode::kUnavailable || code == StatusCode::kUnknownOutcome;
}

}  // namespace

void wait_for(env::Environment& env, int64_t duration_ns) {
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

Result<client::Response> RetryingClient::call(client::Request request, client::BodySink sink) {
  if (sink) return inner_.call(std::move(request), std::move(sink));
  const env::MonotonicTime deadline = env_.clock().now() + patience_ns_;
  Backoff pauses(50 * env::kMillisecond, 1 * env::kSecond);
  for (;;) {
    Result<client::Response> answer = inner_.call(request);
    if (!may_pass(answer) || env_.clock().now() >= deadline) return answer;
    wait_for(env_, pauses.next_ns());
  }
}

}  // namespace multiraft::backup
