#include "applications.h"

namespace multiraft::backup_sim {

Applications::Applications(Scene& scene, const Site& site, Pace pace)
    : scene_(scene), site_(site), pace_(pace), random_(scene.random.fork()) {
  scene.scheduler.spawn(nullptr, [this] {
    Scheduler& scheduler = scene_.scheduler;
    while (state_ == State::kWriting && !scheduler.wait(this, scene_.now_ns() + choose_pause())) {
      write();
    }
    state_ = State::kEnded;
    scheduler.wake(&state_);
  });
}

Applications::~Applications() {
  state_ = State::kStopping;
  scene_.scheduler.wake(this);
  while (state_ != State::kEnded) scene_.scheduler.wait(&state_);
}

int64_t Applications::choose_pause() {
  if (pace_ == Pace::kBusy) return random_ns(random_, 1, kSecond);
  return random_.chance(0.01) ? scene_.random_units(1, 6) : scene_.random_units(0, 0.3);
}

void Applications::write() {
  Cluster& cluster = *site_.cluster;
  cluster.write_keys(random_);
  if (pace_ == Pace::kBusy) return;
  if (random_.chance(0.4)) cluster.write_group(random_);
  if (random_.chance(0.08)) cluster.change_access(random_);
  if (random_.chance(0.02)) cluster.create_or_delete_group(random_);
}

}  // namespace multiraft::backup_sim
