#pragma once
// What a transaction reads: its comparisons and its gets, within the limits of one transaction.

#include <absl/container/node_hash_map.h>
#include <absl/functional/function_ref.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command.h"
#include "kv/outcome.h"
#include "kv/stored_value.h"
#include "kv/transaction_rules.h"

namespace multiraft::kv {

class RowStore;

/// Limit for the size of all rows that one transaction looks up before it writes. To compare,
/// replace or delete a value it must be read, and the worker does nothing else meanwhile.
inline constexpr size_t kLookedBytesMax = 64 * limits::kMiB;

/// Decodes a row that was looked up; nullopt if there is none.
Result<std::optional<StoredValue>> present_of(const Result<std::string_view>& stored);
OperationResult result_of_get(const std::optional<StoredValue>& present);

/// Returns the contents of a key's row; empty if there is no such key.
using FindKey = std::function<Result<std::string_view>(std::string_view key)>;
/// Gets the key and the size of a row, and returns false to end the walk.
using VisitRow = absl::FunctionRef<bool(std::string_view key, size_t stored_bytes)>;
/// Visits the rows of the users' keys in [start, end), in ascending order.
using WalkSpan = std::function<Status(std::string_view start, std::string_view end, VisitRow)>;

/// Looks up the keys of one transaction, and limits how much it reads. A transaction may use a key
/// a thousand times, so each row is remembered. A large value is kept only if it is returned or
/// compared, so the memory depends on the sizes of the request and the response.
class TransactionReads {
 public:
  TransactionReads(FindKey find, WalkSpan walk) : find_(std::move(find)), walk_(std::move(walk)) {}
  explicit TransactionReads(RowStore& rows);

  /// The value is valid until the key is forgotten. It may be left empty if it is longer than both
  /// `wanted_bytes` and any counter. The bytes of `key` must outlive this object.
  Result<std::optional<StoredValue>> look(std::string_view key, size_t wanted_bytes);
  /// Only a get wants a large value.
  Result<std::optional<StoredValue>> look_for(const Operation& operation) {
    return look(operation.key, operation.kind == Operation::Kind::kGet ? SIZE_MAX : 0);
  }
  /// The true size of the value of a key that was looked up; 0 if there is none.
  size_t value_bytes(std::string_view key) const { return looked_.at(key).value_bytes; }
  /// Call this when the key was written.
  void forget(std::string_view key) { looked_.erase(key); }
  // The results of the next three have no meaning if is_too_large() afterwards.
  /// The keys in the span of a count, but at most one more than it expects. That one is stored
  /// in `surplus`.
  Result<uint32_t> count(const Compare& compare, std::string* surplus = nullptr);
  Result<bool> holds(const Compare& compare);
  Result<bool> all_hold(const std::vector<Compare>& compares);
  /// A value of this size is part of the answer.
  void count_answered(size_t value_bytes) { answered_.add_value(value_bytes); }
  bool is_too_large() const;

 private:
  struct Row {
    std::string stored;
    size_t value_bytes = 0;
    bool lacks_value = false;
  };

  const FindKey find_;
  const WalkSpan walk_;
  /// A node map, because views into its elements are handed out.
  absl::node_hash_map<std::string_view, Row> looked_;
  size_t looked_bytes_ = 0;
  size_t counted_bytes_ = 0;  ///< Apart, because a scan both compares and counts each of its keys.
  TransactionBytes answered_;
};

/// Executes a transaction without writes on the state at this revision.
Result<Outcome> run_reads(const Transaction& transaction, Revision revision,
                          TransactionReads reads);

}  // namespace multiraft::kv
