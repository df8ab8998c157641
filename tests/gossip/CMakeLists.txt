mr_testing(mr_gossip_world SOURCES world.cc DEPS mr_nodes)
target_include_directories(mr_gossip_world PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
mr_test(gossip_test SOURCES gossip_test.cc DEPS mr_gossip_world)
mr_binary(gossip_bench SOURCES gossip_bench.cc DEPS mr_gossip_world mr_env_posix)
