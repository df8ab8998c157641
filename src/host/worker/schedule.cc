#include "host/worker/schedule.h"

#include <algorithm>

namespace multiraft::host {

void Schedule::start(int64_t tick_ns) {
  started_ = true;
  tick_time_ = clock_.now();
  tick_after(tick_ns);
  if (!active_.empty()) turn_soon();
}

void Schedule::turn_soon() {
  if (turn_scheduled_ || !started_ || lifetime_.ended()) return;
  turn_scheduled_ = true;
  executor_.defer([this, watch = lifetime_.watch()] {
    if (watch.ended()) return;
    turn_scheduled_ = false;
    hooks_.turn();
  });
}

void Schedule::turn_at(env::MonotonicTime when) {
  if (turn_at_ && *turn_at_ <= when && *turn_at_ > clock_.now()) return;
  turn_at_ = when;
  executor_.run_at(when, if_alive(lifetime_, [this] { turn_soon(); }));
}

void Schedule::tick_after(int64_t after_ns) {
  tick_time_ = std::max(tick_time_ + after_ns, clock_.now());
  executor_.run_at(tick_time_, if_alive(lifetime_, [this] { hooks_.tick(); }));
}

void Schedule::activate(Replica& replica) {
  if (!replica.scheduling.active) {
    replica.scheduling.active = true;
    active_.push_back(&replica);
  }
  turn_soon();
}

}  // namespace multiraft::host
