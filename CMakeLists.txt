cmake_minimum_required(VERSION 3.25)
project(multiraft VERSION 0.1.0 LANGUAGES CXX C)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(MultiraftToolchain)    # warnings, sanitizers, linker, ccache
include(MultiraftDependencies) # every third-party library, found once
include(MultiraftPrecompiled)  # third-party headers, parsed once
include(MultiraftUnity)        # several sources compiled as one
include(MultiraftModule)       # mr_module(), mr_test(), mr_binary()
include(MultiraftEmbed)        # files compiled into a program
include(MultiraftConsole)      # the web page, built with Node.js

enable_testing()
add_subdirectory(src)
include(MultiraftInstall) # the installable library, and what else `cmake --install` copies
if(MULTIRAFT_TESTS)
  add_subdirectory(tests)
endif()
if(MULTIRAFT_BENCH)
  add_subdirectory(bench)
endif()
if(MULTIRAFT_FUZZ OR MULTIRAFT_TESTS)
  add_subdirectory(fuzz)
endif()
