mr_fuzz(backup_stream stream_fuzz.cc mr_backup)
mr_fuzz(backup_archive archive_fuzz.cc mr_backup)
mr_fuzz(backup_restore_json restore_json_fuzz.cc mr_backup)
mr_fuzz(backup_etcd etcd_fuzz.cc mr_etcd_snapshot mr_env_sim)
