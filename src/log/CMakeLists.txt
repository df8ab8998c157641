mr_module(log
  PUBLIC batch.h end_marker.h entry_read.h footer.h format.h group_state.h index_runs.h log.h recovery.h
         segment_maker.h segment_scanner.h segment_table.h tail.h verify.h writer.h log_filler.h
  SOURCES batch.cc end_marker.cc entry_read.cc footer.cc format.cc group_footer.cc group_read.cc group_state.cc
          log_impl.cc log_open.cc log_stage.cc old_entries.cc record_writer.cc
          recovery.cc recovery_compare.cc recovery_footer.cc segment_collector.cc segment_maker.cc segment_scanner.cc segment_supply.cc
          verify.cc write_pipeline.cc writer.cc log_filler.cc
  DEPS mr_env mr_raft mr_base)

# A log on a simulated machine, and a model of what it has to hold.
mr_testing(mr_log_testing
  SOURCES testing/simulated_log.cc
  DEPS mr_log mr_env_sim)

mr_test(log_test
  SOURCES end_marker_test.cc log_memory_test.cc log_read_test.cc log_segments_test.cc log_test.cc write_overlap_test.cc
  DEPS mr_log_testing)
mr_test(log_crash_test
  SOURCES log_crash_test.cc
  DEPS mr_log_testing)
mr_test(log_bit_flip_test
  SOURCES log_bit_flip_test.cc
  DEPS mr_log_testing)
set(model_cases 1000) # As in the source, whose default ctest overrides.
if(MR_SANITIZED)
  set(model_cases 50)
endif()
mr_test(log_model_test
  SOURCES log_model_test.cc
  RC_PARAMS max_success=${model_cases}
  DEPS mr_log_testing rapidcheck)
mr_test(log_posix_test
  SOURCES log_posix_test.cc
  DEPS mr_log_testing mr_env_posix)
mr_test(log_format_test
  SOURCES format_test.cc
  DEPS mr_log_testing)
