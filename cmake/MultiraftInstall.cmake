# What `cmake --install` puts where. The component "library" is the archive with its headers, its
# CMake package and its pkg-config file; "programs" is the rest. scripts/package packs both.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

# -- The library.

# How users of the installed library find what it links: MR_FIND_COMMANDS for CMake, MR_REQUIRES and
# MR_LIBS for pkg-config.
set(MR_FIND_COMMANDS)
set(MR_REQUIRES)
set(MR_LIBS)
set(MR_ROCKSDB_BUNDLED OFF)
macro(mr_needs_pkg_config name module)
  list(APPEND MR_FIND_COMMANDS "multiraft_find_module(${name} \"${module}\")")
  string(REPLACE ">=" " >= " spaced "${module}")
  list(APPEND MR_REQUIRES "${spaced}")
endmacro()
foreach(target ${MR_LIBRARY_NEEDS})
  if(target MATCHES "^absl::(.*)")
    list(APPEND MR_REQUIRES absl_${CMAKE_MATCH_1})
    list(APPEND MR_FIND_COMMANDS "find_dependency(absl)")
  elseif(target MATCHES "^OpenSSL::(.*)")
    string(TOLOWER lib${CMAKE_MATCH_1} module)
    list(APPEND MR_REQUIRES ${module})
    list(APPEND MR_FIND_COMMANDS "find_dependency(OpenSSL)")
  elseif(target MATCHES "^Boost::(.*)")
    list(APPEND MR_LIBS -lboost_${CMAKE_MATCH_1})
    list(APPEND MR_FIND_COMMANDS
         "find_dependency(Boost ${Boost_VERSION} EXACT CONFIG COMPONENTS ${CMAKE_MATCH_1})")
  elseif(target STREQUAL "protobuf::libprotobuf")
    list(APPEND MR_REQUIRES protobuf)
    list(APPEND MR_FIND_COMMANDS "find_dependency(Protobuf ${Protobuf_VERSION} EXACT)")
  elseif(target MATCHES "^PkgConfig::(.*)")
    mr_needs_pkg_config(${CMAKE_MATCH_1} ${${CMAKE_MATCH_1}_MODULE_NAME})
  elseif(target STREQUAL "multiraft::rocksdb" AND MR_ROCKSDB_DIR)
    set(MR_ROCKSDB_BUNDLED ON)
    list(PREPEND MR_LIBS -lmultiraft_rocksdb -ldl)
    mr_needs_pkg_config(MULTIRAFT_ENGINE liblz4)
    mr_needs_pkg_config(ZSTD libzstd)
  elseif(target STREQUAL "multiraft::rocksdb")
    mr_needs_pkg_config(MULTIRAFT_ENGINE rocksdb>=${MR_ROCKSDB_MIN})
  elseif(NOT target STREQUAL "Threads::Threads")
    message(FATAL_ERROR "The library links ${target}: add here how its users find that")
  endif()
endforeach()
list(REMOVE_DUPLICATES MR_FIND_COMMANDS)
list(REMOVE_DUPLICATES MR_REQUIRES)
list(JOIN MR_FIND_COMMANDS "\n" MR_FIND_COMMANDS)
list(JOIN MR_REQUIRES ", " MR_REQUIRES)
list(JOIN MR_LIBS " " MR_LIBS)

# A RocksDB that is not the system's is installed with the library, under a name of its own.
if(MR_ROCKSDB_BUNDLED)
  install(FILES ${MR_ROCKSDB_DIR}/lib/librocksdb.a RENAME libmultiraft_rocksdb.a
          DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library)
  file(GLOB licences ${MR_ROCKSDB_DIR}/LICENSE*)
  foreach(component library programs)
    install(FILES ${licences} DESTINATION ${CMAKE_INSTALL_DOCDIR}/third-party/rocksdb
            COMPONENT ${component})
  endforeach()
endif()

set(generated ${PROJECT_BINARY_DIR}/package)
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/multiraft)
configure_package_config_file(${PROJECT_SOURCE_DIR}/cmake/multiraft-config.cmake.in
  ${generated}/multiraft-config.cmake INSTALL_DESTINATION ${package} PATH_VARS CMAKE_INSTALL_LIBDIR)
# The interface only grows, so a project that asks for an earlier release accepts this one.
write_basic_package_version_file(${generated}/multiraft-config-version.cmake
  COMPATIBILITY SameMajorVersion)
# An installation may be moved as a whole.
file(RELATIVE_PATH MR_PREFIX_FROM_PKGCONFIG /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
configure_file(${PROJECT_SOURCE_DIR}/cmake/multiraft.pc.in ${generated}/multiraft.pc @ONLY)

install(TARGETS libmultiraft EXPORT multiraft-targets COMPONENT library
        INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(EXPORT multiraft-targets NAMESPACE multiraft:: DESTINATION ${package} COMPONENT library)
install(FILES ${generated}/multiraft-config.cmake ${generated}/multiraft-config-version.cmake
        DESTINATION ${package} COMPONENT library)
install(FILES ${generated}/multiraft.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
        COMPONENT library)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/multiraft DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}
        COMPONENT library)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE TYPE DOC COMPONENT library)

# -- The programs.

if(NOT MULTIRAFT_PROGRAMS)
  return()
endif()
set(packaging ${PROJECT_SOURCE_DIR}/packaging)
install(TARGETS multiraft multiraftctl multiraft-log COMPONENT programs)
install(DIRECTORY ${packaging}/container ${packaging}/grafana ${packaging}/prometheus
        DESTINATION ${CMAKE_INSTALL_DATADIR}/multiraft USE_SOURCE_PERMISSIONS COMPONENT programs)
# In the checkout, two files of the chart are links, which would break in a copy of the installed one.
install(DIRECTORY ${packaging}/chart DESTINATION ${CMAKE_INSTALL_DATADIR}/multiraft
        COMPONENT programs PATTERN multiraft.rules.yml EXCLUDE PATTERN rollout EXCLUDE)
install(FILES ${packaging}/prometheus/multiraft.rules.yml
        DESTINATION ${CMAKE_INSTALL_DATADIR}/multiraft/chart COMPONENT programs)
install(PROGRAMS ${packaging}/container/rollout
        DESTINATION ${CMAKE_INSTALL_DATADIR}/multiraft/chart COMPONENT programs)
install(FILES ${packaging}/multiraft.conf ${packaging}/backup.env
        DESTINATION ${CMAKE_INSTALL_DATADIR}/multiraft COMPONENT programs)
# systemd looks in lib, also where libraries are in lib64.
install(FILES ${packaging}/systemd/sysusers.conf RENAME multiraft.conf DESTINATION lib/sysusers.d
        COMPONENT programs)
# Alerts and error messages name pages of the manual.
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs TYPE DOC COMPONENT programs)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE ${PROJECT_SOURCE_DIR}/README.md
              ${PROJECT_SOURCE_DIR}/CHANGELOG.md TYPE DOC COMPONENT programs)

configure_file(${PROJECT_SOURCE_DIR}/cmake/install_generated.cmake.in
               ${generated}/install_generated.cmake @ONLY)
install(CODE "set(server [[$<TARGET_FILE:multiraft>]])
              set(ctl [[$<TARGET_FILE:multiraftctl>]])
              include([[${generated}/install_generated.cmake]])" COMPONENT programs)
