#include "kv/rocks/expiry_cursor.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "kv/rocks/lowest_rows.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {
namespace {

void offer_expiry_of(const Record& data, LowestRows& rows) {
  const std::optional<StoredValue> stored = decode_stored(data.stored);
  if (!stored || !stored->expires_at) return;
  rows.offer(expiry_row(stored->expires_at, data.key), ValueHead(stored->revision).view());
}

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
      if (*more && out.space == Space::kData) offer_expiry_of(out, earliest_);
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
      data_bytes += table_bytes(db_, db_span_of(extent, Space::kData));
      index_bytes += table_bytes(db_, db_span_of(extent, Space::kExpiry));
    }
    if (left_ / sorted_.size() * data_bytes < index_bytes) return;
    MR_COVERAGE("kv: a snapshot takes its expiry rows from the index");
    source_ = Source::kIndex;
    sorted_ = {};
  }

  Result<bool> next_of_data(Record& out) {
    if (left_ == 0) return false;
    if (given_ == sorted_.size()) MR_RETURN_IF_ERROR(read_data_again());
    const auto& [row, stored] = sorted_[given_++];
    --left_;
    out = {Space::kExpiry, row, stored};
    return true;
  }

  Status read_data_again() {
    MR_COVERAGE("kv: a snapshot reads its data again for more expiry rows");
    LowestRows later(std::move(sorted_.back().key), bytes_max_);
    sorted_ = {};
    RowWalker data(db_, options_, state_, Space::kData);
    for (; data.valid(); data.next()) offer_expiry_of(data.row(), later);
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

  LowestRows earliest_;  ///< Filled while the data rows pass.
  std::vector<LowestRows::Row> sorted_;
  size_t given_ = 0;   ///< Of `sorted_`.
  uint64_t left_ = 0;  ///< Of all rows.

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
