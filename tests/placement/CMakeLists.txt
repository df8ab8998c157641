mr_testing(mr_placement_world SOURCES scenarios.cc world.cc DEPS mr_placement)
target_include_directories(mr_placement_world PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
mr_test(placement_simulation_test SOURCES placement_simulation_test.cc DEPS mr_placement_world)
mr_binary(placement_bench SOURCES placement_bench.cc DEPS mr_placement_world)
