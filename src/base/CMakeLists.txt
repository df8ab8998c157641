mr_module(base
  PUBLIC assert.h backoff.h bytes.h call_operations.h call_payload.h cluster_version.h commit.h counter.h coverage.h crc32c.h
         drain_pace.h feature.h field_codec.h footprint.h
         histogram.h latency_buckets.h lifetime.h limits.h memory_budget.h mutex.h prng.h
         progress.h returned_rights.h small_limits.h span.h span_index.h typed_duration.h
         range_groups.h range_size.h reuse.h sorted_ids.h tagged_fields.h task.h typed_text.h version_range.h worker_budgets.h
         typed_path.h base64.h utf8.h checked_state.h upgrade_advice.h lost_keys.h revision_clock.h
         thread_role.h
  SOURCES assert.cc coverage.cc crc32c.cc histogram.cc shared_bytes.cc status.cc version_range.cc
          typed_duration.cc typed_path.cc typed_text.cc base64.cc utf8.cc span.cc tagged_fields.cc
  DEPS mr_include PkgConfig::ISAL absl::any_invocable absl::flat_hash_map)

mr_test(base_test
  SOURCES backoff_test.cc base_test.cc bytes_test.cc crc32c_test.cc drain_pace_test.cc
          histogram_test.cc latency_buckets_test.cc lifetime_test.cc sorted_ids_test.cc
          typed_duration_test.cc typed_path_test.cc base64_test.cc utf8_test.cc checked_state_test.cc
          span_test.cc tagged_fields_test.cc range_size_test.cc
  DEPS mr_base absl::strings rapidcheck rapidcheck_gtest)
