#pragma once
// Estimates where the table files hold deleted rows, and what it costs to compact them away.

#include <absl/container/flat_hash_map.h>
#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "kv/rocks/rocks_extent.h"
#include "kv/rocks/tombstone_spans.h"

namespace multiraft::kv {

/// What a tombstone counts for besides its key: it takes memory, and time from reads.
inline constexpr uint64_t kTombstoneBytes = 32;

/// Deleted rows and their tombstones, in one span of keys.
struct Garbage {
  DbSpan span;
  uint64_t bytes = 0;
  uint64_t range_bytes = 0;  ///< The part of them that range tombstones hide.
  uint64_t deletions = 0;    ///< Tombstones of single keys.
};

/// Not thread-safe. All methods may read the disk.
class GarbageSurvey {
 public:
  /// Garbage that is less than `gap_bytes` apart is reported as one.
  GarbageSurvey(rocksdb::DB& db, uint64_t gap_bytes) : db_(db), gap_bytes_(gap_bytes) {}

  /// Looks which files exist. The other methods describe those.
  void refresh();
  /// The spans of which at least a fifth is garbage that no snapshot needs. Some may overlap.
  /// Forgotten requests count only in files that a call has seen at least `delay` before `now`.
  std::vector<Garbage> find(uint64_t now, uint64_t delay);
  /// The size of the files that a compaction of the span reads. `flushes`: it begins with a flush.
  uint64_t input_bytes(const DbSpan& span, bool flushes = false) const;
  /// Files with many tombstones that were written without saying where these are.
  std::vector<rocksdb::LiveFileMetaData> undescribed() const;

 private:
  using File = rocksdb::LiveFileMetaData;
  struct Table {
    uint64_t rows = 0;  ///< Without tombstones.
    bool undescribed = false;
    std::optional<uint64_t> first_seen;
    std::vector<TombstoneSpan> tombstones;  ///< Those that are not estimated yet.
    /// Estimated once: what lies below a file's tombstones stays until they move.
    std::vector<Garbage> garbage;
  };

  void read_properties(const File& file);
  Garbage estimate(const File& file, const TombstoneSpan& tombstones) const;
  bool is_dense(const Garbage& garbage) const;
  std::vector<Garbage> dense_parts(const std::vector<Garbage>& sorted) const;

  rocksdb::DB& db_;
  const uint64_t gap_bytes_;
  std::vector<File> files_;                         ///< By level.
  absl::flat_hash_map<std::string, Table> tables_;  ///< By the name of the file.
};

}  // namespace multiraft::kv
