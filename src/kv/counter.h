#pragma once
// Counters, which are the values that Operation::Kind::kAdd accepts, and the outcome of a
// transaction in which an add fails. All replicas must agree, so these rules are part of the format
// (docs/formats/kv.md).

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/outcome.h"

namespace multiraft::kv {

/// Accepts an optional minus sign and decimal digits, 20 bytes at most.
std::optional<int64_t> parse_counter(std::string_view text);

/// The value of a key that does not exist, as an add sees it.
inline constexpr std::string_view kMissingCounter = "0";

/// The result of adding `by` to the value `counter`. It has the sum, unless is_failed_add().
OperationResult add_to(std::string_view counter, int64_t by, Revision revision);
bool is_failed_add(const OperationResult& result);
/// The result of an add with Operation::hides_sum, unless it fails. It has no revision, because
/// the add may be applied after the response.
OperationResult hidden_sum();
bool is_hidden_sum(const OperationResult& result);

struct AddFailure {
  size_t position = 0;     ///< Among the operations of the branch that was taken.
  bool overflows = false;  ///< Otherwise the value is not a counter.

  /// "overflow" or "not_a_number".
  std::string_view reason() const;
  std::string message() const;
};

/// If one of the results is a failed add, turns `outcome` into kAddFailed and returns true. The
/// outcome is then small, so that a group keeps it for as long as its idempotency key.
bool fail_at_first_failed_add(Outcome& outcome);
/// What fail_at_first_failed_add() has left in the results; nullopt for other outcomes.
std::optional<AddFailure> add_failure_of(const Outcome& outcome);

}  // namespace multiraft::kv
