#include "kv/rocks/garbage_survey.h"

#include <rocksdb/iterator.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

namespace multiraft::kv {
namespace {

/// Of a span that is worth a compaction, at least one part in so many is garbage.
constexpr uint64_t kGarbageShare = 5;
/// Limits for a look at the rows that are left among some tombstones.
constexpr uint64_t kLiveRowsMax = 1'024;
constexpr uint64_t kLiveBytesMax = 256 * limits::kKiB;
constexpr uint64_t kRowsSkippedMax = 2'048;

bool overlaps(const rocksdb::LiveFileMetaData& file, const DbSpan& span) {
  return file.smallestkey <= span.end && file.largestkey >= span.begin;
}

void add_garbage(const Garbage& more, Garbage& sum) {
  sum.span.end = std::max(sum.span.end, more.span.end);
  sum.bytes += more.bytes;
  sum.range_bytes += more.range_bytes;
  sum.deletions += more.deletions;
}

/// If few rows are left in the span, returns their size and moves its end up to the next row.
std::optional<uint64_t> live_bytes(rocksdb::DB& db, uint64_t rows_max, DbSpan& span) {
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  options.max_skippable_internal_keys = kRowsSkippedMax;
  const std::unique_ptr<rocksdb::Iterator> it(db.NewIterator(options));
  uint64_t bytes = 0;
  uint64_t rows = 0;
  for (it->Seek(span.begin); it->Valid() && to_view(it->key()) < span.end; it->Next()) {
    bytes += it->key().size() + it->value().size();
    if (++rows > rows_max || bytes > kLiveBytesMax) return std::nullopt;
  }
  if (!it->status().ok()) return std::nullopt;
  span.end = it->Valid() ? it->key().ToString() : std::string(kTabletPrefixBytes, '\xff');
  return bytes;
}

}  // namespace

void GarbageSurvey::refresh() {
  files_.clear();
  db_.GetLiveFilesMetaData(&files_);
  std::ranges::stable_sort(files_, {}, &File::level);
  for (const File& file : files_) {
    if (!tables_.contains(file.relative_filename)) read_properties(file);
  }
  absl::flat_hash_map<std::string, Table> former = std::exchange(tables_, {});
  for (const File& file : files_) {
    if (auto known = former.extract(file.relative_filename)) tables_.insert(std::move(known));
  }
}

/// RocksDB can only be asked by key, so this also learns of the files above and below.
void GarbageSurvey::read_properties(const File& file) {
  const std::string end = file.smallestkey + '\0';
  const rocksdb::Range range(file.smallestkey, end);
  rocksdb::TablePropertiesCollection found;
  if (!db_.GetPropertiesOfTablesInRange(db_.DefaultColumnFamily(), &range, 1, &found).ok()) return;
  for (const auto& [path, properties] : found) {
    const auto [entry, is_new] = tables_.try_emplace(path.substr(path.rfind('/') + 1));
    if (!is_new) continue;
    Table& table = entry->second;
    const uint64_t deletions = std::min(properties->num_deletions, properties->num_entries);
    table.rows = properties->num_entries - deletions;
    const auto& collected = properties->user_collected_properties;
    if (const auto it = collected.find(std::string(kTombstonesProperty)); it != collected.end()) {
      table.tombstones = decode_tombstones(it->second).value_or(std::vector<TombstoneSpan>());
    } else {
      table.undescribed =
          properties->num_range_deletions > 0 || deletions * kGarbageShare > table.rows;
    }
  }
}

std::vector<rocksdb::LiveFileMetaData> GarbageSurvey::undescribed() const {
  std::vector<File> found;
  for (const File& file : files_) {
    const auto table = tables_.find(file.relative_filename);
    if (table != tables_.end() && table->second.undescribed) found.push_back(file);
  }
  return found;
}

Garbage GarbageSurvey::estimate(const File& file, const TombstoneSpan& tombstones) const {
  // A file may name all of a range tombstone of which it has a part.
  Garbage garbage{{std::max(tombstones.begin, file.smallestkey),
                   std::min(tombstones.end, file.largestkey + '\0')}};
  garbage.deletions = tombstones.deletions;
  if (garbage.span.begin >= garbage.span.end) return {};
  uint64_t older_bytes = 0;
  uint64_t older_rows = 0;
  for (const File& other : files_) {
    const auto table = tables_.find(other.relative_filename);
    if (other.level < file.level || !overlaps(other, garbage.span) || table == tables_.end()) {
      continue;
    }
    older_bytes += other.size;
    older_rows += table->second.rows;
  }
  if (tombstones.deletions == 0) {
    garbage.bytes = std::min(table_bytes(db_, garbage.span), older_bytes);
    garbage.range_bytes = garbage.bytes;
    return garbage;
  }
  // Each tombstone is taken to hide an average row. A few large values among many small ones are
  // underrated by that, and are found by looking what is left.
  const uint64_t rows_max = std::min(kGarbageShare * tombstones.deletions, kLiveRowsMax);
  const std::optional<uint64_t> live = live_bytes(db_, rows_max, garbage.span);
  const uint64_t bytes = table_bytes(db_, garbage.span);
  garbage.bytes = tombstones.deletions * (older_bytes / std::max<uint64_t>(older_rows, 1));
  if (live && *live < bytes) garbage.bytes = std::max(garbage.bytes, bytes - *live);
  garbage.bytes = std::min(garbage.bytes, bytes);
  return garbage;
}

bool GarbageSurvey::is_dense(const Garbage& garbage) const {
  return garbage.bytes * kGarbageShare >= table_bytes(db_, garbage.span);
}

/// Adds up what overlaps, keeps the dense sums, and joins those that would share files.
std::vector<Garbage> GarbageSurvey::dense_parts(const std::vector<Garbage>& sorted) const {
  std::vector<Garbage> parts;
  for (size_t i = 0; i < sorted.size();) {
    Garbage sum = sorted[i++];
    while (i < sorted.size() && sorted[i].span.begin < sum.span.end) add_garbage(sorted[i++], sum);
    sum.bytes = std::min(sum.bytes, table_bytes(db_, sum.span));
    sum.range_bytes = std::min(sum.range_bytes, sum.bytes);
    if (!is_dense(sum)) continue;
    if (!parts.empty() && table_bytes(db_, {parts.back().span.end, sum.span.begin}) < gap_bytes_) {
      add_garbage(sum, parts.back());
    } else {
      parts.push_back(std::move(sum));
    }
  }
  return parts;
}

std::vector<Garbage> GarbageSurvey::find(uint64_t now, uint64_t delay) {
  uint64_t snapshots = 0;
  uint64_t oldest = std::numeric_limits<uint64_t>::max();
  db_.GetIntProperty(rocksdb::DB::Properties::kNumSnapshots, &snapshots);
  if (snapshots > 0) db_.GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest);
  std::vector<Garbage> all;
  for (const File& file : files_) {
    const auto found = tables_.find(file.relative_filename);
    // A compaction would only move what a snapshot still reads.
    if (found == tables_.end() || file.largest_seqno > oldest) continue;
    Table& table = found->second;
    if (!table.first_seen) table.first_seen = now;
    const bool is_young = now < *table.first_seen + delay;
    for (TombstoneSpan& tombstones : std::exchange(table.tombstones, {})) {
      if (is_young && has_forgotten_requests(tombstones)) {
        table.tombstones.push_back(std::move(tombstones));
      } else if (Garbage garbage = estimate(file, tombstones); !garbage.span.end.empty()) {
        table.garbage.push_back(std::move(garbage));
      }
    }
    all.insert(all.end(), table.garbage.begin(), table.garbage.end());
  }
  std::ranges::sort(all, {}, [](const Garbage& of) -> const std::string& { return of.span.begin; });
  // The scattered deletions of several files may add up. But a wide span with few of them must not
  // hide a narrow one with many.
  std::vector<Garbage> parts = dense_parts(all);
  if (std::erase_if(all, [this](const Garbage& garbage) { return !is_dense(garbage); }) > 0) {
    for (Garbage& part : dense_parts(all)) parts.push_back(std::move(part));
  }
  return parts;
}

// On each level the files with keys of the span are merged with all that they overlap on the next.
uint64_t GarbageSurvey::input_bytes(const DbSpan& span, bool flushes) const {
  const DbSpan everything{{}, std::string(kTabletPrefixBytes, '\xff')};
  uint64_t bytes = 0;
  DbSpan above = flushes ? everything : span;
  for (size_t i = 0; i < files_.size();) {
    const int level = files_[i].level;
    DbSpan here = level == 0 ? above : span;
    for (; i < files_.size() && files_[i].level == level; ++i) {
      const File& file = files_[i];
      if (overlaps(file, above)) bytes += file.size;
      if (!overlaps(file, span)) continue;
      here = {std::min(here.begin, file.smallestkey), std::max(here.end, file.largestkey)};
    }
    above = std::move(here);
  }
  return bytes;
}

}  // namespace multiraft::kv
