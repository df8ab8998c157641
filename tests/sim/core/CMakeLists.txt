mr_binary(raft_sim
  SOURCES checker.cc main.cc node.cc progress.cc schedules.cc settings.cc world.cc
  DEPS mr_raft_testing mr_raft mr_base)
mr_see_inside(raft_sim)
# The budget of a fast test; `raft_sim --seeds 1000000` is the long run.
if(MR_SANITIZED)
  add_test(NAME raft_sim COMMAND raft_sim --seeds 400)
else()
  add_test(NAME raft_sim COMMAND raft_sim --seeds 12000 --require-coverage)
endif()
set_tests_properties(raft_sim PROPERTIES TIMEOUT 900)
