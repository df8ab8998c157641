// The rows of a store in the memory engine.

#include <mutex>
#include <optional>
#include <utility>

#include "kv/memory/memory_state.h"
#include "kv/read_allowance.h"
#include "kv/store.h"
#include "kv/stored_value.h"

namespace multiraft::kv {
namespace {

/// Reads a map that does not change meanwhile.
class MapRows final : public StoreRows {
 public:
  MapRows(const CowMap& map, std::optional<ReadAllowance> allowance)
      : map_(map), allowance_(std::move(allowance)) {}
  explicit MapRows(CowMap&& frozen)
      : frozen_(std::move(frozen)), map_(frozen_), allowance_(ReadTier::kAny) {}

  Result<std::string_view> find(std::string_view key) override {
    if (allowance_ && !allowance_->take(0)) return allowance_->status();
    const CowMap::Entry* entry = map_.find(key);
    if (entry == nullptr) return std::string_view();
    found_ = entry->value;
    return decode_stored(found_.view())->value;
  }
  Status scan(std::string_view start, std::string_view end, Visit visit) override {
    for (auto at = map_.lower_bound(start); !at.at_end() && at->key.view() < end; at.advance()) {
      if (allowance_ && !allowance_->take(0)) return allowance_->status();
      if (!visit(at->key.view(), decode_stored(at->value.view())->value)) break;
    }
    return Status::ok();
  }

 private:
  const CowMap frozen_{};
  const CowMap& map_;
  std::optional<ReadAllowance> allowance_;  ///< Not set if the caller counts the rows.
  SharedBytes found_;
};

/// For short reads, which are not worth a frozen copy. Fails once the state has moved on.
class LiveRows final : public StoreRows {
 public:
  explicit LiveRows(const MemoryState& state) MR_REQUIRES(state.mutex)
      : state_(state),
        index_(state.position.index),
        rows_(state.rows.of(Space::kData), std::nullopt) {}

  Result<std::string_view> find(std::string_view key) override {
    const std::unique_lock lock = lock_once();
    MR_RETURN_IF_ERROR(check_unchanged());
    const std::string_view row = *rows_.find(key);
    if (!allowance_.take(row.size())) return allowance_.status();
    return row;
  }
  Status scan(std::string_view start, std::string_view end, Visit visit) override {
    const std::unique_lock lock = lock_once();
    MR_RETURN_IF_ERROR(check_unchanged());
    ++scans_;
    (void)rows_.scan(start, end, [&](std::string_view key, std::string_view row) {
      return allowance_.take(row.size()) && visit(key, row);
    });
    --scans_;
    return allowance_.status();
  }

 private:
  /// The visitor of a scan may read again, and the scan holds the mutex already.
  std::unique_lock<Mutex> lock_once() const {
    return scans_ > 0 ? std::unique_lock<Mutex>() : std::unique_lock(state_.mutex);
  }
  /// Callers use lock_once(). The analysis cannot follow a lock that is taken conditionally.
  Status check_unchanged() const ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (state_.position.index == index_) return Status::ok();
    return {StatusCode::kUnavailable, "the state has changed"};
  }

  const MemoryState& state_;
  const LogIndex index_;
  MapRows rows_;
  ReadAllowance allowance_{ReadTier::kCached};
  int scans_ = 0;
};

}  // namespace

std::unique_ptr<StoreRows> rows_of_store(const CowMap& map) {
  return std::make_unique<MapRows>(map, ReadAllowance(ReadTier::kAny));
}

Result<std::unique_ptr<StoreRows>> MemoryState::store_rows(ReadTier tier) const {
  const MutexLock lock(mutex);
  if (closed) return closed_status();
  const bool is_store = position.descriptor.kind == RangeDescriptor::Kind::kStore;
  if (is_store && tier == ReadTier::kCached) return {std::make_unique<LiveRows>(*this)};
  return {std::make_unique<MapRows>(is_store ? rows.of(Space::kData).freeze() : CowMap())};
}

}  // namespace multiraft::kv
