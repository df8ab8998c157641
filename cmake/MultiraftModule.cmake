# mr_module(NAME PUBLIC headers... SOURCES ... DEPS ... PRIVATE_DEPS ...): one folder of src/ as a
# static library mr_NAME.
#
# PUBLIC names the headers that other modules may include; the rest of the folder is private. A
# module is compiled with its own folder and with the public headers of its dependencies as include
# paths and nothing else, so that neither a private header of another module nor a header of a
# module that is not among the dependencies compiles. DEPS are modules whose headers occur in this
# module's public headers; PRIVATE_DEPS are used by its sources only, and do not reach its users.
# FOLDER is the path of its headers, if that is not NAME. COLD says that reads and writes spend no
# time in the module, so that it is optimised less and compiles faster (ADR 0063).
set(MR_PUBLIC_ROOT ${PROJECT_BINARY_DIR}/include_roots/public)
set(MR_PRIVATE_ROOT ${PROJECT_BINARY_DIR}/include_roots/private)

# Set by the preset `mutation` only: where scripts/mutate puts copies of sources with switches in
# them (tests/mutation). A copy takes the place of its source.
set(MULTIRAFT_INSTRUMENTED "" CACHE PATH "Instrumented copies of sources, for scripts/mutate")

# mr_instrument(VARIABLE): replaces the sources in this list that have an instrumented copy. Copies
# of headers are seen by the targets of those, and by targets that include them directly. All other
# targets are compiled as they are, so ccache shares them with the preset `release`.
function(mr_instrument variable)
  if(NOT MULTIRAFT_INSTRUMENTED)
    return()
  endif()
  set(sources)
  set(copies_first -iquote${MULTIRAFT_INSTRUMENTED}/src -iquote${PROJECT_SOURCE_DIR}/tests/mutation)
  file(GLOB_RECURSE headers RELATIVE ${MULTIRAFT_INSTRUMENTED}/src ${MULTIRAFT_INSTRUMENTED}/*.h)
  list(JOIN headers "|" headers)
  foreach(source ${${variable}})
    cmake_path(RELATIVE_PATH CMAKE_CURRENT_SOURCE_DIR BASE_DIRECTORY ${PROJECT_SOURCE_DIR}
               OUTPUT_VARIABLE folder)
    set(copy ${MULTIRAFT_INSTRUMENTED}/${folder}/${source})
    if(EXISTS ${copy})
      # Broken expressions deserve their warnings.
      set_source_files_properties(${copy} PROPERTIES COMPILE_OPTIONS "-w;${copies_first}")
      list(APPEND sources ${copy})
    else()
      file(STRINGS ${source} included REGEX "^#include \"(${headers})\"")
      if(included)
        set_source_files_properties(${source} PROPERTIES COMPILE_OPTIONS "${copies_first}")
      endif()
      list(APPEND sources ${source})
    endif()
  endforeach()
  set(${variable} ${sources} PARENT_SCOPE)
endfunction()

# mr_public_headers(ROOT FOLDER headers...): links to headers of this folder, below ROOT/FOLDER.
function(mr_public_headers root folder)
  # What is no longer public must not stay visible in an old build directory.
  file(REMOVE_RECURSE ${root})
  file(MAKE_DIRECTORY ${root})
  foreach(header ${ARGN})
    if(NOT EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${header})
      message(FATAL_ERROR "${CMAKE_CURRENT_SOURCE_DIR}: there is no ${header}")
    endif()
    get_filename_component(parent ${root}/${folder}/${header} DIRECTORY)
    file(MAKE_DIRECTORY ${parent})
    file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/${header} ${root}/${folder}/${header} SYMBOLIC)
  endforeach()
endfunction()

function(mr_module name)
  cmake_parse_arguments(ARG "COLD" "FOLDER" "PUBLIC;SOURCES;DEPS;PRIVATE_DEPS" ${ARGN})
  set(folder ${name})
  if(ARG_FOLDER)
    set(folder ${ARG_FOLDER})
  endif()
  mr_public_headers(${MR_PUBLIC_ROOT}/${name} ${folder} ${ARG_PUBLIC})
  get_filename_component(parent ${MR_PRIVATE_ROOT}/${name}/${folder} DIRECTORY)
  file(MAKE_DIRECTORY ${parent})
  file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR} ${MR_PRIVATE_ROOT}/${name}/${folder} SYMBOLIC)
  mr_instrument(ARG_SOURCES)
  mr_unite(mr_${name} ARG_SOURCES)
  add_library(mr_${name} STATIC EXCLUDE_FROM_ALL ${ARG_SOURCES})
  target_include_directories(mr_${name} PRIVATE ${MR_PRIVATE_ROOT}/${name}
                             INTERFACE ${MR_PUBLIC_ROOT}/${name})
  target_link_libraries(mr_${name} PUBLIC ${ARG_DEPS} PRIVATE ${ARG_PRIVATE_DEPS} mr_flags)
  if(ARG_COLD)
    target_link_libraries(mr_${name} PRIVATE mr_cold_flags)
    target_precompile_headers(mr_${name} REUSE_FROM mr_cold_headers)
  else()
    target_precompile_headers(mr_${name} REUSE_FROM mr_common_headers)
  endif()
endfunction()

# mr_see_inside(TARGET): tests, fuzzers and benchmarks may include any header of src/.
function(mr_see_inside target)
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/src)
endfunction()

# mr_testing(NAME SOURCES ... DEPS ...): a library for tests: it sees inside, and so do its users.
function(mr_testing name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  mr_unite(${name} ARG_SOURCES)
  add_library(${name} STATIC EXCLUDE_FROM_ALL ${ARG_SOURCES})
  target_include_directories(${name} PUBLIC ${PROJECT_SOURCE_DIR}/src)
  target_link_libraries(${name} PUBLIC ${ARG_DEPS} PRIVATE mr_flags mr_no_debug_info)
  target_precompile_headers(${name} REUSE_FROM mr_common_headers)
endfunction()

# mr_test(NAME SOURCES ... DEPS ... DEFINES ...): a GoogleTest binary, run by ctest as NAME. Everything
# about it is said here, because it does not exist where MULTIRAFT_TESTS is off.
#
# REBINDS_PORTS: the test releases ephemeral ports and relies on them staying free, so it runs under
# tests/support/own_ports. Such tests wait a lot, and start first. SHARDS N: ctest runs the binary
# as NAME_1 to NAME_N. RC_PARAMS "...": settings for rapidcheck besides the fixed seed.
function(mr_test name)
  if(NOT MULTIRAFT_TESTS)
    return()
  endif()
  cmake_parse_arguments(ARG "REBINDS_PORTS" "RC_PARAMS;SHARDS" "SOURCES;DEPS;DEFINES" ${ARGN})
  mr_instrument(ARG_SOURCES)
  mr_unite(${name} ARG_SOURCES)
  add_executable(${name} ${ARG_SOURCES})
  target_compile_definitions(${name} PRIVATE ${ARG_DEFINES})
  mr_see_inside(${name})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} mr_flags mr_test_flags GTest::gtest_main)
  target_precompile_headers(${name} REUSE_FROM mr_test_headers)
  # Brief, so that a failure is not lost among the tests that passed.
  set(command $<TARGET_FILE:${name}> --gtest_brief=1)
  string(JOIN " " rc_params seed=1 ${ARG_RC_PARAMS})
  set(properties TIMEOUT 900 ENVIRONMENT "RC_PARAMS=${rc_params}")
  if(ARG_REBINDS_PORTS)
    list(PREPEND command ${PROJECT_SOURCE_DIR}/tests/support/own_ports)
    list(APPEND properties COST 100)
  endif()
  if(NOT ARG_SHARDS)
    add_test(NAME ${name} COMMAND ${command})
    set_tests_properties(${name} PROPERTIES ${properties})
    return()
  endif()
  foreach(shard RANGE 1 ${ARG_SHARDS})
    math(EXPR index "${shard} - 1")
    add_test(NAME ${name}_${shard} COMMAND ${command})
    set_tests_properties(${name}_${shard} PROPERTIES ${properties})
    set_property(TEST ${name}_${shard} APPEND PROPERTY ENVIRONMENT
                 GTEST_TOTAL_SHARDS=${ARG_SHARDS} GTEST_SHARD_INDEX=${index})
  endforeach()
endfunction()

set(MULTIRAFT_PUBLIC_TESTS "$ENV{MULTIRAFT_PUBLIC_TESTS}" CACHE PATH
    "Test files of other projects; see tests/conformance/README.md")

# mr_test_with_files(NAME DIRECTORY COMMAND...): a test that runs COMMAND on this directory below
# MULTIRAFT_PUBLIC_TESTS. Without that option it is reported as skipped.
function(mr_test_with_files name directory)
  if(MULTIRAFT_PUBLIC_TESTS)
    add_test(NAME ${name} COMMAND ${ARGN} ${MULTIRAFT_PUBLIC_TESTS}/${directory})
  else()
    add_test(NAME ${name} COMMAND ${CMAKE_COMMAND} -E echo
             "the public test files are missing: see tests/conformance/README.md")
    set_tests_properties(${name} PROPERTIES SKIP_REGULAR_EXPRESSION missing)
  endif()
endfunction()

# mr_binary(NAME SOURCES ... DEPS ...): an executable in build/<preset>/bin.
function(mr_binary name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  mr_unite(${name} ARG_SOURCES)
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS} mr_flags)
  target_precompile_headers(${name} REUSE_FROM mr_common_headers)
endfunction()
