#include "scene.h"

#include <absl/strings/str_cat.h>
#include <unistd.h>

#include <cstdio>
#include <utility>

#include "backup/agent/catalog.h"
#include "kv/snapshot_format.h"

namespace multiraft::backup_sim {

Scene::Scene(Settings chosen, bool prints_notes)
    : settings(std::move(chosen)),
      random(~settings.seed),
      scheduler(random.next()),
      prints_notes_(prints_notes) {
  production = {"production", &clusters.emplace_back(scheduler, ClusterId(77)),
                &location_at("s3://sim/production")};
}

Location& Scene::location_at(const std::string& url) {
  const auto [found, is_new] = locations.try_emplace(url, Location{url, settings.encrypts});
  Location& added = found->second;
  if (!is_new) return added;
  added.random = random.fork();
  added.latency_ns_max = settings.storage_latency_ns_max;
  added.on_change = [this, &added](Process& process, std::string_view verb,
                                   const std::string& name) {
    note(std::string(verb) + " " + added.url + "/" + name);
    if (verb == "removes") ++outcome.removed_files;
    if (verb == "writes" && name.starts_with("retention/hold_")) running_holds[name] = &process;
    if (verb == "writes" && on_written) on_written(process, added, name);
  };
  return added;
}

int64_t Scene::random_units(double low, double high) {
  const auto unit_ns = static_cast<double>(settings.unit_ns);
  return random_ns(random, static_cast<int64_t>(low * unit_ns),
                   static_cast<int64_t>(high * unit_ns));
}

bool Scene::is_ambiguous(uint64_t time_ms) const {
  constexpr int64_t kIdlePauseNs = static_cast<int64_t>(agent::kIdlePauseMs) * env::kMillisecond;
  return cluster().clock.is_ambiguous(time_ms, 2 * settings.every_ns + kIdlePauseNs);
}

bool Scene::pause(int64_t duration_ns) {
  if (!is_over_) scheduler.wait(&is_over_, now_ns() + duration_ns);
  return !is_over_;
}

void Scene::note(const std::string& text) {
  if (is_over_) return;
  outcome.digest = kv::crc64(text, outcome.digest + static_cast<uint64_t>(now_ns()));
  if (prints_notes_)
    dprintf(STDOUT_FILENO, "%s %s\n", elapsed_text(now_ns()).c_str(), text.c_str());
}

void Scene::fail(const std::string& violation) {
  if (!is_over_) outcome.violation = "at " + elapsed_text(now_ns()) + ": " + violation;
  end();
}

void Scene::end() {
  // That is the cause of whatever has failed since.
  for (const Cluster& each : clusters) {
    if (is_over_ || each.unknown_request.empty()) continue;
    outcome.violation = "MODEL: the cluster does not know " + each.unknown_request;
  }
  if (!std::exchange(is_over_, true)) outcome.simulated_ns = now_ns();
  scheduler.wake(&is_over_);
  for (Process* const command : commands) command->kill();
}

std::string elapsed_text(int64_t time_ns) {
  if (time_ns == kNever) return "now";
  return absl::StrCat(time_ns / kHour, ":", absl::Dec(time_ns / kMinute % 60, absl::kZeroPad2), ":",
                      absl::Dec(time_ns / kSecond % 60, absl::kZeroPad2), ".",
                      absl::Dec(time_ns / env::kMillisecond % 1000, absl::kZeroPad3));
}

}  // namespace multiraft::backup_sim
