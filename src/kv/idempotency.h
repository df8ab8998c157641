#pragma once
// Remembers which requests a group has executed, so that a repeated request is not executed again.
//
// The answers are rows of the group (Space::kIdempotency), so they are replicated and part of
// snapshots. This table is built from them when the first request with an idempotency key arrives.
// It finds answers, and decides which go: the oldest in log order, if there are too many, if they
// take too many bytes, or if they are an hour older than the new request.

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/types.h"
#include "multiraft/state_machine.h"

namespace multiraft::kv {

/// The contents of such a row, after its ValueHead.
struct Execution {
  WallTime time;
  uint64_t fingerprint = 0;  ///< Identifies the request's content.
  /// The answer for a repeated request. It is marked as a repetition.
  ApplyResult answer;
};
std::string encode_execution(const Execution& execution);
std::optional<Execution> decode_execution(std::string_view value);

/// Not thread-safe, but may be built on one thread and then used on another.
class IdempotencyTable {
 public:
  struct Entry {
    std::string row;  ///< Key of the row; ends with the token.
    size_t token_bytes;
    size_t answer_bytes;
    Revision revision;
    WallTime time;

    std::string_view token() const {
      return std::string_view(row).substr(row.size() - token_bytes);
    }
  };

  IdempotencyTable() = default;
  /// `entries` may have any order.
  explicit IdempotencyTable(std::vector<Entry> entries);
  IdempotencyTable(const IdempotencyTable&) = delete;
  IdempotencyTable& operator=(const IdempotencyTable&) = delete;
  IdempotencyTable(IdempotencyTable&&) = default;
  IdempotencyTable& operator=(IdempotencyTable&&) = default;

  /// The newest entry with this token; null if there is none.
  const Entry* find(std::string_view token) const;
  /// The entry must be newer than all others.
  void add(Entry entry);
  /// There must be at least one entry.
  const Entry& oldest() const { return entries_.front(); }
  /// True if the oldest entry is too old at `now`.
  bool overdue(WallTime now) const;
  /// True if the oldest entry must be removed before one with an answer of `answer_bytes` is added.
  bool displaced_by(size_t answer_bytes) const;
  void drop_oldest();
  size_t size() const { return entries_.size(); }

 private:
  std::deque<Entry> entries_;  ///< By revision. Elements never move in memory.
  uint64_t dropped_ = 0;       ///< Number of entries already removed.
  size_t answer_bytes_ = 0;
  absl::flat_hash_map<std::string_view, uint64_t> by_token_;  ///< -> position, with removed ones.
};

}  // namespace multiraft::kv
