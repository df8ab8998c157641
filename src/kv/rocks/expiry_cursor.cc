#include "kv/rocks/expiry_cursor.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {
namespace {

/// Keeps the earliest expiry rows after a given one, as many as fit.
class EarliestRows {
 public:
  using Row = std::pair<std::string, Revision>;

  EarliestRows(std::string after, size_t bytes_max)
      : after_(std::move(after)), bytes_max_(bytes_max) {}

  void offer(const Record& data) {
    const std::optional<StoredValue> stored = decode_stored(data.stored);
    if (!stored || !stored->expires_at) return;
    Row row{expiry_row(stored->expires_at, data.key), stored->revision};
    ++offered_;
    if (row.first <= after_ || (!ceiling_.empty() && row.first >= ceiling_)) return;
    bytes_ += bytes_of(row);
    rows_.push_back(std::move(row));
    if (bytes_ > bytes_max_ && rows_.size() > 1) drop_latest();
  }
  uint64_t offered() const { return offered_; }
  bool complete() const { return ceiling_.empty(); }
  std::vector<Row> take() {
    std::ranges::sort(rows_);
    return std::move(rows_);
  }

 private:
  static size_t bytes_of(const Row& row) { return 2 * sizeof row + row.first.size(); }
  void drop_latest() {
    const auto first = rows_.begin() + static_cast<std::ptrdiff_t>(rows_.size() * 3 / 4);
    std::ranges::nth_element(rows_, first);
    ceiling_ = first->first;
    for (auto row = first; row != rows_.end(); ++row) bytes_ -= bytes_of(*row);
    rows_.erase(first, rows_.end());
  }

  std::string after_;
  std::string ceiling_;  ///< This row and later ones did not fit.
  size_t bytes_max_;
  size_t bytes_ = 0;
  uint64_t offered_ = 0;
  std::vector<Row> rows_;
};

class ExpiryCursor final : public RecordCursor {
 public:
  ExpiryCursor(std::unique_ptr<RecordCursor> rows, rocksdb::DB& db, const StatePosition& state,
               const rocksdb::Snapshot* snapshot, size_t bytes_max)
      : others_(std::move(rows)),
        db_(db),
        state_(state),
        bytes_max_(bytes_max),
        earliest_({}, bytes_max) {
    options_.snapshot = snapshot;
    options_.fill_cache = false;
  }

  Result<bool> next(Record& out) override {
    if (source_ == Source::kOtherSpaces) {
      const Result<bool> more = others_->next(out);
      if (!more) return more.status();
      if (*more && out.space == Space::kData) earliest_.offer(out);
      if (*more && out.space < Space::kExpiry) return true;
      if (*more) first_later_ = {out.space, std::string(out.key), std::string(out.stored)};
      choose_source();
    }
    if (source_ == Source::kLaterSpaces) return others_->next(out);
    Result<bool> more = source_ == Source::kData ? next_of_data(out) : next_of_index(out);
    if (!more || *more || !first_later_) return more;
    source_ = Source::kLaterSpaces;
    out = {first_later_->space, first_later_->key, first_later_->stored};
    return true;
  }

  void pause() override {
    others_->pause();
    if (index_ && index_->valid()) from_ = std::string(index_->row().key) + '\0';
    index_.reset();
  }

 private:
  enum class Source : uint8_t { kOtherSpaces, kData, kIndex, kLaterSpaces };
  struct OwnedRecord {
    Space space;
    std::string key;
    std::string stored;
  };

  void choose_source() {
    source_ = Source::kData;
    left_ = earliest_.offered();
    sorted_ = earliest_.take();
    if (earliest_.complete()) return;
    uint64_t data_bytes = 0;
    uint64_t index_bytes = 0;
    for (const StatePosition& extent : extents_of(state_)) {
      data_bytes += table_bytes(db_, span_of(extent, Space::kData));
      index_bytes += table_bytes(db_, span_of(extent, Space::kExpiry));
    }
    if (left_ / sorted_.size() * data_bytes < index_bytes) return;
    MR_COVERAGE("kv: a snapshot takes its expiry rows from the index");
    source_ = Source::kIndex;
    sorted_ = {};
  }

  Result<bool> next_of_data(Record& out) {
    if (left_ == 0) return false;
    if (given_ == sorted_.size()) MR_RETURN_IF_ERROR(read_data_again());
    const auto& [row, revision] = sorted_[given_++];
    --left_;
    head_ = ValueHead(revision);
    out = {Space::kExpiry, row, head_.view()};
    return true;
  }

  Status read_data_again() {
    MR_COVERAGE("kv: a snapshot reads its data again for more expiry rows");
    EarliestRows later(std::move(sorted_.back().first), bytes_max_);
    sorted_ = {};
    RowWalker data(db_, options_, state_, Space::kData);
    for (; data.valid(); data.next()) later.offer(data.row());
    MR_RETURN_IF_ERROR(from_rocks(data.status(), "read a group's state"));
    sorted_ = later.take();
    given_ = 0;
    if (later.offered() == earliest_.offered() && !sorted_.empty()) return Status::ok();
    return {StatusCode::kCorruption, "two reads of a group's state have found different keys"};
  }

  Result<bool> next_of_index(Record& out) {
    if (index_ended_) return false;
    if (index_) {
      index_->next();
    } else {
      index_.emplace(db_, options_, state_, Space::kExpiry, from_);
    }
    index_ended_ = !index_->valid();
    MR_RETURN_IF_ERROR(from_rocks(index_->status(), "read a group's state"));
    if (!index_ended_) out = index_->row();
    return !index_ended_;
  }

  const std::unique_ptr<RecordCursor> others_;
  rocksdb::DB& db_;
  const StatePosition state_;
  const size_t bytes_max_;
  rocksdb::ReadOptions options_;
  Source source_ = Source::kOtherSpaces;
  std::optional<OwnedRecord> first_later_;  ///< It must follow the expiry rows.

  EarliestRows earliest_;  ///< Filled while the data rows pass.
  std::vector<EarliestRows::Row> sorted_;
  size_t given_ = 0;   ///< Of `sorted_`.
  uint64_t left_ = 0;  ///< Of all rows.
  ValueHead head_{Revision()};

  std::optional<RowWalker> index_;
  std::string from_;  ///< Where it goes on after a pause.
  bool index_ended_ = false;
};

}  // namespace

std::unique_ptr<RecordCursor> with_expiry_rows(std::unique_ptr<RecordCursor> rows, rocksdb::DB& db,
                                               const StatePosition& state,
                                               const rocksdb::Snapshot* snapshot,
                                               size_t bytes_max) {
  return std::make_unique<ExpiryCursor>(std::move(rows), db, state, snapshot, bytes_max);
}

}  // namespace multiraft::kv
