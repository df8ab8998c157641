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

// A failed add has no value, and its `found` says whether the key holds a counter.
OperationResult add_to(std::string_view counter, int64_t by, Revision revision) {
  const std::optional<int64_t> number = parse_counter(counter);
  int64_t sum = 0;
  if (!number || __builtin_add_overflow(*number, by, &sum)) {
    return {.kind = Operation::Kind::kAdd, .found = number.has_value()};
  }
  return {.kind = Operation::Kind::kAdd,
          .revision = revision,
          .value = SharedBytes::copy_of(std::to_string(sum))};
}

bool is_failed_add(const OperationResult& result) {
  return result.kind == Operation::Kind::kAdd && result.value.empty();
}

OperationResult hidden_sum() {
  return {.kind = Operation::Kind::kAdd, .value = SharedBytes::copy_of(kMissingCounter)};
}

bool is_hidden_sum(const OperationResult& result) {
  return result.kind == Operation::Kind::kAdd && !result.value.empty() && !result.revision;
}

std::string_view AddFailure::reason() const { return overflows ? "overflow" : "not_a_number"; }

std::string AddFailure::message() const {
  return "cannot add in operation " + std::to_string(position + 1) + ": " +
         (overflows ? "the sum is outside the range of a signed 64-bit integer"
                    : "the value of the key is not a signed 64-bit integer in decimal text") +
         ", so nothing was changed; put a suitable number into the key, or delete it";
}

bool fail_at_first_failed_add(Outcome& outcome) {
  const auto failed = std::ranges::find_if(outcome.results, is_failed_add);
  if (failed == outcome.results.end()) return false;
  OperationResult only = *failed;
  only.revision = Revision(static_cast<uint64_t>(failed - outcome.results.begin()));
  outcome.code = ResultCode::kAddFailed;
  outcome.results = {only};
  return true;
}

std::optional<AddFailure> add_failure_of(const Outcome& outcome) {
  if (outcome.results.size() != 1 || !is_failed_add(outcome.results.front())) return std::nullopt;
  return AddFailure{outcome.results.front().revision.value, outcome.results.front().found};
}

}  // namespace multiraft::kv
