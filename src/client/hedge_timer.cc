#include "client/hedge_timer.h"

#include <algorithm>
#include <utility>

#include "client/fields.h"

namespace multiraft::client {
namespace {

using policy::kProbeAfterNs;

constexpr int64_t kProbePauseNs = env::kSecond;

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
  health_ = Health::kUnknown;
  is_probing_ = false;
}

void HedgeTimer::reconsider() {
  if (subject_.attempt == nullptr) return;
  const auto since = subject_.attempt->silent_since();
  if (!since) return;
  const int64_t wait_ns = needs_probe() ? std::min(kProbeAfterNs, patience_ns()) : patience_ns();
  env::MonotonicTime when = *since + wait_ns;
  if (health_ == Health::kLive && is_at_node()) when = std::max(when, probed_at_ + kProbePauseNs);
  check_at(std::min(when, trusted_until(*since)));
}

policy::Silence HedgeTimer::silence() {
  const AddressState& address = context_.state_of(subject_.attempt->destination());
  return {.timeout_ns = context_.times.call_ns,
          .hedges = subject_.earlier_hedges,
          .usual_ns = address.usual_ns(),
          .is_connected = subject_.attempt->is_connected(),
          .is_proxy = address.is_proxy(),
          .loses_requests = address.loses_requests(context_.env.clock().now()),
          .has_stalled = subject_.has_stalled,
          .is_down = health_ == Health::kDown,
          .is_heavy = subject_.is_heavy,
          .is_long_work = subject_.is_long};
}

/// When the attempt is hedged even if its node stays ready.
env::MonotonicTime HedgeTimer::trusted_until(env::MonotonicTime silent_since) {
  policy::Silence at_ready_node = silence();
  at_ready_node.is_ready = true;
  at_ready_node.timeout_ns += subject_.extra_ns;
  return silent_since + policy::hedge_after_ns(at_ready_node);
}

/// After this much silence, the attempt is hedged unless its node is ready.
int64_t HedgeTimer::patience_ns() { return policy::hedge_after_ns(silence()); }

bool HedgeTimer::needs_probe() {
  const bool may_go_down = health_ == Health::kUnknown || health_ == Health::kLive;
  return may_go_down && !is_probing_ && !subject_.is_heavy && is_at_node();
}

void HedgeTimer::start_probe(const char* target) {
  is_probing_ = true;
  probe_ = std::make_unique<Attempt>(context_, subject_.attempt->destination(), make_get(target),
                                     Attempt::Kind::kProbe,
                                     context_.env.clock().now() + policy::kDownAfterNs);
  probe_->start({}, {[this](const Result<Response>& response) {
                  is_probing_ = false;
                  probed_at_ = context_.env.clock().now();
                  health_ = !response                 ? Health::kDown
                            : response->status == 200 ? Health::kLive
                                                      : Health::kNotReady;
                  reconsider();
                }});
}

void HedgeTimer::check() {
  const auto since = subject_.attempt->silent_since();
  if (!since) return;
  const env::MonotonicTime now = context_.env.clock().now();
  if (now - *since < patience_ns()) {
    if (now - *since >= kProbeAfterNs && needs_probe()) start_probe("/livez");
    return reconsider();
  }
  const bool may_be_working = health_ == Health::kUnknown || health_ == Health::kLive;
  if (may_be_working && now < trusted_until(*since) && is_at_node()) {
    // A live node may be partitioned from the others, and is then not ready.
    if (!is_probing_) start_probe("/readyz");
    // With a short timeout, there is no time to wait for the limit of the probe.
    const env::MonotonicTime limit = probe_->started_at() + patience_ns();
    if (now < limit) return check_at(std::min(limit, trusted_until(*since)));
  }
  if (!on_due_(health_ == Health::kDown)) check_at(now + kProbeAfterNs);
}

void HedgeTimer::check_at(env::MonotonicTime when) {
  if (timer_ != 0) context_.executor.cancel(timer_);
  timer_ = context_.executor.run_at(when, [this] {
    timer_ = 0;
    check();
  });
}

}  // namespace multiraft::client
