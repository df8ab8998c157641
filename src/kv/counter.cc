#include "kv/counter.h"

#include <algorithm>
#include <charconv>

namespace multiraft::kv {

std::optional<int64_t> parse_counter(std::string_view text) {
  constexpr size_t kCounterBytesMax = 20;
  if (text.empty() || text.size() > kCounterBytesMax) return std::nullopt;
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

// A failed add has no value. Its `found` says whether the key holds a counter, and it has an expiry
// time if it would cross a bound.
OperationResult add_to(std::optional<std::string_view> counter, const Operation& add,
                       Revision revision) {
  const CounterRule& rule = add.rule;
  const std::optional<int64_t> number =
      counter ? parse_counter(*counter) : std::optional<int64_t>(rule.is_max ? INT64_MIN : 0);
  if (!number) return {.kind = Operation::Kind::kAdd};
  int64_t sum = std::max(*number, add.by);
  if (!rule.is_max) {
    const bool overflows = __builtin_add_overflow(*number, add.by, &sum);
    const bool crosses_bound =
        add.by > 0 ? rule.at_most != INT64_MAX && (overflows || sum > rule.at_most)
                   : add.by < 0 && rule.at_least != INT64_MIN && (overflows || sum < rule.at_least);
    if (overflows || crosses_bound) {
      return {.kind = Operation::Kind::kAdd,
              .found = true,
              .expires_at = WallTime(crosses_bound ? 1 : 0)};
    }
  }
  return {.kind = Operation::Kind::kAdd,
          .revision = revision,
          .value = SharedBytes::copy_of(std::to_string(sum))};
}

bool deletes_counter(const Operation& add, const OperationResult& sum) {
  return add.rule.deletes_at_zero && sum.value.view() == "0";
}

bool is_failure(const OperationResult& result) {
  if (result.kind == Operation::Kind::kPut) return static_cast<bool>(result.expires_at);
  return result.kind == Operation::Kind::kAdd && result.value.empty();
}

bool must_find_key(const Transaction& transaction, const Operation& operation) {
  const auto names_key = [&](const Compare& compare) {
    return !compare.is_count() && compare.key == operation.key;
  };
  if (!operation.is_strict || std::ranges::any_of(transaction.compares, names_key)) return false;
  const auto is_first_write = [&](const std::vector<Operation>& branch) {
    const auto first = std::ranges::find_if(branch, [&](const Operation& each) {
      return each.kind != Operation::Kind::kGet && each.key == operation.key;
    });
    return first != branch.end() && &*first == &operation;
  };
  return is_first_write(transaction.then) || is_first_write(transaction.otherwise);
}

// The result of a successful put has no expiry time.
OperationResult missing_key() { return {.kind = Operation::Kind::kPut, .expires_at = WallTime(1)}; }

OperationResult hidden_sum(const Operation& add) {
  return {
      .kind = Operation::Kind::kAdd, .found = add.rule.is_max, .value = SharedBytes::copy_of("0")};
}

bool is_hidden_sum(const OperationResult& result) {
  return result.kind == Operation::Kind::kAdd && !result.value.empty() && !result.revision;
}

std::string_view OperationFailure::reason() const {
  if (cause == Cause::kMissingKey) return "precondition_failed";
  if (cause == Cause::kOutOfBounds) return "out_of_bounds";
  return cause == Cause::kOverflow ? "overflow" : "not_a_number";
}

std::string OperationFailure::message() const {
  if (cause == Cause::kMissingKey) {
    return "cannot keep the time to live in operation " + std::to_string(position + 1) +
           ": the key does not exist or has expired, so nothing was changed; to create the key in "
           "that case, also give the put a ttl";
  }
  if (cause == Cause::kOutOfBounds) {
    return "cannot add in operation " + std::to_string(position + 1) +
           ": the sum would be above its at_most or below its at_least, so nothing was changed";
  }
  return "cannot add in operation " + std::to_string(position + 1) + ": " +
         (cause == Cause::kOverflow
              ? "the sum is outside the range of a signed 64-bit integer"
              : "the value of the key is not a signed 64-bit integer in decimal text") +
         ", so nothing was changed; put a suitable number into the key, or delete it";
}

bool fail_at_first_failure(Outcome& outcome) {
  const auto failed = std::ranges::find_if(outcome.results, is_failure);
  if (failed == outcome.results.end()) return false;
  OperationResult only = *failed;
  only.revision = Revision(static_cast<uint64_t>(failed - outcome.results.begin()));
  outcome.code = ResultCode::kAddFailed;
  outcome.results = {only};
  return true;
}

std::optional<OperationFailure> operation_failure_of(const Outcome& outcome) {
  if (outcome.results.size() != 1 || !is_failure(outcome.results.front())) return std::nullopt;
  using enum OperationFailure::Cause;
  const OperationResult& failed = outcome.results.front();
  if (failed.kind == Operation::Kind::kPut)
    return OperationFailure{failed.revision.value, kMissingKey};
  if (failed.expires_at) return OperationFailure{failed.revision.value, kOutOfBounds};
  return OperationFailure{failed.revision.value, failed.found ? kOverflow : kNotANumber};
}

}  // namespace multiraft::kv
