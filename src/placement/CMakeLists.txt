mr_module(placement COLD
  PUBLIC choice.h fit.h labels.h planner.h rule.h types.h
  SOURCES balance.cc choice.cc explain.cc fit.cc labels.cc leaders.cc merge.cc model.cc planner.cc
          repair.cc round.cc rule.cc score.cc standing.cc types.cc vacancy.cc
  DEPS mr_base
  PRIVATE_DEPS absl::flat_hash_map)

mr_testing(mr_placement_testing SOURCES testing/small_cluster.cc DEPS mr_placement)

mr_test(placement_test
  SOURCES explain_test.cc fit_test.cc merge_test.cc planner_options_test.cc planner_property_test.cc
          planner_test.cc repair_test.cc rule_test.cc score_test.cc choice_test.cc zones_test.cc growth_test.cc
  DEPS mr_placement_testing rapidcheck rapidcheck_gtest)
