#include "kv/append.h"

#include <algorithm>

#include "base/span.h"
#include "kv/applier.h"
#include "kv/range_descriptor.h"
#include "kv/txn/txn_table.h"

namespace multiraft::kv {
namespace {

/// Ids are below 2^56, so a boundary or a key that follows the prefix with anything but "00" cannot
/// be in the way of a log.
constexpr std::string_view kTailSuffix = "00ffffffffffffffffff";
static_assert(kTailSuffix.size() == kLogSuffixBytes);
/// A later time counts as this one, so that no clock can use up the ids.
constexpr uint64_t kIdTimeMsMax = (uint64_t{1} << 55) / 1'000;

void append_hex(std::string& text, uint64_t number, int digits) {
  while (digits-- > 0) text += "0123456789abcdef"[(number >> (4 * digits)) & 0xf];
}

}  // namespace

std::string log_tail(std::string_view prefix) { return std::string(prefix).append(kTailSuffix); }

std::string log_key(std::string_view prefix, uint64_t id, size_t number) {
  std::string key(prefix);
  append_hex(key, id, 16);
  append_hex(key, number, 4);
  return key;
}

bool is_log_key(std::string_view prefix, std::string_view key) {
  return key.size() == prefix.size() + kLogSuffixBytes && key.starts_with(prefix) &&
         key.find_first_not_of("0123456789abcdef", prefix.size()) == std::string_view::npos;
}

std::vector<std::string_view> prefixes_divided_by(std::string_view boundary, WallTime now) {
  // The log passes a boundary within the next second before a merge could remove it.
  const std::string soon = log_key({}, (now.value + 1'000) * 1'000, 0);
  std::vector<std::string_view> prefixes;
  for (size_t size = 1; size < boundary.size() && size <= kLogPrefixBytesMax; ++size) {
    const std::string_view rest = boundary.substr(size);
    if (soon < rest && rest <= kTailSuffix) prefixes.push_back(boundary.substr(0, size));
  }
  return prefixes;
}

KeySpan span_of_entries(std::string_view prefix, WallTime now) {
  constexpr uint64_t kEarliestId = 1'600'000'000'000'000;
  constexpr uint64_t kClockErrorMs = 60'000;
  return {log_key(prefix, kEarliestId, 0), log_key(prefix, (now.value + kClockErrorMs) * 1'000, 0)};
}

bool is_log_tail(std::string_view key) {
  return key.size() > kLogSuffixBytes && key.ends_with(kTailSuffix);
}

const Operation* first_append(const Transaction& transaction) {
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    const auto found = std::ranges::find(*branch, Operation::Kind::kAppend, &Operation::kind);
    if (found != branch->end()) return &*found;
  }
  return nullptr;
}

Result<ResultCode> take_append_id(const Transaction& transaction, WallTime now,
                                  RangeDescriptor& descriptor, RowStore& rows) {
  const Operation* const append = first_append(transaction);
  if (append == nullptr) return ResultCode::kApplied;
  const uint64_t id =
      std::max(descriptor.last_append + 1, std::min(now.value, kIdTimeMsMax) * 1'000);
  const std::string first = log_key(append->lowest_key(), id, 0);
  // A reader that has seen a higher key would never find the new entry.
  bool has_higher_key = false;
  MR_RETURN_IF_ERROR(
      rows.walk(std::max(first, descriptor.start), append->key, [&](std::string_view, size_t) {
        has_higher_key = true;
        return false;
      }));
  if (has_higher_key) return ResultCode::kLogBlocked;
  if (!descriptor.contains(first)) return ResultCode::kLogDivided;
  const TxnTable* const locks = rows.transactions();
  if (locks != nullptr && !locks->empty() && locks->first_lock(first, append->key)) {
    return ResultCode::kLocked;
  }
  descriptor.last_append = id;
  return ResultCode::kApplied;
}

}  // namespace multiraft::kv
