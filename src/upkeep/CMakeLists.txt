mr_module(upkeep
  PUBLIC change_tap.h expiry_sweeper.h range_load.h range_meter.h range_sizer.h split_border.h split_policy.h
         leader_balancer.h state_comparer.h range_upkeep.h first_and_last.h doubted_groups.h
         revision_raiser.h request_space.h request_sweeper.h pins/pin_keeper.h
  SOURCES expiry_sweeper.cc range_load.cc range_meter.cc range_sizer.cc split_border.cc
          leader_balancer.cc split_policy.cc state_comparer.cc doubted_groups.cc verdict.cc
          range_upkeep.cc revision_raiser.cc request_space.cc request_sweeper.cc
          pins/history_passes.cc pins/history_survey.cc pins/history_use.cc pins/node_space.cc
          pins/pin_keeper.cc pins/pinned_range.cc pins/save_times.cc
          pins/deletion_copies.cc pins/deletion_gate.cc
  DEPS mr_cluster mr_registry mr_nodes mr_host mr_kv mr_env mr_base)

mr_test(upkeep_test
  SOURCES expiry_sweeper_test.cc range_sizer_test.cc leader_balancer_test.cc split_policy_test.cc
          state_comparer_test.cc doubted_groups_test.cc revision_raiser_test.cc
          request_sweeper_test.cc pins/history_rules_test.cc pins/pin_keeper_test.cc
  DEPS mr_upkeep mr_host_testing)
