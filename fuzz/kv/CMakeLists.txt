mr_fuzz(kv_command command_fuzz.cc mr_kv)
mr_fuzz(kv_snapshot snapshot_fuzz.cc mr_kv)
mr_fuzz(kv_table table_fuzz.cc mr_kv multiraft::rocksdb)
