# The tools of scripts/mutate. Mutants themselves run in a build of their own (README.md).
add_test(NAME mutation_table COMMAND ${PROJECT_SOURCE_DIR}/scripts/mutate --check)
add_test(NAME mutation_tools COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/mutants_test.py)
