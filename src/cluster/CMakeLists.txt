mr_module(cluster
  PUBLIC admin_operations.h change_requests.h controller.h group_recovery.h node_context.h
         node_files.h range_stats.h rebuild_plan.h recovery_plan.h replica_reports.h
         leader_fitness.h merge_meter.h merge_rules.h range_stats_query.h removal_check.h
         placement_board.h placement_commands.h placement_messages.h placement_options.h
  SOURCES admin_operations.cc change_requests.cc cluster_agent.cc controller.cc deletion_reporter.cc
          flush_hints.cc former_leader.cc group_recovery.cc rebuild_plan.cc recovery_plan.cc
          replica_reports.cc join.cc leader_hints.cc leadership_drain.cc membership_reconciler.cc
          local_range.cc merge_meter.cc merge_rules.cc messages.cc range_merger.cc
          node_context.cc node_files.cc node_search.cc plan.cc quorum_check.cc range_divider.cc
          range_keeper.cc registration.cc registry_restore.cc registry_voters.cc
          leader_fitness.cc range_stats_query.cc removal_check.cc removal_watcher.cc
          replica_reconciler.cc request_server.cc roll_call.cc rollback_guard.cc
          load_reporter.cc node_survey.cc placement_agent.cc placement_commands.cc
          placement_messages.cc placer.cc address_publisher.cc
  DEPS mr_host mr_registry mr_placement mr_state_dir mr_nodes mr_transport mr_raft mr_env mr_base
  PRIVATE_DEPS mr_kv mr_wire)

# A cluster whose Raft is pretended.
mr_testing(mr_cluster_testing
  SOURCES testing/fake_cluster.cc testing/fake_host.cc testing/fake_ranges.cc
  DEPS mr_cluster mr_kv mr_env_sim)

mr_test(cluster_plan_test
  SOURCES merge_rules_test.cc plan_test.cc rebuild_plan_test.cc recovery_plan_test.cc
          registry_voters_test.cc
  DEPS mr_cluster mr_kv mr_env_sim rapidcheck rapidcheck_gtest)

mr_test(cluster_test
  SOURCES change_requests_test.cc churn_test.cc controller_test.cc force_registry_test.cc former_leader_test.cc
          group_zero_test.cc leader_hints_test.cc messages_test.cc range_divider_test.cc range_keeper_test.cc
          placement_test.cc registry_restore_test.cc rollback_guard_test.cc trust_test.cc
  DEPS mr_cluster_testing)
