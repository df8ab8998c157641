# Unity builds: by default up to 32 sources are compiled as one, because about half of the time goes
# into headers and templates that they share. So file-local names must be unique within a target.
# The preset `dev` compiles file by file, and so finds an include that a neighbour hides.
option(MULTIRAFT_UNITY "Compile several sources as one" ON)
set(MR_UNITY_SOURCES_MAX 32)

# Tests that share a file-local name with another source of their target. They get a second unit,
# or are compiled alone if they also clash with one that is there.
set(MR_COMPILED_APART
  src/cluster/members/registry_voters_test.cc src/cluster/ranges/range_keeper_test.cc
  src/host/disk/disk_guard_test.cc src/host/log_retention_test.cc src/host/split_test.cc
  src/host/replica/append_tracker_test.cc src/host/worker/birth_recovery_test.cc
  src/host/worker/nursery_test.cc src/host/worker/slow_engine_test.cc
  src/http/uri_test.cc
  src/kv/outcome_test.cc src/kv/rocks/rocks_memtable_test.cc
  src/placement/merge_test.cc
  src/raft/election_test.cc src/raft/unstable_test.cc
  src/registry/registry_operations_test.cc
  src/rest/http_server_test.cc
  src/service/range_hints_test.cc src/service/watch/watch_test.cc
  tests/conformance/script.cc tests/placement/scenarios.cc
  tests/sim/cluster/agreement.cc tests/sim/cluster/watchers.cc)
set(MR_COMPILED_ALONE
  src/cluster/placer/placement_test.cc src/kv/command_test.cc src/raft/lease_test.cc
  src/raft/membership_test.cc src/raft/read_index_test.cc src/raft/replication_test.cc
  src/registry/registry_ranges_test.cc
  # backup_sim defines these functions itself, so they need an object file of their own.
  src/cli/exit_cleanup.cc)

# A unit needs up to 1.5 GiB, so Ninja compiles no more of them at once than fit into the memory.
if(MULTIRAFT_UNITY AND PROJECT_IS_TOP_LEVEL AND NOT CMAKE_JOB_POOL_COMPILE)
  block()
    cmake_host_system_information(RESULT mebibytes QUERY TOTAL_PHYSICAL_MEMORY)
    math(EXPR jobs "1 + (${mebibytes} - 1536) / 1536")
    set_property(GLOBAL APPEND PROPERTY JOB_POOLS mr_units=${jobs})
  endblock()
  set(CMAKE_JOB_POOL_COMPILE mr_units)
endif()

# mr_unit(NAME TEXT VARIABLE [OPTION...]): writes a unit, and appends its path to the list.
function(mr_unit name text variable)
  set(unit ${CMAKE_CURRENT_BINARY_DIR}/units/${name}.cc)
  file(CONFIGURE OUTPUT ${unit} CONTENT "@text@\n" @ONLY)
  set(options ${ARGN} -iquote ${PROJECT_SOURCE_DIR})
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # g++ takes an included source for a header, in which file-local types would be a mistake. With
    # its default of 128 MiB, it spends a tenth of the time collecting garbage.
    list(APPEND options -Wno-subobject-linkage --param=ggc-min-heapsize=786432)
  endif()
  set_source_files_properties(${unit} PROPERTIES COMPILE_OPTIONS "${options}")
  set(${variable} ${${variable}} ${unit} PARENT_SCOPE)
endfunction()

# mr_unite(TARGET VARIABLE): replaces the sources in this list by units that include them.
# CMAKE_UNITY_BUILD would write absolute paths into the units, and ccache could not share the
# results between checkouts. The units get the compile options of all their target's sources.
function(mr_unite target variable)
  list(LENGTH ${variable} count)
  if(NOT MULTIRAFT_UNITY OR count LESS 2)
    return()
  endif()
  set(result)
  set(together)
  set(apart)
  set(options)
  foreach(source ${${variable}})
    get_property(own_options SOURCE ${source} PROPERTY COMPILE_OPTIONS)
    list(APPEND options ${own_options})
    cmake_path(ABSOLUTE_PATH source OUTPUT_VARIABLE path)
    file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${path})
    if(path IN_LIST MR_COMPILED_ALONE)
      list(APPEND result ${source})
    elseif(path IN_LIST MR_COMPILED_APART)
      list(APPEND apart "#include \"${path}\"")
    else()
      list(APPEND together "#include \"${path}\"")
    endif()
  endforeach()
  list(REMOVE_DUPLICATES options)
  set(units)
  foreach(lines together apart)
    list(LENGTH ${lines} count)
    set(done 0)
    while(done LESS count)
      # Units of equal size, which need less memory than a full one beside a small one.
      math(EXPR size "(${count} - ${done}) / (1 + (${count} - ${done} - 1) / ${MR_UNITY_SOURCES_MAX})")
      list(SUBLIST ${lines} ${done} ${size} batch)
      list(JOIN batch "\n" text)
      list(LENGTH units number)
      mr_unit(${target}_${number} "${text}" units ${options})
      math(EXPR done "${done} + ${size}")
    endwhile()
  endforeach()
  set(${variable} ${result} ${units} PARENT_SCOPE)
endfunction()
