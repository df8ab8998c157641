#include "kv/rocks/rocks_listener.h"

#include <rocksdb/system_clock.h>

#include <algorithm>
#include <cstdlib>
#include <string>

#include "kv/rocks/passing_errors.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {
namespace {

bool is_temporary(const rocksdb::Status& error) { return error.IsNoSpace() || passes(error); }

}  // namespace

uint64_t rocks_now_ns() { return rocksdb::SystemClock::Default()->NowNanos(); }

Status RocksListener::can_flush() const { return gate_.check(rocks_now_ns()); }

Status RocksListener::flush(rocksdb::DB& db, const rocksdb::FlushOptions& options) {
  const uint64_t openings = gate_.openings();
  MR_RETURN_IF_ERROR(gate_.admit(rocks_now_ns()));
  const rocksdb::Status flushed = db.Flush(options);
  Status status = from_rocks(flushed, "flush " + db.GetName());
  if (status && options.wait) gate_.open();
  if (is_temporary(flushed)) gate_.close(status, openings, rocks_now_ns());
  return status;
}

void RocksListener::OnBackgroundError(rocksdb::BackgroundErrorReason reason,
                                      rocksdb::Status* error) {
  // Flushes continue after a compaction has failed, unless the error stops the whole database.
  const bool stops_flushes = reason != rocksdb::BackgroundErrorReason::kCompaction ||
                             error->severity() >= rocksdb::Status::kHardError;
  if (!stops_flushes || !is_temporary(*error)) return;
  gate_.close(from_rocks(*error, "RocksDB has not recovered yet"), gate_.openings(),
              rocks_now_ns());
}

// If the recovery has failed permanently, callers should get that error from the database.
void RocksListener::OnErrorRecoveryEnd(const rocksdb::BackgroundErrorRecoveryInfo&) {
  gate_.open();
}

void RocksListener::OnMemTableSealed(const rocksdb::MemTableInfo& info) {
  tracker_.sealed(info.first_seqno);
  pace_.on_memtable_sealed();
}

// Called when the table file, and the manifest that names it, are synced; in memtable order.
void RocksListener::OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) {
  tracker_.flushed(info.largest_seqno);
  gate_.open();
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
  const uint64_t files = level0_files(db);
  pressure_.update(files, pending);
  pace_.set_backlog(files, pending);
}

std::optional<uint64_t> RocksListener::measure_write_limit(int64_t now_ns, int memtables_max) {
  const uint64_t written = pace_.written_bytes();
  const std::optional<uint64_t> flushes =
      flush_limit_.update({now_ns, pace_.flush_lag(memtables_max), pace_.flushed_bytes(), written});
  const std::optional<uint64_t> compactions =
      compaction_limit_.update({now_ns, pressure_.lag(), pace_.compacted_bytes(), written});
  if (flushes && compactions) return std::min(flushes, compactions);
  return flushes ? flushes : compactions;
}

void RocksListener::OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo&) {
  measure(*db);
}

}  // namespace multiraft::kv
