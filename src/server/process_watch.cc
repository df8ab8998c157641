#include "server/process_watch.h"

#include <algorithm>
#include <utility>

#include "env/posix/process.h"
#include "registry/types.h"
#include "server/logging.h"

namespace multiraft::server {
namespace {

constexpr int64_t kPollNs = env::kSecond;
constexpr int64_t kStartPollNs = 20 * env::kMillisecond;
constexpr uint64_t kAlarmPercent = 80;
constexpr uint64_t kQuietPercent = 70;

}  // namespace

bool DescriptorAlarm::update(uint64_t used, uint64_t limit) {
  if (raised_) {
    raised_ = used * 100 >= limit * kQuietPercent;
    return false;
  }
  raised_ = used * 100 >= limit * kAlarmPercent;
  return raised_;
}

ProcessWatch::ProcessWatch(env::Environment& env, host::NodeHost& host,
                           const std::atomic<bool>& caught_up, std::function<void()> on_counted)
    : env_(env),
      host_(host),
      caught_up_(caught_up),
      on_counted_(std::move(on_counted)),
      thread_(env.start_executor("process-watch")) {
  thread_->post([this] {
    look_at_leaders();
    look_at_descriptors();
  });
}

ProcessWatch::~ProcessWatch() { stop(); }

void ProcessWatch::stop() {
  thread_->post([this] { stopped_ = true; });
  thread_->stop();
}

service::LeaderGauge ProcessWatch::leaders() const {
  MutexLock lock(mutex_);
  return leaders_;
}

void ProcessWatch::look_at_leaders() {
  if (stopped_) return;
  // Read first: a count that began earlier may miss replicas, which would pass for filled.
  const bool complete = caught_up_;
  host_.status(
      registry::kRegistryGroup, *thread_, [this, complete](Result<host::ReplicaStatus> registry) {
        // Without a replica of group 0 the node can only judge its own groups.
        const bool hosted = registry.is_ok();
        const bool led = !hosted || registry->raft.soft_state.leader != raft::kNoReplica;
        host_.stats(*thread_, [this, complete, hosted, led](const host::HostStats& stats) {
          if (stopped_) return;
          service::LeaderGauge::UserGroups groups;
          groups.all = stats.groups - std::min<uint64_t>(stats.groups, hosted ? 1 : 0);
          groups.leaderless = std::min(
              groups.all, stats.groups_without_leader -
                              std::min<uint64_t>(stats.groups_without_leader, led ? 0 : 1));
          groups.unfilled = std::min(groups.all, stats.groups_unfilled);
          {
            MutexLock lock(mutex_);
            leaders_.update(led, groups);
          }
          if (starting_ && complete) finish_start();
          thread_->run_at(env_.clock().now() + (starting_ ? kStartPollNs : kPollNs),
                          [this] { look_at_leaders(); });
        });
      });
}

void ProcessWatch::finish_start() {
  if (on_counted_) std::exchange(on_counted_, nullptr)();
  const service::LeaderGauge gauge = leaders();
  starting_ = !gauge.registry().ok || !gauge.groups().ok;
}

void ProcessWatch::look_at_descriptors() {
  if (stopped_) return;
  thread_->run_at(env_.clock().now() + kPollNs, [this] { look_at_descriptors(); });
  const uint64_t limit = env::open_files_max();
  const uint64_t used = env::open_files();
  if (!descriptors_.update(used, limit)) return;
  log_event(Severity::kWarn, "running out of file descriptors",
            {{"used", std::to_string(used)},
             {"limit", std::to_string(limit)},
             {"advice", "raise the limit of open files (ulimit -n, LimitNOFILE)"}});
}

}  // namespace multiraft::server
