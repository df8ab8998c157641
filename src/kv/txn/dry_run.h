#pragma once
// Computes the results and the effects of a step's part, without writing anything.

#include <array>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kv/transaction_reads.h"
#include "kv/txn/txn_rows.h"

namespace multiraft::kv {

/// Used for one run. The effects point into the step and into this object.
class DryRun {
 public:
  using Effects = std::map<std::string_view, std::array<Effect, 2>>;

  DryRun(RowStore& rows, const Step& step, Revision revision)
      : step_(step), reads_(rows), outcome_{.revision = revision} {}

  /// The response to a lock. It covers both branches, because the comparisons in other ranges also
  /// decide which one is taken. `claims` has the keys of the part, with the modes of their locks.
  Result<Outcome> run_for_lock(const std::vector<Claim>& claims);
  /// The response to the whole transaction of a kDecide.
  Result<Outcome> run_for_decision(uint64_t append_id);

  /// What keeps the response to a lock true. A count that is exceeded needs its span only through
  /// the first surplus key, so no span lock covers more keys than a transaction may count.
  std::vector<Claim> spans_to_lock() const { return claims_of(counts_); }
  /// By key and branch.
  Effects& effects() { return effects_; }

 private:
  Status run_operation(const Operation& operation, size_t branch);
  /// Returns true if the add deletes the key, which it leaves to the caller.
  bool add(const Operation& operation, const std::optional<StoredValue>& now, Effect& effect);
  void append(const Operation& operation, size_t branch, uint64_t id);
  Status add_later(const Operation& operation, Effect& effect);
  Outcome take_outcome();

  const Step& step_;
  TransactionReads reads_;
  Outcome outcome_;
  Effects effects_;
  std::set<std::string_view> shared_counters_;
  Transaction counts_;
  std::deque<std::string> ends_;  ///< Of the counts that were shortened.
  std::deque<SharedBytes> sums_;  ///< The effects of adds point into them.
  std::deque<SharedBytes> appended_keys_;
};

}  // namespace multiraft::kv
