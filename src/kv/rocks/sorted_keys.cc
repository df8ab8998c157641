#include "kv/rocks/sorted_keys.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

namespace multiraft::kv {
namespace {

/// Numbers that differ are in the order of their keys.
uint64_t head_of(std::string_view key, size_t shared_bytes) {
  uint64_t head = 0;
  if (key.size() > shared_bytes) {
    std::memcpy(&head, key.data() + shared_bytes, std::min(sizeof head, key.size() - shared_bytes));
  }
  return __builtin_bswap64(head);
}

size_t bytes_in_common(std::string_view a, std::string_view b) {
  return static_cast<size_t>(std::mismatch(a.begin(), a.end(), b.begin(), b.end()).first -
                             a.begin());
}

}  // namespace

SortedKeys::Boundary::Boundary(std::string_view whole) : key(whole) {
  key.copy(reinterpret_cast<char*>(heads.data()), sizeof heads);
  for (uint64_t& head : heads) head = __builtin_bswap64(head);
}

bool SortedKeys::Boundary::operator<(const Boundary& other) const {
  for (size_t i = 0; i < heads.size(); ++i) {
    if (heads[i] != other.heads[i]) return heads[i] < other.heads[i];
  }
  return key < other.key;
}

size_t SortedKeys::Leaf::rank(std::string_view key, bool counts_equal) const {
  const uint64_t head = head_of(key, shared_bytes);
  size_t low = 0;
  size_t high = size;
  while (low < high) {
    const size_t middle = (low + high) / 2;
    bool counts = heads[middle] < head;
    if (heads[middle] == head) {
      const int order = rows[middle]->key().compare(key);
      counts = order < 0 || (order == 0 && counts_equal);
    }
    if (counts) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

void SortedKeys::Leaf::share(size_t bytes) {
  if (std::exchange(shared_bytes, bytes) == bytes) return;
  for (size_t i = 0; i < size; ++i) heads[i] = head_of(rows[i]->key(), bytes);
}

void SortedKeys::Leaf::insert(const MemtableRow& row) {
  const std::string_view key = row.key();
  const size_t at = rank(key, /*counts_equal=*/false);
  const auto insert_into = [&](auto* items, auto item) {
    std::copy_backward(items + at, items + size, items + size + 1);
    items[at] = item;
  };
  insert_into(heads.data(), head_of(key, shared_bytes));
  insert_into(rows.data(), &row);
  ++size;
}

void SortedKeys::Leaf::prefetch() const {
  constexpr size_t kCacheLineBytes = 64;
  const auto* bytes = reinterpret_cast<const char*>(this);
  for (size_t at = 0; at < sizeof(Leaf); at += kCacheLineBytes) {
    __builtin_prefetch(bytes + at, /*rw=*/0, /*locality=*/2);
  }
}

SortedKeys::SortedKeys() { leaves_.emplace(Boundary(""), std::make_unique<Leaf>()); }

void SortedKeys::add(const MemtableRow& row) {
  const MutexLock lock(mutex_);
  waiting_[waiting_count_++] = &row;
  if (waiting_count_ == kWaitingRowsMax) insert_waiting();
}

SortedKeys::Leaves::iterator SortedKeys::leaf_of(const MemtableRow& row) {
  return std::prev(leaves_.upper_bound(Boundary(row.key())));
}

void SortedKeys::insert_waiting() {
  if (waiting_count_ == 0) return;
  const size_t count = std::exchange(waiting_count_, 0);
  std::array<Leaf*, kWaitingRowsMax> targets{};
  for (size_t i = 0; i < count; ++i) {
    targets[i] = leaf_of(*waiting_[i])->second.get();
    if (i == 0 || targets[i] != targets[i - 1]) targets[i]->prefetch();
  }
  for (size_t i = 0; i < count; ++i) {
    targets[i]->insert(*waiting_[i]);
    if (targets[i]->size < kLeafRows) continue;
    split(leaf_of(*waiting_[i]));
    for (size_t later = i + 1; later < count; ++later) {
      if (targets[later] == targets[i]) targets[later] = leaf_of(*waiting_[later])->second.get();
    }
  }
}

void SortedKeys::split(Leaves::iterator full) {
  constexpr size_t kHalf = kLeafRows / 2;
  Leaf& lower = *full->second;
  auto upper = std::make_unique<Leaf>();
  std::copy_n(&lower.heads[kHalf], kHalf, upper->heads.begin());
  std::copy_n(&lower.rows[kHalf], kHalf, upper->rows.begin());
  upper->size = lower.size = kHalf;
  upper->shared_bytes = lower.shared_bytes;
  // Every key between two others begins with what those have in common.
  const std::string_view border = upper->rows[0]->key();
  lower.share(bytes_in_common(full->first.key, border));
  if (++full != leaves_.end()) upper->share(bytes_in_common(border, full->first.key));
  memory_bytes_.fetch_add(sizeof(Leaf) + sizeof(Boundary), std::memory_order_relaxed);
  leaves_.emplace(Boundary(border), std::move(upper));
}

size_t SortedKeys::from(std::string_view key, Bound bound, Rows out) {
  const MutexLock lock(mutex_);
  insert_waiting();
  const auto next = leaves_.upper_bound(Boundary(key));
  const Leaf* leaf = std::prev(next)->second.get();
  size_t first = leaf->rank(key, /*counts_equal=*/bound == Bound::kExcluded);
  if (first == leaf->size && next != leaves_.end()) {
    leaf = next->second.get();
    first = 0;
  }
  const size_t count = std::min(out.size(), leaf->size - first);
  std::copy_n(leaf->rows.data() + first, count, out.begin());
  return count;
}

size_t SortedKeys::up_to(std::optional<std::string_view> key, Bound bound, Rows out) {
  const MutexLock lock(mutex_);
  insert_waiting();
  const auto found = std::prev(key ? leaves_.upper_bound(Boundary(*key)) : leaves_.end());
  const Leaf* leaf = found->second.get();
  size_t end = key ? leaf->rank(*key, /*counts_equal=*/bound == Bound::kIncluded) : leaf->size;
  if (end == 0 && found != leaves_.begin()) {
    leaf = std::prev(found)->second.get();
    end = leaf->size;
  }
  const size_t count = std::min(out.size(), end);
  std::copy_n(leaf->rows.data() + (end - count), count, out.begin());
  return count;
}

}  // namespace multiraft::kv
