# RocksDB as the target multiraft::rocksdb. Older releases give wrong answers (ADR 0035), so there
# is no way to build with one. It is the first of:
#   1. the system's, or that below PKG_CONFIG_PATH, if it is new enough
#   2. the static library that scripts/build_rocksdb has built; MULTIRAFT_ROCKSDB_DIR names its folder
# With ThreadSanitizer it is never the system's, because that one is not instrumented.
# RocksDB's own CMake package is not used, because its variables clash with those of pkg-config.
file(READ ${PROJECT_SOURCE_DIR}/scripts/build_rocksdb script)
string(REGEX MATCH "\nversion=([0-9.]+)\nversion_min=([0-9.]+)\n" match "${script}")
set(MR_ROCKSDB_PINNED ${CMAKE_MATCH_1})
set(MR_ROCKSDB_MIN ${CMAKE_MATCH_2})

set(MULTIRAFT_ROCKSDB_DIR "" CACHE PATH "A static RocksDB: include/ and lib/librocksdb.a")
set(MR_ROCKSDB_DIR ${MULTIRAFT_ROCKSDB_DIR})
set(build_command ${PROJECT_SOURCE_DIR}/scripts/build_rocksdb)
if(NOT MR_ROCKSDB_DIR)
  if(NOT MULTIRAFT_TSAN)
    pkg_check_modules(MR_SYSTEM_ROCKSDB QUIET IMPORTED_TARGET rocksdb>=${MR_ROCKSDB_MIN})
  endif()
  if(MR_SYSTEM_ROCKSDB_FOUND)
    add_library(multiraft::rocksdb INTERFACE IMPORTED)
    target_link_libraries(multiraft::rocksdb INTERFACE PkgConfig::MR_SYSTEM_ROCKSDB)
    message(STATUS "RocksDB ${MR_SYSTEM_ROCKSDB_VERSION} of the system")
    return()
  endif()
  set(cache $ENV{XDG_CACHE_HOME})
  if(NOT cache)
    set(cache $ENV{HOME}/.cache)
  endif()
  set(MR_ROCKSDB_DIR ${cache}/multiraft/rocksdb-${MR_ROCKSDB_PINNED})
  if(MULTIRAFT_TSAN)
    string(APPEND MR_ROCKSDB_DIR -tsan)
    string(APPEND build_command " --tsan")
  endif()
endif()

set(header ${MR_ROCKSDB_DIR}/include/rocksdb/version.h)
if(NOT EXISTS ${header} OR NOT EXISTS ${MR_ROCKSDB_DIR}/lib/librocksdb.a)
  message(FATAL_ERROR "multiraft needs RocksDB ${MR_ROCKSDB_MIN} or later, and there is none in the "
                      "system or in ${MR_ROCKSDB_DIR}. This builds it, once:\n"
                      "  ${build_command}")
endif()
file(READ ${header} header)
string(REGEX MATCH "ROCKSDB_MAJOR ([0-9]+)\n#define ROCKSDB_MINOR ([0-9]+)" match "${header}")
set(found ${CMAKE_MATCH_1}.${CMAKE_MATCH_2})
if(found VERSION_LESS MR_ROCKSDB_MIN)
  message(FATAL_ERROR "${MR_ROCKSDB_DIR} has RocksDB ${found}, which gives wrong answers; multiraft "
                      "needs ${MR_ROCKSDB_MIN} or later. Run scripts/deps, which builds it, and "
                      "configure with -DMULTIRAFT_ROCKSDB_DIR=")
endif()
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)
add_library(multiraft::rocksdb STATIC IMPORTED)
set_target_properties(multiraft::rocksdb PROPERTIES
  IMPORTED_LOCATION ${MR_ROCKSDB_DIR}/lib/librocksdb.a
  INTERFACE_INCLUDE_DIRECTORIES ${MR_ROCKSDB_DIR}/include
  INTERFACE_LINK_LIBRARIES "PkgConfig::LZ4;PkgConfig::ZSTD;Threads::Threads;${CMAKE_DL_LIBS}")
message(STATUS "RocksDB ${found} in ${MR_ROCKSDB_DIR}")
