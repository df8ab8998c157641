# RocksDB as the target multiraft::rocksdb. Older releases give wrong answers (ADR 0035), so there
# is no way to build with one. It is the static library that scripts/build_rocksdb has built, unless
# one of the two options names another. ThreadSanitizer always needs the instrumented copy.
# RocksDB's own CMake package is not used, because its variables clash with those of pkg-config.
option(MULTIRAFT_SYSTEM_ROCKSDB "Use the RocksDB that pkg-config finds"
       $ENV{MULTIRAFT_SYSTEM_ROCKSDB})
set(MULTIRAFT_ROCKSDB_DIR "" CACHE PATH "A static RocksDB: include/ and lib/librocksdb.a")

set(MR_ROCKSDB_MIN 9.1)
set(MR_ROCKSDB_DIR ${MULTIRAFT_ROCKSDB_DIR})
set(build_command ${PROJECT_SOURCE_DIR}/scripts/build_rocksdb)
if(NOT MR_ROCKSDB_DIR AND MULTIRAFT_SYSTEM_ROCKSDB AND NOT MULTIRAFT_TSAN)
  pkg_check_modules(MR_SYSTEM_ROCKSDB QUIET IMPORTED_TARGET rocksdb>=${MR_ROCKSDB_MIN})
  if(NOT MR_SYSTEM_ROCKSDB_FOUND)
    message(FATAL_ERROR "pkg-config finds no RocksDB ${MR_ROCKSDB_MIN} or later. Install one, or "
                        "run ${build_command} and configure with -DMULTIRAFT_SYSTEM_ROCKSDB=OFF")
  endif()
  add_library(multiraft::rocksdb INTERFACE IMPORTED)
  target_link_libraries(multiraft::rocksdb INTERFACE PkgConfig::MR_SYSTEM_ROCKSDB)
  message(STATUS "RocksDB ${MR_SYSTEM_ROCKSDB_VERSION} of the system")
  return()
endif()

if(NOT MR_ROCKSDB_DIR)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${build_command})
  execute_process(COMMAND ${build_command} --directory OUTPUT_VARIABLE MR_ROCKSDB_DIR
                  OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  if(MULTIRAFT_TSAN)
    string(APPEND MR_ROCKSDB_DIR -tsan)
    string(APPEND build_command " --tsan")
  endif()
endif()

set(header ${MR_ROCKSDB_DIR}/include/rocksdb/version.h)
if(NOT EXISTS ${header} OR NOT EXISTS ${MR_ROCKSDB_DIR}/lib/librocksdb.a)
  message(FATAL_ERROR "There is no RocksDB in ${MR_ROCKSDB_DIR}. This builds it, once:\n"
                      "  ${build_command}\n"
                      "To use the system's instead, configure with -DMULTIRAFT_SYSTEM_ROCKSDB=ON")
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

# scripts/build_rocksdb gives RocksDB another namespace, which our sources still call `rocksdb`. A
# module whose public headers declare one of its classes passes this definition on.
file(STRINGS ${MR_ROCKSDB_DIR}/include/rocksdb/rocksdb_namespace.h line
     REGEX "^#define ROCKSDB_NAMESPACE ")
string(REGEX REPLACE "^.* " "rocksdb=" MR_ROCKSDB_DEFINITIONS "${line}")
target_compile_definitions(multiraft::rocksdb INTERFACE ${MR_ROCKSDB_DEFINITIONS})
message(STATUS "RocksDB ${found} in ${MR_ROCKSDB_DIR}")
