#pragma once
// The memory engine's index of idempotency keys.

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "kv/idempotency.h"

namespace multiraft::kv {

/// Keeps all requests in memory, so nothing fails. Not thread-safe.
class IdempotencyTable final : public IdempotencyIndex {
 public:
  /// The first two arguments are the results of an IdempotencyLoader. `surplus_bytes` is the
  /// engine's sum of IdempotencyTotals::surplus_bytes(), and must outlive this object.
  IdempotencyTable(std::span<const RememberedRequest> requests, Revision merged_at,
                   std::atomic<uint64_t>& surplus_bytes);
  ~IdempotencyTable() override { surplus_bytes_ -= charged_bytes_; }
  IdempotencyTable(const IdempotencyTable&) = delete;
  IdempotencyTable& operator=(const IdempotencyTable&) = delete;

  const IdempotencyTotals& totals() const override { return totals_; }
  Result<std::optional<RememberedRequest>> find(std::string_view token) override;
  Status add(const RememberedRequest& request) override;
  RememberedRequest oldest() const override { return entries_.front().request; }
  Status drop_oldest() override;
  Result<RememberedRequest> oldest_large() override { return *large_.front(); }
  Status shrink_oldest_large(uint32_t answer_bytes) override;

 private:
  struct Entry {
    RememberedRequest request;
    std::unique_ptr<char[]> row;  ///< The request's view points into it.
  };

  void update_charge();

  std::atomic<uint64_t>& surplus_bytes_;
  uint64_t charged_bytes_ = 0;
  IdempotencyTotals totals_;
  std::deque<Entry> entries_;            ///< Elements never move in memory.
  std::list<RememberedRequest*> large_;  ///< Those with large responses, in the same order.
  absl::flat_hash_map<std::string_view, const RememberedRequest*> by_token_;
};

}  // namespace multiraft::kv
