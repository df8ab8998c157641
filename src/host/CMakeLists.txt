mr_module(host
  PUBLIC compaction.h listener.h log_retention.h node_host.h options.h patience.h results.h stats.h
         succession.h disk/disk_budgets.h disk/disk_guard.h snapshot/snapshot_file.h
         worker/worker_count.h write_gate.h
  SOURCES compaction.cc log_retention.cc node_host.cc stats.cc disk/disk_guard.cc
          disk/disk_stall_detector.cc disk/log_disk.cc replica/admission.cc
          replica/append_tracker.cc replica/apply_queue.cc replica/conf_history.cc
          replica/propose_codec.cc replica/read_queue.cc replica/replica.cc replica/replica_apply.cc
          replica/replica_retire.cc replica/replica_snapshot.cc replica/replica_split.cc
          replica/replica_stop.cc replica/replica_writes.cc replica/request_table.cc
          replica/write_queue.cc snapshot/outgoing_snapshots.cc snapshot/snapshot_file.cc
          snapshot/snapshot_install.cc snapshot/snapshot_store.cc worker/arrival_check.cc
          worker/campaign_queue.cc worker/engine_lane.cc worker/engine_lanes.cc
          worker/former_states.cc worker/log_cutter.cc worker/log_trimmer.cc worker/replica_table.cc
          worker/schedule.cc worker/state_remover.cc worker/worker.cc worker/worker_births.cc
          worker/worker_count.cc worker/worker_elections.cc worker/worker_messages.cc
          worker/worker_replicas.cc worker/worker_requests.cc worker/worker_snapshots.cc
          worker/worker_takeovers.cc worker/snapshot_meter.cc request_gate.cc replica/replica_log.cc
          replica/replica_patience.cc replica/replica_weakness.cc worker/links.cc
          worker/log_merge.cc worker/node_logs.cc worker/spreader.cc worker/spreading.cc
          worker/worker_log.cc worker/wake_queue.cc
  DEPS mr_raft mr_log mr_transport mr_env mr_base
  PRIVATE_DEPS mr_admission mr_wire mr_nodes)

mr_testing(mr_host_testing
  SOURCES testing/one_group.cc testing/sim_hosts.cc
  DEPS mr_host mr_kv mr_env_posix mr_env_sim)

mr_test(host_test REBINDS_PORTS
  SOURCES compaction_test.cc log_retention_test.cc node_host_test.cc removal_test.cc
          disk/disk_guard_test.cc disk/stall_test.cc replica/admission_test.cc
          replica/append_tracker_test.cc replica/apply_queue_test.cc replica/conf_history_test.cc
          replica/core_log_test.cc replica/leader_contact_test.cc replica/propose_codec_test.cc
          replica/read_queue_test.cc replica/recent_max_test.cc replica/replica_admission_test.cc
          replica/replica_checksum_test.cc replica/replica_election_test.cc
          replica/replica_prefetch_test.cc
          replica/replica_read_back_test.cc replica/replica_snapshot_test.cc
          replica/replica_split_test.cc replica/replica_stop_test.cc replica/replica_trim_test.cc
          replica/replica_trouble_test.cc replica/request_table_test.cc replica/write_queue_test.cc
          snapshot/outgoing_snapshots_test.cc snapshot/snapshot_file_test.cc
          snapshot/snapshot_install_test.cc snapshot/snapshot_store_test.cc
          snapshot/state_saver_test.cc worker/arrival_check_test.cc worker/birth_recovery_test.cc
          worker/campaign_queue_test.cc worker/engine_stall_test.cc worker/flush_pacer_test.cc
          worker/nursery_test.cc worker/slow_engine_test.cc worker/state_remover_test.cc
          worker/worker_count_test.cc replica/write_pace_test.cc
          replica/replica_backlog_test.cc replica/lag_gauge_test.cc worker/spreading_test.cc
          worker/log_merge_test.cc worker/wake_queue_test.cc
          worker/tick_slowdown_test.cc replica/transfer_pauses_test.cc
  DEPS mr_host_testing)

# Whole hosts on simulated machines, whose processes end and start again.
mr_test(host_restart_test
  SOURCES failover_test.cc gathering_test.cc hibernation_test.cc linger_test.cc restart_test.cc
          split_test.cc
          sweep_test.cc busy_worker_test.cc patience_test.cc backlog_test.cc
          weak_replica_test.cc tenants_test.cc distance_test.cc shared_threads_test.cc
  DEPS mr_host_testing)
