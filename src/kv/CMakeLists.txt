mr_module(kv
  PUBLIC rocks/rocks_open.h
         change_observer.h command.h kv_engine.h outcome.h range_descriptor.h range_merge.h
         range_split.h record.h snapshot_format.h state_hash.h types.h rocks/rocks_verify.h
         counter.h refill.h restore_mark.h request_retention.h pins/merge_limits.h
         pins/snapshot_limits.h
         reader_of.h revision_floor.h store.h txn/backup_reader.h txn/step.h txn/txn_table.h
         stored_value.h store/effect_budget.h store/long_commands.h store/spill_retries.h
         pins/change_marks.h
         pins/history_reads.h pins/pin.h pins/pin_command.h pins/pin_sink.h txn/scan_backup.h
         txn/claim.h txn/part_read.h txn/shared_adds.h txn/span_cover.h fence_command.h write_fences.h
         transaction_rules.h append.h
  SOURCES applier.cc command.cc command_decode.cc idempotency.cc kv_engine.cc outcome.cc
          range_merge.cc snapshot_format.cc snapshot_stream.cc memory/cow_map.cc
          memory/memory_engine.cc memory/memory_state.cc rocks/passing_errors.cc
          rocks/pending_rows.cc rocks/rocks_births.cc rocks/rocks_engine.cc rocks/rocks_extent.cc
          rocks/rocks_listener.cc rocks/rocks_memtable.cc rocks/rocks_options.cc
          rocks/rocks_reader.cc rocks/rocks_removal.cc rocks/rocks_rows.cc rocks/rocks_sizes.cc
          rocks/rocks_snapshot.cc rocks/rocks_state_machine.cc rocks/rocks_verify.cc
          rocks/rocks_witnesses.cc rocks/block_size.cc restore_mark.cc rocks/yielding_jobs.cc
          rocks/expiry_cursor.cc rocks/expiry_index.cc rocks/garbage_collector.cc
          rocks/garbage_survey.cc rocks/tablet_times.cc rocks/tombstone_spans.cc
          append.cc command_versions.cc counter.cc idempotency_horizon.cc idempotency_keeper.cc stamp.cc
          memory/idempotency_table.cc rocks/idempotency_disk.cc rocks/idempotency_rows.cc
          rocks/rocks_idempotency.cc rocks/token_hashes.cc rocks/token_table.cc
          txn/backup_reader.cc txn/step.cc txn/step_runner.cc txn/txn_rows.cc txn/txn_table.cc
          txn/claim.cc txn/lock_conflicts.cc txn/part_read.cc txn/shared_adds.cc txn/span_cover.cc
          transaction_limits.cc transaction_reads.cc txn/dry_run.cc rocks/rocks_counts.cc
          rocks/sorted_keys.cc rocks/sorted_runs.cc rocks/staged_tables.cc pins/merge_limits.cc
          pins/snapshot_limits.cc
          rocks/level0_compactor.cc rocks/level0_plan.cc rocks/table_cuts.cc
          pins/change_marks.cc pins/changed_keys.cc
          pins/change_reads.cc pins/history_inspection.cc pins/pin.cc pins/pin_command.cc
          pins/pin_runner.cc pins/saving_rows.cc pins/snapshot_reads.cc memory/memory_history.cc
          rocks/rocks_history.cc rocks/inline_responses.cc txn/scan_backup.cc
          rocks/deferred_copies.cc rocks/rocks_commit.cc rocks/own_threads.cc
          fence_command.cc fence_runner.cc write_fences.cc
          store/changed_rows.cc store/store_runner.cc memory/memory_store.cc rocks/rocks_store.cc
  DEPS mr_base absl::function_ref absl::btree absl::flat_hash_map absl::flat_hash_set
  PRIVATE_DEPS mr_admission mr_env PkgConfig::ISAL multiraft::rocksdb)
target_compile_definitions(mr_kv PUBLIC ${MR_ROCKSDB_DEFINITIONS})

# Tests put a failing disk under RocksDB.
mr_testing(mr_kv_testing
  SOURCES testing/faulty_disk.cc
  DEPS mr_kv multiraft::rocksdb)

mr_test(kv_aged_test SOURCES rocks/rocks_aged_test.cc answer_budget_test.cc DEPS mr_kv_testing)

mr_test(kv_test
  SOURCES command_test.cc commands_test.cc kv_engine_test.cc merges_test.cc model_test.cc
          outcome_test.cc ranges_test.cc snapshot_format_test.cc memory/cow_map_test.cc
          rocks/flush_tracker_test.cc rocks/flush_gate_test.cc rocks/pending_rows_test.cc rocks/rocks_engine_test.cc
          rocks/rocks_keys_test.cc rocks/rocks_memtable_test.cc rocks/rocks_prefetch_test.cc
          rocks/rocks_space_test.cc rocks/rocks_verify_test.cc rocks/write_pressure_test.cc
          rocks/background_pace_test.cc rocks/recovery_fence_test.cc
  DEPS mr_kv_testing rapidcheck rapidcheck_gtest)

mr_test(kv_footprint_test SOURCES footprint_test.cc DEPS mr_kv_testing)

mr_test(kv_retention_test SOURCES retention_test.cc DEPS mr_kv_testing multiraft::rocksdb)

mr_test(kv_pace_test SOURCES rocks/write_limit_test.cc DEPS mr_kv_testing)

mr_test(kv_idempotency_test
  SOURCES idempotency_test.cc stamp_test.cc rocks/rocks_idempotency_test.cc
          rocks/index_write_gate_test.cc rocks/inline_responses_test.cc
  DEPS mr_kv_testing)

mr_test(kv_deleted_test
  SOURCES rocks/expiry_index_test.cc rocks/garbage_collector_test.cc
  DEPS mr_kv_testing)

mr_test(kv_threads_test SOURCES rocks/own_threads_test.cc DEPS mr_kv multiraft::rocksdb)

mr_test(kv_levels_test SOURCES rocks/level0_compactor_test.cc DEPS mr_kv_testing)

mr_test(kv_txn_test SOURCES txn/formats_test.cc txn/steps_test.cc apply_cost_test.cc
  counter_test.cc txn/scan_backup_test.cc txn/shared_locks_test.cc
  txn/shared_adds_test.cc append_test.cc DEPS mr_kv_testing)

mr_test(kv_fences_test SOURCES write_fences_test.cc DEPS mr_kv_testing)

mr_test(kv_pins_test
  SOURCES pins/compact_feeds_test.cc pins/pins_test.cc pins/saving_limit_test.cc
          pins/snapshot_limits_test.cc rocks/deferred_copies_test.cc
  DEPS mr_kv_testing)
