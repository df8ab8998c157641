#include "kv/transaction_reads.h"

#include <algorithm>

#include "base/assert.h"
#include "kv/applier.h"

namespace multiraft::kv {

Result<std::optional<StoredValue>> present_of(const Result<std::string_view>& stored) {
  if (!stored) return stored.status();
  if (stored->empty()) return std::optional<StoredValue>();
  const std::optional<StoredValue> present = decode_stored(*stored);
  if (present) return present;
  return Status(StatusCode::kCorruption, "a stored value of the key-value store does not decode");
}

OperationResult result_of_get(const std::optional<StoredValue>& present) {
  OperationResult result;
  result.kind = Operation::Kind::kGet;
  if (!present) return result;
  result.found = true;
  result.revision = present->revision;
  result.expires_at = present->expires_at;
  result.value = SharedBytes::copy_of(present->value);
  return result;
}

TransactionReads::TransactionReads(RowStore& rows)
    : TransactionReads([&rows](std::string_view key) { return rows.find(Space::kData, key); },
                       [&rows](std::string_view start, std::string_view end, VisitRow visit) {
                         return rows.walk(start, end, visit);
                       }) {}

Result<std::optional<StoredValue>> TransactionReads::look(std::string_view key,
                                                          size_t wanted_bytes) {
  constexpr size_t kValueBytesAlwaysKept = 64;
  const auto known = looked_.find(key);
  const bool is_new = known == looked_.end();
  if (!is_new && (!known->second.lacks_value || known->second.value_bytes > wanted_bytes)) {
    return present_of(std::string_view(known->second.stored));
  }
  const Result<std::string_view> stored = find_(key);
  const Result<std::optional<StoredValue>> present = present_of(stored);
  if (!present) return present.status();
  if (is_new) looked_bytes_ += stored->size();
  Row& row = looked_[key];
  row.value_bytes = *present ? (*present)->value.size() : 0;
  row.lacks_value = row.value_bytes > std::max(wanted_bytes, kValueBytesAlwaysKept);
  row.stored = stored->substr(0, stored->size() - (row.lacks_value ? row.value_bytes : 0));
  return present_of(std::string_view(row.stored));
}

Result<uint32_t> TransactionReads::count(const Compare& compare, std::string* surplus) {
  uint32_t keys = 0;
  // The engine reads the values in order to step over them.
  MR_RETURN_IF_ERROR(
      walk_(compare.key, compare.end, [&](std::string_view key, size_t stored_bytes) {
        counted_bytes_ += stored_bytes;
        if (keys == compare.count && surplus != nullptr) *surplus = key;
        return ++keys <= compare.count && !is_too_large();
      }));
  return keys;
}

Result<bool> TransactionReads::holds(const Compare& compare) {
  if (compare.is_count()) {
    const Result<uint32_t> keys = count(compare);
    if (!keys) return keys.status();
    return *keys == compare.count;
  }
  const Result<std::optional<StoredValue>> found = look(compare.key, compare.value.size());
  if (!found) return found.status();
  std::optional<ComparedRow> row;
  if (*found) row = {(*found)->revision, value_bytes(compare.key), (*found)->value};
  return kv::holds(compare, row);
}

Result<bool> TransactionReads::all_hold(const std::vector<Compare>& compares) {
  for (const Compare& compare : compares) {
    const Result<bool> is_true = holds(compare);
    if (!is_true) return is_true.status();
    if (!*is_true || is_too_large()) return false;
  }
  return true;
}

bool TransactionReads::is_too_large() const {
  return counted_bytes_ > kLookedBytesMax || looked_bytes_ > kLookedBytesMax ||
         answered_.is_too_large();
}

Result<Outcome> run_reads(const Transaction& transaction, Revision revision,
                          TransactionReads reads) {
  MR_ASSERT(!transaction.writes());
  const Result<bool> succeeded = reads.all_hold(transaction.compares);
  if (!succeeded) return succeeded.status();
  Outcome outcome{.revision = revision, .succeeded = *succeeded};
  for (const Operation& get : *succeeded ? transaction.then : transaction.otherwise) {
    if (reads.is_too_large()) break;
    const Result<std::optional<StoredValue>> present = reads.look_for(get);
    if (!present) return present.status();
    reads.count_answered(outcome.results.emplace_back(result_of_get(*present)).value.size());
  }
  if (reads.is_too_large()) return Outcome{.code = ResultCode::kTooLarge, .revision = revision};
  return outcome;
}

}  // namespace multiraft::kv
