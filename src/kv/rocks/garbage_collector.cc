#include "kv/rocks/garbage_collector.h"

#include <rocksdb/perf_context.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coverage.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {
namespace {

/// Calls between two rounds: the first if deletions have paused, the second if they go on.
constexpr uint64_t kCallsPerRoundMin = 3;
constexpr uint64_t kCallsPerRoundMax = 15;
constexpr int kCompactionsPerRound = 16;
/// New writes displace idempotency keys, and the compactions that those writes cause free the
/// space. So such tombstones are left alone, unless their file is still there after ten minutes.
constexpr uint64_t kForgottenRequestsDelayCalls = 300;
/// Less garbage is left alone.
constexpr uint64_t kGarbageBytesMin = 16 * limits::kKiB;
/// Deletions are flushed if they amount to one part in so many of the table files.
constexpr uint64_t kFlushShare = 8;

/// Each deleted byte pays for rewriting so many live ones. Besides, the size of the database is
/// granted at the start and once per day; more than that cannot be saved up.
constexpr uint64_t kCreditPerByte = 4;
constexpr uint64_t kCallsPerDay = 43'200;
/// No compaction rewrites more live bytes per byte of garbage, however much credit there is.
constexpr uint64_t kCostPerByteMax = 64;

/// Stepping over a deleted row takes about as long as compacting so many bytes.
constexpr uint64_t kBytesPerStep = 8;
constexpr uint64_t kStepsReportedMin = 1'000;
/// What the syncs of a flush and a compaction count for.
constexpr uint64_t kCompactionOverheadBytes = 4 * limits::kMiB;
constexpr size_t kObstaclesMax = 64;

uint64_t deleted_rows_stepped() {
  return rocksdb::get_perf_context()->internal_delete_skipped_count;
}

}  // namespace

StepCount::StepCount() : before_(deleted_rows_stepped()) {}

uint64_t StepCount::rows() const { return deleted_rows_stepped() - before_; }

bool StepCount::is_high(uint64_t rows_found) const {
  return rows() >= std::max(rows_found, kStepsReportedMin);
}

GarbageCollector::GarbageCollector(RocksEngine& engine, CompactionRoom& room)
    : engine_(engine),
      room_(room),
      survey_(engine.db(), engine.rocks_options().target_file_size_base),
      credit_bytes_(property_of(engine.db(), rocksdb::DB::Properties::kLiveSstFilesSize)) {}

void GarbageCollector::stepped_over(DbSpan span, uint64_t rows) {
  const MutexLock lock(mutex_);
  for (Obstacle& known : obstacles_) {
    if (known.span.begin > span.end || span.begin > known.span.end) continue;
    known.span = {std::min(known.span.begin, span.begin), std::max(known.span.end, span.end)};
    known.rows_stepped += rows;
    return;
  }
  if (obstacles_.size() == kObstaclesMax) {
    obstacles_.erase(std::ranges::min_element(obstacles_, {}, &Obstacle::rows_stepped));
  }
  obstacles_.push_back({std::move(span), rows});
}

void GarbageCollector::collect(bool urgent, std::atomic<bool>& cancelled) {
  const MutexLock collecting(collecting_);
  ++calls_;
  ++calls_since_round_;
  const bool paused = !note_deletions();
  const bool overdue = calls_since_round_ >= kCallsPerRoundMax;
  const bool round = urgent || overdue || (paused && calls_since_round_ >= kCallsPerRoundMin);
  // Compactions that fall behind the writes need all the time there is.
  if (!urgent && !engine_.keeps_up()) return;
  if (round || scrubbing_) {
    scrubbing_ = engine_.expiry().scrub(cancelled);
    note_deletions();
  }
  if (!urgent) clear_obstacle(cancelled);
  if (!round) return;

  const uint64_t calls = std::exchange(calls_since_round_, 0);
  flush_deletions(urgent);
  rocksdb::DB& db = engine_.db();
  const uint64_t disk_bytes = property_of(db, rocksdb::DB::Properties::kLiveSstFilesSize);
  credit_bytes_ = std::min(credit_bytes_ + disk_bytes / kCallsPerDay * calls, disk_bytes);
  // With the same files only their age, new credit or the end of a snapshot can change the result.
  const uint64_t version = property_of(db, rocksdb::DB::Properties::kCurrentSuperVersionNumber);
  const bool changed = std::exchange(surveyed_version_, version) != version;
  if (!changed && !urgent && calls_ % kCallsPerRoundMax >= calls) return;
  survey_.refresh();
  describe_old_files(cancelled);
  for (int i = 0; i < kCompactionsPerRound && compact_best(urgent, cancelled); ++i) {
    survey_.refresh();
  }
}

/// Returns true if something was deleted since the last call.
bool GarbageCollector::note_deletions() {
  if (engine_.tracker().durable_epoch() >= deletion_epoch_) unflushed_bytes_ = 0;
  const uint64_t bytes = deleted_bytes_.exchange(0) + engine_.expiry().take_removed_bytes();
  if (bytes == 0) return false;
  unflushed_bytes_ += bytes;
  deletion_epoch_ = engine_.tracker().open_epoch();
  credit_bytes_ += kCreditPerByte * bytes;
  return true;
}

// Every few flushes the top level is rewritten, so a trickle of deletions must not cause them.
void GarbageCollector::flush_deletions(bool urgent) {
  const uint64_t disk_bytes = property_of(engine_.db(), rocksdb::DB::Properties::kLiveSstFilesSize);
  const uint64_t enough = std::clamp(disk_bytes / kFlushShare, kGarbageBytesMin, kFlushBytesMax);
  // On a full disk a flush also allows logs to be compacted. The next commit reports a failure.
  if ((urgent || unflushed_bytes_ >= enough) && engine_.flush()) unflushed_bytes_ = 0;
}

/// Rewrites them in place, which adds the property.
void GarbageCollector::describe_old_files(const std::atomic<bool>& cancelled) {
  std::vector<rocksdb::LiveFileMetaData> files = survey_.undescribed();
  if (files.empty()) return;
  files.resize(std::min<size_t>(files.size(), kCompactionsPerRound));
  const auto vouched = room_.vouch();
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // As configured for the level.
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (cancelled || !has_room(file.size)) continue;
    MR_COVERAGE("kv: a file is rewritten to find its tombstones");
    // It may be gone, or part of another compaction, which does just as well.
    engine_.db().CompactFiles(options, {file.relative_filename}, file.level).PermitUncheckedError();
  }
  survey_.refresh();
}

/// Returns false if no compaction is worth its cost, or if it has failed.
bool GarbageCollector::compact_best(bool urgent, std::atomic<bool>& cancelled) {
  std::optional<Garbage> best;
  uint64_t best_cost = 0;
  double best_ratio = 0;
  for (Garbage& garbage : survey_.find(calls_, urgent ? 0 : kForgottenRequestsDelayCalls)) {
    const uint64_t input = survey_.input_bytes(garbage.span);
    const uint64_t cost = input - std::min(input, garbage.bytes);
    const uint64_t gain = garbage.bytes + garbage.deletions * kTombstoneBytes;
    if (gain < kGarbageBytesMin || cost > kCostPerByteMax * gain) continue;
    // Nobody has counted the rows below a range tombstone, so they have earned no credit.
    const bool paid = cost <= credit_bytes_ + kCreditPerByte * garbage.range_bytes;
    // On a full disk nothing else frees space, so the attempt is made even if it may not fit.
    const bool needed = urgent && cost <= kCreditPerByte * garbage.bytes;
    const double ratio = static_cast<double>(gain) / static_cast<double>(cost + 1);
    if (ratio <= best_ratio || !(needed || (paid && has_room(cost)))) continue;
    best = std::move(garbage);
    best_cost = cost;
    best_ratio = ratio;
  }
  if (!best || !compact(best->span, cancelled)) return false;
  credit_bytes_ -= std::min(credit_bytes_, best_cost);
  return true;
}

/// Compacts a span as soon as reads have lost as much time in it as that takes.
void GarbageCollector::clear_obstacle(std::atomic<bool>& cancelled) {
  std::vector<Obstacle> obstacles;
  {
    const MutexLock lock(mutex_);
    obstacles = obstacles_;
  }
  std::erase_if(obstacles, [](const Obstacle& obstacle) {
    return obstacle.rows_stepped * kBytesPerStep < kCompactionOverheadBytes;
  });
  if (obstacles.empty()) return;
  survey_.refresh();
  const uint64_t memtable_bytes =
      property_of(engine_.db(), rocksdb::DB::Properties::kCurSizeAllMemTables);
  for (const Obstacle& obstacle : obstacles) {
    const uint64_t cost = memtable_bytes + survey_.input_bytes(obstacle.span, /*flushes=*/true);
    if (obstacle.rows_stepped * kBytesPerStep < cost || !has_room(cost)) continue;
    MR_COVERAGE("kv: deleted rows in the way of reads are compacted");
    compact(obstacle.span, cancelled);
    const MutexLock lock(mutex_);
    std::erase_if(obstacles_, [&](const Obstacle& known) {
      return known.span.begin <= obstacle.span.end && obstacle.span.begin <= known.span.end;
    });
    return;
  }
}

// New files are complete before old ones are deleted, but a long compaction proceeds in parts.
bool GarbageCollector::has_room(uint64_t output_bytes) const {
  rocksdb::DB& db = engine_.db();
  uint64_t free_bytes = 0;
  if (!db.GetEnv()->GetFreeSpace(db.GetName(), &free_bytes).ok()) return true;
  // Before RocksDB 9.11, a part of a manual compaction can exceed its limit.
  constexpr bool kLimitsParts = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 911;
  if (kLimitsParts) output_bytes = std::min(output_bytes, db.GetOptions().max_compaction_bytes);
  return output_bytes <= free_bytes / 2;
}

bool GarbageCollector::compact(const DbSpan& span, std::atomic<bool>& cancelled) {
  if (!engine_.can_flush()) return false;  // A manual compaction begins with a flush.
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.allow_write_stall = true;
  // A file of tombstones may reach the last level by a move, which drops none of them.
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.canceled = &cancelled;
  const rocksdb::Slice begin = to_slice(span.begin);
  const rocksdb::Slice end = to_slice(span.end);
  const auto vouched = room_.vouch();
  // A failure that matters stops the database, and the next commit reports it.
  return engine_.db().CompactRange(options, &begin, &end).ok();
}

}  // namespace multiraft::kv
