#pragma once
// The net changes between a base and a restore point, sorted by key in a temporary file.

#include <cstdint>
#include <string>
#include <string_view>

#include "backup/agent/catalog.h"
#include "backup/agent/change_file.h"
#include "backup/agent/deleted_spans.h"
#include "backup/agent/sorted_records.h"
#include "backup/progress.h"
#include "base/span.h"
#include "kv/types.h"

namespace multiraft::agent {

/// Its memory hardly grows with the changes. Several cursors may read it at once.
class ChangeSet {
 public:
  /// Reads and checks all change files of the plan, and keeps the last change of each key in
  /// `span`. `env` outlives the result.
  static Result<ChangeSet> collect(env::Environment& env, storage::Storage& storage,
                                   const RestorePlan& plan, const KeySpan& span,
                                   const std::string& temporary_directory,
                                   const backup::Progress& progress);

  /// No row has a higher revision.
  kv::Revision highest_revision() const { return highest_; }

  class Cursor {
   public:
    /// Begins at `start`. The set outlives it.
    Cursor(const ChangeSet& set, std::string start);
    /// Passes on the changes of the keys before `end`, or all that remain if that is empty.
    Status advance_to(std::string_view end, ChangeSink sink);
    /// After advance_to(key): true if the base's row of `key` was replaced or deleted.
    Result<bool> hides(std::string_view key);

   private:
    const std::string start_;
    SortedRecords::Cursor rows_;
    DeletedSpans::Cursor spans_;
  };

 private:
  ChangeSet(env::Environment& env, const std::string& temporary_directory)
      : rows_(env, temporary_directory), spans_(env, temporary_directory) {}
  /// Keeps the last row of each key, unless the deletion of a span has followed it.
  Status keep_last_rows(env::ExternalSorter& sorter);

  SortedRecords rows_;
  DeletedSpans spans_;
  kv::Revision highest_;
};

/// Fails unless the file of `header` continues from the position with this checksum.
Status check_link(storage::Storage& storage, const ChangeFileHeader& header, uint64_t position);

}  // namespace multiraft::agent
