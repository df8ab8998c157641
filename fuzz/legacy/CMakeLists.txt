mr_fuzz(legacy_files files_fuzz.cc mr_legacy mr_env mr_kv mr_raft mr_registry mr_state_dir)
