#include "kv/memory/cow_map.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"

namespace multiraft::kv {

void CowMap::Iterator::advance() {
  MR_ASSERT(!at_end());
  if (++slot_ < leaf_->second->entries.size()) return;
  ++leaf_;
  slot_ = 0;
}

bool CowMap::Iterator::retreat() {
  if (slot_ == 0) {
    if (leaf_ == map_->index_.begin()) return false;
    --leaf_;
    slot_ = leaf_->second->entries.size();
  }
  --slot_;
  return true;
}

size_t CowMap::slot_of(const Leaf& leaf, std::string_view key) {
  const auto at = std::lower_bound(
      leaf.entries.begin(), leaf.entries.end(), key,
      [](const Entry& entry, std::string_view wanted) { return entry.key.view() < wanted; });
  return static_cast<size_t>(at - leaf.entries.begin());
}

/// The map must not be empty.
CowMap::Index::iterator CowMap::leaf_of(std::string_view key) {
  return std::prev(index_.upper_bound(key));
}

const CowMap::Entry* CowMap::find(std::string_view key) const {
  const Iterator at = lower_bound(key);
  return !at.at_end() && at->key.view() == key ? &*at : nullptr;
}

CowMap::Iterator CowMap::lower_bound(std::string_view key) const {
  Iterator at = end();
  if (index_.empty()) return at;
  at.leaf_ = std::prev(index_.upper_bound(key));
  at.slot_ = slot_of(*at.leaf_->second, key);
  if (at.slot_ == at.leaf_->second->entries.size()) {
    ++at.leaf_;
    at.slot_ = 0;
  }
  return at;
}

CowMap::Iterator CowMap::end() const {
  Iterator at;
  at.map_ = this;
  at.leaf_ = index_.end();
  return at;
}

CowMap::Leaf& CowMap::writable(Index::iterator leaf) {
  if (leaf->second->generation != generation_) {
    leaf->second = std::make_shared<Leaf>(*leaf->second);
    leaf->second->generation = generation_;
  }
  return *leaf->second;
}

std::shared_ptr<CowMap::Leaf> CowMap::new_leaf() const {
  auto leaf = std::make_shared<Leaf>();
  leaf->generation = generation_;
  leaf->entries.reserve(kLeafEntriesMax);
  return leaf;
}

void CowMap::add_leaf(Entry first) {
  SharedBytes key = index_.empty() ? SharedBytes() : first.key;
  const auto added = index_.emplace_hint(index_.end(), std::move(key), new_leaf());
  added->second->entries.push_back(std::move(first));
}

/// Moves the entries from this slot on to a new leaf, which is in no index yet.
std::shared_ptr<CowMap::Leaf> CowMap::cut(Index::iterator leaf, size_t slot) {
  auto& entries = writable(leaf).entries;
  const auto from = entries.begin() + static_cast<std::ptrdiff_t>(slot);
  std::shared_ptr<Leaf> tail = new_leaf();
  std::move(from, entries.end(), std::back_inserter(tail->entries));
  entries.erase(from, entries.end());
  return tail;
}

size_t CowMap::count(const Iterator& from, const Iterator& to) const {
  size_t entries = 0;
  for (auto leaf = from.leaf_; leaf != to.leaf_; ++leaf) entries += leaf->second->entries.size();
  return entries + to.slot_ - from.slot_;
}

void CowMap::put(SharedBytes new_key, SharedBytes value) {
  Entry entry{std::move(new_key), std::move(value)};
  const std::string_view key = entry.key.view();
  if (index_.empty()) {
    add_leaf(std::move(entry));
    ++size_;
    return;
  }
  auto at = leaf_of(key);
  size_t slot = slot_of(*at->second, key);
  if (slot < at->second->entries.size() && at->second->entries[slot].key.view() == key) {
    writable(at).entries[slot] = std::move(entry);
    return;
  }
  ++size_;
  if (at->second->entries.size() == kLeafEntriesMax) {
    // Do not split the last leaf if keys only grow: that would leave many half-filled leaves.
    if (slot == kLeafEntriesMax && std::next(at) == index_.end()) return add_leaf(std::move(entry));
    const std::shared_ptr<Leaf> right = cut(at, kLeafEntriesMax / 2);
    index_.emplace(right->entries.front().key, right);
    at = leaf_of(key);
    slot = slot_of(*at->second, key);
  }
  auto& entries = writable(at).entries;
  entries.insert(entries.begin() + static_cast<std::ptrdiff_t>(slot), std::move(entry));
}

bool CowMap::erase(std::string_view key) {
  if (index_.empty()) return false;
  const auto at = leaf_of(key);
  const size_t slot = slot_of(*at->second, key);
  if (slot == at->second->entries.size() || at->second->entries[slot].key.view() != key) {
    return false;
  }
  --size_;
  auto& entries = writable(at).entries;
  entries.erase(entries.begin() + static_cast<std::ptrdiff_t>(slot));
  if (!entries.empty()) return true;
  const auto next = index_.erase(at);
  if (next == index_.begin() && next != index_.end()) {
    // The first leaf also contains keys before its first entry, so it needs the empty key.
    auto leaf = std::move(next->second);
    index_.erase(next);
    index_.emplace(SharedBytes(), std::move(leaf));
  }
  return true;
}

CowMap CowMap::split_off(std::string_view key) {
  CowMap right;
  // Both maps use the generation to see whether a leaf is shared with a copy.
  right.generation_ = generation_;
  if (index_.empty()) return right;
  auto first = leaf_of(key);
  const size_t slot = slot_of(*first->second, key);
  if (slot > 0) {
    if (slot < first->second->entries.size()) {
      std::shared_ptr<Leaf> leaf = cut(first, slot);
      right.size_ += leaf->entries.size();
      right.index_.emplace(SharedBytes(), std::move(leaf));
    }
    ++first;
  }
  for (auto at = first; at != index_.end(); ++at) {
    right.size_ += at->second->entries.size();
    right.index_.emplace_hint(right.index_.end(), right.index_.empty() ? SharedBytes() : at->first,
                              at->second);
  }
  index_.erase(first, index_.end());
  size_ -= right.size_;
  return right;
}

uint64_t CowMap::approximate_bytes() const {
  constexpr size_t kLeavesAsked = 64;
  const size_t step = index_.size() / kLeavesAsked + 1;
  uint64_t bytes = 0;
  size_t entries = 0;
  size_t number = 0;
  for (const auto& [key, leaf] : index_) {
    if (number++ % step != 0) continue;
    entries += leaf->entries.size();
    for (const Entry& entry : leaf->entries) bytes += entry.key.size() + entry.value.size();
  }
  return entries == 0 ? 0 : bytes * size_ / entries;
}

const CowMap::Entry* CowMap::middle() const {
  if (size_ < 2) return nullptr;
  if (index_.size() == 1) return &index_.begin()->second->entries[size_ / 2];
  return &std::next(index_.begin(), static_cast<std::ptrdiff_t>(index_.size() / 2))
              ->second->entries.front();
}

void CowMap::append(const CowMap& frozen) {
  for (const auto& [first, leaf] : frozen.index_) {
    index_.emplace_hint(index_.end(), index_.empty() ? SharedBytes() : leaf->entries.front().key,
                        leaf);
    generation_ = std::max(generation_, leaf->generation + 1);  // So it counts as shared.
  }
  size_ += frozen.size_;
}

CowMap CowMap::freeze() {
  CowMap copy;
  copy.index_ = index_;
  copy.size_ = size_;
  ++generation_;
  return copy;
}

}  // namespace multiraft::kv
