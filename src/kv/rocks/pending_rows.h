#pragma once
// Finds rows in a batch of writes that is not committed yet, so that commands see the effects of
// earlier ones and watchers get the changes.

#include <absl/container/flat_hash_map.h>
#include <rocksdb/write_batch.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/types.h"

namespace multiraft::kv {

/// A WriteBatch with an index by key. The index is only built if somebody asks, because most
/// batches are written without being read. Uses the database's keys. Not thread-safe.
class PendingRows {
 public:
  /// A row that was written or removed. Its views are valid until the next write.
  struct Row {
    std::string_view key;
    std::string_view stored;  ///< Empty if the row was removed.
    Revision removed_at;      ///< For a written row: 0, or the revision of report_at().
  };

  void put(std::string_view prefix, std::string_view key, std::string_view head,
           std::string_view value);
  /// Watchers get the last row as a change at this revision.
  void report_at(Revision at) { rows_.back().removed_at = at; }
  void erase(std::string_view prefix, std::string_view key, Revision at);
  /// Removes everything in [start, end). `removed` lists the keys to be reported to watchers.
  void erase_range(const std::string& start, const std::string& end,
                   const std::vector<std::string>& removed, Revision at);

  /// nullopt if the batch does not change the key; an empty view if it removes it.
  std::optional<std::string_view> find(std::string_view prefix, std::string_view key);

  size_t size() const { return rows_.size(); }
  size_t bytes() const { return batch_.GetDataSize() + listed_.size(); }
  Row row(size_t at) const;
  rocksdb::WriteBatch& batch() { return batch_; }
  bool empty() const { return rows_.empty() && ranges_.empty(); }
  void clear();

 private:
  /// A part of the batch's bytes, or of listed_.
  struct Span {
    uint32_t at = 0;
    uint32_t size = 0;
  };
  struct Entry {
    Span key;
    Span stored;
    Revision removed_at;
    bool listed = false;  ///< From a removed range: its view points into listed_.
  };
  struct Range {
    size_t before;  ///< Earlier rows, which it may have removed.
    std::string start;
    std::string end;
  };
  std::string_view view(Span span, bool listed = false) const {
    return std::string_view(listed ? listed_ : batch_.Data()).substr(span.at, span.size);
  }

  rocksdb::WriteBatch batch_;
  std::vector<Entry> rows_;
  std::vector<Range> ranges_;
  std::string listed_;
  /// Hash of a key -> last row with this hash. `previous_` leads to earlier ones.
  absl::flat_hash_map<uint64_t, uint32_t> last_;
  std::vector<uint32_t> previous_;  ///< For rows_[i], if its index is in last_.
};

}  // namespace multiraft::kv
