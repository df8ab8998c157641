#pragma once
// Receives events about the database's background work; only rocks_*.cc include this.

#include <absl/container/flat_hash_map.h>
#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <mutex>
#include <string>

#include "kv/rocks/flush_tracker.h"
#include "kv/rocks/rocks_extent.h"
#include "kv/rocks/write_pressure.h"

namespace multiraft::kv {

/// Reports flushes to a tracker, and makes sure that the space of removed rows is freed. Must
/// outlive the database, whose threads call it.
class RocksListener final : public rocksdb::EventListener {
 public:
  FlushTracker& tracker() { return tracker_; }
  const WritePressure& pressure() const { return pressure_; }
  /// All rows in this span were removed, so its tables contain only deleted data.
  void span_erased(rocksdb::DB& db, const KeySpan& span);

  void OnMemTableSealed(const rocksdb::MemTableInfo& info) override;
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) override;
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& info) override;
  void OnExternalFileIngested(rocksdb::DB* db,
                              const rocksdb::ExternalFileIngestionInfo& info) override;

 private:
  void measure(rocksdb::DB& db);

  FlushTracker tracker_;
  WritePressure pressure_;
  std::mutex mutex_;
  struct Erased {
    KeySpan span;
    int compactions;  ///< Requests that are still allowed.
  };
  /// By the first key.
  absl::flat_hash_map<std::string, Erased> erased_;
};

uint64_t level0_files(rocksdb::DB& db);

}  // namespace multiraft::kv
