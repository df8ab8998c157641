// The cursors through which pins/history_view.h reads a state of the RocksDB engine.

#include <rocksdb/iterator.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "kv/pins/history_view.h"
#include "kv/read_allowance.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/rocks_rows.h"
#include "kv/rocks/sparing_iterator.h"

namespace multiraft::kv {
namespace {

/// Goes through the spans of successive extents.
class ExtentsCursor final : public RowCursor {
 public:
  /// `spans` are in the direction of the cursor.
  ExtentsCursor(const RocksState& state, const rocksdb::ReadOptions& options,
                std::vector<DbSpan> spans, bool reverse)
      : state_(state), options_(options), spans_(std::move(spans)), reverse_(reverse) {
    options_.iterate_lower_bound = &lower_bound_;
    options_.iterate_upper_bound = &upper_bound_;
    if (options_.read_tier == rocksdb::kBlockCacheTier) {
      options_.max_skippable_internal_keys = ReadAllowance::kSkippedRowsMax;
    }
  }

  bool valid() const override { return is_valid_; }
  std::string_view row() const override {
    return to_view((*it_)->key()).substr(kTabletPrefixBytes);
  }
  std::string_view stored() const override { return to_view((*it_)->value()); }
  Status status() const override { return status_; }

  void step() override {
    it_->step(reverse_);
    if (!has_stopped()) seek_from(at_ + 1, {});
  }
  void seek(std::string_view row) override {
    if (status_) seek_from(0, row);
  }

 private:
  /// True if the iterator is at a row, or has failed.
  bool has_stopped() {
    is_valid_ = (*it_)->Valid();
    if (!is_valid_) status_ = read_status((*it_)->status(), state_.group);
    return is_valid_ || !status_;
  }

  void seek_from(size_t first, std::string_view row) {
    is_valid_ = false;
    for (size_t i = first; i < spans_.size(); ++i) {
      const DbSpan& span = spans_[i];
      const std::string target = span.begin.substr(0, kTabletPrefixBytes).append(row);
      if (!row.empty() && (reverse_ ? target <= span.begin : target >= span.end)) continue;
      if (!it_ || at_ != i) {
        it_.reset();
        at_ = i;
        lower_bound_ = to_slice(span.begin);
        upper_bound_ = to_slice(span.end);
        it_.emplace(state_.engine.db(), options_);
      }
      if (!reverse_) {
        (*it_)->Seek(to_slice(std::max(target, span.begin)));
      } else if (row.empty() || target >= span.end) {
        (*it_)->SeekToLast();
      } else {
        (*it_)->SeekForPrev(to_slice(target));
        if ((*it_)->Valid() && to_view((*it_)->key()) == target) (*it_)->Prev();
      }
      if (has_stopped()) return;
    }
  }

  const RocksState& state_;
  rocksdb::ReadOptions options_;
  const std::vector<DbSpan> spans_;
  const bool reverse_;
  size_t at_ = 0;
  rocksdb::Slice lower_bound_;
  rocksdb::Slice upper_bound_;
  std::optional<SparingIterator> it_;
  bool is_valid_ = false;
  Status status_;
};

DbSpan history_span(const StatePosition& extent, std::string_view start, std::string_view end) {
  DbSpan span = db_span_of(extent, Space::kHistory);
  const TabletPrefix prefix(extent.tablet, Space::kHistory);
  span.begin = std::max(span.begin, prefix.with(idempotency_bound(start)));
  if (!end.empty()) span.end = std::min(span.end, prefix.with(idempotency_bound(end)));
  return span;
}

class RocksHistoryView final : public HistoryView {
 public:
  RocksHistoryView(const RocksState& state, const RocksView& view, ReadTier tier)
      : state_(state), at_(view.at()), options_(view.options(tier)) {}

  const RangeDescriptor& descriptor() const override { return at_.position.descriptor; }
  Revision revision() const override { return at_.position.revision(); }
  Result<std::string_view> find(std::string_view key) override {
    const TabletPrefix prefix(tablet_of_row(at_, Space::kData, key), Space::kData);
    return find_committed(state_, prefix.view(), key, options_, found_);
  }
  std::unique_ptr<RowCursor> rows(Space space, std::string_view start, std::string_view end,
                                  bool reverse) override {
    std::vector<DbSpan> spans;
    for (const StatePosition& extent : extents_of(at_)) {
      DbSpan span =
          space == Space::kData ? data_span(extent, start, end) : history_span(extent, start, end);
      if (span.begin < span.end) spans.push_back(std::move(span));
    }
    if (reverse) std::ranges::reverse(spans);
    return std::make_unique<ExtentsCursor>(state_, options_, std::move(spans), reverse);
  }

 private:
  const RocksState& state_;
  const StatePosition& at_;
  const rocksdb::ReadOptions options_;
  rocksdb::PinnableSlice found_;
};

template <class Read>
auto read_history_view(const RocksState& state, ReadTier tier, const Read& read)
    -> std::invoke_result_t<Read, HistoryView&> {
  RocksView view(state);
  MR_RETURN_IF_ERROR(view.open(tier));
  RocksHistoryView history(state, view, tier);
  auto result = read(history);
  if (state.closed) return closed_status();
  return result;
}

}  // namespace

Result<std::optional<KvValue>> RocksState::get_at(uint64_t snapshot, std::string_view key,
                                                  ReadTier tier) const {
  return read_history_view(
      *this, tier, [&](HistoryView& view) { return get_at_snapshot(view, group, snapshot, key); });
}

Result<ScanPage> RocksState::scan_snapshot(const ScanRequest& request) const {
  return read_history_view(*this, request.tier, [&](HistoryView& view) {
    return scan_at_snapshot(view, group, request);
  });
}

Result<ChangesPage> RocksState::changes(const ChangesRequest& request) const {
  return read_history_view(*this, ReadTier::kAny,
                           [&](HistoryView& view) { return read_changes(view, group, request); });
}

Result<HistoryPage> RocksState::inspect_history(std::string_view from) const {
  return read_history_view(*this, ReadTier::kAny, [&](HistoryView& view) {
    return inspect_saved_rows(view, group, from);
  });
}

Result<uint64_t> RocksState::history_bytes() const {
  RocksView view(*this);
  MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
  uint64_t bytes = 0;
  for (const StatePosition& extent : extents_of(view.at())) {
    bytes += table_bytes(engine.db(), db_span_of(extent, Space::kHistory));
  }
  return bytes;
}

Revision RocksState::saved_through() const {
  const MutexLock lock(mutex);
  return applied.position.descriptor.saved_through;
}

}  // namespace multiraft::kv
