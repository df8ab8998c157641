#pragma once
// The calls that write keys: Put, DeleteRange and Txn. Their requests are valid.

#include "etcd/mvcc/state.h"
#include "etcd/mvcc/writer.h"

namespace multiraft::mvcc {

void run_put(Writer& writer, const etcdserverpb::PutRequest& request);
void run_delete_range(Writer& writer, const etcdserverpb::DeleteRangeRequest& request);
void run_txn(Writer& writer, const etcdserverpb::TxnRequest& request);
/// For a request that writes nothing.
void run_reading_txn(State& state, const etcdserverpb::TxnRequest& request,
                     etcdserverpb::TxnResponse& response);

}  // namespace multiraft::mvcc
