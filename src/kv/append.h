#pragma once
// Logs, whose keys are in the order of their commits (docs/adr/0075-logs.md). The key of an entry
// is the log's prefix, an id, and the number of the append within its transaction.
//
// An append names the log's **tail**, a key above all entries. The range that owns the tail chooses
// the id, in the log entry that commits the transaction.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command.h"
#include "multiraft/key_span.h"

namespace multiraft::kv {

class RowStore;
struct RangeDescriptor;

inline constexpr size_t kLogPrefixBytesMax = limits::kKeyBytesMax - kLogSuffixBytes;

std::string log_tail(std::string_view prefix);
std::string log_key(std::string_view prefix, uint64_t id, size_t number);
/// True if the key has the form of an entry of this log.
bool is_log_key(std::string_view prefix, std::string_view key);
/// The prefixes whose logs, if they exist, would have this boundary among their future keys.
std::vector<std::string_view> prefixes_divided_by(std::string_view boundary, WallTime now);
/// Where a log has its entries at this time. Hashes and numbers can have the form of an entry too,
/// but are rarely in this span.
KeySpan span_of_entries(std::string_view prefix, WallTime now);
/// False unless the key is the tail of a log whose prefix is not empty.
bool is_log_tail(std::string_view key);

/// Null if the transaction has none. All of its appends have the same tail.
const Operation* first_append(const Transaction& transaction);

/// If the transaction appends, makes RangeDescriptor::last_append the id for that. Returns
/// kApplied, or why it cannot append now: kLogBlocked, kLogDivided or kLocked.
Result<ResultCode> take_append_id(const Transaction& transaction, WallTime now,
                                  RangeDescriptor& descriptor, RowStore& rows);

}  // namespace multiraft::kv
