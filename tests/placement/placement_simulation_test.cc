// Runs the scenarios of docs/internals/placement-simulation.md with a small cluster.
// tests/placement/report runs them in full size.

#include <gtest/gtest.h>

#include "scenarios.h"

namespace multiraft::placement {
namespace {

class PlacementSimulation : public ::testing::TestWithParam<Scenario> {};

TEST_P(PlacementSimulation, Bars_AreReached) {
  const Outcome outcome = GetParam().run({.nodes = 30, .ranges = 6'000});
  for (const std::string& failure : outcome.failures) ADD_FAILURE() << failure;
}

INSTANTIATE_TEST_SUITE_P(All, PlacementSimulation, ::testing::ValuesIn(scenarios()),
                         [](const auto& scenario) { return scenario.param.name; });

}  // namespace
}  // namespace multiraft::placement
