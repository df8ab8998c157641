# Continuous backups: the agent, restore points, and the restore of keys into a live cluster.
mr_module(agent COLD FOLDER backup/agent
  PUBLIC catalog.h change_file.h change_set.h deleted_spans.h follow_options.h agent.h layout.h
         point_source.h reporter.h rollback.h sorted_records.h times.h verify.h
         expiry.h obsolete.h restore_hold.h retention.h retention_files.h
         key_comparison.h point_choice.h recovery_search.h typed_moment.h record.h
         fence_client.h live_keys.h planned_write.h rollback_note.h rollback_plan.h undo_copy.h
         undo_point.h
         base_pacing.h damage.h identification.h restorable.h
         head.h histories.h location_copies.h position_patch.h routine.h shared_bases.h
  SOURCES
    # The files of a location, and its restore points.
    catalog.cc catalog_loading.cc catalog_plans.cc change_file.cc change_set.cc damage.cc
    deleted_spans.cc head.cc histories.cc layout.cc newest_registry.cc point_choice.cc
    point_source.cc record.cc recovery_search.cc restorable.cc sorted_records.cc times.cc
    typed_moment.cc verify.cc position_patch.cc
    # The agent.
    archiver.cc archiver_checks.cc chain_planner.cc chain_writer.cc agent.cc group_planner.cc
    group_saver.cc group_set.cc history_guard.cc identification.cc last_point.cc location_copies.cc
    overflow_file.cc point_requests.cc recorder.cc reporter.cc saved_registries.cc scrub_planner.cc
    scrub_progress.cc scrubber.cc segment_writer.cc workplace.cc shared_bases.cc
    # Retention.
    expiry.cc obsolete.cc restore_hold.cc retention.cc retention_files.cc
    # Rollbacks.
    conditional_writer.cc fence_client.cc key_comparison.cc live_keys.cc plan_writer.cc rollback.cc
    rollback_note.cc rollback_plan.cc undo_copy.cc undo_point.cc
  DEPS mr_backup mr_storage mr_client mr_client_api mr_kv mr_env mr_base absl::time
  PRIVATE_DEPS Boost::headers Boost::json absl::strings absl::str_format PkgConfig::ZSTD)

mr_test(agent_test
  SOURCES catalog_test.cc deleted_spans_test.cc formats_test.cc history_test.cc rollback_test.cc
          retention_test.cc key_comparison_test.cc point_choice_test.cc typed_moment_test.cc
          damage_test.cc following_test.cc plans_test.cc histories_test.cc
          chain_planner_test.cc group_planner_test.cc scrub_test.cc overflow_test.cc
  DEPS mr_agent mr_storage_testing mr_env_posix mr_env_sim absl::strings Boost::json)
