#include "followers.h"

#include <algorithm>
#include <utility>

#include "connection.h"
#include "continuous/follower.h"

namespace multiraft::backup_sim {
namespace {

constexpr int64_t kRestartNs = 5 * kSecond;

}  // namespace

FollowerService::FollowerService(Scene& scene, std::string name)
    : keep_ns(scene.settings.keep_ns), scene_(scene), name_(std::move(name)) {}

void FollowerService::run() {
  for (int64_t pause_ns = random_ns(scene_.random, 0, 50 * env::kMillisecond);
       scene_.pause(pause_ns); pause_ns = std::max(kRestartNs, down_until_ns_ - scene_.now_ns())) {
    if (scene_.now_ns() >= down_until_ns_) run_process();
  }
}

void FollowerService::run_process() {
  Process process(scene_.scheduler, machine, scene_.random.next());
  const Settings& settings = scene_.settings;
  continuous::FollowOptions options;
  options.every_ns = settings.every_ns;
  options.base_every_ns = settings.base_every_ns;
  options.groups_every_ns = settings.groups_every_ns;
  options.keep_ns = keep_ns;
  options.max_age_seconds = static_cast<uint64_t>(settings.max_age_ns / kSecond);
  options.temporary_directory = kTemporaryDirectory;
  options.location = "sim";
  const auto log = [&](const std::string& text) {
    if (process.check_alive()) scene_.note(name_ + ": " + text);
  };
  options.log = log;
  const std::unique_ptr<storage::Storage> storage = open_location(scene_.location, process);
  continuous::Follower follower([&] { return connect(process, scene_.cluster); }, *storage,
                                std::move(options));
  const auto exit = [&] {
    follower.close();
    process.kill();
  };
  const std::unique_ptr<env::Executor> signals = process.start_blocking_executor("signals");
  // Only close() ends a run. After kill() it has no effect outside the process.
  const auto close = std::make_shared<Task>([&] { signals->post([&] { follower.close(); }); });
  process.on_kill(close);
  process_ = &process;
  started_ns_ = scene_.now_ns();
  send_sigterm_ = [&] { signals->post(exit); };
  process.start_blocking_executor("main")->run_and_wait([&] {
    log("exits: " + backup::status_of(follower.run()).message());
    exit();
  });
  process_ = nullptr;
  send_sigterm_ = nullptr;
  signals->stop();
}

void FollowerService::kill(int64_t downtime_ns) {
  down_until_ns_ = scene_.now_ns() + downtime_ns;
  if (process_ != nullptr) process_->kill();
}

void FollowerService::terminate(int64_t downtime_ns) {
  down_until_ns_ = scene_.now_ns() + downtime_ns;
  if (send_sigterm_) send_sigterm_();
}

void FollowerService::suspend(int64_t duration_ns) {
  if (process_ != nullptr) process_->suspend(duration_ns);
}

}  // namespace multiraft::backup_sim
