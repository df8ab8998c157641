#pragma once
// What nodes ask each other about transactions, besides their steps (docs/formats/wire.md).

#include "base/call_payload.h"
#include "keyspace/range_caller.h"
#include "keyspace/txn/transactions.h"

namespace multiraft::keyspace {

/// False also if the node does not answer within a second.
void ask_if_running(RangeCaller& ranges, const kv::Coordinator& coordinator,
                    Callback<void(bool)> done);

bool is_question(std::string_view request);
/// kInvalidArgument if it is malformed.
Result<CallPayload> answer_question(Transactions& transactions, kv::WallTime now,
                                    std::string_view request);
Result<LockReport> decode_lock_report(std::string_view bytes);

inline kv::WallTime wall_time_of(const env::Clock& clock) {
  return kv::WallTime(static_cast<uint64_t>(clock.wall_ns() / env::kMillisecond));
}

}  // namespace multiraft::keyspace
