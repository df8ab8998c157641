# What `cmake --install` puts where: the programs, and the library with its headers, its CMake package
# and its pkg-config file. Component "library" is the library alone.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

# One archive of all modules that a node in a program needs. Programs link only what they use.
set(MR_LIBRARY_MODULES base raft env env_posix wire log nodes transport host kv state_dir placement
                       registry cluster upkeep service keyspace node http client library)
set(objects)
foreach(module ${MR_LIBRARY_MODULES})
  list(APPEND objects $<TARGET_OBJECTS:mr_${module}>)
endforeach()
add_library(libmultiraft STATIC ${objects})
set_target_properties(libmultiraft PROPERTIES OUTPUT_NAME multiraft EXPORT_NAME multiraft
                                              LINKER_LANGUAGE CXX)
target_compile_features(libmultiraft INTERFACE cxx_std_20)
target_link_libraries(libmultiraft INTERFACE
  absl::any_invocable absl::flat_hash_map absl::flat_hash_set absl::btree absl::function_ref
  multiraft::rocksdb OpenSSL::Crypto PkgConfig::ISAL PkgConfig::URING PkgConfig::ZSTD
  Threads::Threads)

# A RocksDB that is not the system's is installed with the library, under a name of its own.
if(MR_ROCKSDB_DIR)
  install(FILES ${MR_ROCKSDB_DIR}/lib/librocksdb.a RENAME libmultiraft_rocksdb.a
          DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library)
  install(DIRECTORY ${MR_ROCKSDB_DIR}/ DESTINATION ${CMAKE_INSTALL_DOCDIR}/rocksdb COMPONENT library
          FILES_MATCHING PATTERN "LICENSE*" PATTERN include EXCLUDE PATTERN lib EXCLUDE)
  set(MR_ROCKSDB_BUNDLED ON)
  set(MR_ROCKSDB_PACKAGE liblz4)
  set(MR_ROCKSDB_LIBS "-lmultiraft_rocksdb -ldl")
else()
  set(MR_ROCKSDB_BUNDLED OFF)
  set(MR_ROCKSDB_PACKAGE "rocksdb >= ${MR_ROCKSDB_MIN}")
endif()

set(package ${CMAKE_INSTALL_LIBDIR}/cmake/multiraft)
configure_package_config_file(${CMAKE_SOURCE_DIR}/cmake/multiraft-config.cmake.in
  ${CMAKE_BINARY_DIR}/package/multiraft-config.cmake INSTALL_DESTINATION ${package}
  PATH_VARS CMAKE_INSTALL_LIBDIR)
# Before 1.0 any version may change the interface.
write_basic_package_version_file(${CMAKE_BINARY_DIR}/package/multiraft-config-version.cmake
  COMPATIBILITY SameMinorVersion)
# An installation may be moved as a whole.
file(RELATIVE_PATH MR_PREFIX_FROM_PKGCONFIG /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
configure_file(${CMAKE_SOURCE_DIR}/cmake/multiraft.pc.in ${CMAKE_BINARY_DIR}/package/multiraft.pc
               @ONLY)

install(TARGETS libmultiraft EXPORT multiraft-targets COMPONENT library
        INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(EXPORT multiraft-targets NAMESPACE multiraft:: DESTINATION ${package} COMPONENT library)
install(FILES ${CMAKE_BINARY_DIR}/package/multiraft-config.cmake
              ${CMAKE_BINARY_DIR}/package/multiraft-config-version.cmake
        DESTINATION ${package} COMPONENT library)
install(FILES ${CMAKE_BINARY_DIR}/package/multiraft.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT library)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/include/multiraft DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}
        COMPONENT library)

install(TARGETS multiraft multiraftctl multiraft-log COMPONENT programs)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/packaging/ DESTINATION ${CMAKE_INSTALL_DATADIR}/multiraft
        COMPONENT programs)
# multiraftctl writes its manual and its completion itself.
install(CODE "
  set(data \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_DATADIR}\")
  file(MAKE_DIRECTORY \"\${data}/man/man1\" \"\${data}/bash-completion/completions\")
  execute_process(COMMAND \"$<TARGET_FILE:multiraftctl>\" man
                  OUTPUT_FILE \"\${data}/man/man1/multiraftctl.1\" COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND \"$<TARGET_FILE:multiraftctl>\" completion bash
                  OUTPUT_FILE \"\${data}/bash-completion/completions/multiraftctl\"
                  COMMAND_ERROR_IS_FATAL ANY)" COMPONENT programs)
