#pragma once
// The first phase of one attempt at a transaction: begins it, locks its keys and collects what the
// ranges answer.

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keyspace/range_caller.h"
#include "keyspace/txn/pieces.h"
#include "keyspace/txn/transactions.h"
#include "kv/transaction_rules.h"
#include "kv/txn/step.h"

namespace multiraft::keyspace {

/// What all attempts at a transaction share.
struct Plan {
  Plan(admission::Account its_account, SharedBytes encoded, env::MonotonicTime now);

  /// What the plan and one attempt need, without the values that are read.
  size_t memory_bytes() const;

  const admission::Account account;
  admission::Charge memory;
  const env::MonotonicTime asked;
  const SharedBytes bytes;
  const ClientCommand command;
  const kv::Transaction& transaction;
  const std::vector<kv::Claim> claims;
  const std::string_view home;
  const bool appends;  ///< Only a short attempt can do that.
  Borders borders;
  bool fails_early = false;  ///< See kv::Step.
  uint64_t reservation = 0;  ///< See Caller.
  /// At a lock, the transaction fails, so that its client makes that key its home.
  bool declines_locked_key = false;
  /// It has had a reservation, but its client has not marked a busy key.
  bool lacks_mark = false;
  /// Its client has marked the home, so a lock there would delay many others.
  bool has_busy_home = false;
};

/// Larger transactions gain little from saving two entries, and a conflict would waste more.
inline constexpr size_t kShortBytesMax = limits::kMiB;

/// How long a short attempt waits for a sign of its home's majority.
int64_t decide_overdue_ns(const RangeCaller& ranges);

bool may_be_short(const Plan& plan);
/// A short attempt locks the other ranges before it hears from the home. Those locks would stay for
/// as long as the home has no majority, so it is not made if that is likely.
bool is_home_doubtful(RangeCaller& ranges, const Plan& plan);

class Attempt : public std::enable_shared_from_this<Attempt> {
 public:
  enum class End : uint8_t {
    kLocked,    ///< It holds all keys that matter for the outcome.
    kConflict,  ///< Another transaction holds one, and this attempt must not wait.
    kFenced,
    kMayFail,   ///< A leader has seen a false comparison, and has not locked its keys.
    kMustFail,  ///< The same, and that comparison can never be true again.
    kTooLarge,
    kError,
  };

  enum class Mode : uint8_t {
    /// Begins at the home, and locks all other ranges at once. It never waits, because that could
    /// make a cycle.
    kAtOnce,
    kInOrder,  ///< Locks range by range in ascending order, and waits for keys.
    /// Like kAtOnce, but takes a ticket instead of beginning, and leaves out the home's range.
    kShort,
  };

  Attempt(RangeCaller& ranges, std::shared_ptr<Plan> plan, Transactions::Attempt running,
          Mode mode);

  /// `done` comes when no step is under way any more.
  void start(Callback<void(End)> done);

  uint64_t number() const { return *running_; }
  bool is_short() const { return mode_ == Mode::kShort; }
  /// nullopt unless it has a ticket, or the begin is known to be applied.
  const std::optional<kv::TxnId>& id() const { return id_; }
  /// Where it may have locks. After kLocked each has its revision.
  const std::vector<kv::TxnPart>& parts() const { return parts_; }
  const service::Error& error() const { return error_; }
  /// The range that has returned error(), if one has.
  const service::KeyRange& failed_range() const { return failed_range_; }
  /// After kConflict: the keys that it could not get.
  const Piece& contested() const { return contested_; }
  /// The one among them at which it has stopped; empty if the range has not said that.
  std::string_view contested_key() const { return contested_key_.view(); }
  /// How many other requests were in the line of that key.
  uint64_t rivals() const { return rivals_; }
  /// For a short attempt: the keys that its decide step uses.
  const Piece& at_home() const { return at_home_; }
  /// After kLocked: the answer for the client, without its revision.
  kv::Outcome take_outcome();
  /// Instead of that for a short attempt: its kDecide, without an idempotency key. The step points
  /// into this object.
  kv::Step take_decide();

 private:
  /// Puts the pieces of [start, end), one per range, at the front of those that are open.
  void divide(std::string_view start, std::string_view end);
  /// Its counts point into `piece`, and expect the keys that no other range has reported.
  kv::Transaction part_in(const Piece& piece) const;
  /// False if a count is certainly wrong, whatever keys `rest` has.
  bool may_counts_hold(const Piece& rest) const;
  void send(const Piece& piece);
  void send_open();
  void answered(const Piece& piece, RangeReply reply);
  void refused(const Piece& piece, const RangeReply& reply);
  void take(const Piece& piece, kv::Outcome outcome);
  void end_with(End end);

  RangeCaller& ranges_;
  const std::shared_ptr<Plan> plan_;
  const Transactions::Attempt running_;
  Mode mode_;
  Callback<void(End)> done_;
  Retry retry_;
  std::optional<kv::TxnId> id_;
  std::deque<Piece> open_;
  size_t under_way_ = 0;
  size_t under_way_max_ = 1;
  bool is_sending_ = false;
  End end_ = End::kLocked;
  service::Error error_;
  service::KeyRange failed_range_;
  Piece contested_;
  SharedBytes contested_key_;
  uint64_t rivals_ = 0;

  std::vector<kv::TxnPart> parts_;
  bool succeeded_ = true;
  std::vector<uint64_t> counted_;  ///< For each comparison, the keys that the ranges have found.
  std::vector<kv::OperationResult> then_;
  std::vector<kv::OperationResult> otherwise_;
  MemoryCharge read_memory_;
  kv::TransactionBytes read_bytes_;

  // -- For a short attempt.
  Piece at_home_;
  std::string places_;
  SharedBytes other_results_;
};

}  // namespace multiraft::keyspace
