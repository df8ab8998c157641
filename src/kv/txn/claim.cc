#include "kv/txn/claim.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace multiraft::kv {
namespace {

LockMode lock_mode_of(const Operation& operation) {
  if (operation.kind == Operation::Kind::kGet) return LockMode::kRead;
  const bool commutes = operation.kind == Operation::Kind::kAdd && operation.hides_sum;
  return commutes ? LockMode::kAdd : LockMode::kWrite;
}

std::vector<Claim> list_claims(const Transaction& transaction, bool with_spans) {
  std::vector<Claim> claims;
  claims.reserve(transaction.compares.size() + transaction.then.size() +
                 transaction.otherwise.size());
  for (const Compare& compare : transaction.compares) {
    if (with_spans || !compare.is_count()) {
      claims.push_back({compare.key, compare.end, LockMode::kRead});
    }
  }
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    for (const Operation& each : *branch) claims.push_back({each.key, {}, lock_mode_of(each)});
  }
  return claims;
}

}  // namespace

std::string key_before(std::string_view end) {
  MR_ASSERT(end > kLowestKey);
  std::string key(end);
  if (key.back() == '\0' || key.size() > limits::kKeyBytesMax) {
    key.pop_back();
    return key;
  }
  key.back() = static_cast<char>(static_cast<uint8_t>(key.back()) - 1);
  key.resize(limits::kKeyBytesMax, '\xff');
  return key;
}

std::vector<Claim> joined(std::vector<Claim> claims) {
  std::ranges::sort(claims, {}, &Claim::start);
  size_t kept = 0;
  for (const Claim claim : claims) {
    Claim* const last = kept > 0 ? &claims[kept - 1] : nullptr;
    if (last != nullptr && (claim.start == last->start || claim.start < last->span_end)) {
      last->span_end = std::max(last->span_end, claim.span_end);
      if (last->mode != claim.mode) last->mode = LockMode::kWrite;
    } else {
      claims[kept++] = claim;
    }
  }
  claims.resize(kept);
  return claims;
}

std::vector<Claim> claims_of(const Transaction& transaction) {
  return joined(list_claims(transaction, /*with_spans=*/true));
}

std::vector<Claim> key_claims_of(const Transaction& transaction) {
  std::vector<Claim> keys = joined(list_claims(transaction, /*with_spans=*/false));
  for (const Compare& count : transaction.compares) {
    if (!count.is_count()) continue;
    for (auto key = std::ranges::lower_bound(keys, count.key, {}, &Claim::start);
         key != keys.end() && key->start < count.end; ++key) {
      if (key->mode == LockMode::kAdd) key->mode = LockMode::kWrite;
    }
  }
  return keys;
}

}  // namespace multiraft::kv
