# The library as others use it. Slow builds of the sanitizers would say nothing new.
if(MULTIRAFT_TESTS AND NOT MR_SANITIZED AND NOT MULTIRAFT_INSTRUMENTED)
  add_test(NAME install_test COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check ${CMAKE_BINARY_DIR})
  set_tests_properties(install_test PROPERTIES TIMEOUT 900 PROCESSORS 2
                       RESOURCE_LOCK ephemeral_ports)
endif()
