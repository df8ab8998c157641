#include "kv/rocks/rocks_listener.h"

#include <rocksdb/experimental.h>

#include <string>
#include <vector>

#include "kv/rocks/rocks_keys.h"

namespace multiraft::kv {
namespace {

/// Each compaction moves a tombstone down by one level, and some are for other ranges.
constexpr int kCompactionsPerErasedSpan = 32;

/// Asks to move the range down by one level. False if nothing is left of it.
bool compact_range(rocksdb::DB& db, const KeySpan& span) {
  const rocksdb::Slice from = to_slice(span.begin);
  const rocksdb::Slice to = to_slice(span.end);
  const rocksdb::Range range(from, to);
  uint64_t bytes = 0;
  db.GetApproximateSizes(&range, 1, &bytes);
  if (bytes == 0) return false;
  rocksdb::experimental::SuggestCompactRange(&db, &from, &to).PermitUncheckedError();
  return true;
}

}  // namespace

void RocksListener::span_erased(rocksdb::DB& db, const KeySpan& span) {
  {
    const std::lock_guard lock(mutex_);
    erased_.insert_or_assign(span.begin, Erased{span, kCompactionsPerErasedSpan});
  }
  compact_range(db, span);
}

void RocksListener::OnMemTableSealed(const rocksdb::MemTableInfo& info) {
  tracker_.sealed(info.first_seqno);
}

// Called when the table file, and the manifest that names it, are synced; in memtable order.
void RocksListener::OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) {
  tracker_.flushed(info.largest_seqno);
  measure(*db);
}

void RocksListener::OnExternalFileIngested(rocksdb::DB* db,
                                           const rocksdb::ExternalFileIngestionInfo&) {
  measure(*db);
}

uint64_t level0_files(rocksdb::DB& db) {
  std::string text;
  if (!db.GetProperty(rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &text)) return 0;
  uint64_t files = 0;
  for (const char c : text) {
    if (c >= '0' && c <= '9') files = 10 * files + static_cast<uint64_t>(c - '0');
  }
  return files;
}

void RocksListener::measure(rocksdb::DB& db) {
  uint64_t pending = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kEstimatePendingCompactionBytes, &pending);
  pressure_.update(level0_files(db), pending);
}

// No writes will cause compactions where rows were removed, so they are requested. One request is
// not enough: it skips files that are being compacted, and only reaches the next level.
void RocksListener::OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo&) {
  measure(*db);
  std::vector<KeySpan> spans;
  {
    const std::lock_guard lock(mutex_);
    for (auto& [begin, erased] : erased_) {
      --erased.compactions;
      spans.push_back(erased.span);
    }
  }
  for (const KeySpan& span : spans) {
    const bool more = compact_range(*db, span);
    const std::lock_guard lock(mutex_);
    const auto it = erased_.find(span.begin);
    if (it != erased_.end() && (!more || it->second.compactions <= 0)) erased_.erase(it);
  }
}

}  // namespace multiraft::kv
