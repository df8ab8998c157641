# multiraftctl. CLI11 is in command_line.cc only.
mr_module(cli COLD
  PUBLIC command.h command_line.h documents.h lock/signals.h manual.h output.h
         revocation_notes.h session.h
  SOURCES backup_commands.cc backup_pieces.cc
          bench_commands.cc change_commands.cc cluster_commands.cc command_line.cc
          group_commands.cc input.cc key_commands.cc manual.cc node_metrics.cc output.cc
          range_commands.cc session.cc tool_commands.cc unsafe_commands.cc watch_commands.cc
          placement_commands.cc credentials.cc documents.cc security_commands.cc user_commands.cc
          suggestion.cc rows/line_reader.cc rows/row.cc rows/csv.cc rows/transfer.cc rows/export.cc
          rows/import.cc lock/guard.cc lock/lock_key.cc lock/lock_commands.cc store_options.cc conditions.cc
          lock/guard_process.cc lock/lock_watch.cc lock/process_tree.cc lock/signals.cc
          rows/json_lines.cc rows/two_pass_file.cc set_aside_commands.cc
          expire_command.cc fence_commands.cc rollback_options.cc
          rows/import_pipeline.cc rows/json_entry.cc rows/entry_decoder.cc rows/json_document.cc
          rows/import_batch.cc rows/mark_file.cc rows/export_file.cc revocation_commands.cc
          location.cc follow_command.cc rollback_command.cc at_option.cc restore_points.cc
          location_commands.cc restore_texts.cc
          rows/sorted_rows.cc change_printer.cc position_file.cc exit_cleanup.cc feed_commands.cc
          snapshot_commands.cc snapshot_use.cc option_rules.cc copy_journal.cc
          backup_record_commands.cc backup_status.cc one_cluster.cc tuple_text.cc
          key_watch_command.cc
  DEPS mr_responses mr_client mr_client_api mr_base Boost::json
  PRIVATE_DEPS mr_backup mr_client_core mr_agent mr_security mr_env mr_env_posix CLI11::CLI11
               absl::strings absl::time absl::flat_hash_set absl::flat_hash_map absl::synchronization)
target_link_libraries(mr_cli PRIVATE mr_commit mr_storage mr_s3)
target_compile_definitions(mr_cli PRIVATE MULTIRAFT_VERSION="${MR_VERSION}")

mr_binary(multiraftctl SOURCES main.cc DEPS mr_cli mr_env_posix)
# Loading shared libraries takes half of a short command's time, and Abseil names many unused ones.
target_link_options(multiraftctl PRIVATE LINKER:--as-needed)
mr_test(cli_test
  SOURCES command_line_test.cc exit_cleanup_test.cc node_metrics_test.cc output_test.cc
          option_rules_test.cc rows/transfer_test.cc tuple_text_test.cc
  DEPS mr_cli mr_env_posix mr_rest_testing absl::strings
  DEFINES MULTIRAFT_TUPLE_VECTORS="${PROJECT_SOURCE_DIR}/clients/tuples.json")
