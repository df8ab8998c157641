#include "agents.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

namespace multiraft::backup_sim {
namespace {

constexpr int64_t kRestartNs = 5 * kSecond;
/// A refused process would otherwise take most of the time of a run.
constexpr int64_t kRestartAfterRefusalNs = 30 * kSecond;

}  // namespace

AgentService::AgentService(Scene& scene, const Site& site, std::string name)
    : keep_ns(scene.settings.keep_ns), scene_(scene), site_(site), name_(std::move(name)) {}

void AgentService::run() {
  for (int64_t pause_ns = random_ns(scene_.random, 0, 50 * env::kMillisecond);
       scene_.pause(pause_ns) && state_ == State::kRunning; pause_ns = kRestartNs) {
    if (scene_.now_ns() >= down_until_ns_) run_process();
  }
  state_ = State::kEnded;
  scene_.scheduler.wake(&state_);
}

std::string AgentService::command_line() const {
  const Settings& settings = scene_.settings;
  std::string line = "backup follow " + Tool::words_for(*site_.location) + " --allow-short-keep";
  for (const auto& [option, duration_ns] :
       {std::pair{"every", settings.every_ns}, std::pair{"base-every", settings.base_every_ns},
        std::pair{"groups-every", settings.groups_every_ns}, std::pair{"keep", keep_ns},
        std::pair{"verify-every", settings.base_every_ns},
        std::pair{"max-age", settings.max_age_ns}}) {
    absl::StrAppend(&line, " --", option, " ", duration_ns / kSecond, "s");
  }
  return adopted_epoch.empty() ? line : line + " --adopt-epoch " + adopted_epoch;
}

void AgentService::run_process() {
  Tool tool(scene_, site_, name_, machine);
  tool_ = &tool;
  id_.clear();
  terminated_ns_.reset();
  has_lost_turn_ = false;
  tool.around_request = [this](const client::Request& request, const client::Response*) {
    if (id_.empty()) id_ = text_after(request.body, R"("follower":")", "\"");
    if (!terminated_ns_) return;
    const std::string holder = holder_of_turn();
    has_lost_turn_ |= !holder.empty() && holder != id_;
  };
  const std::optional<Exit> exit = tool.run(command_line());
  tool_ = nullptr;
  if (exit == Exit::kOk && terminated_ns_ && !has_lost_turn_) scene_.on_last_point(*terminated_ns_);
  if (exit == Exit::kUsage) scene_.fail("MODEL: " + name_ + " " + tool.describe_end());
  if (exit != Exit::kPrecondition) return;
  refusal = tool.describe_end();
  down_until_ns_ = std::max(down_until_ns_, scene_.now_ns() + kRestartAfterRefusalNs);
}

std::string AgentService::holder_of_turn() const {
  const registry::BackupTable& records = *site_.cluster->view().backups();
  return records.empty() ? "" : records.front().follower;
}

void AgentService::kill(int64_t downtime_ns) {
  down_until_ns_ = scene_.now_ns() + downtime_ns;
  if (tool_ != nullptr) tool_->kill();
}

void AgentService::terminate(int64_t downtime_ns) {
  down_until_ns_ = scene_.now_ns() + downtime_ns;
  if (tool_ == nullptr) return;
  if (!terminated_ns_ && !id_.empty() && holder_of_turn() == id_) terminated_ns_ = scene_.now_ns();
  tool_->terminate();
}

void AgentService::suspend(int64_t duration_ns) {
  if (tool_ != nullptr) tool_->suspend(duration_ns);
}

void AgentService::remove() {
  if (state_ == State::kRunning) state_ = State::kRemoving;
  kill(0);
  while (state_ != State::kEnded) scene_.scheduler.wait(&state_);
}

}  // namespace multiraft::backup_sim
