# mr_fuzz(NAME SOURCE DEPS...): one fuzz target, fuzz/FOLDER/SOURCE; its corpus is
# fuzz/FOLDER/corpus/PART for NAME = FOLDER_PART. With the preset `asan` (clang) it becomes the
# libFuzzer program fuzz_NAME. With every other one it becomes part of fuzz_replay, which ctest runs
# over all corpora.
function(mr_fuzz name source)
  get_filename_component(folder ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  string(REGEX REPLACE "^${folder}_" "" part ${name})
  if(MULTIRAFT_FUZZ)
    add_executable(fuzz_${name} ${source})
    target_precompile_headers(fuzz_${name} REUSE_FROM mr_common_headers)
    target_link_libraries(fuzz_${name} PRIVATE mr_fuzz_support ${ARGN} mr_flags)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers fuzz_${name})
    return()
  endif()
  add_library(fuzz_${name} OBJECT ${source})
  target_precompile_headers(fuzz_${name} REUSE_FROM mr_common_headers)
  target_link_libraries(fuzz_${name} PRIVATE mr_fuzz_support ${ARGN} mr_flags)
  target_compile_definitions(fuzz_${name} PRIVATE LLVMFuzzerTestOneInput=mr_fuzz_${name})
  target_sources(fuzz_replay PRIVATE $<TARGET_OBJECTS:fuzz_${name}>)
  target_link_libraries(fuzz_replay PRIVATE ${ARGN})
  set_property(GLOBAL APPEND_STRING PROPERTY MR_FUZZ_TARGETS
               "FUZZ_TARGET(mr_fuzz_${name}, \"${folder}/corpus/${part}\")\n")
endfunction()

# What several targets share: the include path <fuzz/input.h>.
add_library(mr_fuzz_support INTERFACE)
target_include_directories(mr_fuzz_support INTERFACE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(mr_fuzz_support INTERFACE mr_base)

if(MULTIRAFT_FUZZ)
  add_custom_target(fuzzers)
else()
  add_executable(fuzz_replay replay.cc)
  target_link_libraries(fuzz_replay PRIVATE mr_flags)
  target_include_directories(fuzz_replay PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
  add_test(NAME fuzz_replay COMMAND fuzz_replay ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(fuzz_replay PROPERTIES TIMEOUT 900)

  # Made only when asked for: scripts/fuzz --seeds.
  add_executable(fuzz_seeds EXCLUDE_FROM_ALL seeds.cc)
  target_link_libraries(fuzz_seeds PRIVATE
    mr_fuzz_support mr_backup mr_log_testing mr_host mr_kv mr_cluster mr_raft mr_transport
    mr_keyspace mr_mvcc multiraft::rocksdb mr_flags)
endif()

add_subdirectory(api)
add_subdirectory(backup)
add_subdirectory(cli)
add_subdirectory(cluster)
add_subdirectory(etcd_port)
add_subdirectory(host)
add_subdirectory(http)
add_subdirectory(inspect)
add_subdirectory(keyspace)
add_subdirectory(kv)
add_subdirectory(legacy)
add_subdirectory(log)
add_subdirectory(mvcc)
add_subdirectory(nodes)
add_subdirectory(raft)
add_subdirectory(registry)
add_subdirectory(security)
add_subdirectory(server)
add_subdirectory(state_dir)
add_subdirectory(transport)
add_subdirectory(watch)
add_subdirectory(wire)

if(NOT MULTIRAFT_FUZZ)
  get_property(targets GLOBAL PROPERTY MR_FUZZ_TARGETS)
  file(CONFIGURE OUTPUT fuzz_targets.inc CONTENT "@targets@" @ONLY)
endif()
