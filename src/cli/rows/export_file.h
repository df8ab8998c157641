#pragma once
// The file of `export --file`, from FILE.partial to FILE.

#include <cstdint>
#include <string>
#include <string_view>

#include "cli/rows/mark_file.h"
#include "cli/rows/transfer.h"

namespace multiraft::cli {

/// How far an export has got.
struct Exported {
  uint64_t keys = 0;
  uint64_t bytes = 0;  ///< Up to the end of the last whole row.
  std::string last_key;
  uint32_t checksum = 0;  ///< Of the rows that were read from a file.
};

uint32_t row_checksum(std::string_view key, std::string_view value, uint32_t before);

/// Call create(), or reopen() and then resume(). The file is locked, so that two exports never
/// write to the same one. Until publish(), FILE.partial.source records the keyspace, the prefix and
/// the snapshot.
class ExportFile {
 public:
  /// What reopen() has found.
  enum class Origin {
    kSameSnapshot,   ///< An unfinished export of these keys at this snapshot.
    kSameSource,     ///< An unfinished export of these keys, or nothing.
    kUnknownSource,  ///< An unfinished export, without a record of its keyspace and prefix.
    kMaybeFinished,  ///< FILE, ending with a whole row. Version 0.2.0 also leaves unfinished ones
                     ///< so.
  };

  /// `snapshot_id` is empty unless the snapshot outlives the command.
  ExportFile(std::string path, RowFormat format, const std::string& keyspace, std::string prefix,
             const std::string& snapshot_id);

  Status create();
  /// Reads the earlier export into `done`, and does not change it.
  Result<Origin> reopen(Exported& done);
  /// Prepares for the row after `done`.
  Status resume(const Exported& done);
  std::FILE* stream() const { return file_.get(); }
  /// Gives the file its final name once its contents are durable.
  Status publish();
  /// Removes the unfinished file and its record.
  void discard();

 private:
  const std::string path_;
  const std::string partial_;
  const RowFormat format_;
  const std::string prefix_;
  const std::string source_;
  const std::string snapshot_;  ///< Follows `source_` in the mark.
  const MarkFile mark_;
  std::string opened_;  ///< The name under which reopen() has found the file.
  File file_;
};

}  // namespace multiraft::cli
