#pragma once
// The net changes between a base and a restore point, sorted by key in a temporary file.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backup/key_span.h"
#include "backup/progress.h"
#include "continuous/catalog.h"
#include "continuous/change_file.h"
#include "kv/types.h"

namespace multiraft::continuous {

/// Its memory hardly grows with the changes. Several cursors may read it at once.
class ChangeSet {
 public:
  /// Reads and checks all change files of the plan, and keeps the last change of each key in
  /// `span`.
  static Result<ChangeSet> collect(env::Environment& env, storage::Storage& storage,
                                   const RestorePlan& plan, const backup::KeySpan& span,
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
    /// After advance_to(key): true if the next change is that of `key`.
    bool is_at(std::string_view key) const;

   private:
    const ChangeSet& set_;
    const std::string start_;
    size_t next_block_;
    std::string block_;
    size_t offset_ = 0;  ///< Of the next change in the block.
  };

 private:
  struct Block {
    std::string first_key;
    uint64_t offset = 0;
    size_t bytes = 0;
  };

  Status add(std::string_view key, std::string_view row);
  Status write_block();

  std::unique_ptr<env::File> file_;
  std::vector<Block> blocks_;
  std::string unwritten_;  ///< The last of blocks_.
  uint64_t file_bytes_ = 0;
  kv::Revision highest_;
};

/// Fails unless the file of `header` continues from the position with this checksum.
Status check_link(storage::Storage& storage, const ChangeFileHeader& header, uint64_t position);

}  // namespace multiraft::continuous
