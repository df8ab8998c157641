#include "etcd/mvcc/key_count.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace multiraft::mvcc {
namespace {

constexpr int64_t kBlockKeysMin = 32;
/// A count may scan as many keys as this many blocks had. Beyond that, it makes new blocks.
constexpr int64_t kScannedBlocksMax = 4;
constexpr size_t kBoundaryBytesMax = size_t{32} << 10;
/// Counts that were moved to another revision are remembered if that took this many steps.
constexpr int64_t kRememberedStepsMin = 16;

/// Stops counting when the result exceeds `keys_max`.
int64_t scan_keys(State& state, etcd_api::RequestedKeys span, int64_t revision, int64_t keys_max) {
  int64_t keys = 0;
  state.count_steps(state.for_each_key(
      span, revision, [&](std::string_view, const Head&) { return ++keys <= keys_max; }));
  return keys;
}

/// Drops every second boundary.
void double_block_size(BlockCounts::Boundaries& boundaries) {
  std::vector<std::string> kept;
  boundaries.bytes = 0;
  for (size_t i = 0; i < boundaries.keys.size(); i += 2) {
    boundaries.bytes += sizeof(std::string) + boundaries.keys[i].size();
    kept.push_back(std::move(boundaries.keys[i]));
  }
  boundaries.keys = std::move(kept);
  boundaries.block_keys *= 2;
}

int64_t scan_into_blocks(State& state, etcd_api::RequestedKeys span, int64_t revision,
                         CountMemo& memo) {
  BlockCounts::Boundaries boundaries{.block_keys = kBlockKeysMin};
  int64_t keys = 0;
  state.count_steps(state.for_each_key(span, revision, [&](std::string_view key, const Head&) {
    if (keys++ < std::ssize(boundaries.keys) * boundaries.block_keys) return true;
    boundaries.keys.emplace_back(key);
    boundaries.bytes += sizeof(std::string) + key.size();
    while (boundaries.bytes > kBoundaryBytesMax) double_block_size(boundaries);
    return true;
  }));
  if (!state.ok() || std::ssize(boundaries.keys) <= kScannedBlocksMax) return keys;
  std::vector<int64_t> ranks(boundaries.keys.size());
  for (size_t i = 1; i < ranks.size(); ++i) ranks[i] = ranks[i - 1] + boundaries.block_keys;
  memo.add_blocks({std::make_shared<const BlockCounts::Boundaries>(std::move(boundaries)), revision,
                   std::move(ranks)});
  return keys;
}

/// The whole blocks within a span, given by the indexes of their outer boundaries.
struct Overlap {
  std::shared_ptr<const BlockCounts> blocks{};
  size_t first = 0;
  size_t last = 0;

  int64_t keys_in(const BlockCounts& counts) const {
    return counts.ranks[last] - counts.ranks[first];
  }
};

/// Chooses the blocks that save the most steps, if any do.
Overlap best_overlap(const Meta& meta, etcd_api::RequestedKeys span, int64_t revision,
                     const CountMemo& memo) {
  Overlap best;
  int64_t best_saving = 0;
  for (const std::shared_ptr<const BlockCounts>& blocks : memo.blocks()) {
    // This state must have all changes between the two revisions.
    if (blocks->revision < meta.compacted || blocks->revision > meta.revision) continue;
    const std::vector<std::string>& keys = blocks->boundaries->keys;
    const auto first = std::lower_bound(keys.begin(), keys.end(), span.key);
    const auto end =
        span.is_open() ? keys.end() : std::upper_bound(first, keys.end(), span.range_end);
    if (first == end) continue;
    const Overlap overlap{blocks, static_cast<size_t>(first - keys.begin()),
                          static_cast<size_t>(end - keys.begin()) - 1};
    const int64_t saving = overlap.keys_in(*blocks) / 2 - std::abs(revision - blocks->revision);
    if (saving <= best_saving) continue;
    best = overlap;
    best_saving = saving;
  }
  return best;
}

/// The keys of the overlap at `revision`, from the creations and deletions in between. Returns
/// nullopt if scanning the keys is cheaper than reading those changes.
std::optional<int64_t> count_overlap(State& state, const Overlap& overlap, int64_t revision,
                                     CountMemo& memo) {
  const BlockCounts& known = *overlap.blocks;
  const int64_t known_keys = overlap.keys_in(known);
  if (known.revision == revision) return known_keys;
  const std::vector<std::string>& keys = known.boundaries->keys;
  const int64_t direction = revision > known.revision ? 1 : -1;
  std::vector<int64_t> gains(keys.size() + 1);
  int64_t steps = 0;
  const auto take = [&](const Version& change) {
    if (change.head.version <= 1) {
      const auto after = std::upper_bound(keys.begin(), keys.end(), change.key) - keys.begin();
      gains[static_cast<size_t>(after)] += change.head.exists() ? direction : -direction;
    }
    steps += scan_steps_of(change);
    return steps <= known_keys;
  };
  state.for_each_change({std::min(revision, known.revision) + 1, 0},
                        std::max(revision, known.revision), take);
  state.count_steps(static_cast<uint64_t>(steps));
  if (!state.ok() || steps > known_keys) return std::nullopt;
  std::partial_sum(gains.begin(), gains.end(), gains.begin());
  BlockCounts moved{known.boundaries, revision, known.ranks};
  for (size_t i = 0; i < keys.size(); ++i) moved.ranks[i] += gains[i];
  const int64_t count = overlap.keys_in(moved);
  if (steps >= kRememberedStepsMin) memo.add_blocks(std::move(moved));
  return count;
}

std::optional<int64_t> count_by_blocks(State& state, etcd_api::RequestedKeys span, int64_t revision,
                                       CountMemo& memo) {
  const Overlap overlap = best_overlap(state.meta, span, revision, memo);
  if (!overlap.blocks) return std::nullopt;
  const BlockCounts::Boundaries& boundaries = *overlap.blocks->boundaries;
  const std::string& first = boundaries.keys[overlap.first];
  const int64_t outside_max = kScannedBlocksMax * boundaries.block_keys;
  int64_t outside =
      scan_keys(state, {boundaries.keys[overlap.last], span.range_end}, revision, outside_max);
  // The condition also keeps the smallest key, a zero byte, from being taken for an open end.
  if (span.key < first) outside += scan_keys(state, {span.key, first}, revision, outside_max);
  if (outside > outside_max) return std::nullopt;
  const std::optional<int64_t> inside = count_overlap(state, overlap, revision, memo);
  return inside ? std::optional(*inside + outside) : std::nullopt;
}

}  // namespace

int64_t count_keys(State& state, etcd_api::RequestedKeys span, int64_t revision, CountMemo* memo) {
  if (memo == nullptr || span.is_single()) return scan_keys(state, span, revision, INT64_MAX);
  // The keys at a completed revision never change, so a remembered count cannot become stale.
  if (const std::optional<int64_t> known = memo->find(span, revision)) return *known;
  std::optional<int64_t> count = count_by_blocks(state, span, revision, *memo);
  if (!count) count = scan_into_blocks(state, span, revision, *memo);
  if (state.ok()) memo->add(span, revision, *count);
  return *count;
}

}  // namespace multiraft::mvcc
