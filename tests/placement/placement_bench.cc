// Runs the scenarios with 100 nodes and 100,000 ranges. tests/placement/report reads the output.
// usage: placement_bench [SCENARIO [NODES RANGES HOURS]]

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string_view>

#include "scenarios.h"

namespace multiraft::placement {
namespace {

constexpr uint32_t kRoundUsMax = 10'000;

/// Leaves out one round in a thousand, because a busy machine delays some. Sorts the times.
void judge_rounds(Outcome& outcome) {
  std::vector<uint32_t>& times = outcome.round_us;
  std::sort(times.begin(), times.end());
  if (times[times.size() * 999 / 1000] <= kRoundUsMax) return;
  outcome.failures.emplace_back("more than one round of planning in a thousand takes over 10 ms");
}

void print(const Scenario& scenario, const Outcome& outcome) {
  const std::vector<uint32_t>& times = outcome.round_us;
  uint64_t sum = 0;
  for (const uint32_t time : times) sum += time;
  const char* name = scenario.name.c_str();
  for (const Sample& s : outcome.samples) {
    std::printf("sample,%s,%llu,%.4f,%.4f,%.4f,%llu,%llu,%llu\n", name,
                static_cast<unsigned long long>(s.second), s.fullest, s.emptiest, s.load_most,
                static_cast<unsigned long long>(s.moves),
                static_cast<unsigned long long>(s.transfers),
                static_cast<unsigned long long>(s.missing));
  }
  std::printf("outcome,%s,%llu,%llu,%llu,%llu,%llu,%.3f,%.3f,%.3f,%.3f,%llu,%u,%u,%u\n", name,
              static_cast<unsigned long long>(outcome.moves),
              static_cast<unsigned long long>(outcome.least_moves),
              static_cast<unsigned long long>(outcome.moved_twice),
              static_cast<unsigned long long>(outcome.transfers),
              static_cast<unsigned long long>(outcome.seconds), outcome.last.fullest,
              outcome.last.emptiest, outcome.last.load_most, outcome.disk_most,
              static_cast<unsigned long long>(sum / times.size()), times[times.size() * 99 / 100],
              times[times.size() * 999 / 1000], times.back());
  for (const std::string& failure : outcome.failures) {
    std::printf("failure,%s,%s\n", name, failure.c_str());
  }
}

}  // namespace
}  // namespace multiraft::placement

int main(int argc, char** argv) {
  using namespace multiraft::placement;
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  Size size;
  if (argc == 5) {
    size.nodes = static_cast<uint32_t>(std::strtoul(argv[2], nullptr, 10));
    size.ranges = static_cast<uint32_t>(std::strtoul(argv[3], nullptr, 10));
    size.long_hours = std::strtoul(argv[4], nullptr, 10);
  }
  bool has_failed = false;
  for (const Scenario& scenario : scenarios()) {
    if (argc > 1 && scenario.name != argv[1]) continue;
    Outcome outcome = scenario.run(size);
    judge_rounds(outcome);
    print(scenario, outcome);
    has_failed |= !outcome.failures.empty();
  }
  return has_failed ? 1 : 0;
}
