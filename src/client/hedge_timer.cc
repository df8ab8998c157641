#include "client/hedge_timer.h"

#include <algorithm>
#include <utility>

#include "client/fields.h"

namespace multiraft::client {
namespace {

constexpr int64_t kProbeAfterNs = 500 * env::kMillisecond;
constexpr int64_t kProbeLimitNs = 1'500 * env::kMillisecond;

}  // namespace

HedgeTimer::HedgeTimer(AttemptContext& context, std::function<bool(bool)> on_due)
    : context_(context), on_due_(std::move(on_due)) {}

void HedgeTimer::watch(Subject subject) {
  stop();
  subject_ = subject;
  reconsider();
}

void HedgeTimer::stop() {
  if (timer_ != 0) context_.executor.cancel(std::exchange(timer_, 0));
  subject_ = {};
  probe_.reset();
  is_down_ = false;
}

void HedgeTimer::reconsider() {
  if (subject_.attempt == nullptr) return;
  const auto since = subject_.attempt->silent_since();
  if (!since) return;
  check_at(*since + (needs_probe() ? std::min(kProbeAfterNs, patience_ns()) : patience_ns()));
}

int64_t HedgeTimer::patience_ns() {
  if (is_down_) return 0;
  const int64_t longest_ns = context_.times.call_ns / 3;
  // The end of an upload waits in the buffers of the kernel, where its progress cannot be seen.
  if (subject_.is_heavy) return longest_ns;
  const auto short_ns =
      context_.state_of(subject_.attempt->address()).hedge_after_ns(context_.env.clock().now());
  // A live node may still be partitioned, or the connection to it may be dead.
  if (!short_ns || !subject_.attempt->is_connected()) return longest_ns / 2;
  return std::min(std::min(*short_ns, longest_ns / 2) << std::min(subject_.earlier_hedges, 16U),
                  longest_ns);
}

/// Connecting has a limit of its own. Behind a proxy, a probe may reach any node.
bool HedgeTimer::needs_probe() {
  return !probe_ && !subject_.is_heavy && subject_.attempt->is_connected() &&
         !context_.state_of(subject_.attempt->address()).hedge_after_ns(context_.env.clock().now());
}

void HedgeTimer::start_probe() {
  probe_ =
      std::make_unique<Attempt>(context_, subject_.attempt->address(), make_get("/livez"),
                                Attempt::Kind::kProbe, context_.env.clock().now() + kProbeLimitNs);
  probe_->start({}, {[this](const Result<Response>& response) {
                  is_down_ = !response;
                  reconsider();
                }});
}

void HedgeTimer::check() {
  const auto since = subject_.attempt->silent_since();
  if (!since) return;
  const env::MonotonicTime now = context_.env.clock().now();
  if (now - *since >= patience_ns()) {
    if (!on_due_(is_down_)) check_at(now + kProbeAfterNs);
    return;
  }
  if (now - *since >= kProbeAfterNs && needs_probe()) start_probe();
  reconsider();
}

void HedgeTimer::check_at(env::MonotonicTime when) {
  if (timer_ != 0) context_.executor.cancel(timer_);
  timer_ = context_.executor.run_at(when, [this] {
    timer_ = 0;
    check();
  });
}

}  // namespace multiraft::client
