// The limits of a transaction, and the bounds of its counts. They are part of the format.

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "kv/append.h"
#include "kv/command.h"
#include "kv/transaction_rules.h"

namespace multiraft::kv {
namespace {

/// Each count steps over the deleted keys of its span, and has a part in each of its ranges. A
/// small request must not multiply that work.
bool has_too_many_overlaps(const std::vector<Compare>& compares) {
  constexpr int kOverlapsMax = 8;
  std::vector<std::pair<std::string_view, int>> bounds;
  for (const Compare& compare : compares) {
    if (compare.is_count()) bounds.insert(bounds.end(), {{compare.key, 1}, {compare.end, -1}});
  }
  std::ranges::sort(bounds);
  int open = 0;
  for (const auto& bound : bounds) {
    open += bound.second;
    if (open > kOverlapsMax) return true;
  }
  return false;
}

}  // namespace

std::string_view keyspace_end() {
  static constexpr auto kBytes = [] {
    std::array<char, limits::kKeyBytesMax + 1> bytes{};
    bytes.fill('\xff');
    return bytes;
  }();
  return {kBytes.data(), kBytes.size()};
}

Compare count_compare(std::string_view start, std::string_view end, uint64_t count) {
  return {.kind = Compare::Kind::kCount,
          .key = std::max(start, kLowestKey),
          .end = closed_end(end),
          .count = static_cast<uint32_t>(std::min<uint64_t>(count, UINT32_MAX))};
}

std::string_view fault_of_rule(const Operation& operation) {
  const CounterRule& rule = operation.rule;
  if (!operation.has_rule()) return {};
  if (operation.kind != Operation::Kind::kAdd) return "only an add can have bounds or delete at 0";
  if (rule.at_least > rule.at_most) return "an add's at_least must not be above its at_most";
  if (rule.deletes_at_zero && operation.ttl_seconds > 0) {
    return "an add cannot have both delete_at_zero and a ttl";
  }
  const bool is_plain_max =
      rule == CounterRule{.is_max = true} && operation.hides_sum && operation.ttl_seconds == 0;
  return rule.is_max && !is_plain_max ? "a max takes only a key and a number" : "";
}

Status check_limits(const Transaction& transaction) {
  const auto refuse = [](std::string what) {
    return Status(StatusCode::kInvalidArgument, std::move(what));
  };
  TransactionBytes bytes;
  const auto add = [&](std::string_view key, std::string_view value) {
    bytes.add_key(key.size());
    bytes.add_value(value.size());
    if (!valid_key(key)) return refuse("a key must have 1 to 4096 bytes");
    return valid_value(value) ? Status::ok() : refuse("a value has more than 8 MiB");
  };
  const size_t items =
      transaction.compares.size() + transaction.then.size() + transaction.otherwise.size();
  if (items > limits::kTransactionItemsMax) {
    return refuse("more than 1024 compares and operations");
  }
  size_t counted = 0;
  for (const Compare& compare : transaction.compares) {
    if (!compare.is_count()) {
      MR_RETURN_IF_ERROR(add(compare.key, compare.value));
      continue;
    }
    if (!valid_key(compare.key) || compare.end.size() > limits::kKeyBytesMax + 1) {
      return refuse("the start of a count has more than 4096 bytes, or its end more than 4097");
    }
    if (compare.key >= compare.end) return refuse("the start of a count must be below its end");
    // The boundaries of ranges may replace its bounds, and each part must be within the limits too.
    bytes.add_key(2 * limits::kKeyBytesMax);
    counted += compare.count;
  }
  if (has_too_many_overlaps(transaction.compares)) {
    return refuse("more than 8 counts cover the same key: join their spans");
  }
  if (counted > limits::kTransactionItemsMax) {
    return refuse("the counts of a transaction may total at most 1024 keys: use narrower spans");
  }
  const Operation* const append = first_append(transaction);
  if (append != nullptr && !(is_log_tail(append->key) && valid_key(append->key))) {
    return refuse("the prefix of an append must have 1 to 4076 bytes");
  }
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    for (const Operation& operation : *branch) {
      const bool appends = operation.kind == Operation::Kind::kAppend;
      if (appends && operation.key != append->key) {
        return refuse("a transaction can append to only one prefix");
      }
      if (operation.is_contested && (appends || operation.kind == Operation::Kind::kGet)) {
        return refuse("only a put, a delete, an add or a max can be contested");
      }
      MR_RETURN_IF_ERROR(add(operation.key, operation.value));
      if (!valid_ttl(operation.ttl_seconds)) return refuse("a ttl of more than 31536000 seconds");
      if (const std::string_view fault = fault_of_rule(operation); !fault.empty()) {
        return refuse(std::string(fault));
      }
    }
  }
  if (bytes.is_too_large()) {
    return refuse(std::string("more than 4 MiB of keys and values besides the largest value") +
                  (transaction.counted_keys() > 0 ? ", of which each count takes 8 KiB" : ""));
  }
  return Status::ok();
}

}  // namespace multiraft::kv
