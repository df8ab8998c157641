#include "scene.h"

#include <absl/strings/str_cat.h>

#include <cstdio>
#include <utility>

#include "continuous/catalog.h"
#include "kv/snapshot_format.h"

namespace multiraft::backup_sim {

Scene::Scene(Settings chosen, bool prints_notes)
    : settings(std::move(chosen)),
      random(~settings.seed),
      scheduler(random.next()),
      cluster(scheduler, ClusterId(77)),
      prints_notes_(prints_notes) {
  location.random = random.fork();
  location.latency_ns_max = settings.storage_latency_ns_max;
}

int64_t Scene::random_units(double low, double high) {
  const auto unit_ns = static_cast<double>(settings.unit_ns);
  return random_ns(random, static_cast<int64_t>(low * unit_ns),
                   static_cast<int64_t>(high * unit_ns));
}

bool Scene::is_ambiguous(uint64_t time_ms) const {
  constexpr int64_t kIdlePauseNs =
      static_cast<int64_t>(continuous::kIdlePauseMs) * env::kMillisecond;
  return cluster.clock.is_ambiguous(time_ms, 2 * settings.every_ns + kIdlePauseNs);
}

bool Scene::pause(int64_t duration_ns) {
  if (!is_over_) scheduler.wait(&is_over_, now_ns() + duration_ns);
  return !is_over_;
}

void Scene::note(const std::string& text) {
  if (is_over_) return;
  outcome.digest = kv::crc64(text, outcome.digest + static_cast<uint64_t>(now_ns()));
  if (prints_notes_) std::printf("%s %s\n", elapsed_text(now_ns()).c_str(), text.c_str());
}

void Scene::fail(const std::string& violation) {
  if (!is_over_) outcome.violation = "at " + elapsed_text(now_ns()) + ": " + violation;
  end();
}

void Scene::end() {
  if (!std::exchange(is_over_, true)) outcome.simulated_ns = now_ns();
  scheduler.wake(&is_over_);
}

std::string elapsed_text(int64_t time_ns) {
  if (time_ns == kNever) return "now";
  return absl::StrCat(time_ns / kHour, ":", absl::Dec(time_ns / kMinute % 60, absl::kZeroPad2), ":",
                      absl::Dec(time_ns / kSecond % 60, absl::kZeroPad2), ".",
                      absl::Dec(time_ns / env::kMillisecond % 1000, absl::kZeroPad3));
}

}  // namespace multiraft::backup_sim
