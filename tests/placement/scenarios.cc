#include "scenarios.h"

#include <algorithm>

namespace multiraft::placement {
namespace {

constexpr uint64_t kMinute = 60;
constexpr uint64_t kHour = 60 * kMinute;
/// Nodes that were dead receive no replicas for half an hour, so this must be longer.
constexpr uint64_t kQuiet = 45 * kMinute;

class Check {
 public:
  explicit Check(std::vector<std::string>& failures) : failures_(failures) {}
  template <class Value>
  void at_most(const std::string& what, Value value, Value limit) {
    if (value <= limit) return;
    failures_.push_back(what + ": " + std::to_string(value) + ", at most " + std::to_string(limit));
  }

 private:
  std::vector<std::string>& failures_;
};

Setup setup_of(const Size& size) {
  Setup setup;
  setup.nodes = size.nodes;
  setup.ranges = size.ranges;
  return setup;
}

uint64_t count(const World& world, Reason reason) {
  const auto at = world.figures().reasons.find(reason);
  return at == world.figures().reasons.end() ? 0 : at->second;
}

/// Evaluates what happened after `before`.
Outcome outcome_since(const World& world, const Figures& before, uint64_t began) {
  const Figures& figures = world.figures();
  Outcome outcome;
  outcome.moves = figures.moves - before.moves;
  outcome.moved_twice = figures.moved_twice - before.moved_twice;
  outcome.transfers = figures.transfers - before.transfers;
  outcome.disk_most = figures.disk_most;
  outcome.last = world.sample();
  for (Sample sample : world.samples()) {
    if (sample.second < began) continue;
    sample.second -= began;
    sample.moves -= before.moves;
    sample.transfers -= before.transfers;
    outcome.samples.push_back(sample);
    if (100 * sample.moves < 99 * outcome.moves) outcome.seconds = sample.second;
  }
  outcome.round_us = figures.round_us;
  return outcome;
}

/// Waits until the random initial distribution is balanced.
Figures let_settle(World& world) {
  world.run_until_quiet(kQuiet, world.second() + 12 * kHour);
  return world.figures();
}

Outcome new_nodes(const Size& size) {
  Setup setup = setup_of(size);
  setup.new_nodes = size.nodes / 10;
  World world(setup);
  const Figures before = let_settle(world);
  const uint64_t began = world.second();
  world.join();
  world.run_until_quiet(kQuiet, began + 12 * kHour);
  Outcome outcome = outcome_since(world, before, began);
  outcome.least_moves = uint64_t{3} * size.ranges / 10;
  Check check(outcome.failures);
  check.at_most("moves", outcome.moves, outcome.least_moves * 110 / 100);
  check.at_most("seconds until balanced", outcome.seconds, 126 * kMinute);
  check.at_most("fullest / mean", outcome.last.fullest, 1.02);
  check.at_most("moved twice", outcome.moved_twice, uint64_t{0});
  return outcome;
}

Outcome dead_node(const Size& size) {
  World world(setup_of(size));
  const Figures before = let_settle(world);
  const uint64_t began = world.second();
  const uint64_t lost = world.replicas_on(0);
  world.silence(0);
  while (world.replicas_on(0) > 0 && world.second() < began + 2 * kHour) {
    world.run_until(world.second() + 1);
  }
  const uint64_t repaired = world.second() - began;
  world.run_until_quiet(kQuiet, world.second() + 6 * kHour);
  Outcome outcome = outcome_since(world, before, began);
  outcome.least_moves = lost;
  outcome.seconds = repaired;
  Check check(outcome.failures);
  check.at_most("seconds until repaired", repaired, 15 * kMinute);
  check.at_most("moves", outcome.moves, lost * 102 / 100);
  check.at_most("moved twice", outcome.moved_twice, uint64_t{0});
  return outcome;
}

Outcome full_disks(const Size& size) {
  Setup setup = setup_of(size);
  setup.disk_factor = 1.27;
  setup.small_disks = size.nodes / 10;
  World world(setup);
  const uint64_t began = world.second();
  world.run_until_quiet(kQuiet, began + 12 * kHour);
  Outcome outcome = outcome_since(world, {}, began);
  Check check(outcome.failures);
  check.at_most("fullest disk", outcome.disk_most, 0.95);
  check.at_most("fullest disk at the end", world.fullest_disk(), 0.95);
  check.at_most("moved twice", outcome.moved_twice, uint64_t{0});
  return outcome;
}

/// Without moves, the small disks would be full before the end.
Outcome growing_data(const Size& size) {
  Setup setup = setup_of(size);
  setup.disk_factor = 1.4;
  setup.small_disks = size.nodes / 10;
  setup.growth_per_hour = 0.033;
  World world(setup);
  const uint64_t began = world.second();
  world.run_until(began + 6 * kHour);
  Outcome outcome = outcome_since(world, {}, began);
  Check check(outcome.failures);
  check.at_most("fullest disk", outcome.disk_most, 0.95);
  check.at_most("moved twice", outcome.moved_twice, uint64_t{0});
  return outcome;
}

Outcome empty_ranges(const Size& size) {
  Setup setup = setup_of(size);
  setup.empty_ranges = true;
  World world(setup);
  const Figures before = let_settle(world);
  const uint64_t began = world.second();
  world.run_until(began + 2 * kHour);
  Outcome outcome = outcome_since(world, before, began);
  Check(outcome.failures).at_most("moves", outcome.moves, uint64_t{0});
  return outcome;
}

Outcome steady(const Size& size) {
  Setup setup = setup_of(size);
  setup.skewed_load = true;
  World world(setup);
  const Figures before = let_settle(world);
  const uint64_t began = world.second();
  world.run_until(began + size.long_hours * kHour);
  Outcome outcome = outcome_since(world, before, began);
  Check check(outcome.failures);
  check.at_most("moves", outcome.moves, size.long_hours);
  check.at_most("moved twice", outcome.moved_twice, uint64_t{0});
  return outcome;
}

/// The node is repeatedly silent for 1 to 7 minutes, and then available for 5 to 20 minutes.
void flap(World& world, uint32_t node, Prng& random, uint64_t until) {
  while (world.second() < until) {
    world.silence(node);
    world.run_until(world.second() + random.between(1 * kMinute, 7 * kMinute));
    world.restore(node);
    world.run_until(world.second() + random.between(5 * kMinute, 20 * kMinute));
  }
}

/// Each replica of the node may be replaced only once.
Outcome flapping_node(const Size& size) {
  Setup setup = setup_of(size);
  setup.skewed_load = true;
  World world(setup);
  const Figures before = let_settle(world);
  const uint64_t began = world.second();
  const uint64_t held = world.replicas_on(0);
  Prng random(setup.seed);
  flap(world, 0, random, began + size.long_hours * kHour);
  Outcome outcome = outcome_since(world, before, began);
  outcome.least_moves = count(world, Reason::kDeadNode);
  Check check(outcome.failures);
  check.at_most("replaced replicas", outcome.least_moves, held);
  check.at_most("other moves", outcome.moves - outcome.least_moves, size.long_hours);
  check.at_most("moved twice", outcome.moved_twice, uint64_t{0});
  return outcome;
}

Outcome lost_zone(const Size& size) {
  Setup setup = setup_of(size);
  setup.skewed_load = true;
  World world(setup);
  const Figures before = let_settle(world);
  const uint64_t began = world.second();
  uint64_t lost = 0;
  for (uint32_t node = 0; node < size.nodes; node += setup.zones) {
    lost += world.replicas_on(node);
    world.silence(node);
  }
  world.run_until(began + kHour);
  uint64_t kept = 0;
  for (uint32_t node = 0; node < size.nodes; node += setup.zones) {
    kept += world.replicas_on(node);
    world.restore(node);
  }
  world.run_until_quiet(kQuiet, world.second() + 12 * kHour);
  Outcome outcome = outcome_since(world, before, began);
  outcome.least_moves = 2 * (lost - kept);
  Check check(outcome.failures);
  check.at_most("replicas not replaced within the hour", kept, uint64_t{0});
  check.at_most("moves", outcome.moves, outcome.least_moves * 110 / 100);
  check.at_most("fullest / mean", outcome.last.fullest, 1.02);
  check.at_most("moved twice", outcome.moved_twice, uint64_t{0});
  return outcome;
}

/// The last three scenarios at once: a node comes and goes all the time, and a zone is gone for the
/// second hour. Once that is mended, the cluster must come to rest.
Outcome troubled_day(const Size& size) {
  Setup setup = setup_of(size);
  setup.skewed_load = true;
  World world(setup);
  const Figures before = let_settle(world);
  const uint64_t began = world.second();
  constexpr uint32_t kFlapping = 1;
  uint64_t least_moves = world.replicas_on(kFlapping);
  Prng random(setup.seed);
  flap(world, kFlapping, random, began + kHour);
  for (uint32_t node = 0; node < size.nodes; node += setup.zones) {
    least_moves += uint64_t{2} * world.replicas_on(node);
    world.silence(node);
  }
  flap(world, kFlapping, random, world.second() + kHour);
  for (uint32_t node = 0; node < size.nodes; node += setup.zones) world.restore(node);
  const uint64_t calm_hours = size.long_hours / 2;
  flap(world, kFlapping, random, began + (size.long_hours - calm_hours) * kHour);
  const uint64_t moves_until_calm = world.figures().moves;
  flap(world, kFlapping, random, world.second() + calm_hours * kHour);
  Outcome outcome = outcome_since(world, before, began);
  outcome.least_moves = least_moves;
  Check check(outcome.failures);
  check.at_most("moves", outcome.moves, least_moves * 110 / 100);
  check.at_most("moves in the second half", world.figures().moves - moves_until_calm, calm_hours);
  check.at_most("moved twice", outcome.moved_twice, uint64_t{0});
  return outcome;
}

}  // namespace

const std::vector<Scenario>& scenarios() {
  static const std::vector<Scenario> all = {
      {"new_nodes", "a tenth of the nodes is new and empty", new_nodes},
      {"dead_node", "a node dies", dead_node},
      {"full_disks", "disks are nearly full, a tenth of them smaller", full_disks},
      {"growing_data", "data grows until the disks are nearly full", growing_data},
      {"empty_ranges", "one small range among empty ones", empty_ranges},
      {"steady", "nothing happens under skewed load", steady},
      {"flapping_node", "a node comes and goes", flapping_node},
      {"lost_zone", "a tenth of the nodes is gone for an hour", lost_zone},
      {"troubled_day", "skewed load, a node comes and goes, and a zone is lost", troubled_day},
  };
  return all;
}

}  // namespace multiraft::placement
