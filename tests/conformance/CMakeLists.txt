mr_binary(raft_conformance
  SOURCES cluster.cc confchange.cc family.cc interaction.cc main.cc quorum.cc script.cc text.cc
  DEPS mr_raft mr_raft_testing)

add_test(NAME raft_conformance_own
         COMMAND raft_conformance ${PROJECT_SOURCE_DIR}/src/raft/testdata)
mr_test_with_files(raft_conformance_shared . raft_conformance)
