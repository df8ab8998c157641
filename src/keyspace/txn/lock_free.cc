#include "keyspace/txn/lock_free.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "keyspace/txn/read_rounds.h"
#include "kv/transaction_rules.h"
#include "service/txn/refutation.h"

namespace multiraft::keyspace {
namespace {

bool holds_for(const kv::Compare& compare, const kv::SelectedRows& rows) {
  if (compare.is_count()) return rows.size() == compare.count;
  if (rows.empty()) return kv::holds(compare, std::nullopt);
  return kv::holds(compare, kv::ComparedRow{rows[0].revision, rows[0].value_bytes, rows[0].value});
}

/// The selectors are those of the comparisons, of `then` if `reads_then`, and of `otherwise`.
ReadOrder order_for(const std::shared_ptr<const Plan>& plan, bool reads_then) {
  const kv::Transaction& transaction = plan->transaction;
  ReadOrder order{plan->account, {}};
  order.selectors.reserve(transaction.compares.size() + transaction.then.size() +
                          transaction.otherwise.size());
  for (const kv::Compare& compare : transaction.compares) {
    order.selectors.push_back({std::string(compare.key), std::string(compare.end),
                               compare.count + 1, static_cast<uint32_t>(compare.value.size())});
  }
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    if (branch == &transaction.then && !reads_then) continue;
    for (const kv::Operation& get : *branch) {
      order.selectors.push_back({std::string(get.key), {}, 1, kv::Selector::kWholeValues});
    }
  }
  // Without `otherwise`, one false comparison is the whole outcome.
  if (!transaction.otherwise.empty() || transaction.compares.empty()) return order;
  order.refutes = [plan](size_t selector, const kv::SelectedRows& rows, bool is_current) {
    if (selector >= plan->transaction.compares.size()) return false;
    const kv::Compare& compare = plan->transaction.compares[selector];
    if (is_current) return !holds_for(compare, rows);
    return !rows.empty() && service::is_false_forever(compare, rows[0].revision);
  };
  return order;
}

kv::Outcome outcome_from(const kv::Transaction& transaction, bool reads_then,
                         std::vector<kv::SelectedRows>& rows) {
  kv::Outcome outcome{.revision = {}, .succeeded = true};
  for (size_t i = 0; i < transaction.compares.size(); ++i) {
    outcome.succeeded = outcome.succeeded && holds_for(transaction.compares[i], rows[i]);
  }
  const size_t otherwise = rows.size() - transaction.otherwise.size();
  if (outcome.succeeded && !reads_then) return outcome;
  kv::TransactionBytes bytes;
  for (size_t i = outcome.succeeded ? transaction.compares.size() : otherwise;
       i < (outcome.succeeded ? otherwise : rows.size()); ++i) {
    kv::OperationResult& result = outcome.results.emplace_back();
    if (rows[i].empty()) continue;
    kv::SelectedRow& row = rows[i].front();
    result = {kv::Operation::Kind::kGet, true, row.revision, row.expires_at, std::move(row.value)};
    bytes.add_value(result.value.size());
  }
  if (!bytes.is_too_large()) return outcome;
  return {.code = kv::ResultCode::kTooLarge, .revision = {}};
}

void evaluate(RangeCaller& ranges, const std::shared_ptr<const Plan>& plan, bool reads_then,
              ReadOrder::Goal goal, Evaluated done) {
  ReadOrder order = order_for(plan, reads_then);
  order.goal = goal;
  Result<admission::Charge> memory = plan->account.charge(2 * plan->memory_bytes());
  if (!memory) return done(failed_reply({memory.status().code(), memory.status().message()}));
  auto read = [plan, reads_then, goal, memory = std::move(*memory),
               done = std::move(done)](ReadResult result) mutable {
    using End = ReadResult::End;
    if (result.end == End::kError) return done(std::move(result.reply));
    kv::Outcome outcome;
    if (result.end == End::kConsistent && goal == ReadOrder::Goal::kConsistent) {
      outcome = outcome_from(plan->transaction, reads_then, result.rows);
    } else if (result.end != End::kRefuted) {
      return done(std::nullopt);
    }
    if (!reads_then && (outcome.succeeded || outcome.code != kv::ResultCode::kApplied)) {
      return done(std::nullopt);
    }
    MR_COVERAGE("transaction across ranges ends without locks");
    outcome.revision = kv::Revision(result.reply.position.index.value);
    result.reply.result = RangeAnswer(service::WriteAnswer{std::move(outcome)});
    done(std::move(result.reply));
  };
  read_ranges(ranges, std::move(order), std::move(read));
}

}  // namespace

void execute_reads(RangeCaller& ranges, const std::shared_ptr<const Plan>& plan, Evaluated done) {
  evaluate(ranges, plan, /*reads_then=*/true, ReadOrder::Goal::kConsistent, std::move(done));
}

void confirm_failure(RangeCaller& ranges, const std::shared_ptr<const Plan>& plan, Evaluated done) {
  evaluate(ranges, plan, /*reads_then=*/false, ReadOrder::Goal::kConsistent, std::move(done));
}

void look_for_failure(RangeCaller& ranges, const std::shared_ptr<const Plan>& plan,
                      Evaluated done) {
  evaluate(ranges, plan, /*reads_then=*/false, ReadOrder::Goal::kGuess, std::move(done));
}

void reserve_piece(RangeCaller& ranges, const Plan& plan, const Piece& piece,
                   const TurnModes& modes, Callback<void(uint64_t)> done) {
  // The reservation must last until the next attempt has brought its step.
  const auto attempt_ms = static_cast<uint32_t>(
      std::min<int64_t>(ranges.peers.time_limit_ns(500 * env::kMillisecond, 4) / env::kMillisecond,
                        service::Reservation::kHoldMsMax));
  const service::Reservation turn{
      1 + ranges.new_number() % service::Reservation::kIdMax, attempt_ms,
      static_cast<uint32_t>((ranges.clock.now() - plan.asked) / env::kMillisecond)};
  ReadOrder order{plan.account, {}, ReadOrder::Goal::kRecent, turn};
  for (const kv::Claim& claim : plan.claims) {
    if (!piece.has(claim.start, claim.span_end)) continue;
    kv::LockMode mode = claim.mode;
    if (mode == kv::LockMode::kAdd && modes.excludes_adds) mode = kv::LockMode::kWrite;
    if (mode != kv::LockMode::kRead && !claim.is_span() && modes.unlocked.has(claim.start)) {
      mode = kv::LockMode::kPassing;
    }
    order.selectors.push_back({std::max(std::string(claim.start), piece.start),
                               std::min(std::string(claim.span_end), piece.end), 1, 0, mode});
  }
  read_ranges(ranges, std::move(order),
              [id = turn.id, done = std::move(done)](const ReadResult& result) mutable {
                done(result.is_reserved ? id : 0);
              });
}

}  // namespace multiraft::keyspace
