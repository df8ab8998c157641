mr_module(kv
  PUBLIC change_feed.h command.h kv_engine.h outcome.h range_descriptor.h range_merge.h
         range_split.h record.h rocks_verify.h snapshot_format.h state_hash.h types.h
  SOURCES applier.cc command.cc command_decode.cc cow_map.cc idempotency.cc kv_engine.cc memory_engine.cc
          memory_state.cc outcome.cc passing_errors.cc pending_rows.cc range_merge.cc
          rocks_births.cc rocks_engine.cc rocks_extent.cc
          rocks_listener.cc rocks_memtable.cc rocks_options.cc rocks_reader.cc rocks_removal.cc rocks_rows.cc
          rocks_sizes.cc rocks_snapshot.cc rocks_state_machine.cc rocks_verify.cc snapshot_format.cc snapshot_stream.cc
  DEPS mr_base absl::btree absl::flat_hash_map absl::flat_hash_set
  PRIVATE_DEPS PkgConfig::ISAL RocksDB::rocksdb-shared)

# Tests put a failing disk under RocksDB.
mr_testing(mr_kv_testing
  SOURCES testing/faulty_disk.cc
  DEPS mr_kv RocksDB::rocksdb-shared)

mr_test(kv_test
  SOURCES command_test.cc commands_test.cc cow_map_test.cc flush_tracker_test.cc
          kv_engine_test.cc merges_test.cc model_test.cc outcome_test.cc ranges_test.cc rocks_engine_test.cc rocks_keys_test.cc
          rocks_memtable_test.cc rocks_prefetch_test.cc rocks_space_test.cc rocks_verify_test.cc snapshot_format_test.cc
          pending_rows_test.cc write_pressure_test.cc
  DEPS mr_kv_testing rapidcheck rapidcheck_gtest)
