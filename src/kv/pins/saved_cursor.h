#pragma once
// A RowCursor over saved rows that takes their keys apart.

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/pins/history_view.h"
#include "kv/pins/saved_rows.h"
#include "kv/transaction_reads.h"

namespace multiraft::kv {

class SavedCursor {
 public:
  SavedCursor(HistoryView& view, std::string_view start, std::string_view end, bool reverse = false)
      : rows_(view.rows(Space::kHistory, start, end, reverse)) {}

  bool valid() const { return rows_->valid() && !is_damaged_; }
  const std::string& key() const { return key_; }
  /// For a tombstone it is above the revisions of all entries.
  Revision replaced_at() const { return replaced_at_; }
  bool is_tombstone() const { return replaced_at_ > kBeforeTombstones; }
  /// The revision of the entry that has written the row.
  Revision revision() const { return is_tombstone() ? inverted(replaced_at_) : replaced_at_; }
  /// True at a row that has an old value of this key, or says that it had none.
  bool is_at_value_of(std::string_view key) const {
    return valid() && !is_tombstone() && key_ == key;
  }
  const RowCursor& rows() const { return *rows_; }
  Status status() const {
    return is_damaged_ ? Status(StatusCode::kCorruption, "a saved row does not decode")
                       : rows_->status();
  }

  void step() {
    rows_->step();
    decode();
  }
  void seek(std::string_view row) {
    rows_->seek(row);
    decode();
  }
  /// Moves forward until it is past the rows of `key` up to this revision. `key` must not be a view
  /// of key(). Most keys have few rows, and a step costs a tenth of a seek.
  void skip_through(std::string_view key, Revision revision) {
    for (int steps = 0; valid() && key_ == key && replaced_at_ <= revision; ++steps) {
      if (steps < kStepsMax) {
        step();
      } else {
        seek(saved_row(key, revision) + '\0');
      }
    }
  }

 private:
  static constexpr int kStepsMax = 8;

  void decode() {
    if (!rows_->valid()) return;
    const std::optional<Revision> revision = decode_saved_row(rows_->row(), key_);
    is_damaged_ = !revision;
    replaced_at_ = revision.value_or(Revision());
  }

  const std::unique_ptr<RowCursor> rows_;
  std::string key_;
  Revision replaced_at_;
  bool is_damaged_ = false;
};

/// Decodes a current or a saved row; nullopt if the key did not exist.
inline Result<std::optional<StoredValue>> value_in(const Result<std::string_view>& stored) {
  Result<std::optional<StoredValue>> present = present_of(stored);
  if (present && *present && !(*present)->revision) present->reset();
  return present;
}

}  // namespace multiraft::kv
