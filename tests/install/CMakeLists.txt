# The library and the packages as others get them. Builds with sanitizers would say nothing new.
if(MULTIRAFT_TESTS AND NOT MR_SANITIZED AND NOT MULTIRAFT_INSTRUMENTED)
  add_test(NAME install_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check ${PROJECT_BINARY_DIR})
  set_tests_properties(install_test PROPERTIES LABELS ci TIMEOUT 900 PROCESSORS 2
                       RESOURCE_LOCK installation)
  add_test(NAME host_process_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest
                                          ${CMAKE_CURRENT_SOURCE_DIR}/test_host_process.py)
  set_tests_properties(host_process_test PROPERTIES LABELS ci TIMEOUT 900
                       RESOURCE_LOCK installation
                       ENVIRONMENT MULTIRAFT_BUILD_DIR=${PROJECT_BINARY_DIR})
endif()

# Packages are never made from a debug build, which is not fortified.
if(TEST install_test AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_test(NAME packages_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest
                                      ${CMAKE_CURRENT_SOURCE_DIR}/test_packages.py
                                      ${CMAKE_CURRENT_SOURCE_DIR}/test_downgrade.py)
  # Both install from the build directory, and write its list of installed files.
  set_tests_properties(packages_test PROPERTIES LABELS ci TIMEOUT 900 RESOURCE_LOCK installation
                       ENVIRONMENT MULTIRAFT_BUILD_DIR=${PROJECT_BINARY_DIR})
endif()
