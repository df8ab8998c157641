#include "etcd/store/write_size.h"

#include <algorithm>

#include "etcd/api/validation.h"

namespace multiraft::etcd {
namespace {

using WriteSize = admission::WriteWindows::Write;

/// A change reads the key's row, and writes that row and one of the history.
constexpr admission::Cost kKeyChangeCost = 3 * admission::kRowCost;
/// The objects of one parsed operation, without its key and value.
constexpr size_t kParsedOperationBytes = 256;

void count_operation(bool is_span, WriteSize& size) {
  if (is_span) {
    ++size.spans;
  } else {
    size.cost += kKeyChangeCost;
  }
  size.bytes += kParsedOperationBytes;
}

void count_operations(const etcdserverpb::TxnRequest& txn, WriteSize& size) {
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    count_operation(!compare.range_end().empty(), size);
  }
  const auto measure_branch = [](const auto& operations) {
    WriteSize branch;
    for (const etcdserverpb::RequestOp& operation : operations) {
      count_operation(!operation.request_range().range_end().empty() ||
                          !operation.request_delete_range().range_end().empty(),
                      branch);
      if (operation.has_request_txn()) count_operations(operation.request_txn(), branch);
    }
    return branch;
  };
  // Both branches take memory, but only one of them runs.
  const WriteSize success = measure_branch(txn.success());
  const WriteSize failure = measure_branch(txn.failure());
  size.bytes += success.bytes + failure.bytes;
  size.cost += std::max(success.cost, failure.cost);
  size.spans += std::max(success.spans, failure.spans);
}

}  // namespace

admission::WriteWindows::Write measure_write(GroupId store, mvcc::Kind kind,
                                             const google::protobuf::Message& request) {
  const size_t bytes = request.ByteSizeLong();
  admission::WriteWindows::Write size{store, bytes, bytes};
  if (kind == mvcc::Kind::kTxn) {
    count_operations(static_cast<const etcdserverpb::TxnRequest&>(request), size);
  } else if (kind == mvcc::Kind::kDeleteRange) {
    const auto& deletion = static_cast<const etcdserverpb::DeleteRangeRequest&>(request);
    count_operation(!deletion.range_end().empty(), size);
  } else {
    count_operation(/*is_span=*/false, size);
  }
  return size;
}

}  // namespace multiraft::etcd
