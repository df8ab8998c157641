# Precompiled headers. Parsing the standard library takes a third of the time to compile a source,
# so it is done once for the modules and once for the tests. Only third-party headers are in the
# lists, because they never change. scripts/tidy reads the modules without them, and so notices a
# missing include.
set(MR_COMMON_HEADERS
  <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <cstring> <deque>
  <functional> <map> <memory> <mutex> <optional> <set> <span> <string> <variant> <vector>
  <absl/container/flat_hash_map.h> <absl/container/flat_hash_set.h>
  <absl/functional/any_invocable.h>)

# mr_precompiled(NAME headers...): a target for target_precompile_headers(... REUSE_FROM NAME).
function(mr_precompiled name)
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT ${CMAKE_CURRENT_BINARY_DIR}/${name}.cc)
  target_link_libraries(${name} PRIVATE mr_flags absl::flat_hash_map)
  target_precompile_headers(${name} PRIVATE ${ARGN})
endfunction()

mr_precompiled(mr_common_headers ${MR_COMMON_HEADERS})

# g++ takes some options of the optimiser from a precompiled header, so each level has its own.
add_library(mr_cold_flags INTERFACE)
target_compile_options(mr_cold_flags INTERFACE $<$<CONFIG:Release>:-O1>)
mr_precompiled(mr_cold_headers ${MR_COMMON_HEADERS})
target_link_libraries(mr_cold_headers PRIVATE mr_cold_flags)

if(MULTIRAFT_TESTS)
  # A test's own code runs once; not optimising it saves a third of the time to compile. The
  # modules that it tests are optimised.
  add_library(mr_test_flags INTERFACE)
  target_compile_options(mr_test_flags INTERFACE -O0 -U_FORTIFY_SOURCE
                         $<$<BOOL:${MULTIRAFT_FUZZ}>:-fno-sanitize=fuzzer-no-link>)
  target_link_libraries(mr_test_flags INTERFACE mr_no_debug_info GTest::gtest GTest::gmock)
  mr_precompiled(mr_test_headers ${MR_COMMON_HEADERS} <gmock/gmock.h> <gtest/gtest.h>)
  target_link_libraries(mr_test_headers PRIVATE mr_test_flags)
endif()
