#pragma once
// The first phase of one attempt at a transaction: begins it, locks its keys and collects what the
// ranges answer.

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "keyspace/range_caller.h"
#include "keyspace/txn/transactions.h"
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
  const std::vector<std::string_view> keys;  ///< Ascending.
  const std::string_view home;
  /// Reported by other nodes: the index here stays behind for as long as group 0 has no leader.
  std::set<std::string, std::less<>> borders;
};

class Attempt : public std::enable_shared_from_this<Attempt> {
 public:
  enum class End : uint8_t {
    kLocked,    ///< It holds all keys.
    kConflict,  ///< Another transaction holds one, and this attempt must not wait.
    kFenced,
    kTooLarge,
    kError,
  };

  /// `in_order`: locks range by range in ascending order, and waits for keys. Otherwise it locks
  /// all ranges at once and never waits, because that could make a cycle.
  Attempt(RangeCaller& ranges, std::shared_ptr<Plan> plan, Transactions::Attempt running,
          bool in_order);

  /// `done` comes when no step is under way any more.
  void start(Callback<void(End)> done);

  /// nullopt unless the begin is known to be applied.
  const std::optional<kv::TxnId>& id() const { return id_; }
  /// Where it may have locks. After kLocked each has its revision.
  const std::vector<kv::TxnPart>& parts() const { return parts_; }
  const service::Error& error() const { return error_; }
  /// The range that has returned error(), if one has.
  const service::KeyRange& failed_range() const { return failed_range_; }
  /// After kLocked: the answer for the client, without its revision.
  kv::Outcome take_outcome();

 private:
  /// The keys of the plan from `first` on, before `end`.
  struct Piece {
    size_t first = 0;
    size_t end = 0;
  };

  /// Puts the pieces of `whole`, one per range, at the front of those that are open.
  void divide(Piece whole);
  bool has(Piece piece, std::string_view key) const;
  kv::TxnPart span_of(Piece piece) const;
  void send(Piece piece);
  void send_open();
  void answered(Piece piece, RangeReply reply);
  void refused(Piece piece, const RangeReply& reply);
  void take(Piece piece, kv::Outcome outcome);
  void end_with(End end);

  RangeCaller& ranges_;
  const std::shared_ptr<Plan> plan_;
  const Transactions::Attempt running_;
  bool in_order_;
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

  std::vector<kv::TxnPart> parts_;
  bool succeeded_ = true;
  std::vector<kv::OperationResult> then_;
  std::vector<kv::OperationResult> otherwise_;
  MemoryCharge read_memory_;
  size_t read_bytes_ = 0;
  size_t largest_read_ = 0;
};

}  // namespace multiraft::keyspace
