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
  target_link_libraries(fuzz_replay PRIVATE ${ARGN})
  set_property(GLOBAL APPEND_STRING PROPERTY MR_FUZZ_TARGETS
               "FUZZ_TARGET(mr_fuzz_${name}, \"${folder}/corpus/${part}\")\n")
  mr_unite_fuzzer(${name} ${source} ${ARGN})
endfunction()

# Adds a target to fuzz_replay. Targets use the same names, so in their common unit each is enclosed
# in a namespace, and its headers are included before that. This does not work for a source that
# opens the namespace `multiraft`, which is compiled alone.
function(mr_unite_fuzzer name source)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  file(STRINGS ${source} opens_namespace REGEX "^namespace multiraft")
  if(opens_namespace OR NOT MULTIRAFT_UNITY)
    add_library(fuzz_${name} OBJECT ${source})
    target_precompile_headers(fuzz_${name} REUSE_FROM mr_common_headers)
    target_link_libraries(fuzz_${name} PRIVATE mr_fuzz_support ${ARGN} mr_flags)
    target_compile_definitions(fuzz_${name} PRIVATE LLVMFuzzerTestOneInput=mr_fuzz_${name})
    target_sources(fuzz_replay PRIVATE $<TARGET_OBJECTS:fuzz_${name}>)
    return()
  endif()
  file(STRINGS ${source} lines REGEX "^#include ")
  file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${source})
  set_property(GLOBAL APPEND PROPERTY MR_FUZZ_UNIT ${lines}
               "#define LLVMFuzzerTestOneInput mr_fuzz_${name}" "namespace fuzz_${name} {"
               "#include \"${path}\"" "}" "#undef LLVMFuzzerTestOneInput")
endfunction()

# What several targets share: the include path <fuzz/input.h>.
add_library(mr_fuzz_support INTERFACE)
target_include_directories(mr_fuzz_support INTERFACE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(mr_fuzz_support INTERFACE mr_base)

if(MULTIRAFT_FUZZ)
  add_custom_target(fuzzers)
else()
  add_executable(fuzz_replay replay.cc)
  target_link_libraries(fuzz_replay PRIVATE mr_fuzz_support mr_flags)
  target_precompile_headers(fuzz_replay REUSE_FROM mr_common_headers)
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
  get_property(lines GLOBAL PROPERTY MR_FUZZ_UNIT)
  list(JOIN lines "\n" text)
  mr_unit(fuzz_replay_0 "${text}" fuzz_units)
  target_sources(fuzz_replay PRIVATE ${fuzz_units})
endif()
