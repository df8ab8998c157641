#pragma once
// The result of a command, as an ApplyResult contains it (docs/formats/kv.md), and of a transaction
// without writes.

#include <string_view>
#include <vector>

#include "kv/command.h"
#include "kv/types.h"
#include "multiraft/bytes.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"

namespace multiraft::kv {

/// The result of one operation of a transaction.
struct OperationResult {
  Operation::Kind kind = Operation::Kind::kGet;
  bool found = false;     ///< For get and delete: the key existed.
  Revision revision{};    ///< Revision of the write, or of the value read.
  WallTime expires_at{};  ///< For get; 0: never.
  SharedBytes value{};    ///< For get; for add, the sum (counter.h); for append, the key.
  friend bool operator==(const OperationResult&, const OperationResult&) = default;
};

struct Outcome {
  ResultCode code = ResultCode::kApplied;
  /// True if this is the stored answer for a request with the same idempotency key.
  bool replayed = false;
  /// The revision of the write; for a transaction without writes, of the state that was read. After
  /// kConditionFailed the current revision of the key; 0: there is no such key.
  Revision revision;
  /// For a transaction.
  bool succeeded = false;  ///< All compares held, and `then` was executed.
  std::vector<OperationResult> results{};
  friend bool operator==(const Outcome&, const Outcome&) = default;
};

inline Outcome refusal_by_fence(uint64_t id) {
  return {.code = ResultCode::kWriteFenced, .revision = Revision(id)};
}

/// Encodes an outcome. There is no data if it consists only of the code and the index of the entry,
/// as for most writes.
ApplyResult encode_outcome(const Outcome& outcome, LogIndex index);
/// `index` is that of the entry. kInternal if the data is malformed. Values share its buffer.
Result<Outcome> decode_outcome(const ApplyResult& result, LogIndex index);
/// Outcome::succeeded, without decoding the results.
bool has_succeeded(const ApplyResult& result);

}  // namespace multiraft::kv
