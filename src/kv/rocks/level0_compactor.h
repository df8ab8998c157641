#pragma once
// Carries out the plans of level0_plan.h on RocksDB's threads for compactions. It stores nothing,
// and only starts ordinary compactions, which are atomic. If one fails or comes too late, RocksDB
// compacts level 0 itself.

#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>

#include <memory>

#include "base/mutex.h"
#include "kv/rocks/level0_plan.h"
#include "kv/rocks/rocks_listener.h"

namespace multiraft::kv {

/// One per database. Thread-safe.
class Level0Compactor final : public rocksdb::EventListener {
 public:
  /// Adds a compactor to the options. `listener` learns of its compactions, and must outlive it.
  static std::shared_ptr<Level0Compactor> add_to(rocksdb::Options& options,
                                                 RocksListener& listener);
  Level0Compactor(const rocksdb::Options& options, RocksListener& listener);

  /// Call this once the database is open.
  void start(rocksdb::DB& db);
  /// Call this before the database is closed. It cancels all manual compactions, and blocks until
  /// its own has ended.
  void stop();
  /// Blocks until neither it nor RocksDB has a compaction to do.
  rocksdb::Status wait_for_compactions();

  void OnTableFileCreated(const rocksdb::TableFileCreationInfo& info) override;
  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override { schedule(); }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    schedule();
  }

 private:
  void schedule();
  void run();
  /// Returns true if it has compacted something.
  bool compact(rocksdb::DB& db);
  void follow_free_space(rocksdb::DB& db);
  void follow_load(rocksdb::DB& db, Level0Plan::Load load);

  RocksListener& listener_;
  const Level0Limits roomy_limits_;
  const uint64_t table_bytes_;

  // Only the one running job uses these.
  Level0Limits limits_;
  bool is_sorted_ = false;

  Mutex mutex_;
  multiraft::Condition ended_;
  rocksdb::DB* db_ MR_GUARDED_BY(mutex_) = nullptr;  ///< Null before start() and after stop().
  bool has_job_ MR_GUARDED_BY(mutex_) = false;       ///< It is queued or running.
  bool has_news_ MR_GUARDED_BY(mutex_) = false;      ///< The files have changed since it looked.
  KeySamples samples_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::kv
