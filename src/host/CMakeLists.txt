mr_module(host
  PUBLIC compaction.h disk_guard.h listener.h log_retention.h node_host.h options.h results.h
         snapshot_file.h stats.h succession.h
  SOURCES admission.cc append_tracker.cc apply_queue.cc arrival_check.cc campaign_queue.cc
          compaction.cc conf_history.cc disk_guard.cc disk_stall_detector.cc engine_lane.cc
          engine_lanes.cc former_states.cc log_cutter.cc log_disk.cc log_retention.cc log_trimmer.cc
          node_host.cc outgoing_snapshots.cc propose_codec.cc read_queue.cc replica.cc
          replica_apply.cc replica_retire.cc replica_snapshot.cc replica_split.cc replica_stop.cc replica_table.cc replica_writes.cc
          request_table.cc schedule.cc snapshot_file.cc snapshot_install.cc snapshot_store.cc
          state_remover.cc stats.cc worker.cc worker_births.cc worker_count.cc worker_elections.cc
          worker_messages.cc worker_replicas.cc
          worker_requests.cc worker_snapshots.cc worker_takeovers.cc write_queue.cc
  DEPS mr_raft mr_log mr_transport mr_env mr_base
  PRIVATE_DEPS mr_wire mr_nodes)

mr_testing(mr_host_testing
  SOURCES testing/one_group.cc testing/sim_hosts.cc
  DEPS mr_host mr_kv mr_env_posix mr_env_sim)

mr_test(host_test REBINDS_PORTS
  SOURCES admission_test.cc append_tracker_test.cc apply_queue_test.cc arrival_check_test.cc
          birth_recovery_test.cc
          campaign_queue_test.cc compaction_test.cc conf_history_test.cc core_log_test.cc
          disk_guard_test.cc engine_stall_test.cc flush_pacer_test.cc leader_contact_test.cc
          log_retention_test.cc node_host_test.cc nursery_test.cc outgoing_snapshots_test.cc
          propose_codec_test.cc read_queue_test.cc
          recent_max_test.cc removal_test.cc replica_admission_test.cc replica_checksum_test.cc
          replica_prefetch_test.cc replica_read_back_test.cc replica_snapshot_test.cc
          replica_split_test.cc replica_stop_test.cc replica_trim_test.cc replica_trouble_test.cc
          request_table_test.cc
          slow_engine_test.cc snapshot_file_test.cc snapshot_install_test.cc snapshot_store_test.cc
          stall_test.cc state_remover_test.cc state_saver_test.cc worker_count_test.cc
          write_queue_test.cc
  DEPS mr_host_testing)

# Whole hosts on simulated machines, whose processes end and start again.
mr_test(host_restart_test
  SOURCES failover_test.cc gathering_test.cc hibernation_test.cc restart_test.cc split_test.cc
  DEPS mr_host_testing)
