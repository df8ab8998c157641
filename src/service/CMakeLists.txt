mr_module(service
  PUBLIC administration.h authorization.h event_watch.h group_backup.h group_finder.h
         admitted_write.h fence_gate.h trust_gate.h leader_gauge.h leader_transfer.h patience.h
         node_administration.h node_service.h range_directory.h range_hints.h
         registry_ranges.h health/problem.h health/health.h health/health_monitor.h
         health/backup_health.h range_survey.h log_errors.h
         service.h watch/change_history.h watch/dropped_keys.h watch/watch.h watch/watch_dispatcher.h
         txn/lock_budget.h txn/lock_queue.h txn/lock_lines.h txn/part_reader.h
         txn/queued_command.h txn/refutation.h txn/reservation.h txn/reservation_gate.h
         txn/lock_waiters.h txn/stuck_lock.h txn/waste_shares.h
         history/range_history.h history/write_holds.h
  SOURCES event_watch.cc group_backup.cc group_finder.cc group_metrics.cc index_wait.cc
          leader_gauge.cc leader_transfer.cc node_administration.cc node_preconditions.cc node_backups.cc node_data.cc node_scans.cc
          node_directory.cc range_survey.cc
          node_service.cc node_set_aside.cc node_watches.cc range_hints.cc redirect_order.cc
          registry_ranges.cc health/procedure_problems.cc health/group_census.cc
          health/health_monitor.cc health/names.cc health/node_problems.cc health/stop_check.cc
          health/zones.cc health/zone_census.cc health/feed_health.cc health/backup_health.cc
          watch/change_history.cc watch/watch.cc watch/watch_dispatcher.cc watch/audience.cc
          watch/lineage_reader.cc health/cut_health.cc health/voter_census.cc backup_records.cc
          watch/contact_probe.cc authorization.cc store_roles.cc admitted_write.cc restore_gate.cc
          fresh_health.cc node_writes.cc txn/lock_lines.cc txn/node_parts.cc txn/part_reader.cc
          txn/queued_command.cc txn/refutation.cc
          txn/lock_queue.cc txn/lock_wait.cc txn/node_locks.cc node_borders.cc
          txn/lock_queue_turns.cc txn/lock_queue_weakness.cc txn/lock_budget.cc
          fence_gate.cc health/limit_health.cc watch/changed_since.cc watch/dropped_keys.cc
          loss_gate.cc trust_gate.cc
          forgotten_stores.cc patience.cc requester.cc history/cut_stage.cc history/write_holds.cc
  DEPS mr_admission mr_auth mr_cluster mr_registry mr_host mr_nodes mr_kv mr_env mr_base)

mr_test(service_test
  SOURCES node_service_cluster_test.cc node_service_reads_test.cc
          range_hints_test.cc redirect_order_test.cc watch/watch_test.cc authorization_test.cc
  DEPS mr_service mr_cluster_testing mr_env_posix mr_env_sim)

mr_test(health_test
  SOURCES health/backup_health_test.cc health/health_test.cc health/zones_test.cc
  DEPS mr_service)

mr_test(lock_queue_test SOURCES txn/lock_queue_test.cc txn/shared_queue_test.cc
  DEPS mr_service mr_kv_testing mr_env_sim)

mr_test(write_holds_test SOURCES history/write_holds_test.cc
  DEPS mr_service mr_env_sim)

mr_test(admitted_write_test SOURCES admitted_write_test.cc DEPS mr_service mr_host_testing)

mr_test(history_test
  SOURCES watch/audience_test.cc watch/change_history_test.cc watch/lineage_reader_test.cc
  DEPS mr_service mr_env_sim)
