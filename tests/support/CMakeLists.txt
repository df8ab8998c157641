add_subdirectory(linearizability)
add_subdirectory(storage_tool)
add_test(NAME style COMMAND ${PROJECT_SOURCE_DIR}/scripts/check_style)
add_test(NAME check_style_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest -p no:cacheprovider
                                       ${CMAKE_CURRENT_SOURCE_DIR}/check_style_test.py)
add_test(NAME layering COMMAND ${PROJECT_SOURCE_DIR}/scripts/check_layering)
add_test(NAME figures_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest -p no:cacheprovider
                                   ${PROJECT_SOURCE_DIR}/bench/figures/figures_test.py)
add_test(NAME steps_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest -p no:cacheprovider
                                 ${CMAKE_CURRENT_SOURCE_DIR}/steps_test.py)
add_test(NAME release_checks_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest -p no:cacheprovider
                                          ${CMAKE_CURRENT_SOURCE_DIR}/release_checks_test.py)
add_test(NAME long_record_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest -p no:cacheprovider
                                       ${CMAKE_CURRENT_SOURCE_DIR}/long_record_test.py)
add_test(NAME rotation_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest -p no:cacheprovider
                                    ${CMAKE_CURRENT_SOURCE_DIR}/rotation_test.py)
add_test(NAME tiers_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest -p no:cacheprovider
                                 ${CMAKE_CURRENT_SOURCE_DIR}/tiers_test.py)
add_test(NAME unless_passed_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest -p no:cacheprovider
                                         ${CMAKE_CURRENT_SOURCE_DIR}/unless_passed_test.py)
set_tests_properties(release_checks_test rotation_test tiers_test unless_passed_test
                     PROPERTIES LABELS ci)

mr_binary(skipping_sample SOURCES skipping_test.cc DEPS GTest::gtest_main)
add_test(NAME skipped_tests_test COMMAND ${PROJECT_SOURCE_DIR}/scripts/pytest -p no:cacheprovider
                                         ${CMAKE_CURRENT_SOURCE_DIR}/skipped_tests_test.py)
set_tests_properties(skipped_tests_test PROPERTIES
                     ENVIRONMENT MULTIRAFT_SKIPPING_TEST=$<TARGET_FILE:skipping_sample>)
