#pragma once
// Remembers which requests a group has executed, so that a repeated request is not executed again.
//
// The answers are rows of the group (Space::kIdempotency), so they are replicated and part of
// snapshots. This table is built from them when the first request with an idempotency key arrives.
// It finds answers, and decides which go: the oldest in log order, if there are too many, if they
// take too many bytes, or if they are an hour older than the new request.
//
// After a merge the rows come from two logs, whose revisions cannot be compared, and there may be
// twice as many as a range keeps. So the merge leaves a **mark**: one more row, under the range's
// first key, with the revision of the merge. Rows below that revision are **inherited**. They are
// ordered by time and do not count for the range's limits, so none goes earlier than it would have
// in its own range. A split gives the mark to both halves.
//
// The order, and so every removal, follows from the rows alone. A table that was built again, after
// a restart or a snapshot, decides like one that has been in memory all along.

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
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

/// The row of the mark in a range that begins with `start`.
std::string merge_mark_row(std::string_view start);
/// The contents of a mark: it has no time, which every request has.
inline const Execution kMergeMark{};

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

  /// Limits for a table with inherited entries, which further merges would otherwise let grow.
  static constexpr size_t kMergedKeysMax = 10 * limits::kIdempotencyKeysMax;
  static constexpr size_t kMergedAnswerBytesMax = 4 * limits::kIdempotencyBytesMax;
  static constexpr size_t kMergedRowBytesMax = 96 * limits::kMiB;

  /// `entries` may have any order. `merged_at` is the revision of the mark; 0: there is none.
  IdempotencyTable(std::vector<Entry> entries, Revision merged_at);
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
  bool has_mark() const { return static_cast<bool>(merged_at_); }
  /// Approximately.
  size_t memory_bytes() const;

 private:
  bool is_inherited(const Entry& entry) const { return entry.revision < merged_at_; }

  Revision merged_at_;
  /// Inherited ones by time, then the others by revision. Elements never move in memory.
  std::deque<Entry> entries_;
  uint64_t dropped_ = 0;  ///< Number of entries already removed.
  size_t answer_bytes_ = 0;
  size_t row_bytes_ = 0;
  // -- Of the entries that are not inherited.
  size_t own_count_ = 0;
  size_t own_answer_bytes_ = 0;
  absl::flat_hash_map<std::string_view, uint64_t> by_token_;  ///< -> position, with removed ones.
};

}  // namespace multiraft::kv
