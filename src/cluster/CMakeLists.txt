mr_module(cluster COLD
  PUBLIC controller.h common/listener.h common/merge_meter.h common/merge_rules.h
         common/node_context.h common/node_files.h common/range_stats.h
         common/range_stats_query.h replication/progress_tracker.h replication/replication_view.h
         members/admin_operations.h members/change_requests.h members/leader_fitness.h
         placer/placement_board.h placer/placement_commands.h placer/placement_messages.h
         placer/placement_options.h placer/removal_check.h recovery/group_recovery.h
         recovery/rebuild_plan.h recovery/recovery_plan.h recovery/replica_reports.h
         recovery/set_aside_store.h lifecycle/serving_gate.h lifecycle/version_hold.h
         lifecycle/unconfirmed.h common/measurements.h
  SOURCES cluster_agent.cc controller.cc cluster_agent_requests.cc common/address_publisher.cc
          common/local_range.cc common/merge_meter.cc common/merge_rules.cc common/messages.cc
          common/node_context.cc common/node_files.cc common/range_stats_query.cc
          common/roll_call.cc lifecycle/join.cc lifecycle/node_search.cc lifecycle/registration.cc
          lifecycle/trust_link.cc lifecycle/registry_lag.cc lifecycle/confirmations.cc
          lifecycle/registry_lease.cc common/measurements.cc
          lifecycle/serving_gate.cc lifecycle/version_hold.cc lifecycle/version_watch.cc
          lifecycle/removal_watcher.cc lifecycle/rollback_guard.cc members/admin_operations.cc
          members/change_requests.cc members/deletion_reporter.cc members/former_leader.cc
          members/leader_fitness.cc members/leader_hints.cc members/leadership_drain.cc
          members/membership_reconciler.cc members/plan.cc members/quorum_check.cc
          members/registry_voters.cc members/replica_reconciler.cc
          members/state_search.cc placer/load_reporter.cc
          placer/node_survey.cc placer/placement_agent.cc placer/placement_commands.cc
          placer/placement_messages.cc placer/placer.cc placer/removal_check.cc
          replication/progress_tracker.cc replication/replication_view.cc
          ranges/flush_hints.cc ranges/pin_check.cc ranges/range_divider.cc ranges/range_keeper.cc
          ranges/range_merger.cc recovery/group_recovery.cc recovery/rebuild_plan.cc
          recovery/recovery_plan.cc recovery/registry_restore.cc recovery/replica_reports.cc
          lifecycle/return_check.cc recovery/registry_recovery.cc cluster_agent_recovery.cc
          recovery/missed_merges.cc recovery/copy_saver.cc recovery/remnants.cc
          recovery/serving_check.cc recovery/set_aside_store.cc recovery/unused_group.cc
          recovery/registry_rebuild.cc recovery/group_sealer.cc recovery/survey.cc
          placer/default_group.cc members/successor_watch.cc lifecycle/first_version.cc
  DEPS mr_host mr_registry mr_placement mr_state_dir mr_nodes mr_transport mr_raft mr_env mr_base
  PRIVATE_DEPS mr_kv mr_wire)

# A cluster whose Raft is pretended.
mr_testing(mr_cluster_testing
  SOURCES testing/fake_cluster.cc testing/fake_host.cc testing/fake_ranges.cc
  DEPS mr_cluster mr_kv mr_env_sim)

mr_test(cluster_plan_test
  SOURCES common/merge_rules_test.cc members/plan_test.cc members/registry_voters_test.cc
          recovery/rebuild_plan_test.cc recovery/recovery_plan_test.cc recovery/missed_merges_test.cc
          recovery/set_aside_store_test.cc placer/default_group_test.cc
          members/birth_wait_test.cc
  DEPS mr_cluster mr_kv mr_env_sim rapidcheck rapidcheck_gtest)

mr_test(serving_gate_test SOURCES lifecycle/serving_gate_test.cc DEPS mr_cluster_testing)

mr_test(measurements_test SOURCES common/measurements_test.cc DEPS mr_cluster)

mr_test(progress_tracker_test SOURCES replication/progress_tracker_test.cc DEPS mr_cluster)

mr_test(pin_check_test SOURCES ranges/pin_check_test.cc DEPS mr_cluster mr_kv mr_host_testing)

mr_test(cluster_access_test
  SOURCES lifecycle/registry_lag_test.cc lifecycle/trust_link_test.cc
  DEPS mr_cluster_testing)

mr_test(cluster_test
  SOURCES churn_test.cc controller_test.cc group_zero_test.cc common/messages_test.cc
          lifecycle/rollback_guard_test.cc lifecycle/trust_test.cc members/change_requests_test.cc
          members/former_leader_test.cc members/leader_hints_test.cc placer/placement_test.cc
          ranges/range_divider_test.cc ranges/range_keeper_test.cc recovery/force_registry_test.cc
          recovery/registry_restore_test.cc common/node_files_test.cc members/successor_watch_test.cc
  DEPS mr_cluster_testing)
