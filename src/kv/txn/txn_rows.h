#pragma once
// The rows of Space::kTransactions (docs/formats/kv.md). Like those of Space::kIdempotency they are
// sorted by a user's key, so they go wherever that key goes.

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "kv/txn/txn_table.h"

namespace multiraft::kv {

/// What one branch of a transaction does to a key in the end.
struct Effect {
  enum class Kind : uint8_t { kNone = 0, kPut = 1, kDelete = 2, kAdd = 3 };
  Kind kind = Kind::kNone;
  /// Of the value that is put, of the one that is deleted, or of a counter that the add creates.
  WallTime expires_at{};
  std::string_view value{};  ///< For kAdd: the number that is added.
  CounterRule rule{};        ///< For kAdd; see NetAdd.
};

/// The contents of a lock's row, whose revision is that of the lock.
struct LockRow {
  Holder holder;
  std::array<Effect, 2> effects{};  ///< Of `then` and of `otherwise`.

  uint32_t value_bytes() const {
    return static_cast<uint32_t>(std::max(effects[0].value.size(), effects[1].value.size()));
  }
  bool changes() const {
    return effects[0].kind != Effect::Kind::kNone || effects[1].kind != Effect::Kind::kNone;
  }
  /// The lock as the table keeps it.
  Lock in_memory(std::shared_ptr<const Holder> shared_holder, Revision revision,
                 LockMode mode) const;
};

/// The contents of a record's row, whose revision is that of its begin, and then of its commit.
struct RecordRow {
  Holder holder;
  std::optional<Decision> decision{};  ///< nullopt: pending.
};

/// A key can have many shared locks, so the keys of their rows include the revision.
std::string lock_row_key(std::string_view key, LockMode mode = LockMode::kWrite,
                         Revision revision = {});
std::string span_row_key(std::string_view start, LockMode mode = LockMode::kWrite,
                         Revision revision = {});
std::string record_row_key(const TxnId& id);
std::string fence_row_key(std::string_view start);

std::string encode_lock_row(const LockRow& row);
/// Views point into `value`.
std::optional<LockRow> decode_lock_row(std::string_view value);
std::string encode_span_row(const SpanLock& span);
std::string encode_record_row(const RecordRow& row);
std::optional<RecordRow> decode_record_row(std::string_view value);
std::string encode_fence_row(uint64_t version);

Status damaged_txn_row();

}  // namespace multiraft::kv
