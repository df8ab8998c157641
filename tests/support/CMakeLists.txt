add_subdirectory(linearizability)
add_test(NAME style COMMAND ${PROJECT_SOURCE_DIR}/scripts/check_style)
add_test(NAME layering COMMAND ${PROJECT_SOURCE_DIR}/scripts/check_layering)
