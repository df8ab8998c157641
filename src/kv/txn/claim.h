#pragma once
// The keys and spans that a request needs, and which requests can have them at the same time.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/span.h"
#include "kv/command.h"

namespace multiraft::kv {

/// The numbers are sent between nodes.
enum class LockMode : uint8_t {
  kRead,   ///< For comparisons, gets and counts.
  kAdd,    ///< For a key that is used only by adds with Operation::hides_sum.
  kWrite,  ///< For everything else, and for all locks of steps without Step::shares.
  /// Only for the reservation of a key that will be written without a lock. It keeps locks away,
  /// but no such write. It needs Feature::kContestedKeys.
  kPassing,
};
constexpr LockMode last_of(LockMode) { return LockMode::kPassing; }

constexpr bool are_compatible(LockMode a, LockMode b) { return a == b && a != LockMode::kWrite; }

/// The highest valid key below this end of a span.
std::string key_before(std::string_view end);

/// A key, or the span [start, span_end). Unlike a Span, it always has an upper bound.
struct Claim {
  std::string_view start;
  std::string_view span_end{};  ///< Empty for a key.
  LockMode mode = LockMode::kWrite;

  bool is_span() const { return !span_end.empty(); }
  /// The first key after the claim.
  std::string behind() const { return is_span() ? std::string(span_end) : key_after(start); }
};

/// Makes claims ascending and disjoint. Those that overlap become one, which is exclusive unless
/// they all have the same mode.
std::vector<Claim> joined(std::vector<Claim> claims);
/// All keys and spans of a transaction, joined.
std::vector<Claim> claims_of(const Transaction& transaction);
/// Its keys alone, joined. An add within a counted span is exclusive, because it may create a key.
std::vector<Claim> key_claims_of(const Transaction& transaction);

}  // namespace multiraft::kv
