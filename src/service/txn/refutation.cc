#include "service/txn/refutation.h"

#include <optional>

#include "base/span.h"
#include "kv/transaction_rules.h"
#include "kv/txn/txn_table.h"

namespace multiraft::service {
namespace {

constexpr size_t kRefutingKeysMax = 64;
constexpr size_t kRefutingBytesMax = 256 * limits::kKiB;

}  // namespace

Refutation refute(const kv::KvReader& reader, std::span<const kv::Compare> compares) {
  Refutation result = Refutation::kNone;
  size_t keys = 0;
  size_t bytes = 0;
  for (const kv::Compare& compare : compares) {
    if (compare.is_count()) continue;
    if (++keys > kRefutingKeysMax || bytes > kRefutingBytesMax) break;
    const Result<std::optional<kv::KvValue>> found = reader.get(compare.key, kv::ReadTier::kCached);
    if (!found) continue;
    std::optional<kv::ComparedRow> row;
    if (*found) row = {(*found)->revision, (*found)->value.size(), (*found)->value};
    if (row && is_false_forever(compare, row->revision)) return Refutation::kCertain;
    bytes += row ? row->value_bytes : 0;
    // The transaction that has locked the key may make the comparison true.
    if (!kv::holds(compare, row) &&
        !reader.transactions()->newest_change(compare.key, key_after(compare.key))) {
      result = Refutation::kLikely;
    }
  }
  return result;
}

}  // namespace multiraft::service
