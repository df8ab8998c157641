#include "service/watch/change_history.h"

#include <algorithm>
#include <cstring>
#include <iterator>

#include "admission/divided_limit.h"
#include "base/assert.h"
#include "base/coverage.h"
#include "base/small_limits.h"

namespace multiraft::service {
namespace {

/// Stored before the key and the value of each change.
struct Head {
  uint64_t revision = 0;
  uint32_t value_bytes = 0;
  uint16_t key_bytes = 0;
  uint8_t removed = 0;
  // -- These fields of the change follow the value if they are set.
  uint8_t has_written : 1 = 0;
  uint8_t has_expiry : 1 = 0;
};
static_assert(sizeof(Head) == 16);
static_assert(limits::kKeyBytesMax <= UINT16_MAX && limits::kValueBytesMax <= UINT32_MAX);

/// Blocks grow with the history, so that a group with few writes uses little memory.
constexpr size_t kBlockBytesMin = 512;
constexpr size_t kBlockBytesMax = 64 * limits::kKiB;
constexpr size_t kBlocksPerHistory = 8;
/// See HistoryLimits::bytes_per_node.
constexpr size_t kSparedDivisor = 4;

}  // namespace

void HistoryBudget::keep_dropped_keys(bool keeps) {
  const size_t bytes =
      limit_of("bytes of dropped keys", limits_.bytes_per_node / 4, kBlockBytesMin);
  dropped_.keep_up_to(keeps ? bytes : 0);
}

void HistoryBudget::enqueue(Sealed block) {
  const MutexLock lock(mutex_);
  oldest_first_.push_back(std::move(block));
  if (oldest_first_.size() <= sweep_at_) return;
  // Histories also drop blocks by their own limits.
  std::erase_if(oldest_first_, [](const Sealed& queued) {
    const auto owner = queued.history.lock();
    return !owner || (!queued.is_last && !owner->read(queued.end - 1));
  });
  sweep_at_ = 2 * oldest_first_.size();
}

std::optional<HistoryBudget::Sealed> HistoryBudget::take_next_to_drop(size_t bytes_max) {
  const MutexLock lock(mutex_);
  while (!oldest_first_.empty() && spared_bytes_ <= bytes_max / kSparedDivisor) {
    Sealed oldest = std::move(oldest_first_.front());
    oldest_first_.pop_front();
    const auto owner = oldest.history.lock();
    if (!owner) continue;
    const std::optional<size_t> bytes = owner->block_bytes_if_within(
        oldest.end, bytes_max / admission::DividedLimit::kModestDivisor);
    if (!bytes) return oldest;
    spared_bytes_ += oldest.bytes = *bytes;
    spared_.push_back(std::move(oldest));
  }
  if (spared_.empty()) return std::nullopt;
  Sealed oldest = std::move(spared_.front());
  spared_.pop_front();
  spared_bytes_ -= oldest.bytes;
  return oldest;
}

void HistoryBudget::shrink(const ChangeHistory& writer) {
  const size_t bytes_max = limit_of("history bytes", limits_.bytes_per_node, 2 * kBlockBytesMin);
  std::optional<Sealed> own;
  // A test may shrink the limit below that for the keys.
  const auto keys_bytes = [&] { return std::min(dropped_.bytes(), bytes_max / 4); };
  while (used_.load(std::memory_order_relaxed) + keys_bytes() > bytes_max) {
    const std::optional<Sealed> oldest = take_next_to_drop(bytes_max);
    if (!oldest) break;
    const auto owner = oldest->history.lock();
    if (!owner) continue;
    if (!oldest->is_last) {
      owner->drop_through(oldest->end);
    } else if (owner.get() == &writer) {
      own = Sealed{owner, owner->end().offset, true};
    } else if (const auto end = owner->drop_if_idle(oldest->end)) {
      enqueue({owner, *end, true});
    }
  }
  if (own) enqueue(std::move(*own));
}

ChangeHistory::ChangeHistory(std::shared_ptr<HistoryBudget> budget, kv::Revision applied)
    : budget_(std::move(budget)),
      through_(applied),
      next_block_bytes_(kBlockBytesMin),
      known_from_(applied),
      end_{0, applied} {}

ChangeHistory::Block::Block(HistoryBudget& the_budget, size_t the_capacity, Offset the_begin)
    : budget(the_budget),
      capacity(the_capacity),
      data(std::make_unique_for_overwrite<char[]>(the_capacity)),
      begin(the_begin) {
  budget.take(capacity);
}

void ChangeHistory::add(const kv::Change& change) {
  const size_t written_bytes = change.written ? sizeof change.written.value : 0;
  const size_t expiry_bytes = change.expires_at ? sizeof change.expires_at.value : 0;
  const size_t bytes =
      sizeof(Head) + change.key.size() + change.value.size() + written_bytes + expiry_bytes;
  if (tail_ == nullptr) tail_ = last_.lock();
  if (tail_ == nullptr || tail_->capacity - tail_->written.bytes < bytes) {
    tail_ = std::make_shared<Block>(*budget_, std::max(bytes, next_block_bytes_), next_offset_);
  }
  Block& tail = *tail_;
  if (unpublished_.empty() || unpublished_.back() != tail_) unpublished_.push_back(tail_);
  char* to = tail.data.get() + tail.written.bytes;
  const Head head{change.revision.value,
                  static_cast<uint32_t>(change.value.size()),
                  static_cast<uint16_t>(change.key.size()),
                  change.removed,
                  written_bytes > 0,
                  expiry_bytes > 0};
  std::memcpy(to, &head, sizeof head);
  std::memcpy(to + sizeof head, change.key.data(), change.key.size());
  if (!change.value.empty()) {
    std::memcpy(to + sizeof head + change.key.size(), change.value.data(), change.value.size());
  }
  char* const expiry = to + bytes - expiry_bytes;
  if (change.written) std::memcpy(expiry - written_bytes, &change.written.value, written_bytes);
  if (change.expires_at) std::memcpy(expiry, &change.expires_at.value, expiry_bytes);
  next_offset_ += bytes;
  tail.written.bytes += bytes;
  tail.written.changes += 1;
  tail.written.last = change.revision;
}

void ChangeHistory::publish(kv::Revision applied) {
  through_ = applied;
  std::vector<Offset> sealed;
  bool queues_last = false;
  {
    const MutexLock lock(mutex_);
    for (const std::shared_ptr<Block>& block : unpublished_) {
      // It is new, or the budget has dropped it while a reader or the writer still held it.
      if (blocks_.empty() || blocks_.back() != block) {
        block->published = {};
        if (!blocks_.empty()) sealed.push_back(block->begin);
        blocks_.push_back(block);
      }
      bytes_ += block->written.bytes - block->published.bytes;
      changes_ += block->written.changes - block->published.changes;
      block->published = block->written;
      end_.offset = block->begin + block->published.bytes;
    }
    end_.applied = applied;
    const HistoryLimits& limits = budget_->limits();
    while (blocks_.size() > 1 &&
           (changes_ - blocks_.front()->published.changes >=
                limit_of("changes in a history", limits.changes_per_group) ||
            bytes_ - blocks_.front()->published.bytes >= limits.bytes_per_group)) {
      drop_front();
    }
    next_block_bytes_ = std::clamp(bytes_ / kBlocksPerHistory, kBlockBytesMin, kBlockBytesMax);
    queues_last = !blocks_.empty() && !std::exchange(last_is_queued_, true);
  }
  unpublished_.clear();
  if (tail_ != nullptr) last_ = std::exchange(tail_, nullptr);
  for (const Offset end : sealed) budget_->enqueue({weak_from_this(), end});
  if (queues_last) budget_->enqueue({weak_from_this(), next_offset_, true});
  if (queues_last || !sealed.empty()) budget_->shrink(*this);
}

void ChangeHistory::restart(kv::Revision applied) {
  through_ = applied;
  const MutexLock lock(mutex_);
  while (!blocks_.empty()) drop_front();
  // Readers at an old position now learn that their changes were dropped.
  end_ = {++next_offset_, applied};
  known_from_ = applied;
  dropped_.reset();
  tail_ = nullptr;
  last_.reset();
  unpublished_.clear();
}

std::optional<size_t> ChangeHistory::block_bytes_if_within(Offset end, size_t bytes_max) const {
  const MutexLock lock(mutex_);
  const auto after = std::ranges::lower_bound(blocks_, end, {}, &Block::begin);
  if (bytes_ > bytes_max || after == blocks_.begin()) return std::nullopt;
  return (*std::prev(after))->capacity;
}

void ChangeHistory::drop_front() {
  const Block& front = *blocks_.front();
  bytes_ -= front.published.bytes;
  changes_ -= front.published.changes;
  budget_->dropped_.append(dropped_, {front.data.get(), front.published.bytes}, known_from_);
  known_from_ = std::max(known_from_, front.published.last);
  blocks_.pop_front();
}

void ChangeHistory::drop_through(Offset end) {
  MR_COVERAGE("service: changes forgotten for those of other groups");
  const MutexLock lock(mutex_);
  while (blocks_.size() > 1 && blocks_.front()->begin < end) drop_front();
}

std::optional<ChangeHistory::Offset> ChangeHistory::drop_if_idle(Offset end) {
  const MutexLock lock(mutex_);
  if (end != end_.offset) return end_.offset;
  while (!blocks_.empty()) drop_front();
  last_is_queued_ = false;
  return std::nullopt;
}

std::optional<ChangeHistory::Offset> ChangeHistory::find(kv::Revision after) const {
  const MutexLock lock(mutex_);
  if (after < known_from_) return std::nullopt;
  const auto block = std::partition_point(
      blocks_.begin(), blocks_.end(),
      [after](const std::shared_ptr<Block>& b) { return b->published.last <= after; });
  return block == blocks_.end() ? end_.offset : (*block)->begin;
}

ChangeHistory::End ChangeHistory::end() const {
  const MutexLock lock(mutex_);
  return end_;
}

std::optional<ChangeHistory::Slice> ChangeHistory::read(Offset from) const {
  const MutexLock lock(mutex_);
  if (from == end_.offset) return Slice();
  const auto after =
      std::partition_point(blocks_.begin(), blocks_.end(),
                           [from](const std::shared_ptr<Block>& b) { return b->begin <= from; });
  if (after == blocks_.begin()) return std::nullopt;
  const std::shared_ptr<Block>& block = *(after - 1);
  const size_t skipped = static_cast<size_t>(from - block->begin);
  MR_ASSERT(skipped < block->published.bytes);
  return Slice{block, {block->data.get() + skipped, block->published.bytes - skipped}};
}

kv::Revision ChangeHistory::last_change() const {
  const MutexLock lock(mutex_);
  return blocks_.empty() ? known_from_ : std::max(known_from_, blocks_.back()->published.last);
}

bool ChangeHistory::visit_keys(kv::Revision after, kv::Revision through,
                               absl::FunctionRef<void(std::string_view key)> take) const {
  std::vector<Slice> slices;
  std::optional<DroppedKeys::Chain> dropped;
  {
    const MutexLock lock(mutex_);
    if (end_.applied < through) return false;
    if (after < known_from_) dropped = dropped_;
    for (const std::shared_ptr<Block>& block : blocks_) {
      if (block->published.last <= after) continue;
      slices.push_back({block, {block->data.get(), block->published.bytes}});
    }
  }
  if (dropped && !DroppedKeys::visit(*dropped, after, take)) return false;
  for (Slice& slice : slices) {
    for (kv::Change change; next(slice.bytes, change);) {
      if (change.revision > after && change.revision <= through) take(change.key);
    }
  }
  return true;
}

bool ChangeHistory::next(std::string_view& bytes, kv::Change& change) {
  if (bytes.empty()) return false;
  Head head;
  std::memcpy(&head, bytes.data(), sizeof head);
  change.revision = kv::Revision(head.revision);
  change.removed = head.removed != 0;
  change.key = bytes.substr(sizeof head, head.key_bytes);
  change.value = bytes.substr(sizeof head + head.key_bytes, head.value_bytes);
  bytes.remove_prefix(sizeof head + head.key_bytes + head.value_bytes);
  change.written = {};
  if (head.has_written != 0) {
    std::memcpy(&change.written.value, bytes.data(), sizeof change.written.value);
    bytes.remove_prefix(sizeof change.written.value);
  }
  change.expires_at = {};
  if (head.has_expiry != 0) {
    std::memcpy(&change.expires_at.value, bytes.data(), sizeof change.expires_at.value);
    bytes.remove_prefix(sizeof change.expires_at.value);
  }
  return true;
}

}  // namespace multiraft::service
