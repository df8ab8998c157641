#include "kv/rocks/yielding_jobs.h"

#include <rocksdb/listener.h>
#include <rocksdb/table_properties.h>

#include <memory>
#include <utility>

#include "env/yield_cpu.h"

namespace multiraft::kv {
namespace {

using TableReason = rocksdb::TableFileCreationReason;

/// RocksDB tells only its listeners why it creates a file, just before the same thread creates the
/// file's collectors.
thread_local TableReason t_table_reason = TableReason::kMisc;

class TableReasonListener final : public rocksdb::EventListener {
 public:
  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& info) override {
    t_table_reason = info.reason;
  }
};

/// It collects no properties. RocksDB calls a collector for each row, without holding any lock.
class YieldingCollector final : public rocksdb::TablePropertiesCollector {
 public:
  YieldingCollector(const BackgroundPace& pace, TableReason reason)
      : pace_(pace), reason_(reason) {}

  const char* Name() const override { return "Yielding"; }
  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType, rocksdb::SequenceNumber, uint64_t) override {
    bytes_ += key.size() + value.size();
    if (bytes_ + ++rows_ * kRowOverheadBytes >= kBytesPerYield) {
      if (reason_ == TableReason::kFlush) pace_.count_flushed(bytes_);
      if (reason_ == TableReason::kCompaction) pace_.count_compacted(bytes_);
      bytes_ = rows_ = 0;
      pace_.count_step();
      if (may_yield()) env::yield_cpu();
    }
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override {
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

 private:
  /// Merging and compressing this much takes roughly 100 microseconds.
  static constexpr size_t kBytesPerYield = 16 * limits::kKiB;
  static constexpr size_t kRowOverheadBytes = 128;

  bool may_yield() const {
    return (reason_ == TableReason::kCompaction && pace_.may_compaction_yield()) ||
           (reason_ == TableReason::kFlush && pace_.may_flush_yield());
  }

  const BackgroundPace& pace_;
  const TableReason reason_;
  size_t bytes_ = 0;
  size_t rows_ = 0;
};

class YieldingCollectorFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit YieldingCollectorFactory(const BackgroundPace& pace) : pace_(pace) {}

  const char* Name() const override { return "Yielding"; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new YieldingCollector(pace_, std::exchange(t_table_reason, TableReason::kMisc));
  }

 private:
  const BackgroundPace& pace_;
};

}  // namespace

void use_yielding_jobs(const BackgroundPace& pace, rocksdb::Options& options) {
  options.listeners.push_back(std::make_shared<TableReasonListener>());
  options.table_properties_collector_factories.push_back(
      std::make_shared<YieldingCollectorFactory>(pace));
}

}  // namespace multiraft::kv
