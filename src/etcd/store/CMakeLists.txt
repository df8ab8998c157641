mr_module(etcd_store FOLDER etcd/store
  PUBLIC stores.h
  SOURCES stores.cc worker_stores.cc store.cc proposals.cc renewals.cc row_reader.cc
          leader_tasks.cc lease_table.cc watchers.cc event_page.cc handler.cc methods.cc
          piece_sender.cc
          key_calls.cc watch_call.cc lease_calls.cc contest.cc election_calls.cc
          maintenance_calls.cc snapshot_call.cc snapshot_source.cc auth_calls.cc write_size.cc
  DEPS mr_grpc_call mr_kv mr_env mr_base
  PRIVATE_DEPS mr_mvcc mr_etcd_api mr_backup_stream mr_service mr_registry mr_host absl::btree
               absl::flat_hash_map absl::flat_hash_set absl::strings mr_etcd_snapshot)

mr_test(etcd_store_test
  SOURCES piece_sender_test.cc row_reader_test.cc store_test.cc watchers_test.cc
  DEPS mr_etcd_store mr_mvcc mr_etcd_api mr_service mr_registry mr_host_testing mr_env_posix)
