#pragma once
// Collects the changes of a feed, and writes a file for each checkpoint.

#include <functional>
#include <memory>
#include <span>
#include <string>

#include "backup/change_reader.h"
#include "continuous/deleted_spans.h"
#include "continuous/layout.h"
#include "env/external_sorter.h"
#include "storage/storage.h"

namespace multiraft::continuous {

/// Blocks; one thread at a time. A write may be repeated unless has_lost_changes().
class SegmentWriter {
 public:
  /// `env` and `storage` outlive it. The caller writes the START files. Changes beyond a few MiB
  /// wait in `temporary_directory`.
  SegmentWriter(env::Environment& env, storage::Storage& storage, std::string temporary_directory,
                const SegmentStart& start);

  /// Continues in another segment, with the changes that it has collected.
  void move_to(const SegmentStart& start);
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
  struct Changes {
    Changes(env::Environment& env, const std::string& temporary_directory);
    Status add(const backup::KeyChange& change);
    /// Leaves out the keys that a later deletion of a span has covered.
    Status for_each_key(ChangeSink sink);

    env::ExternalSorter rows;  ///< Each value is the `turn` when the row came, and the row.
    DeletedSpans spans;
    uint64_t turn = 0;  ///< Counts the spans.
  };

  env::Environment& env_;
  storage::Storage& storage_;
  const std::string temporary_directory_;
  Point last_;
  std::string position_;
  std::unique_ptr<Changes> changes_;
  bool has_lost_changes_ = false;
};

}  // namespace multiraft::continuous
