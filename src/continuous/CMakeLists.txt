# Continuous backups: the follower, restore points, and the restore of keys into a live cluster.
mr_module(continuous COLD
  PUBLIC catalog.h change_file.h change_set.h deleted_spans.h follow_options.h follower.h layout.h
         point_source.h reporter.h rollback.h sorted_records.h times.h verify.h
         expiry.h obsolete.h restore_hold.h retention.h retention_files.h
         key_comparison.h point_choice.h recovery_search.h typed_moment.h record.h
         base_pacing.h damage.h identification.h restorable.h
  SOURCES archiver.cc catalog.cc catalog_plans.cc change_file.cc change_set.cc conditional_writer.cc
          deleted_spans.cc follower.cc layout.cc point_source.cc recorder.cc reporter.cc
          retention.cc rollback.cc segment_writer.cc sorted_records.cc times.cc verify.cc
          expiry.cc obsolete.cc restore_hold.cc retention_files.cc
          key_comparison.cc point_choice.cc recovery_search.cc typed_moment.cc record.cc
          archiver_checks.cc chain_writer.cc group_saver.cc group_set.cc identification.cc
          damage.cc last_point.cc restorable.cc workplace.cc
  DEPS mr_backup mr_storage mr_client mr_kv mr_env mr_base absl::time
  PRIVATE_DEPS mr_responses Boost::headers Boost::json absl::strings absl::str_format)

mr_test(continuous_test
  SOURCES catalog_test.cc deleted_spans_test.cc formats_test.cc history_test.cc
          retention_test.cc key_comparison_test.cc point_choice_test.cc typed_moment_test.cc
          damage_test.cc following_test.cc plans_test.cc
  DEPS mr_continuous mr_storage_testing mr_env_posix mr_env_sim absl::strings)
