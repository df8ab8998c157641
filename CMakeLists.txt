cmake_minimum_required(VERSION 4.4)
project(multiraft VERSION 0.6.0 LANGUAGES CXX C)
# The version that binaries and packages report. A release has no suffix.
set(MR_VERSION ${PROJECT_VERSION})

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# There are no C++ modules, and the search for them would preprocess every source once more.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Debug, Release, RelWithDebInfo or MinSizeRel" FORCE)
  endif()
endif()

# A project that includes this one gets the library alone.
option(MULTIRAFT_PROGRAMS "Build the server and its tools" ${PROJECT_IS_TOP_LEVEL})
option(MULTIRAFT_INSTALL "Add rules for cmake --install" ${PROJECT_IS_TOP_LEVEL})
option(MULTIRAFT_TESTS "Build the tests" OFF)
option(MULTIRAFT_BENCH "Build the benchmarks" OFF)
if(NOT MULTIRAFT_PROGRAMS AND (MULTIRAFT_TESTS OR MULTIRAFT_BENCH OR MULTIRAFT_FUZZ))
  message(FATAL_ERROR "Tests, benchmarks and fuzzers need -DMULTIRAFT_PROGRAMS=ON")
endif()

list(PREPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(MultiraftToolchain)    # warnings, sanitizers, linker, ccache
include(MultiraftDependencies) # every third-party library, found once
include(MultiraftPrecompiled)  # third-party headers, parsed once
include(MultiraftUnity)        # several sources compiled as one
include(MultiraftModule)       # mr_module(), mr_test(), mr_binary()
include(MultiraftEmbed)        # files compiled into a program
include(MultiraftConsole)      # the web page, built with Node.js
include(MultiraftCommit)       # the commit that -version names

if(MULTIRAFT_TESTS)
  enable_testing()
endif()
add_subdirectory(src)
include(MultiraftTuning)  # for scripts/build_tuned
include(MultiraftLibrary) # multiraft::multiraft
if(MULTIRAFT_INSTALL)
  include(MultiraftInstall)
endif()
link_libraries(mr_no_debug_info)
if(MULTIRAFT_TESTS)
  add_subdirectory(tests)
endif()
if(MULTIRAFT_BENCH)
  add_subdirectory(bench)
endif()
if(MULTIRAFT_FUZZ OR MULTIRAFT_TESTS)
  add_subdirectory(fuzz)
endif()
