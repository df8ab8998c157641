// The cursors through which pins/history_view.h reads a state of the memory engine.

#include <algorithm>
#include <string>
#include <utility>

#include "base/span.h"
#include "kv/memory/memory_state.h"
#include "kv/pins/history_view.h"
#include "kv/row_keys.h"

namespace multiraft::kv {
namespace {

class MapCursor final : public RowCursor {
 public:
  MapCursor(const CowMap& map, std::string begin, std::string end, bool reverse)
      : map_(map), begin_(std::move(begin)), end_(std::move(end)), reverse_(reverse) {}

  bool valid() const override { return is_valid_; }
  std::string_view row() const override { return at_->key.view(); }
  std::string_view stored() const override { return at_->value.view(); }
  Status status() const override { return Status::ok(); }

  void step() override {
    if (!reverse_) at_.advance();
    settle();
  }
  void seek(std::string_view to) override {
    if (!reverse_) {
      at_ = map_.lower_bound(std::max<std::string_view>(to, begin_));
    } else {
      to = min_end(to, end_);
      at_ = to.empty() ? map_.end() : map_.lower_bound(to);
    }
    settle();
  }

 private:
  void settle() {
    is_valid_ = reverse_ ? at_.retreat() && row() >= begin_
                         : !at_.at_end() && Span(begin_, end_).ends_after(row());
  }

  const CowMap& map_;
  const std::string begin_;
  const std::string end_;
  const bool reverse_;
  CowMap::Iterator at_;
  bool is_valid_ = false;
};

/// The state's mutex must be held as long as this object is used.
class MemoryHistoryView final : public HistoryView {
 public:
  MemoryHistoryView(const RowMaps& maps, const Position& position)
      : maps_(maps), position_(position) {}

  const RangeDescriptor& descriptor() const override { return position_.descriptor; }
  Revision revision() const override { return position_.revision(); }
  Result<std::string_view> find(std::string_view key) override {
    return maps_.find(Space::kData, key);
  }
  std::unique_ptr<RowCursor> rows(Space space, std::string_view start, std::string_view end,
                                  bool reverse) override {
    const auto bound = [space](std::string_view key) {
      return space == Space::kData ? std::string(key) : idempotency_bound(key);
    };
    return std::make_unique<MapCursor>(maps_.of(space), bound(start), bound(end), reverse);
  }

 private:
  const RowMaps& maps_;
  const Position& position_;
};

template <class Read>
auto read_memory_view(const MemoryState& state, const Read& read)
    -> std::invoke_result_t<Read, HistoryView&> {
  const MutexLock lock(state.mutex);
  if (state.closed) return closed_status();
  MemoryHistoryView view(state.rows, state.position);
  return read(view);
}

}  // namespace

Result<std::optional<KvValue>> MemoryState::get_at(uint64_t snapshot, std::string_view key,
                                                   ReadTier) const {
  return read_memory_view(
      *this, [&](HistoryView& view) { return get_at_snapshot(view, group, snapshot, key); });
}

Result<ScanPage> MemoryState::scan_snapshot(const ScanRequest& request) const {
  return read_memory_view(
      *this, [&](HistoryView& view) { return scan_at_snapshot(view, group, request); });
}

Result<ChangesPage> MemoryState::changes(const ChangesRequest& request) const {
  return read_memory_view(*this,
                          [&](HistoryView& view) { return read_changes(view, group, request); });
}

Result<HistoryPage> MemoryState::inspect_history(std::string_view from) const {
  return read_memory_view(*this,
                          [&](HistoryView& view) { return inspect_saved_rows(view, group, from); });
}

Result<uint64_t> MemoryState::history_bytes() const {
  const MutexLock lock(mutex);
  if (closed) return closed_status();
  return rows.of(Space::kHistory).approximate_bytes();
}

}  // namespace multiraft::kv
