mr_testing(mr_sim_nodes
  SOURCES agreement.cc group_model.cc key_space.cc sim_journal.cc sim_machine.cc sim_node.cc
          split_rows.cc pin_ledger.cc phantom_judge.cc precedence.cc serial_judge.cc
          front_door.cc sim_security.cc declared_sizes.cc
  DEPS mr_rest mr_service mr_upkeep mr_node mr_cluster mr_host mr_kv mr_state_dir mr_env_sim)
target_include_directories(mr_sim_nodes PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
# A library, because the sources of tests are not optimized.
mr_testing(mr_crash_scenarios SOURCES ledger.cc scenarios.cc sim_cluster.cc DEPS mr_sim_nodes)
# Bounded; scripts/crash_test runs all of it.
mr_test(node_crash_test SOURCES node_crash_test.cc DEPS mr_crash_scenarios)
mr_test(lost_majority_test SOURCES lost_majority_test.cc DEPS mr_sim_nodes)
mr_test(unused_group_test SOURCES unused_group_test.cc DEPS mr_crash_scenarios)
mr_test(serial_judge_test SOURCES serial_judge_test.cc DEPS mr_sim_nodes)

# The HTTP clients of multiraft_sim, which has the machines and the operators that they use.
mr_testing(mr_sim_http
  SOURCES access_drill.cc credentials.cc http_clients.cc http_connection.cc http_router.cc
          user_admin.cc
  DEPS mr_sim_nodes mr_api mr_client Boost::json)

# Its schedule `weak`, which also uses its orders for ranges and its calls of a store.
mr_testing(mr_sim_weak
  SOURCES weak_application.cc weak_drill.cc weak_judge.cc weak_store_client.cc weak_watch.cc
  DEPS mr_sim_nodes mr_client mr_etcd_store mr_etcd_api Boost::json)

# Its large clusters, which use its wiretap.
mr_testing(mr_sim_large
  SOURCES large_backup.cc large_clients.cc large_cluster.cc large_drill.cc
  DEPS mr_sim_nodes mr_wire)

mr_binary(multiraft_sim
  SOURCES chaos.cc clients.cc coverage_points.cc histories.cc key_watchers.cc machines.cc main.cc
          merge_schedules.cc message_judge.cc placement_drill.cc stop_drill.cc
          node_judge.cc operators.cc range_clients.cc range_judge.cc range_orders.cc
          range_schedules.cc replica_moves.cc requests.cc schedules.cc settings.cc voter_judge.cc
          watchers.cc wiretap.cc world.cc write_probe.cc placement_rules.cc
          answer_judge.cc bookings.cc shrunk_limits.cc
          store_calls.cc store_clients.cc store_history.cc store_watchers.cc
          zone_drill.cc zone_judge.cc log_space_judge.cc
          change_judge.cc copy_judge.cc
          feed_consumer.cc history_clients.cc history_scene.cc instant_judge.cc
          cut_drill.cc cut_schedules.cc snapshot_readers.cc
          merge_drill.cc progress_drill.cc pin_judge.cc saved_bytes.cc
          moment_judge.cc sharing_clients.cc sharing_drill.cc log_clients.cc busy_home_drill.cc
  DEPS mr_sim_http mr_sim_large mr_sim_weak mr_sim_nodes mr_etcd_store mr_etcd_api mr_wire
       mr_linearizability absl::flat_hash_map)
# A run allocates often, so it uses the allocator of the server.
target_link_libraries(multiraft_sim PRIVATE ${MR_ALLOCATOR})
# 60 seeds run each schedule once. The label `ci` keeps a test out of the default scripts/check, and
# README.md has the long run.
add_test(NAME multiraft_sim COMMAND multiraft_sim --seeds 60)
add_test(NAME multiraft_sim_merges COMMAND multiraft_sim --merge --seeds 20)
add_test(NAME multiraft_sim_history COMMAND multiraft_sim --schedule history --seeds 5)
# Eleven consecutive seeds have each kind of weakness once.
add_test(NAME multiraft_sim_weak COMMAND multiraft_sim --schedule weak --seeds 11)
if(NOT MR_SANITIZED)
  add_test(NAME multiraft_sim_weak_more COMMAND multiraft_sim --schedule weak --first 12 --seeds 77)
  set_tests_properties(multiraft_sim_weak_more PROPERTIES LABELS ci TIMEOUT 900)
  # About one seed in twenty restarts a node before a new range has claimed its keys.
  add_test(NAME lost_majority_sim_more COMMAND lost_majority_test)
  set_tests_properties(lost_majority_sim_more PROPERTIES LABELS ci TIMEOUT 900
                       ENVIRONMENT MULTIRAFT_RECOVERY_SEEDS=150)
  add_test(NAME multiraft_sim_more COMMAND multiraft_sim --first 61 --seeds 340)
  add_test(NAME multiraft_sim_more_merges COMMAND multiraft_sim --merge --first 21 --seeds 180)
  add_test(NAME multiraft_sim_zones COMMAND multiraft_sim --schedule zones --seeds 3)
  add_test(NAME multiraft_sim_more_history
           COMMAND multiraft_sim --schedule history --first 6 --seeds 15)
  add_test(NAME multiraft_sim_large COMMAND multiraft_sim --nodes 9 --ranges 900)
  set_tests_properties(multiraft_sim_more multiraft_sim_more_merges multiraft_sim_zones
                       multiraft_sim_large
                       multiraft_sim_more_history PROPERTIES LABELS ci TIMEOUT 900)
endif()
set_tests_properties(multiraft_sim multiraft_sim_merges multiraft_sim_history
                     PROPERTIES TIMEOUT 900 COST 50)
# Seeds that have found errors: a merged range that no change of the registry names, and one on an
# older disk.
foreach(seed 2400 2930)
  add_test(NAME multiraft_sim_merges_${seed} COMMAND multiraft_sim --merge --replay ${seed})
endforeach()
# Snapshots that went to an address which the node had left, one that stayed although a full disk
# had refused it, and second moves to the target of a cancelled one.
foreach(seed 48150 69979 83159 94439)
  add_test(NAME multiraft_sim_${seed} COMMAND multiraft_sim --replay ${seed})
endforeach()
# A read that waits for its index while the feed and the permit disagree.
add_test(NAME multiraft_sim_872 COMMAND multiraft_sim --replay 872)
# A node that stops with several connections open. A replay runs the seed twice.
add_test(NAME multiraft_sim_history_91 COMMAND multiraft_sim --schedule history --replay 91)
# The removal of a node cancels a promotion that the range has already made.
add_test(NAME multiraft_sim_history_113 COMMAND multiraft_sim --schedule history --replay 113)
# The cut of a checkpoint starts again after its last round, with a member that it did not know.
add_test(NAME multiraft_sim_history_138 COMMAND multiraft_sim --schedule history --replay 138)
# Leases depend on clocks, and the judges must notice it when the clocks are too far apart.
# Few seeds show a stale read, and the run ends at the first one.
add_test(NAME multiraft_sim_broken_clocks COMMAND multiraft_sim --schedule broken-clocks --seeds 1000)
set_tests_properties(multiraft_sim_broken_clocks PROPERTIES LABELS ci
                     PASS_REGULAR_EXPRESSION "STALE: [^\n]*by lease")
