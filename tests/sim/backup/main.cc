// backup_sim: one history of a continuous backup per seed (README.md).

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <ctime>
#include <optional>
#include <string_view>

#include "tool.h"
#include "world.h"

namespace multiraft::backup_sim {
namespace {

/// One run in so many is repeated, and must have the same digest.
constexpr uint64_t kRunsPerRepetition = 25;

struct Arguments {
  uint64_t first = 1;
  uint64_t seeds = 100;
  const Schedule* schedule = nullptr;
  bool sweeps_crashes = false;
  uint64_t crash_step = 0;
  uint64_t crash_stride = 1;
  bool is_replay = false;
  bool keeps_going = false;
};

bool parse_option(std::string_view option, const char* value, Arguments& arguments) {
  if (option == "--first") return absl::SimpleAtoi(value, &arguments.first);
  if (option == "--seeds") return absl::SimpleAtoi(value, &arguments.seeds);
  if (option == "--crash-step") return absl::SimpleAtoi(value, &arguments.crash_step);
  if (option == "--stride") {
    return absl::SimpleAtoi(value, &arguments.crash_stride) && arguments.crash_stride > 0;
  }
  if (option == "--replay") {
    arguments.is_replay = true;
    arguments.seeds = 1;
    return absl::SimpleAtoi(value, &arguments.first);
  }
  const auto schedule = std::ranges::find(all_schedules(), value, &Schedule::name);
  if (option != "--schedule" || schedule == all_schedules().end()) return false;
  arguments.schedule = &*schedule;
  return true;
}

std::optional<Arguments> parse(int argc, char** argv) {
  Arguments arguments;
  for (int i = 1; i < argc; ++i) {
    const std::string_view option = argv[i];
    if (option == "--crashes") {
      arguments.sweeps_crashes = true;
    } else if (option == "--keep-going") {
      arguments.keeps_going = true;
    } else if (++i == argc || !parse_option(option, argv[i], arguments)) {
      return std::nullopt;
    }
  }
  return arguments;
}

class Runner {
 public:
  explicit Runner(const Arguments& arguments) : arguments_(arguments) {}

  int run() {
    const uint64_t end = arguments_.first + arguments_.seeds;
    for (uint64_t seed = arguments_.first; seed < end && continues(); ++seed) {
      if (arguments_.sweeps_crashes) {
        sweep_crashes(seed);
      } else {
        run_once(choose_settings(seed, arguments_.schedule));
      }
    }
    std::printf("%" PRIu64 " runs, %" PRId64 " simulated hours, %" PRIu64 " files removed, %" PRIu64
                " points checked, %" PRIu64 " full restores, %" PRIu64 " rollbacks, %" PRIu64
                " copied clusters, %" PRIu64 " violations, %.1f s of CPU\n",
                runs_, total_.simulated_ns / kHour, total_.removed_files, total_.checked_points,
                total_.full_restores, total_.rollbacks, total_.copies, violations_,
                static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
    return violations_ == 0 ? 0 : 1;
  }

 private:
  bool continues() const { return violations_ == 0 || arguments_.keeps_going; }

  void sweep_crashes(uint64_t seed) {
    Settings settings = choose_crash_settings(seed);
    settings.crash_step = arguments_.crash_step;
    const uint64_t steps = run_once(settings).crash_steps;
    while (!arguments_.is_replay && continues()) {
      settings.crash_step += arguments_.crash_stride;
      if (settings.crash_step > steps) break;
      run_once(settings);
    }
  }

  Outcome run_once(const Settings& settings) {
    Outcome outcome = simulate(settings, arguments_.is_replay);
    if (++runs_ % kRunsPerRepetition == 1 && simulate(settings, false).digest != outcome.digest) {
      outcome.violation = "NONDETERMINISTIC: a second run differs";
    }
    total_.simulated_ns += outcome.simulated_ns;
    total_.removed_files += outcome.removed_files;
    total_.checked_points += outcome.checked_points;
    total_.full_restores += outcome.full_restores;
    total_.rollbacks += outcome.rollbacks;
    total_.copies += outcome.copies;
    if (outcome.violation.empty()) return outcome;
    ++violations_;
    const std::string options = arguments_.sweeps_crashes
                                    ? absl::StrCat("--crashes --crash-step ", settings.crash_step)
                                    : "--schedule " + std::string(settings.schedule.name);
    std::printf("FAILED seed %" PRIu64 " %s\n  replay: backup_sim --replay %" PRIu64 " %s\n",
                settings.seed, outcome.violation.c_str(), settings.seed, options.c_str());
    return outcome;
  }

  const Arguments arguments_;
  Outcome total_;
  uint64_t runs_ = 0;
  uint64_t violations_ = 0;
};

}  // namespace
}  // namespace multiraft::backup_sim

int main(int argc, char** argv) {
  namespace sim = multiraft::backup_sim;
  sim::Tool::prepare_program();
  if (const auto arguments = sim::parse(argc, argv)) return sim::Runner(*arguments).run();
  std::fprintf(
      stderr,
      "usage: backup_sim [--first S] [--seeds N] [--replay SEED] [--keep-going]\n"
      "                  [--schedule NAME | --crashes [--crash-step N] [--stride N]]\nschedules:");
  for (const sim::Schedule& schedule : sim::all_schedules()) {
    std::fprintf(stderr, " %s", std::string(schedule.name).c_str());
  }
  std::fprintf(stderr, "\n");
  return 2;
}
