#include "kv/rocks/rocks_listener.h"

#include <cstdlib>
#include <string>

namespace multiraft::kv {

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
  return std::strtoull(text.c_str(), nullptr, 10);
}

void RocksListener::measure(rocksdb::DB& db) {
  const MutexLock lock(measuring_);
  uint64_t pending = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kEstimatePendingCompactionBytes, &pending);
  pressure_.update(level0_files(db), pending);
}

void RocksListener::OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo&) {
  measure(*db);
}

}  // namespace multiraft::kv
