mr_binary(merge_sim SOURCES main.cc range_log.cc world.cc DEPS mr_cluster mr_kv absl::strings)
mr_see_inside(merge_sim)
add_test(NAME merge_sim COMMAND merge_sim --seeds 10000)
# Each precaution is needed, and the judges notice when it is missing.
foreach(rule frozen-is-durable all-are-ready same-voters removed-is-unready kept-for-left
             left-is-durable thaw-always)
  add_test(NAME merge_sim_without_${rule} COMMAND merge_sim --seeds 1000000 --without ${rule})
  set_tests_properties(merge_sim_without_${rule} PROPERTIES
                       PASS_REGULAR_EXPRESSION "FAILED seed [0-9]+: (LOST|INVARIANT 29|WRONG)")
endforeach()
