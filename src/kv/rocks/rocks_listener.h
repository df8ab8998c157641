#pragma once
// Receives events about the database's background work; only rocks_*.cc include this.

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include "base/mutex.h"
#include "kv/rocks/background_pace.h"
#include "kv/rocks/flush_gate.h"
#include "kv/rocks/flush_tracker.h"
#include "kv/rocks/write_limit.h"
#include "kv/rocks/write_pressure.h"

namespace multiraft::kv {

/// RocksDB's monotonic clock.
uint64_t rocks_now_ns();

/// Reports flushes to a tracker, and measures whether compactions keep up. Must outlive the
/// database, whose threads call it.
class RocksListener final : public rocksdb::EventListener {
 public:
  explicit RocksListener(uint64_t memtable_bytes)
      : pace_(tracker_, memtable_bytes),
        pressure_(memtable_bytes),
        flush_limit_(WriteLimit::for_flushes(memtable_bytes)),
        compaction_limit_(WriteLimit::for_compactions(memtable_bytes)) {}

  BackgroundPace& pace() { return pace_; }
  FlushTracker& tracker() { return tracker_; }
  const WritePressure& pressure() const { return pressure_; }
  /// See KvEngine::measure_write_limit().
  std::optional<uint64_t> measure_write_limit(int64_t now_ns, int memtables_max);

  /// Fails while the database is recovering from a temporary error (flush_gate.h).
  Status can_flush() const;
  /// Flushes, unless the database is recovering.
  Status flush(rocksdb::DB& db, const rocksdb::FlushOptions& options);

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;
  void OnErrorRecoveryEnd(const rocksdb::BackgroundErrorRecoveryInfo& info) override;
  void OnMemTableSealed(const rocksdb::MemTableInfo& info) override;
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) override;
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override;
  void OnExternalFileIngested(rocksdb::DB* db,
                              const rocksdb::ExternalFileIngestionInfo& info) override;

 private:
  void measure(rocksdb::DB& db);

  FlushGate gate_;
  FlushTracker tracker_;
  BackgroundPace pace_;
  /// Held from a measurement until its result is stored. Otherwise a flush could overwrite the
  /// result of a later compaction, and writes would be refused with no work left to correct that.
  Mutex measuring_;
  WritePressure pressure_;
  WriteLimit flush_limit_;
  WriteLimit compaction_limit_;
};

uint64_t level0_files(rocksdb::DB& db);

}  // namespace multiraft::kv
