#include "kv/rocks/level0_compactor.h"

#include <rocksdb/env.h>
#include <rocksdb/table_properties.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "base/limits.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {
namespace {

constexpr size_t kSampledKeysMax = 128;
/// More than level 0 can have. The samples of the oldest files are dropped.
constexpr size_t kSampledFilesMax = 48;

/// Compacting level 0 needs free space for twice its limit, and the space of deleted rows returns
/// only after that. So the limit is lowered well before the disk is full.
constexpr uint64_t kCrampedLevel0Bytes = 64 * limits::kMiB;
constexpr uint64_t kFreeLimitsCramped = 4;
constexpr uint64_t kFreeLimitsRoomy = 6;

/// RocksDB tells only its listeners the name of a file, just after the same thread has finished the
/// file's collectors.
thread_local std::vector<std::string> t_sampled_keys;

/// It stores no properties.
class KeySampler final : public rocksdb::TablePropertiesCollector {
 public:
  const char* Name() const override { return "KeySampler"; }
  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType, rocksdb::SequenceNumber, uint64_t) override {
    bytes_ += key.size() + value.size();
    while (bytes_ >= (keys_.size() + 1) * bytes_per_key_) {
      keys_.push_back(key.ToString());
      if (keys_.size() == kSampledKeysMax) drop_every_other_key();
    }
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override {
    t_sampled_keys = std::move(keys_);
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

 private:
  void drop_every_other_key() {
    for (size_t i = 0; i < kSampledKeysMax / 2; ++i) keys_[i] = std::move(keys_[2 * i + 1]);
    keys_.resize(kSampledKeysMax / 2);
    bytes_per_key_ *= 2;
  }

  std::vector<std::string> keys_;
  uint64_t bytes_ = 0;
  uint64_t bytes_per_key_ = 64;
};

class KeySamplerFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  const char* Name() const override { return "KeySampler"; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context context) override {
    t_sampled_keys.clear();
    return context.level_at_creation == 0 ? new KeySampler() : nullptr;
  }
};

}  // namespace

std::shared_ptr<Level0Compactor> Level0Compactor::add_to(rocksdb::Options& options,
                                                         RocksListener& listener) {
  auto compactor = std::make_shared<Level0Compactor>(options, listener);
  // It is first, so that its job is queued by the time that a caller learns of the flush.
  options.listeners.insert(options.listeners.begin(), compactor);
  options.table_properties_collector_factories.push_back(std::make_shared<KeySamplerFactory>());
  return compactor;
}

Level0Compactor::Level0Compactor(const rocksdb::Options& options, RocksListener& listener)
    : listener_(listener),
      roomy_limits_(level0_limits(options.write_buffer_size)),
      table_bytes_(options.target_file_size_base),
      limits_(roomy_limits_) {}

void Level0Compactor::start(rocksdb::DB& db) {
  const MutexLock lock(mutex_);
  db_ = &db;
}

void Level0Compactor::stop() {
  rocksdb::DB* db = nullptr;
  {
    const MutexLock lock(mutex_);
    db = std::exchange(db_, nullptr);
    if (!has_job_ || db == nullptr) return;
  }
  if (db->GetEnv()->UnSchedule(this, rocksdb::Env::LOW) > 0) return;
  db->DisableManualCompaction();
  const MutexLock lock(mutex_);
  while (has_job_) ended_.wait(mutex_);
}

rocksdb::Status Level0Compactor::wait_for_compactions() {
  while (true) {
    rocksdb::DB* db = nullptr;
    {
      const MutexLock lock(mutex_);
      while (has_job_) ended_.wait(mutex_);
      db = db_;
    }
    // Each kind of compaction can give rise to the other.
    const uint64_t version = property_of(*db, rocksdb::DB::Properties::kCurrentSuperVersionNumber);
    const rocksdb::Status status = db->WaitForCompact({});
    if (!status.ok()) return status;
    {
      const MutexLock lock(mutex_);
      if (has_job_) continue;
    }
    if (version == property_of(*db, rocksdb::DB::Properties::kCurrentSuperVersionNumber)) {
      return status;
    }
  }
}

void Level0Compactor::OnTableFileCreated(const rocksdb::TableFileCreationInfo& info) {
  std::vector<std::string> keys = std::exchange(t_sampled_keys, {});
  if (keys.empty() || !info.status.ok()) return;
  const char* name = info.file_path.c_str() + (info.file_path.rfind('/') + 1);
  const MutexLock lock(mutex_);
  samples_[std::strtoull(name, nullptr, 10)] = std::move(keys);
  if (samples_.size() > kSampledFilesMax) samples_.erase(samples_.begin());
}

void Level0Compactor::schedule() {
  const MutexLock lock(mutex_);
  has_news_ = true;
  if (db_ == nullptr || std::exchange(has_job_, true)) return;
  db_->GetEnv()->Schedule([](void* self) { static_cast<Level0Compactor*>(self)->run(); }, this,
                          rocksdb::Env::LOW, /*tag=*/this);
}

void Level0Compactor::run() {
  bool has_compacted = false;
  while (true) {
    rocksdb::DB* db = nullptr;
    {
      const MutexLock lock(mutex_);
      if (db_ == nullptr || !(std::exchange(has_news_, false) || has_compacted)) {
        has_job_ = false;
        ended_.notify_all();
        return;
      }
      db = db_;
    }
    has_compacted = compact(*db);
  }
}

bool Level0Compactor::compact(rocksdb::DB& db) {
  // Unlike RocksDB's own compactions, these would also start while it recovers from an error.
  if (!listener_.can_flush()) return false;
  follow_free_space(db);
  if (level0_files(db) < 2) return false;
  rocksdb::ColumnFamilyMetaData tree;
  db.GetColumnFamilyMetaData(&tree);
  Level0Plan plan;
  {
    const MutexLock lock(mutex_);
    plan = plan_level0(tree, samples_, limits_);
  }
  follow_load(db, plan.load);
  if (plan.files.empty()) return false;

  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // As configured for the level.
  if (plan.output_level == 0) {
    MR_COVERAGE("kv: small files of level 0 are merged");
  } else {
    MR_COVERAGE("kv: level 0 is compacted into an empty level");
    options.output_file_size_limit = table_bytes_;
    // RocksDB would compress an empty level like level 0.
    if (is_sorted_) options.compression = rocksdb::kZSTD;
  }
  // A failure that matters stops the database, and the next commit reports it.
  const bool has_compacted = db.CompactFiles(options, plan.files, plan.output_level).ok();
  listener_.OnCompactionCompleted(&db, {});  // RocksDB does not report this kind.
  return has_compacted;
}

// SetOptions() can fail to record an option in a file, which nothing reads. It applies all the
// same.
void Level0Compactor::follow_free_space(rocksdb::DB& db) {
  if (roomy_limits_.bytes <= kCrampedLevel0Bytes) return;
  uint64_t free_bytes = 0;
  if (!db.GetEnv()->GetFreeSpace(db.GetName(), &free_bytes).ok()) return;
  const bool was_roomy = limits_.bytes == roomy_limits_.bytes;
  const bool is_roomy =
      free_bytes / roomy_limits_.bytes >= (was_roomy ? kFreeLimitsCramped : kFreeLimitsRoomy);
  if (is_roomy == was_roomy) return;
  limits_.bytes = is_roomy ? roomy_limits_.bytes : kCrampedLevel0Bytes;
  db.SetOptions({{"max_bytes_for_level_base", std::to_string(limits_.bytes)}})
      .PermitUncheckedError();
}

// RocksDB moves a file without rewriting it only between levels of the same compression. So during
// a sorted load, all levels from 1 on use that of the last level. Scattered rows are rewritten
// several times on their way, for which zstd would be too slow.
void Level0Compactor::follow_load(rocksdb::DB& db, Level0Plan::Load load) {
  if (load == Level0Plan::Load::kUnknown) return;
  const bool is_sorted = load == Level0Plan::Load::kSorted;
  if (std::exchange(is_sorted_, is_sorted) == is_sorted) return;
  db.SetOptions({{"compression_per_level", is_sorted ? "kLZ4Compression:kZSTD" : ""}})
      .PermitUncheckedError();
}

}  // namespace multiraft::kv
