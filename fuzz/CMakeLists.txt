# mr_fuzz(NAME SOURCE DEPS...): one fuzz target, fuzz/FOLDER/SOURCE; its corpus is
# fuzz/FOLDER/corpus/PART for NAME = FOLDER_PART. All targets go into the library mr_fuzz_targets.
# fuzz_replay runs them over their corpora, and the preset `asan` also links them into `fuzzer`.
function(mr_fuzz name source)
  get_filename_component(folder ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  string(REGEX REPLACE "^${folder}_" "" part ${name})
  target_link_libraries(mr_fuzz_targets PRIVATE ${ARGN})
  set_property(GLOBAL APPEND_STRING PROPERTY MR_FUZZ_TARGETS
               "FUZZ_TARGET(${name}, \"${folder}/corpus/${part}\")\n")
  mr_unite_fuzzer(${name} ${source} ${ARGN})
endfunction()

# Adds a target to the library. Targets use the same names, so in their common unit each is enclosed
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
    target_sources(mr_fuzz_targets PRIVATE $<TARGET_OBJECTS:fuzz_${name}>)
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

add_library(mr_fuzz_targets STATIC targets.cc)
target_link_libraries(mr_fuzz_targets PUBLIC mr_fuzz_support PRIVATE mr_flags)
target_precompile_headers(mr_fuzz_targets REUSE_FROM mr_common_headers)
target_include_directories(mr_fuzz_targets PRIVATE ${CMAKE_CURRENT_BINARY_DIR})

mr_binary(fuzz_replay SOURCES replay.cc DEPS mr_fuzz_targets)
add_test(NAME fuzz_replay COMMAND fuzz_replay ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(fuzz_replay PROPERTIES TIMEOUT 900)

if(MULTIRAFT_FUZZ)
  mr_binary(fuzzer SOURCES fuzzer.cc DEPS mr_fuzz_targets)
  target_link_options(fuzzer PRIVATE -fsanitize=fuzzer)
endif()

# Made only when asked for: scripts/fuzz --seeds.
add_executable(fuzz_seeds EXCLUDE_FROM_ALL seeds.cc request_seeds.cc)
target_link_libraries(fuzz_seeds PRIVATE
  mr_fuzz_support mr_backup mr_log_testing mr_host mr_kv mr_cluster mr_raft mr_transport
  mr_keyspace mr_mvcc mr_etcd_snapshot multiraft::rocksdb mr_flags)

add_subdirectory(api)
add_subdirectory(backup)
add_subdirectory(cli)
add_subdirectory(cluster)
add_subdirectory(agent)
add_subdirectory(etcd_port)
add_subdirectory(host)
add_subdirectory(http)
add_subdirectory(inspect)
add_subdirectory(keyspace)
add_subdirectory(kv)
add_subdirectory(legacy)
add_subdirectory(library)
add_subdirectory(log)
add_subdirectory(mvcc)
add_subdirectory(nodes)
add_subdirectory(raft)
add_subdirectory(registry)
add_subdirectory(s3)
add_subdirectory(security)
add_subdirectory(server)
add_subdirectory(state_dir)
add_subdirectory(storage)
add_subdirectory(transport)
add_subdirectory(watch)
add_subdirectory(wire)

get_property(targets GLOBAL PROPERTY MR_FUZZ_TARGETS)
file(CONFIGURE OUTPUT fuzz_targets.inc CONTENT "@targets@" @ONLY)
get_property(lines GLOBAL PROPERTY MR_FUZZ_UNIT)
list(JOIN lines "\n" text)
mr_unit(mr_fuzz_targets_0 "${text}" fuzz_units)
target_sources(mr_fuzz_targets PRIVATE ${fuzz_units})
