#pragma once
// Counters, which are the values that Operation::Kind::kAdd accepts, and the outcome of a
// transaction in which an add or a strict put fails. All replicas must agree, so these rules are
// part of the format (docs/formats/kv.md).

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/outcome.h"

namespace multiraft::kv {

/// Accepts an optional minus sign and decimal digits, 20 bytes at most.
std::optional<int64_t> parse_counter(std::string_view text);

/// The result of `add` for this value, or for a missing key. It has the sum, unless is_failure().
OperationResult add_to(std::optional<std::string_view> counter, const Operation& add,
                       Revision revision);
/// True if the key does not exist after a successful add with this result.
bool deletes_counter(const Operation& add, const OperationResult& sum);
/// True for the result of a failed add, and for missing_key().
bool is_failure(const OperationResult& result);
/// The result of an add with Operation::hides_sum, unless it fails. It has no revision, because
/// the add may be applied after the response.
OperationResult hidden_sum(const Operation& add);
bool is_hidden_sum(const OperationResult& result);
/// For a hidden sum: true if its operation has CounterRule::is_max.
inline bool is_of_max(const OperationResult& result) { return result.found; }

/// True if `operation`, an element of one of the transaction's branches, fails unless its key is
/// stored. That holds for a strict put, which would otherwise turn a key that has just expired into
/// a permanent one. If the transaction compares the key, or has written it before, the client knows
/// what the put will find.
bool must_find_key(const Transaction& transaction, const Operation& operation);
/// The result of such a put if the key is not stored.
OperationResult missing_key();

struct OperationFailure {
  enum class Cause : uint8_t { kNotANumber, kOverflow, kOutOfBounds, kMissingKey };
  size_t position = 0;  ///< Among the operations of the branch that was taken.
  Cause cause = Cause::kNotANumber;

  /// "not_a_number", "overflow", "out_of_bounds" or "precondition_failed".
  std::string_view reason() const;
  std::string message() const;
};

/// If one of the results is a failure, turns `outcome` into kAddFailed and returns true. The
/// outcome is then small, so that a group keeps it for as long as its idempotency key.
bool fail_at_first_failure(Outcome& outcome);
/// What fail_at_first_failure() has left in the results; nullopt for other outcomes.
std::optional<OperationFailure> operation_failure_of(const Outcome& outcome);

}  // namespace multiraft::kv
