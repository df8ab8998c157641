mr_module(legacy COLD
  PUBLIC migration.h
  SOURCES migration.cc old_log.cc old_node_files.cc old_registry.cc old_states.cc
          old_tables.cc preparation.cc
  DEPS mr_env mr_base
  PRIVATE_DEPS mr_host mr_kv mr_log mr_raft mr_registry mr_state_dir multiraft::rocksdb)
target_compile_definitions(mr_legacy PUBLIC ${MR_ROCKSDB_DEFINITIONS})

mr_test(legacy_test
  SOURCES migration_test.cc
  DEFINES MR_OLD_ARCHIVES="${PROJECT_SOURCE_DIR}/tests/compat/testdata/17b2f40"
  DEPS mr_legacy mr_env_sim mr_kv_testing mr_log mr_registry mr_state_dir)
