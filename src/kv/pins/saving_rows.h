#pragma once
// Saves the row of a pinned key before an entry first changes it. Every command of a range with
// pins writes through this class, so no kind of change can be forgotten. It also counts
// these rows, and enforces RangeDescriptor::saving_limit_bytes. For a compact feed it saves no
// values, and only leaves tombstones and ChangeMarks.

#include <absl/container/flat_hash_set.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/applier.h"

namespace multiraft::kv {

class SavingRows final : public RowStore {
 public:
  /// Both must outlive this object.
  SavingRows(RowStore& rows, RangeDescriptor& descriptor) : rows_(rows), descriptor_(descriptor) {}

  /// The following writes belong to this entry. A deletion of a span and an expiry ask
  /// is_piece_full() before each key, and never drop a pin.
  void begin_entry(LogIndex index, CommandKind kind);
  /// One part of each pin that the entry has dropped.
  const std::vector<Pin>& dropped() const { return dropped_; }
  /// An error if a row could not be read. The effects are then incomplete.
  const Status& status() const { return status_; }

  void put(Space space, std::string_view key, const ValueHead& head,
           std::string_view value) override {
    if (space == Space::kData) {
      save(key);
      if (descriptor_.pins.tracks(key)) track_value(key, head);
    }
    rows_.put(space, key, head, value);
  }
  void erase(Space space, std::string_view key, Revision at) override {
    if (space == Space::kData) {
      save(key);
      if (descriptor_.pins.tracks(key)) leave_tombstone(key);
    }
    rows_.erase(space, key, at);
  }
  /// The span may overlap only compact feeds, because its rows would not be saved.
  Status erase_range(std::string_view start, std::string_view end, Revision at) override;

  bool is_piece_full() const override;

  Result<std::string_view> find(Space space, std::string_view key) override {
    return rows_.find(space, key);
  }
  Status walk(std::string_view start, std::string_view end, VisitRow visit) override {
    return rows_.walk(start, end, visit);
  }
  void report_at(Revision at) override { rows_.report_at(at); }
  void count_erased(size_t value_bytes) override { rows_.count_erased(value_bytes); }
  void forget_changes(Revision at) override;
  Result<RangeDescriptor> take_rows(const MergeStep& step) override {
    return rows_.take_rows(step);
  }
  void note(const StateReport& report) override { rows_.note(report); }
  Result<IdempotencyIndex*> idempotency_index() override { return rows_.idempotency_index(); }
  TxnTable* transactions() override { return rows_.transactions(); }

 private:
  void save(std::string_view key);
  /// False if this entry has changed the key before.
  bool is_first_change(std::string_view key);
  void drop_pins_of(std::string_view key);
  // -- For compact feeds.
  void track_value(std::string_view key, const ValueHead& head);
  void leave_tombstone(std::string_view key);
  Status track_deletion(std::string_view start, std::string_view end);
  void mark_span(std::string_view start, std::string_view end, bool deletes);

  RowStore& rows_;
  RangeDescriptor& descriptor_;
  LogIndex index_;
  bool works_in_pieces_ = false;
  bool is_load_ = false;
  std::string lowest_loaded_;  ///< Empty: the entry has loaded no key of a compact feed.
  std::string highest_loaded_;
  size_t entry_bytes_ = 0;  ///< The pinned rows that the entry has changed, as saved rows.
  std::vector<Pin> dropped_;
  Status status_;
  std::string first_key_;  ///< Apart, because most entries change only one.
  absl::flat_hash_set<std::string> other_keys_;
  std::string row_;
  std::string value_;
};

}  // namespace multiraft::kv
