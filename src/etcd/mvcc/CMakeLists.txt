mr_module(mvcc FOLDER etcd/mvcc
  PUBLIC answer_memory.h command.h count_memo.h deferral.h large_response.h machine.h reads.h
         limits.h receipt.h rows.h types.h
  SOURCES command.cc compaction.cc count_memo.cc leases.cc machine.cc range.cc reads.cc rows.cc
          state.cc txn.cc users.cc writer.cc key_count.cc large_response.cc range_sorter.cc
          version_finder.cc receipt.cc
  DEPS mr_etcd_api mr_kv
  PRIVATE_DEPS absl::inlined_vector)

mr_test(mvcc_test SOURCES model_test.cc read_cost_test.cc spill_test.cc store_test.cc
  DEPS mr_mvcc mr_kv_testing)
