#pragma once
// The table of the requests that a group has executed (idempotency_keeper.h).
//
// The answers are rows of the group (Space::kIdempotency), so they are replicated and part of
// snapshots. This table is built from them when the first request with an idempotency key arrives.
// It finds answers, and decides which go: the oldest in log order, if there are too many, or if
// they are an hour older than the new request. If the answers take too many bytes, the oldest large
// ones lose their results. Before cluster version 4, they take their keys with them.
//
// After a merge the rows come from two logs, whose revisions cannot be compared, and there may be
// twice as many as a range keeps. So the merge leaves a **mark**: one more row, under the range's
// first key, with the revision of the merge. Rows below that revision are **inherited**. They are
// ordered by time and do not count for the range's limits, so none goes earlier than it would have
// in its own range. A split gives the mark to both halves.
//
// The order, and so every removal, follows from the rows alone. A table that was built again, after
// a restart or a snapshot, decides like one that has been in memory all along.

#include <absl/container/flat_hash_set.h>
#include <absl/hash/hash.h>

#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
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
  /// Kept small, because a busy group has hundreds of thousands.
  class Entry {
   public:
    /// `row` is the key of the row, which ends with the token.
    Entry(std::string_view row, size_t token_bytes, Revision its_revision,
          const Execution& execution);

    std::string_view row() const { return {row_.get(), row_bytes_}; }
    std::string_view token() const { return row().substr(row_bytes_ - token_bytes_); }
    size_t answer_bytes() const { return answer_bytes_; }

    Revision revision;
    WallTime time;

   private:
    friend class IdempotencyTable;

    std::unique_ptr<char[]> row_;
    uint64_t fingerprint_;
    uint32_t answer_bytes_;
    uint16_t row_bytes_;
    uint8_t token_bytes_;
    bool succeeded_;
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
  /// This is the rule of groups that have never applied a stamped command.
  bool displaced_by(size_t answer_bytes) const;
  /// The rule of all other groups. It keeps recent entries, unless `saves_memory` is set.
  bool has_too_many(WallTime now, bool saves_memory) const;
  void drop_oldest();

  /// True if a large answer must lose its results before one of `answer_bytes` is added.
  bool has_too_many_results(size_t answer_bytes) const;
  /// True if such an answer could only displace one from the last second. The new one is then
  /// stored without its results, so that small commands cannot make a group write without limit.
  bool is_flooded(size_t answer_bytes, WallTime now) const;
  /// Drops those of the oldest large answer. Returns its entry, and the new contents of its row.
  std::pair<const Entry&, Execution> drop_results();

  /// The time of the last entry; 0 if there is none.
  WallTime newest_time() const { return entries_.empty() ? WallTime() : entries_.back().time; }
  size_t size() const { return entries_.size(); }
  bool has_mark() const { return static_cast<bool>(merged_at_); }
  /// Approximately.
  size_t memory_bytes() const;

 private:
  struct ByToken {
    using is_transparent = void;
    static std::string_view token_of(const Entry* entry) { return entry->token(); }
    static std::string_view token_of(std::string_view token) { return token; }
    size_t operator()(const auto& item) const { return absl::HashOf(token_of(item)); }
    bool operator()(const auto& a, const auto& b) const { return token_of(a) == token_of(b); }
  };
  /// Sizes of answers.
  struct Bytes {
    size_t all = 0;
    size_t large = 0;
  };

  bool is_inherited(const Entry& entry) const { return entry.revision < merged_at_; }
  void count_answer(const Entry& entry);
  void discount_answer(const Entry& entry);

  Revision merged_at_;
  /// Inherited ones by time, then the others by revision. Elements never move in memory.
  std::deque<Entry> entries_;
  std::list<Entry*> large_;  ///< Those with large answers, in the same order.
  Bytes answer_bytes_;
  size_t row_bytes_ = 0;
  // -- Of the entries that are not inherited.
  size_t own_count_ = 0;
  Bytes own_answer_bytes_;
  absl::flat_hash_set<const Entry*, ByToken, ByToken> by_token_;
};

}  // namespace multiraft::kv
