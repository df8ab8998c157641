#pragma once
// The rows of a group, and how hashes and snapshots walk over all of them.

#include <cstdint>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::kv {

/// Kinds of rows, in the order of snapshots. The numbers are part of the formats.
enum class Space : uint8_t {
  kTransactions = 0,  ///< Locks, records and fences, by a user's key (txn/txn_rows.h).
  kData = 1,          ///< key -> value
  kIdempotency = 2,   ///< A request's key and idempotency key -> its answer (idempotency.h).
  /// Time and key, for each key that expires. An index that follows from the data: it may contain
  /// outdated times, may differ between replicas, and is no part of the hash.
  kExpiry = 3,
  /// A key and the revision that replaced its row -> that row (pins/saved_rows.h). The RocksDB
  /// engine uses the number 4 for rows that are not replicated.
  kHistory = 5,
};

/// Its views must stay valid.
struct Record {
  Space space = Space::kData;
  std::string_view key;
  std::string_view stored;  ///< See stored_value.h.
};

/// Walks over one consistent state of a group, by space and key. Any thread, but only one at a
/// time.
class RecordCursor {
 public:
  virtual ~RecordCursor() = default;
  /// Gets the next record, valid until the next call. False at the end.
  virtual Result<bool> next(Record& out) = 0;
  /// Called between chunks: releases expensive resources while a slow receiver is awaited.
  virtual void pause() {}
};

}  // namespace multiraft::kv
