mr_module(raft
  PUBLIC conf_change.h encoding.h entry_checksum.h lease.h raft.h storage.h types.h
  SOURCES check.cc conf_algebra.cc conf_change.cc core.cc election.cc encoding.cc entry_checksum.cc
          follower.cc hibernation.cc inflights.cc lease.cc log_view.cc membership.cc progress.cc
          quorum.cc raft.cc read_index.cc ready.cc replication.cc types.cc unstable.cc
  DEPS mr_base)

# A log and a group in memory: for tests, scenario files and benchmarks.
mr_testing(mr_raft_testing
  SOURCES testing/group.cc testing/memory_storage.cc testing/invariants.cc
  DEPS mr_raft)

mr_test(raft_parts_test
  SOURCES conf_algebra_test.cc conf_change_test.cc encoding_test.cc inflights_test.cc
          progress_test.cc quorum_test.cc unstable_test.cc
  DEPS mr_raft rapidcheck rapidcheck_gtest)

mr_test(raft_core_test
  SOURCES election_test.cc entry_checksum_test.cc hibernation_test.cc lease_test.cc log_view_test.cc
          membership_test.cc read_index_test.cc replication_test.cc step_test.cc
          storage_writes_test.cc patient_follower_test.cc leadership_transfer_test.cc
  DEPS mr_raft_testing)
