// merge_sim: one schedule of merges per seed (README.md).

#include <absl/strings/numbers.h>

#include <algorithm>
#include <array>
#include <cinttypes>
#include <cstdio>
#include <ctime>
#include <optional>
#include <string_view>

#include "world.h"

namespace multiraft::merge_sim {
namespace {

constexpr std::array<std::string_view, 8> kRuleNames = {
    "nothing",       "frozen-is-durable", "all-are-ready", "same-voters", "removed-is-unready",
    "kept-for-left", "left-is-durable",   "thaw-always"};

struct Arguments {
  uint64_t first = 1;
  uint64_t seeds = 10'000;
  Rule without = Rule::kNone;
  bool trace = false;
};

std::optional<Arguments> parse(int argc, char** argv) {
  Arguments a;
  if (argc % 2 == 0) return std::nullopt;
  for (int i = 1; i < argc; i += 2) {
    const std::string_view option = argv[i];
    const char* value = argv[i + 1];
    const auto* const rule = std::ranges::find(kRuleNames, value);
    if (option == "--without" && rule != kRuleNames.end()) {
      a.without = static_cast<Rule>(rule - kRuleNames.begin());
    } else if (option == "--replay" && absl::SimpleAtoi(value, &a.first)) {
      a.seeds = 1;
      a.trace = true;
    } else if (!(option == "--first" && absl::SimpleAtoi(value, &a.first)) &&
               !(option == "--seeds" && absl::SimpleAtoi(value, &a.seeds))) {
      return std::nullopt;
    }
  }
  return a;
}

int run(const Arguments& a) {
  Counts counts;
  for (uint64_t seed = a.first; seed < a.first + a.seeds; ++seed) {
    const std::string violation = World(seed, a.without, a.trace, counts).run();
    if (violation.empty()) continue;
    std::printf("FAILED seed %" PRIu64 ": %s\n  replay: merge_sim --replay %" PRIu64
                " --without %s\n",
                seed, violation.c_str(), seed, kRuleNames[static_cast<size_t>(a.without)].data());
    return 1;
  }
  std::printf("%" PRIu64 " seeds, %" PRIu64 " steps, %" PRIu64 " merges, %" PRIu64
              " cancelled, 0 violations, %.1f s of CPU\n",
              a.seeds, counts.steps, counts.merged, counts.cancelled,
              static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
  return 0;
}

}  // namespace
}  // namespace multiraft::merge_sim

int main(int argc, char** argv) {
  const auto arguments = multiraft::merge_sim::parse(argc, argv);
  if (arguments) return multiraft::merge_sim::run(*arguments);
  std::fprintf(stderr,
               "usage: merge_sim [--first S] [--seeds N] [--replay SEED] [--without RULE]\nrules:");
  for (const std::string_view name : multiraft::merge_sim::kRuleNames)
    std::fprintf(stderr, " %s", name.data());
  std::fprintf(stderr, "\n");
  return 2;
}
