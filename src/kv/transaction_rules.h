#pragma once
// The rules of a transaction that give the same result wherever it is evaluated: in a range's state
// machine, in a lock step, or in a read without locks. Replicas apply log entries by these rules,
// so a change needs a new cluster version.

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string_view>

#include "base/assert.h"
#include "base/limits.h"
#include "kv/command.h"

namespace multiraft::kv {

/// What a comparison needs to know of a key that exists.
struct ComparedRow {
  Revision revision;
  size_t value_bytes = 0;
  std::string_view value;  ///< It may be left out if it is longer than the expected one.
};

/// Evaluates the comparison of one key, which is missing if there is no `row`.
inline bool holds(const Compare& compare, const std::optional<ComparedRow>& row) {
  switch (compare.kind) {
    case Compare::Kind::kExists:
      return row.has_value();
    case Compare::Kind::kAbsent:
      return !row;
    case Compare::Kind::kRevision:
      return row && row->revision == compare.revision;
    case Compare::Kind::kValue:
      return row && row->value_bytes == compare.value.size() && row->value == compare.value;
    case Compare::Kind::kCount:
      break;
  }
  MR_UNREACHABLE("not the comparison of a key");
}

/// Adds up the size of a transaction or of its results. The largest value does not count towards
/// the limit, so that every valid value can be written and read in a transaction.
class TransactionBytes {
 public:
  void add_key(size_t bytes) { total_ += bytes; }
  void add_value(size_t bytes) {
    total_ += bytes;
    largest_value_ = std::max(largest_value_, bytes);
  }
  size_t total() const { return total_; }
  bool is_too_large() const { return total_ - largest_value_ > limits::kTransactionBytesMax; }

 private:
  size_t total_ = 0;
  size_t largest_value_ = 0;
};

}  // namespace multiraft::kv
