#pragma once
// The requests that a group remembers (idempotency_keeper.h), and the rules for forgetting them.
//
// The responses are rows of the group (Space::kIdempotency), so they are replicated and part of
// snapshots. Those rows are sorted by the request's key. An IdempotencyIndex finds them by their
// token, and decides which go: the oldest in log order, if there are too many, or if they are an
// hour older than the new request. If the responses take too many bytes, the oldest large ones lose
// their results. Before cluster version 4, they take their keys with them. Recent requests stay
// beyond the usual number: those of 12 seconds, or of two minutes if the command's stamp says so.
//
// After a merge the rows come from two logs, whose revisions cannot be compared, and there may be
// twice as many as a range keeps. So the merge leaves a **mark**: one more row, under the range's
// first key, with the revision of the merge. Rows below that revision are **inherited**. They are
// ordered by time and do not count for the range's limits, so none goes earlier than it would have
// in its own range. A split gives the mark to both halves.
//
// The order, and so every removal, follows from the rows alone. An index is therefore local to its
// replica: one that was built again decides like one that has existed all along.

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "kv/kv_engine.h"
#include "kv/record.h"
#include "kv/request_retention.h"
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
inline std::string encode_merge_mark() { return encode_execution({}); }

/// What an index knows about one request.
struct RememberedRequest {
  /// `row` must outlive the result.
  static RememberedRequest of(std::string_view row, size_t token_bytes, Revision revision,
                              const Execution& execution);

  std::string_view token() const { return row.substr(row.size() - token_bytes); }
  bool has_large_answer() const;
  /// The contents of its row once a large response has lost its results.
  Execution without_results() const;

  std::string_view row;  ///< The key of the row, which ends with the token.
  WallTime time;
  uint32_t answer_bytes = 0;
  uint8_t token_bytes = 0;
  bool is_inherited = false;
  // An index needs to keep these only for a large response.
  bool has_succeeded = false;
  Revision revision;
  uint64_t fingerprint = 0;
};

/// True if a request with this time may be kept beyond limits::kIdempotencyKeysMax.
bool is_request_recent(WallTime time, WallTime now);

/// Sums over the requests of an index.
struct IdempotencyTotals {
  struct Sums {
    uint64_t count = 0;
    uint64_t answer_bytes = 0;
    uint64_t large_answer_bytes = 0;
  };

  void add(const RememberedRequest& request);
  void remove(const RememberedRequest& request);
  /// How many requests the limit by count may displace when `added` are added.
  uint64_t surplus_with(uint64_t added) const;
  /// The same for the limit on the requests that stay for long_retention_ms().
  uint64_t long_surplus_with(uint64_t added) const;
  /// How many requests there are beyond the number that may stay for request_retention_ms().
  uint64_t surplus() const;
  /// Their share of stored_bytes(), without the large responses, which have their own limit.
  uint64_t surplus_bytes() const;
  /// No response is larger than this.
  size_t answer_bytes_bound() const;
  /// What the requests take as rows, before compression.
  uint64_t stored_bytes() const;

  Sums all;
  Sums own;  ///< Without the inherited ones.
  uint64_t row_bytes = 0;
  Revision merged_at;  ///< The revision of the mark; 0 if there is none.
};

/// The requests of one group in the order in which they are forgotten. Each engine has its own
/// kind. The views in a result are valid until the next change. Errors mean a failing disk.
class IdempotencyIndex {
 public:
  /// Limits for an index with inherited requests, which further merges would otherwise let grow.
  static constexpr size_t kMergedKeysMax = 10 * limits::kIdempotencyKeysMax;
  static constexpr size_t kMergedAnswerBytesMax = 4 * limits::kIdempotencyBytesMax;
  static constexpr size_t kMergedRowBytesMax = 96 * limits::kMiB;
  /// Limits for the requests that stay for long_retention_ms(), which allow for 1,000 writes per
  /// second. A merge may bring those of several such ranges together.
  static constexpr size_t kLongKeysMax = 130'000;
  static constexpr size_t kLongMergedRangesMax = 4;
  static constexpr size_t kLongBytesMax = 128 * limits::kMiB;
  /// An index that has grown in a burst shrinks by this many keys per command, so that no single
  /// command has to delete all of them.
  static constexpr size_t kDisplacedPerCommandMax = 8;

  virtual ~IdempotencyIndex() = default;

  virtual const IdempotencyTotals& totals() const = 0;
  /// The newest request with this token. After a merge, a token can occur twice.
  virtual Result<std::optional<RememberedRequest>> find(std::string_view token) = 0;
  /// The request must be newer than all others.
  virtual Status add(const RememberedRequest& request) = 0;
  /// Like add(), but the index also keeps the response, so that the caller writes no row. The
  /// engine still treats it as a row in snapshots, hashes, splits and merges. False if the index
  /// declines, and then nothing is added.
  virtual Result<bool> add_inline(const RememberedRequest& /*request*/,
                                  const Execution& /*execution*/) {
    return false;
  }
  /// The contents that this row would have; empty if it is not inline.
  virtual Result<std::string_view> find_inline(std::string_view /*row*/) {
    return std::string_view();
  }
  /// False if the oldest request certainly has no row to erase.
  virtual bool may_oldest_have_row() const { return true; }
  /// These two need at least one request.
  virtual RememberedRequest oldest() const = 0;
  virtual Status drop_oldest() = 0;
  /// These two need at least one large response. The second gives it a size that is not large.
  virtual Result<RememberedRequest> oldest_large() = 0;
  virtual Status shrink_oldest_large(uint32_t answer_bytes) = 0;

  bool empty() const { return totals().all.count == 0; }
  /// True if the oldest request is too old at `now`.
  bool overdue(WallTime now) const { return !empty() && is_request_overdue(oldest().time, now); }
  /// True if the oldest request must go before one with a response of `answer_bytes` is added.
  /// This is the rule of groups that have never applied a stamped command.
  bool displaced_by(size_t answer_bytes) const;
  /// The rule of all other groups. The flags of the stamp say which recent requests stay.
  bool has_too_many(WallTime now, const Stamp& stamp) const;
  /// True if a sweep with this stamp must forget the oldest request although it is not overdue.
  bool has_surplus(WallTime now, const Stamp& stamp) const;
  /// True if a large response must lose its results before one of `answer_bytes` is added.
  bool has_too_many_results(size_t answer_bytes) const;
  /// True if such a response could only displace one from the last second. The new one is then
  /// stored without its results, so that small commands cannot make a group write without limit.
  Result<bool> is_flooded(size_t answer_bytes, WallTime now);

 private:
  /// True if Stamp::keeps_long spares a request with this time while `added` more are added.
  bool is_kept_long(WallTime time, WallTime now, uint64_t added) const;
};

/// Collects the rows of Space::kIdempotency, to build an index from them.
class IdempotencyLoader {
 public:
  Status add(const Record& record);
  /// The requests in the order of an index. They are valid as long as this object.
  std::span<const RememberedRequest> sort();
  /// The first one in that order.
  OldestRequest oldest();
  Revision merged_at() const { return merged_at_; }

 private:
  std::deque<std::string> rows_;  ///< Blocks of keys, which never move.
  std::vector<RememberedRequest> requests_;
  Revision merged_at_;
};

/// The error for a row of Space::kIdempotency that does not decode.
Status damaged_idempotency_row();

}  // namespace multiraft::kv
