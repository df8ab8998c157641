#pragma once
// KvReader::read_part() for both engines.

#include <span>

#include "kv/range_descriptor.h"
#include "kv/transaction_reads.h"
#include "kv/txn/part_read.h"

namespace multiraft::kv {

/// One state of a range.
struct PartState {
  GroupId group;
  const RangeDescriptor& descriptor;
  Revision revision;
  bool is_locked = false;  ///< See TxnTable::changes_any().
  FindKey find;
  WalkSpan walk;
};

Result<PartRows> select_rows(const PartState& state, std::span<const Selector> selectors,
                             size_t bytes_max);

}  // namespace multiraft::kv
