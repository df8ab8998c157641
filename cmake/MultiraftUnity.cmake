# Unity builds: by default eight sources are compiled as one, because most of the time goes
# into headers and templates that they share. So file-local names must be unique within a target.
# The presets `dev` and `mutation` compile file by file, and find an include that a neighbour hides.
option(MULTIRAFT_UNITY "Compile several sources as one" ON)
set(MR_UNITY_SOURCES_MAX 8)

# Tests that share a file-local name with another source of their target, and are compiled alone.
set(MR_COMPILED_ALONE
  src/cluster/members/registry_voters_test.cc src/cluster/placer/placement_test.cc
  src/cluster/ranges/range_keeper_test.cc
  src/host/disk/disk_guard_test.cc src/host/log_retention_test.cc src/host/split_test.cc
  src/host/replica/append_tracker_test.cc src/host/worker/birth_recovery_test.cc
  src/host/worker/nursery_test.cc src/host/worker/slow_engine_test.cc
  src/http/uri_test.cc
  src/kv/command_test.cc src/kv/outcome_test.cc src/kv/rocks/rocks_memtable_test.cc
  src/placement/merge_test.cc
  src/raft/election_test.cc src/raft/lease_test.cc src/raft/membership_test.cc
  src/raft/read_index_test.cc src/raft/replication_test.cc src/raft/unstable_test.cc
  src/registry/registry_operations_test.cc src/registry/registry_ranges_test.cc
  src/rest/http_server_test.cc
  src/service/range_hints_test.cc src/service/watch/watch_test.cc
  tests/conformance/script.cc tests/placement/scenarios.cc
  tests/sim/cluster/agreement.cc tests/sim/cluster/watchers.cc)

# mr_unite(TARGET VARIABLE): replaces the sources in this list by units that include them.
# CMAKE_UNITY_BUILD would write absolute paths into the units, and ccache could not share the
# results between checkouts.
function(mr_unite target variable)
  list(LENGTH ${variable} count)
  if(NOT MULTIRAFT_UNITY OR count LESS 2)
    return()
  endif()
  set(result)
  set(lines)
  foreach(source ${${variable}})
    file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${source})
    if(path IN_LIST MR_COMPILED_ALONE)
      list(APPEND result ${source})
    else()
      list(APPEND lines "#include \"${path}\"")
    endif()
  endforeach()
  list(LENGTH lines count)
  set(first 0)
  while(first LESS count)
    list(SUBLIST lines ${first} ${MR_UNITY_SOURCES_MAX} batch)
    list(JOIN batch "\n" text)
    set(unit ${CMAKE_CURRENT_BINARY_DIR}/units/${target}_${first}.cc)
    file(CONFIGURE OUTPUT ${unit} CONTENT "@text@\n" @ONLY)
    set_source_files_properties(${unit} PROPERTIES COMPILE_OPTIONS "-iquote;${PROJECT_SOURCE_DIR}")
    if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
      # g++ takes an included source for a header, in which file-local types would be a mistake.
      set_property(SOURCE ${unit} APPEND PROPERTY COMPILE_OPTIONS -Wno-subobject-linkage)
    endif()
    list(APPEND result ${unit})
    math(EXPR first "${first} + ${MR_UNITY_SOURCES_MAX}")
  endwhile()
  set(${variable} ${result} PARENT_SCOPE)
endfunction()
