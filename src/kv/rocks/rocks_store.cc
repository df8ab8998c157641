// The rows of a store: committed ones for readers, and with a worker's batch for apply().

#include <rocksdb/iterator.h>

#include <utility>

#include "kv/read_allowance.h"
#include "kv/rocks/rocks_get.h"
#include "kv/rocks/rocks_rows.h"
#include "kv/store.h"

namespace multiraft::kv {
namespace {

Result<std::string_view> value_in(std::string_view stored, GroupId group) {
  if (stored.empty()) return stored;
  const std::optional<StoredValue> decoded = decode_stored(stored);
  if (!decoded) return damaged_value(group);
  return decoded->value;
}

/// A store is never split or merged, so it has all of one tablet.
class CommittedStoreRows final : public StoreRows {
 public:
  CommittedStoreRows(const RocksState& state, ReadTier tier)
      : state_(state), view_(state), tier_(tier), allowance_(tier) {}

  Status open() {
    MR_RETURN_IF_ERROR(view_.open(tier_));
    if (view_.at().position.descriptor.kind == RangeDescriptor::Kind::kStore) {
      open(view_.at().tablet);
    }
    return Status::ok();
  }
  void open(TabletId tablet) { prefix_.emplace(tablet, Space::kData); }

  Result<std::string_view> find(std::string_view key) override {
    if (!prefix_ || !valid_key(key)) return std::string_view();
    const rocksdb::Status read = get_row(state_.engine.db(), view_.options(tier_),
                                         DataKey(prefix_->view(), key).slice(), found_);
    if (!allowance_.take(found_.size())) return allowance_.status();
    if (read.IsNotFound()) return std::string_view();
    MR_RETURN_IF_ERROR(read_status(read, state_.group));
    return value_in(to_view(found_), state_.group);
  }

  Status scan(std::string_view start, std::string_view end, Visit visit) override {
    if (!prefix_ || start >= end) return Status::ok();
    KeySpan span{prefix_->with(start), prefix_->with(end)};
    const rocksdb::Slice upper_bound = to_slice(span.end);
    rocksdb::ReadOptions options = view_.options(tier_);
    options.iterate_upper_bound = &upper_bound;
    if (tier_ == ReadTier::kCached)
      options.max_skippable_internal_keys = ReadAllowance::kSkippedRowsMax;
    const std::unique_ptr<rocksdb::Iterator> it(state_.engine.db().NewIterator(options));
    StepCount steps;
    uint64_t found = 0;
    for (it->Seek(to_slice(span.begin)); it->Valid(); it->Next()) {
      ++found;
      if (!allowance_.take(it->value().size(), steps.take_new_rows())) return allowance_.status();
      const std::optional<StoredValue> stored = decode_stored(to_view(it->value()));
      if (!stored) return damaged_value(state_.group);
      if (!visit(to_view(it->key()).substr(kTabletPrefixBytes), stored->value)) break;
    }
    if (it->status().ok() && steps.is_high(found)) {
      state_.engine.garbage().stepped_over(
          {span.begin, it->Valid() ? it->key().ToString() : span.end}, steps.rows());
    }
    return read_status(it->status(), state_.group);
  }

 private:
  const RocksState& state_;
  RocksView view_;
  const ReadTier tier_;
  ReadAllowance allowance_;
  std::optional<TabletPrefix> prefix_;  ///< Not set if the group is no store.
  rocksdb::PinnableSlice found_;
};

/// For commands that prefetch() could not run.
class AppliedStoreRows final : public StoreRows {
 public:
  AppliedStoreRows(const RocksState& state, PendingRows& pending, TabletId tablet)
      : state_(state),
        pending_(pending),
        prefix_(tablet, Space::kData),
        committed_(state, ReadTier::kAny) {
    committed_.open(tablet);
  }

  Result<std::string_view> find(std::string_view key) override {
    const std::optional<std::string_view> stored = pending_.find(prefix_.view(), key);
    return stored ? value_in(*stored, state_.group) : committed_.find(key);
  }

  Status scan(std::string_view start, std::string_view end, Visit visit) override {
    RowChanges changes;
    for (size_t i = state_.first_pending_row; i < pending_.size(); ++i) {
      std::string_view key = pending_.row(i).key;
      if (!key.starts_with(prefix_.view())) continue;
      key.remove_prefix(kTabletPrefixBytes);
      if (key < start || key >= end) continue;
      const Result<std::string_view> row = find(key);
      if (!row) return row.status();
      changes[std::string(key)] = *row;
    }
    return ChangedRows(committed_, changes)
        .scan(start, end, [&](std::string_view key, std::string_view row) {
          // The batch may have deleted a range, without listing its keys.
          return pending_.find(prefix_.view(), key) == "" || visit(key, row);
        });
  }

 private:
  const RocksState& state_;
  PendingRows& pending_;
  const TabletPrefix prefix_;
  CommittedStoreRows committed_;
};

}  // namespace

Result<std::unique_ptr<StoreRows>> RocksState::store_rows(ReadTier tier) const {
  auto rows = std::make_unique<CommittedStoreRows>(*this, tier);
  MR_RETURN_IF_ERROR(rows->open());
  return std::unique_ptr<StoreRows>(std::move(rows));
}

std::unique_ptr<StoreRows> RocksRows::store_rows() {
  return std::make_unique<AppliedStoreRows>(state_, batch_.rows, layout_.tablet);
}

void RocksRows::report(std::unique_ptr<StoreEffect> effect) {
  batch_.has_store_effects = true;
  state_.store_effects.push_back(std::move(effect));
}

}  // namespace multiraft::kv
