#include <rocksdb/cache.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <array>
#include <cstdarg>
#include <cstdio>
#include <utility>

#include "kv/rocks/block_size.h"
#include "kv/rocks/level0_plan.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/rocks_memtable.h"
#include "kv/rocks/table_cuts.h"
#include "kv/rocks/write_pressure.h"

namespace multiraft::kv {
namespace {

constexpr double kBloomBitsPerKey = 10;
constexpr size_t kWarningBytesMax = 512;
constexpr uint64_t kManifestBytesMax = 16 * limits::kMiB;
/// Disk space to allocate in advance. RocksDB's 4 MiB are too much for a small disk.
constexpr size_t kManifestBytesAhead = 64 * limits::kKiB;
constexpr uint32_t kLastLevelRewriteDelayS = 24 * 3'600;

/// RocksDB warns like this whenever it opens a table file of a snapshot or of an older release, and
/// whenever level0_compactor.cc chooses the compression.
bool is_routine(std::string_view format) {
  return format.find("Tail prefetch size") != format.npos ||
         format.find("without unique ID to verify") != format.npos ||
         format.find("`CompactionOptions::compression`") != format.npos;
}

/// A thread that finds a memtable full also logs. With a log file on a disk that hangs it would
/// block, even with no_slowdown (trap 37).
class WarningLogger final : public rocksdb::Logger {
 public:
  explicit WarningLogger(std::function<void(std::string_view)> sink)
      : rocksdb::Logger(rocksdb::WARN_LEVEL), sink_(std::move(sink)) {}
  using rocksdb::Logger::Logv;
  void Logv(const char* format, va_list arguments) override {
    if (!sink_ || is_routine(format)) return;
    std::array<char, kWarningBytesMax> text;
    const int length = std::vsnprintf(text.data(), text.size(), format, arguments);
    if (length > 0) {
      sink_({text.data(), std::min(static_cast<size_t>(length), text.size() - 1)});
    }
  }

 private:
  const std::function<void(std::string_view)> sink_;
};

std::shared_ptr<rocksdb::TableFactory> table_factory(const RocksOptions& options) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(options.block_cache_bytes);
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(kBloomBitsPerKey));
  // Indexes and filters use the block cache, or memory would grow with the data. They are split
  // into parts, because those of a whole table have hundreds of KiB, too much to read for one key.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  table.metadata_block_size = 4 * limits::kKiB;
  table.flush_block_policy_factory = make_block_size_policy();
  table.pin_top_level_index_and_filter = true;
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  // Every release writes this format, so that a node can go back during an upgrade.
  table.format_version = 5;
  return std::shared_ptr<rocksdb::TableFactory>(rocksdb::NewBlockBasedTableFactory(table));
}

}  // namespace

rocksdb::Options make_rocks_options(const RocksOptions& options,
                                    std::shared_ptr<rocksdb::EventListener> listener) {
  rocksdb::Options out;
  out.create_if_missing = true;
  out.paranoid_checks = true;
  out.listeners.push_back(std::move(listener));

  out.write_buffer_size = options.write_buffer_bytes;
  use_hashed_memtable(out);
  out.max_write_buffer_number = options.write_buffers_max;
  out.max_background_jobs = options.background_jobs_max;
  out.max_open_files = options.open_files_max;
  out.target_file_size_base = options.table_bytes_target;
  const Level0Limits level0 = level0_limits(options.write_buffer_bytes);
  out.level0_file_num_compaction_trigger = static_cast<int>(level0.files);
  out.max_bytes_for_level_base = level0.bytes;
  out.level_compaction_dynamic_level_bytes = true;
  out.sst_partitioner_factory = make_table_cuts(options.table_bytes_target);
  // RocksDB rewrites each file that was moved to the bottom, in case it has old versions that a
  // snapshot needed. That must not compete with the load that has just written the file.
  out.bottommost_file_compaction_delay = kLastLevelRewriteDelayS;
  // Write background data to disk gradually, so that it does not delay the log's syncs.
  out.bytes_per_sync = 1 * limits::kMiB;

  // It accepts or refuses a batch but never slows writers down; see write_pressure.h.
  out.level0_slowdown_writes_trigger = kLevel0FilesStop;
  out.level0_stop_writes_trigger = kLevel0FilesStop;
  out.soft_pending_compaction_bytes_limit = 0;
  out.hard_pending_compaction_bytes_limit = WritePressure::pending_stop(options.write_buffer_bytes);

  // Unused files are deleted in the background, not by the last reader.
  out.avoid_unnecessary_blocking_io = true;

  out.compression = rocksdb::kLZ4Compression;
  out.bottommost_compression = rocksdb::kZSTD;
  // In blocks this small, the default level takes half as long again and saves next to nothing.
  out.bottommost_compression_opts.level = 1;
  out.bottommost_compression_opts.enabled = true;
  out.table_factory = table_factory(options);

  out.info_log_level = rocksdb::WARN_LEVEL;
  out.info_log = std::make_shared<WarningLogger>(options.on_warning);
  out.max_manifest_file_size = kManifestBytesMax;
  out.manifest_preallocation_size = kManifestBytesAhead;
  out.stats_dump_period_sec = 0;
  out.stats_persist_period_sec = 0;
  return out;
}

}  // namespace multiraft::kv
