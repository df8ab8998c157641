#pragma once
// What one range contributes to a read of several ranges (keyspace/txn/README.md): the rows of some
// keys and spans, from one state in which no transaction may be changing them.

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/field_codec.h"
#include "base/limits.h"
#include "kv/txn/claim.h"
#include "kv/types.h"
#include "multiraft/bytes.h"

namespace multiraft::kv {

/// A key, or the span [start, span_end). Unlike a Span, it always has an upper bound.
struct Selector {
  static constexpr size_t kEncodedBytesMin = 17;
  static constexpr uint32_t kWholeValues = UINT32_MAX;
  /// One more than a transaction may count, which shows that a span has too many.
  static constexpr uint32_t kKeysMax = limits::kTransactionItemsMax + 1;

  std::string start;
  std::string span_end{};        ///< Empty for a key.
  uint32_t keys_max = kKeysMax;  ///< Of a span, only the first keys are read.
  uint32_t value_bytes_max = 0;  ///< A longer value is left out.
  /// For a reservation. A key with LockMode::kAdd is read in spite of its locks.
  LockMode mode = LockMode::kRead;

  bool is_span() const { return !span_end.empty(); }
  Claim claim() const { return {start, span_end, mode}; }
};

template <class Io, MaybeConst<Selector> T>
void fields(Io& io, T& keys) {
  io(keys.start, keys.span_end, keys.keys_max, keys.value_bytes_max, keys.mode);
  io.require(valid_key(keys.start) && keys.keys_max <= Selector::kKeysMax);
  io.require(!keys.is_span() ||
             (keys.start < keys.span_end && keys.mode != LockMode::kAdd &&
              keys.mode != LockMode::kPassing && keys.span_end.size() <= limits::kKeyBytesMax + 1));
}

/// Joined claims, which point into the selectors.
std::vector<Claim> claims_of(std::span<const Selector> selectors);

struct SelectedRow {
  std::string key;  ///< Only for a span.
  Revision revision;
  WallTime expires_at{};
  uint32_t value_bytes = 0;  ///< Also if the value is left out.
  SharedBytes value{};
};
using SelectedRows = std::vector<SelectedRow>;

struct PartRows {
  /// The numbers are sent between nodes.
  enum class State : uint8_t {
    kRead,
    kUnchanged,  ///< The rows are those of an earlier read, and are left out.
    kLocked,     ///< A transaction may be changing one of the keys.
    kRefused,    ///< The rows are too large, or a restore has closed some of the keys.
  };
  State state = State::kRead;
  uint64_t version = 0;  ///< Of the range.
  Revision revision{};
  std::vector<SelectedRows> rows{};  ///< For kRead: those of each selector.

  /// The size of the keys and values, and of what describes them.
  size_t bytes() const;
};
constexpr PartRows::State last_of(PartRows::State) { return PartRows::State::kRefused; }

/// The most that a part may return.
inline constexpr size_t kPartBytesMax = limits::kValueBytesMax + limits::kTransactionBytesMax;

}  // namespace multiraft::kv
