# Stores write this format too. It is a module of its own, so that the library needs no Boost.JSON.
mr_module(backup_stream COLD FOLDER backup
  PUBLIC stream_format.h
  SOURCES stream_format.cc
  DEPS mr_registry mr_base)

# Backups of groups and clusters: formats, and the programs that save and restore over HTTP.
mr_module(backup COLD
  PUBLIC balance_wait.h restore_obstacles.h
         change_reader.h feed_reader.h outage.h snapshot_holder.h
         answers.h archive.h placer.h restore.h save.h state_reader.h
         set_aside.h stream_format.h restore_journal.h restore_json.h store_snapshot.h
         archive_writer.h clients.h progress.h source.h source_check.h workers.h
         group_fetcher.h key_cover.h key_loader.h load_pipeline.h low_water_mark.h node_clients.h
         piece.h cluster_clock.h lock_value.h range_recovery.h
         access.h relation.h restore_permissions.h piece_plan.h
  SOURCES answers.cc archive.cc restore.cc save.cc state_reader.cc
          key_loader.cc restore_journal.cc restore_json.cc restore_keys.cc
          restore_users.cc restore_stores.cc placer.cc
          set_aside.cc store_snapshot.cc restore_placement.cc
          balance_wait.cc restore_obstacles.cc
          change_reader.cc feed_reader.cc snapshot_holder.cc
          archive_writer.cc clients.cc progress.cc source.cc source_check.cc workers.cc
          group_fetcher.cc key_cover.cc load_pipeline.cc low_water_mark.cc node_clients.cc
          range_saver.cc cluster_clock.cc lock_value.cc range_recovery.cc
          access.cc relation.cc restore_permissions.cc restore_target.cc
          change_parser.cc piece_plan.cc piece_saver.cc restore_shares.cc
  DEPS mr_client_api mr_storage mr_auth mr_kv mr_registry mr_env mr_base
  PRIVATE_DEPS mr_client mr_client_core mr_etcd_snapshot mr_mvcc Boost::headers
               Boost::json absl::strings absl::time $<LINK_ONLY:mr_backup_stream>)

mr_test(backup_test
  SOURCES archive_test.cc archive_writer_test.cc restore_test.cc stream_format_test.cc
          access_test.cc relation_test.cc restore_permissions_test.cc piece_plan_test.cc
  DEPS mr_backup mr_storage_testing mr_env_sim Boost::json)
mr_test(backup_steps_test
  SOURCES balance_wait_test.cc restore_obstacles_test.cc
          feed_reader_test.cc parallel_test.cc source_check_test.cc
  DEPS mr_backup mr_env_posix)
