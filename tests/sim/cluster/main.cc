// multiraft_sim: simulates a whole cluster per seed. A failure prints one line with the command
// that repeats it.

#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <optional>
#include <string>
#include <utility>

#include "coverage_points.h"
#include "large_drill.h"
#include "multiraft/status.h"
#include "world.h"

/// Settings for jemalloc: the next seed needs the memory again, so it stays with the process for a
/// while. If it stayed for ever, the process would grow by more than a megabyte per seed.
extern "C" {
const char* malloc_conf = "dirty_decay_ms:10000,oversize_threshold:0,tcache_max:262144";
}

namespace multiraft::sim {
namespace {

struct Arguments {
  uint64_t seeds = 100;
  uint64_t first = 1;
  std::optional<uint64_t> minutes;
  std::optional<uint64_t> replay;
  std::optional<Schedule> schedule;
  uint64_t nodes = 0;
  uint64_t ranges = 0;
  bool merges = false;
  bool trace = false;
  bool coverage = false;
  bool require_coverage = false;
  bool keep_going = false;
  bool help = false;
};

/// This many seeds run twice. The same seed must give the same result.
constexpr uint64_t kDeterminismSeeds = 3;

void print_usage(std::FILE* out) {
  std::fprintf(out,
               "usage: multiraft_sim [--first S] [--seeds N | --minutes M] [--schedule NAME]\n"
               "                     [--merge] [--coverage] [--require-coverage] [--keep-going]\n"
               "       multiraft_sim --replay SEED [--schedule NAME] [--merge] [--trace]\n"
               "       multiraft_sim --nodes N --ranges R [--first SEED] [--trace]\n"
               "schedules:");
  for (size_t i = 0; i < kSchedules; ++i) {
    std::fprintf(out, " %s", std::string(schedule_name(static_cast<Schedule>(i))).c_str());
  }
  std::fprintf(out, "\n");
}

Status wrong(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

std::optional<uint64_t> parse_number(const char* text) {
  char* end = nullptr;
  const uint64_t number = std::strtoull(text, &end, 10);
  return *text >= '0' && *text <= '9' && *end == '\0' ? std::optional(number) : std::nullopt;
}

Result<Arguments> parse(int argc, char** argv) {
  Arguments a;
  for (int i = 1; i < argc; ++i) {
    const std::string arg = argv[i];
    if (arg == "--trace") {
      a.trace = true;
    } else if (arg == "--merge") {
      a.merges = true;
    } else if (arg == "--coverage") {
      a.coverage = true;
    } else if (arg == "--require-coverage") {
      a.require_coverage = true;
    } else if (arg == "--keep-going") {
      a.keep_going = true;
    } else if (arg == "--help") {
      a.help = true;
    } else if (arg == "--schedule") {
      a.schedule = schedule_by_name(++i < argc ? argv[i] : "");
      if (!a.schedule) return wrong("--schedule needs the name of a schedule");
    } else {
      const std::optional<uint64_t> number = parse_number(++i < argc ? argv[i] : "");
      if (arg == "--seeds") {
        a.seeds = number.value_or(0);
      } else if (arg == "--first") {
        a.first = number.value_or(0);
      } else if (arg == "--minutes") {
        a.minutes = number;
      } else if (arg == "--nodes") {
        a.nodes = number.value_or(0);
      } else if (arg == "--ranges") {
        a.ranges = number.value_or(0);
      } else if (arg == "--replay") {
        a.replay = number;
      } else {
        return wrong("there is no option " + arg);
      }
      if (!number) return wrong(arg + " needs a number");
    }
  }
  if ((a.nodes != 0 || a.ranges != 0) && (a.nodes < 6 || a.ranges < 10 * a.nodes)) {
    return wrong("a large cluster needs at least 6 --nodes, and 10 --ranges for each");
  }
  if (a.replay) {
    a.first = *a.replay;
    a.seeds = 1;
  }
  return a;
}

// The seed that runs now. A failed assertion prints it.
uint64_t current_seed = 0;
Schedule current_schedule = Schedule::kSwarm;
bool current_merges = false;

void print_failure(uint64_t step, const std::string& what) {
  std::printf("FAILED seed %" PRIu64 ", step %" PRIu64 ": %s\n", current_seed, step, what.c_str());
  std::printf("  replay: multiraft_sim --replay %" PRIu64 " --schedule %s%s --trace\n",
              current_seed, std::string(schedule_name(current_schedule)).c_str(),
              current_merges ? " --merge" : "");
  std::fflush(stdout);
}

extern "C" void on_crash(int signal) {
  print_failure(current_step(), signal == SIGABRT ? "ASSERTION: see the line above"
                                                  : "CRASH: invalid memory access");
  std::signal(signal, SIG_DFL);
}

RunResult run_one(uint64_t seed, const Arguments& a) {
  current_seed = seed;
  current_schedule = a.schedule.value_or(schedule_of_seed(seed, a.merges));
  current_merges = a.merges;
  Trace trace;
  if (a.trace) trace = [](const std::string& line) { std::printf("%s\n", line.c_str()); };
  return run_seed(Settings::of(seed, current_schedule, a.merges), std::move(trace));
}

int run_large(const Arguments& a) {
  const std::string violation = run_large_drill({a.first, a.nodes, a.ranges, a.trace});
  if (!violation.empty()) std::printf("FAILED seed %" PRIu64 ": %s\n", a.first, violation.c_str());
  return violation.empty() ? 0 : 1;
}

int run(const Arguments& a) {
  if (a.nodes != 0) return run_large(a);
  std::signal(SIGABRT, on_crash);
  std::signal(SIGSEGV, on_crash);
  const std::time_t started = std::time(nullptr);
  const std::clock_t start = std::clock();
  uint64_t seeds = 0;
  uint64_t failures = 0;
  uint64_t steps = 0;
  uint64_t requests = 0;
  double simulated = 0;
  for (uint64_t seed = a.first;; ++seed) {
    if (a.minutes ? std::time(nullptr) - started >= static_cast<std::time_t>(*a.minutes * 60)
                  : seeds == a.seeds) {
      break;
    }
    ++seeds;
    const RunResult result = run_one(seed, a);
    steps += result.steps;
    requests += result.requests;
    simulated += result.seconds;
    std::string violation = result.violation;
    if (violation.empty() && !a.trace && seed < a.first + kDeterminismSeeds &&
        run_one(seed, a).trace_hash != result.trace_hash) {
      violation = "NOT DETERMINISTIC: the same seed took another course";
    }
    if (a.replay) std::printf("trace hash %016" PRIx64 "\n", result.trace_hash);
    if (violation.empty()) continue;
    ++failures;
    print_failure(result.violation_step, violation);
    if (!a.keep_going) break;
  }
  // CPU time, so that other work on the machine does not count.
  const double seconds = static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC;
  if (a.coverage) print_coverage();
  const bool covered =
      !a.require_coverage || reached_required_points(a.merges, a.schedule == Schedule::kHistory);
  std::printf("%" PRIu64 " seeds, %" PRIu64 " steps, %" PRIu64
              " requests, %.0f simulated seconds, %" PRIu64 " violations, %.1f s of CPU\n",
              seeds, steps, requests, simulated, failures, seconds);
  return failures == 0 && covered ? 0 : 1;
}

}  // namespace
}  // namespace multiraft::sim

int main(int argc, char** argv) {
  const auto arguments = multiraft::sim::parse(argc, argv);
  if (!arguments) {
    std::fprintf(stderr, "multiraft_sim: %s\n", arguments.status().message().c_str());
    multiraft::sim::print_usage(stderr);
    return 2;
  }
  if (!arguments->help) return multiraft::sim::run(*arguments);
  multiraft::sim::print_usage(stdout);
  return 0;
}
