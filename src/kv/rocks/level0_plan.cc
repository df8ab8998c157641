#include "kv/rocks/level0_plan.h"

#include <algorithm>
#include <set>
#include <span>
#include <string_view>

#include "base/limits.h"

namespace multiraft::kv {
namespace {

using TableList = std::span<const rocksdb::SstFileMetaData>;

/// Merging fewer files would rewrite the same rows after every flush.
constexpr size_t kMergedFilesMin = 3;
/// With fewer files in level 0, merges would be too frequent to save anything.
constexpr size_t kFilesBeforeMergeMin = 6;
/// A detour through an empty level must save one part in so many of the size of level 0.
constexpr uint64_t kSavedShare = 32;

struct Level0Overlap {
  uint64_t bytes = 0;          ///< Of level 0.
  uint64_t covered_bytes = 0;  ///< Its rows that fall into a file of the next level.
  uint64_t spanned_bytes = 0;  ///< The files of the next level that RocksDB would rewrite.
  uint64_t hit_bytes = 0;      ///< Those of them into which a row falls.
};

/// Null if the key lies between the files.
const rocksdb::SstFileMetaData* table_around(TableList level, const std::string& key) {
  const auto found = std::ranges::partition_point(
      level, [&](const rocksdb::SstFileMetaData& file) { return file.largestkey < key; });
  return found != level.end() && found->smallestkey <= key ? &*found : nullptr;
}

Level0Overlap overlap_of(TableList level0, TableList next, const KeySamples& samples) {
  Level0Overlap overlap;
  std::string_view first = level0.front().smallestkey;
  std::string_view last = level0.front().largestkey;
  std::set<const rocksdb::SstFileMetaData*> hit;
  for (const rocksdb::SstFileMetaData& file : level0) {
    overlap.bytes += file.size;
    first = std::min<std::string_view>(first, file.smallestkey);
    last = std::max<std::string_view>(last, file.largestkey);
    const auto sampled = samples.find(file.file_number);
    if (sampled == samples.end()) {
      overlap.covered_bytes += file.size;
      continue;
    }
    for (const std::string& key : sampled->second) {
      const rocksdb::SstFileMetaData* around = table_around(next, key);
      if (around == nullptr) continue;
      overlap.covered_bytes += file.size / sampled->second.size();
      if (hit.insert(around).second) overlap.hit_bytes += around->size;
    }
  }
  for (const rocksdb::SstFileMetaData& file : next) {
    if (file.largestkey >= first && file.smallestkey <= last) overlap.spanned_bytes += file.size;
  }
  return overlap;
}

/// The newest files, up to the first that is larger than they are together. Empty if the room that
/// merging them makes costs more than the room that RocksDB's compaction makes.
TableList worth_merging(TableList level0, uint64_t spanned_bytes, uint64_t files_max) {
  size_t count = 0;
  uint64_t bytes = 0;
  while (count < level0.size() && (count < kMergedFilesMin || level0[count].size <= bytes)) {
    bytes += level0[count++].size;
  }
  return bytes * files_max < spanned_bytes * (count - 1) ? level0.first(count) : TableList();
}

}  // namespace

Level0Limits level0_limits(uint64_t memtable_bytes) {
  const uint64_t memtables = std::clamp<uint64_t>(memtable_bytes / (8 * limits::kMiB), 4, 8);
  const uint64_t files = memtable_bytes < 16 * limits::kMiB ? 4 : 8;
  return {files, memtables * memtable_bytes};
}

Level0Plan plan_level0(const rocksdb::ColumnFamilyMetaData& tree, const KeySamples& samples,
                       const Level0Limits& limits) {
  const TableList level0 = tree.levels.front().files;  // The newest is first.
  const auto next = std::find_if(tree.levels.begin() + 1, tree.levels.end(),
                                 [](const auto& level) { return !level.files.empty(); });
  if (level0.empty() || next == tree.levels.end() ||
      std::ranges::any_of(level0, &rocksdb::SstFileMetaData::being_compacted)) {
    return {};
  }
  const Level0Overlap overlap = overlap_of(level0, next->files, samples);
  const bool is_large = overlap.bytes >= limits.bytes * 3 / 4;
  if (!is_large && level0.size() < limits.files * 3 / 4) return {};

  Level0Plan plan;
  const bool is_scattered = overlap.covered_bytes > overlap.bytes / 2;
  if (is_scattered) plan.load = Level0Plan::Load::kScattered;
  TableList chosen;
  // The detour writes the covered rows once more, and spares the files that no row falls into. A
  // few scattered rows miss some files by chance, so the spared files must be the larger part.
  const uint64_t spared_bytes = overlap.spanned_bytes - overlap.hit_bytes;
  if (next->level > 1 && spared_bytes > overlap.hit_bytes &&
      spared_bytes > overlap.covered_bytes + overlap.bytes / kSavedShare) {
    chosen = level0;
    plan.output_level = next->level - 1;
    if (!is_scattered) plan.load = Level0Plan::Load::kSorted;
  } else if (!is_large && level0.size() >= kFilesBeforeMergeMin) {
    chosen = worth_merging(level0, overlap.spanned_bytes, limits.files);
  }
  for (const rocksdb::SstFileMetaData& file : chosen) plan.files.push_back(file.relative_filename);
  return plan;
}

}  // namespace multiraft::kv
