#pragma once
// Collects the changes of a feed, and writes a file for each checkpoint.

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "backup/agent/change_file.h"
#include "backup/agent/deleted_spans.h"
#include "backup/agent/layout.h"
#include "backup/agent/overflow_file.h"
#include "backup/change_reader.h"
#include "backup/storage/storage.h"
#include "env/external_sorter.h"

namespace multiraft::agent {

/// Blocks; one thread at a time. A write may be repeated unless has_lost_changes().
class SegmentWriter {
 public:
  /// `env` and `storage` outlive it. The caller writes the START files. Changes beyond a few MiB
  /// wait in `temporary_directory`. Whenever they fill about half of it, they move to an overflow
  /// file in `storage`, whose requests go through `retry`.
  SegmentWriter(env::Environment& env, storage::Storage& storage, std::string temporary_directory,
                const SegmentStart& start, RetryRequest retry = try_once);

  /// Continues in another segment, with the changes that it has collected.
  void move_to(const SegmentStart& start);
  /// kNoSpace: the deleted spans alone are too many for the temporary directory.
  Status add(std::span<const backup::KeyChange> changes);
  /// Makes the changes since the last checkpoint durable. `time_ms` is after that of last().
  /// `on_progress` is called whenever the storage has accepted another MiB, and may be null.
  Status write_checkpoint(const std::string& position, uint64_t time_ms,
                          const std::function<void()>& on_progress = nullptr);
  /// True if a temporary file has failed.
  bool has_lost_changes() const { return has_lost_changes_; }
  /// For a stream that begins again at position().
  void discard_changes() { changes_.reset(); }

  bool has_changes() const { return changes_ != nullptr; }
  const Point& last() const { return last_; }
  const std::string& position() const { return position_; }

 private:
  /// The changes since the last checkpoint.
  class Changes {
   public:
    explicit Changes(const SegmentWriter& owner);
    Status add(const backup::KeyChange& change);
    /// May be repeated.
    Status finish();
    Status for_each_span(SpanSink sink) const { return spans_.for_each(sink); }
    /// Leaves out the keys that a later deletion of a span has covered.
    Status for_each_key(ChangeSink sink);

   private:
    Status add_span(const KeySpan& span);
    Status add_row(std::string_view key, std::string_view value);
    bool has_room(uint64_t bytes) const;
    void begin_rows();
    Status move_rows_to_overflow();

    const SegmentWriter& owner_;
    /// Each value is the `turn_` when the row came, and the row.
    std::optional<env::ExternalSorter> rows_;
    std::optional<env::ExternalSorter> overflow_;  ///< The rows before those of `rows_`.
    uint64_t row_bytes_ = 0;
    uint64_t row_bytes_checked_ = 0;  ///< There is room for so many.
    DeletedSpans spans_;
    uint64_t span_bytes_ = 0;
    uint64_t span_bytes_checked_;
    uint64_t turn_ = 0;  ///< Counts the spans.
  };

  ChangeFileHeader header_of(const Point& point, const std::string& position) const;

  env::Environment& env_;
  storage::Storage& storage_;
  const std::string temporary_directory_;
  const RetryRequest retry_;
  Point last_;
  std::string position_;
  /// The last file with a whole position, to which patches refer.
  struct Anchor {
    Point point;
    std::string position;
    size_t patch_bytes = 0;  ///< Of all files since.
  };
  std::optional<Anchor> anchor_;  ///< nullopt: an older version must be able to read the segment.
  std::unique_ptr<Changes> changes_;
  bool has_lost_changes_ = false;
};

}  // namespace multiraft::agent
