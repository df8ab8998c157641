#pragma once
// Table files that are written beside the database, and then become part of it in one ingestion.

#include <rocksdb/sst_file_writer.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {

/// For one thread that may block. Files that were not installed are deleted with this object, or
/// after a crash at the next start.
class StagedTables {
 public:
  explicit StagedTables(RocksEngine& engine)
      : StagedTables(engine, engine.rocks_options().target_file_size_base) {}
  StagedTables(RocksEngine& engine, uint64_t file_bytes)
      : engine_(engine), file_bytes_(file_bytes) {}
  ~StagedTables();
  StagedTables(const StagedTables&) = delete;
  StagedTables& operator=(const StagedTables&) = delete;

  /// Keys must be sorted. Starts a new file when the current one is large enough.
  Status add(const std::string& key, std::string_view value);
  /// Like add(), but removes the row.
  Status erase(const std::string& key);
  /// The next row starts a new file.
  Status end_file();
  /// Adds the files and the group's position to the database; the last step. Removes the rows in
  /// the old spans. `in_memtable`: some rows of the group are not flushed. The ingestion would
  /// flush them too, but block all writers meanwhile.
  Status install(const std::string& position_key, const std::string& position,
                 const std::vector<DbSpan>& old_spans, bool in_memtable);
  size_t file_count() const { return paths_.size(); }

 private:
  /// Tables cannot be empty, so something must be written next.
  Status begin_row();
  Status written(const rocksdb::Status& status) const;

  RocksEngine& engine_;
  const uint64_t file_bytes_;
  std::unique_ptr<rocksdb::SstFileWriter> writer_;
  std::vector<std::string> paths_;
};

}  // namespace multiraft::kv
