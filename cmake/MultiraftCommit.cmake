# The library mr_commit defines built_commit() of base/commit.h. Its only source is written by this
# file, run as a script in every build, so a new commit compiles nothing else.
if(NOT CMAKE_SCRIPT_MODE_FILE)
  if(MULTIRAFT_PROGRAMS)
    set(source ${PROJECT_BINARY_DIR}/commit.cc)
    add_custom_target(mr_commit_source BYPRODUCTS ${source} COMMENT "Reading the commit" VERBATIM
      COMMAND ${CMAKE_COMMAND} -DROOT=${PROJECT_SOURCE_DIR} -DOUTPUT=${source}
              -P ${CMAKE_CURRENT_LIST_FILE})
    add_library(mr_commit STATIC ${source})
    add_dependencies(mr_commit mr_commit_source)
    target_include_directories(mr_commit PRIVATE ${PROJECT_SOURCE_DIR}/src)
    target_link_libraries(mr_commit PRIVATE mr_flags)
  endif()
  return()
endif()

# `git archive` fills this in (.gitattributes).
set(commit "$Format:%H$")
set(changes "")
# Without this test, git would name the commit of a project that contains a copy of this one.
if(EXISTS ${ROOT}/.git)
  execute_process(COMMAND git -C ${ROOT} rev-parse HEAD OUTPUT_VARIABLE commit ERROR_QUIET)
  # The checks of a release write their record while they run, and they also build the packages.
  execute_process(COMMAND git -C ${ROOT} --no-optional-locks status --porcelain --untracked-files=no
                          -- . ":(exclude)tests/long_checks"
                  OUTPUT_VARIABLE changes ERROR_QUIET)
endif()
if(commit MATCHES "^[0-9a-f]+")
  string(SUBSTRING ${commit} 0 12 commit)
else()
  set(commit unknown)
endif()
if(NOT changes STREQUAL "")
  string(APPEND commit -modified)
endif()
file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
#include "base/commit.h"

// The fixed size and the section let scripts/unless_passed compare the binaries of two commits.
__attribute__((section(".mr_commit"))) static const char kCommit[32] = "@commit@";

const char* multiraft::built_commit() { return kCommit; }
]])
