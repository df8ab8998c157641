mr_binary(raft_sim
  SOURCES checker.cc main.cc node.cc progress.cc schedules.cc settings.cc world.cc
  DEPS mr_raft_testing mr_raft mr_base)
mr_see_inside(raft_sim)
# The budget of a fast test; `raft_sim --seeds 1000000` is the long run.
add_test(NAME raft_sim COMMAND raft_sim --seeds 400)
set_tests_properties(raft_sim PROPERTIES TIMEOUT 900)
if(NOT MR_SANITIZED)
  add_test(NAME raft_sim_more COMMAND raft_sim --seeds 12000 --require-coverage)
  set_tests_properties(raft_sim_more PROPERTIES LABELS ci TIMEOUT 900)
endif()
