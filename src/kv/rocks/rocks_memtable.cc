#include "kv/rocks/rocks_memtable.h"

#include <absl/hash/hash.h>
#include <rocksdb/memtablerep.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <new>
#include <span>
#include <string_view>

#include "base/assert.h"
#include "kv/rocks/memtable_row.h"
#include "kv/rocks/sorted_keys.h"

namespace multiraft::kv {
namespace {

constexpr size_t kBufferBytesPerBucket = 128;
/// One batch may be many times larger than the buffer. Chains would then make it quadratic.
constexpr size_t kKeysPerBucketMax = 2;

/// `oldest` stands for a key. Returns its newest version up to the sequence number, or null.
const MemtableRow* version_up_to(const MemtableRow& oldest, uint64_t sequence) {
  // This is how iterators leave a key, however many versions it has.
  if (oldest.sequence() > sequence) return nullptr;
  const MemtableRow* row = oldest.older.load(std::memory_order_acquire);
  while (row->sequence() > sequence) row = row->older.load(std::memory_order_acquire);
  return row;
}

/// Keys ascend, and the newest version of each is first. It may miss rows that are added after it
/// was positioned; those are newer than the reader's snapshot.
class MemtableIterator : public rocksdb::MemTableRep::Iterator {
 public:
  explicit MemtableIterator(SortedKeys& keys) : keys_(keys) {}

  bool Valid() const override { return row_ != nullptr; }
  const char* key() const override { return row_->entry(); }
  void Next() override {
    if (row_ == oldest()) return next_key();
    row_ = row_->older.load(std::memory_order_acquire);
  }
  void Prev() override {
    row_ = row_->newer.load(std::memory_order_acquire);
    if (row_ == nullptr) previous_key();
  }
  void Seek(const rocksdb::Slice& key, const char* entry) override {
    const VersionedKey target = target_of(key, entry);
    go_from(target.key, Bound::kIncluded);
    if (!Valid() || oldest()->key() != target.key) return;
    row_ = version_up_to(*oldest(), target.sequence);
    if (row_ == nullptr) next_key();
  }
  void SeekForPrev(const rocksdb::Slice& key, const char* entry) override {
    const VersionedKey target = target_of(key, entry);
    go_up_to(target.key, Bound::kIncluded);
    if (!Valid() || oldest()->key() != target.key || row_->sequence() >= target.sequence) return;
    row_ = version_up_to(*oldest(), target.sequence - 1);
    Prev();
  }
  void SeekToFirst() override { go_from({}, Bound::kIncluded); }
  void SeekToLast() override { go_up_to(std::nullopt, Bound::kIncluded); }

 private:
  using Bound = SortedKeys::Bound;
  static constexpr size_t kWindowKeys = 32;

  static VersionedKey target_of(const rocksdb::Slice& key, const char* entry) {
    return entry != nullptr ? VersionedKey::of_entry(entry) : VersionedKey::of(key.ToStringView());
  }
  const MemtableRow* oldest() const { return window_[at_]; }
  void go_from(std::string_view key, Bound bound) {
    size_ = keys_.from(key, bound, window_);
    at_ = 0;
    row_ = size_ == 0 ? nullptr : oldest()->older.load(std::memory_order_acquire);
  }
  void go_up_to(std::optional<std::string_view> key, Bound bound) {
    size_ = keys_.up_to(key, bound, window_);
    at_ = size_ - 1;
    row_ = size_ == 0 ? nullptr : oldest();
  }
  void next_key() {
    if (at_ + 1 == size_) return go_from(oldest()->key(), Bound::kExcluded);
    ++at_;
    if (at_ + 2 < size_) __builtin_prefetch(window_[at_ + 2]);
    row_ = oldest()->older.load(std::memory_order_acquire);
  }
  void previous_key() {
    if (at_ == 0) return go_up_to(oldest()->key(), Bound::kExcluded);
    row_ = window_[--at_];
  }

  SortedKeys& keys_;
  std::array<const MemtableRow*, kWindowKeys> window_{};  ///< Keys that follow each other.
  size_t size_ = 0;
  size_t at_ = 0;
  const MemtableRow* row_ = nullptr;  ///< A version of window_[at_].
};

/// RocksDB destroys an iterator in one of its arenas without freeing it, but its public headers
/// have no way to allocate there. So this one leaves its memory for the next one that the thread
/// destroys to free.
class ArenaIterator final : public MemtableIterator {
 public:
  using MemtableIterator::MemtableIterator;
  ~ArenaIterator() override {
    // A plain pointer stays valid for a destructor that reads keys while its thread exits.
    static thread_local void* last = nullptr;
    struct FreeLast {
      ~FreeLast() { ::operator delete(std::exchange(last, nullptr)); }
    };
    [[maybe_unused]] static thread_local const FreeLast at_end_of_thread;
    ::operator delete(std::exchange(last, this));
  }
  ArenaIterator(const ArenaIterator&) = delete;
  ArenaIterator& operator=(const ArenaIterator&) = delete;
};

/// A worker creates the next memtable, and must not spend milliseconds on clearing its table.
/// calloc() can leave that to the first use of each page.
std::span<std::atomic<MemtableRow*>> empty_buckets(size_t count) {
  void* memory = std::calloc(count, sizeof(std::atomic<MemtableRow*>));
  MR_ASSERT(memory != nullptr);
  return {static_cast<std::atomic<MemtableRow*>*>(memory), count};
}

class HashedMemtable final : public rocksdb::MemTableRep {
 public:
  HashedMemtable(rocksdb::Allocator* allocator, size_t buckets)
      : MemTableRep(allocator), buckets_(empty_buckets(buckets)) {}
  ~HashedMemtable() override { std::free(buckets_.data()); }
  HashedMemtable(const HashedMemtable&) = delete;
  HashedMemtable& operator=(const HashedMemtable&) = delete;

  rocksdb::KeyHandle Allocate(size_t bytes, char** entry) override {
    const size_t needed = sizeof(MemtableRow) + bytes;
    size_t room = needed + alignof(MemtableRow) - 1;
    void* memory = MemTableRep::Allocate(room, entry);
    auto* row = new (std::align(alignof(MemtableRow), needed, memory, room)) MemtableRow();
    *entry = reinterpret_cast<char*>(row + 1);
    return row;
  }

  void Insert(rocksdb::KeyHandle handle) override {
    auto* row = static_cast<MemtableRow*>(handle);
    const std::string_view key = row->key();
    std::atomic<MemtableRow*>& bucket = buckets_[bucket_of(key)];
    MemtableRow* oldest = find(bucket, key);
    if (oldest == nullptr) {
      keys_.add(*row);
      if (is_crowded_.load(std::memory_order_relaxed)) return;
      row->next_in_bucket = bucket.load(std::memory_order_relaxed);
      bucket.store(row, std::memory_order_release);
      if (++hashed_keys_ == kKeysPerBucketMax * buckets_.size()) is_crowded_ = true;
      return;
    }
    MemtableRow* newest = oldest->older.load(std::memory_order_relaxed);
    MR_ASSERT(row->sequence() > newest->sequence());
    row->older.store(newest, std::memory_order_relaxed);
    newest->newer.store(row, std::memory_order_release);
    oldest->older.store(row, std::memory_order_release);
  }

  void Get(const rocksdb::LookupKey& lookup, void* context,
           bool (*wants_more)(void*, const char*)) override {
    // The public headers only declare this class. It begins with a pointer to the key as an entry.
    const char* entry = nullptr;
    std::memcpy(&entry, static_cast<const void*>(&lookup), sizeof entry);
    const VersionedKey target = VersionedKey::of_entry(entry);
    const MemtableRow* oldest = find(buckets_[bucket_of(target.key)], target.key);
    if (oldest == nullptr) return;
    const MemtableRow* row = version_up_to(*oldest, target.sequence);
    while (row != nullptr && wants_more(context, row->entry()) && row != oldest) {
      row = row->older.load(std::memory_order_acquire);
    }
  }

  bool Contains(const char* entry) const override {
    const VersionedKey target = VersionedKey::of_entry(entry);
    const MemtableRow* oldest = find(buckets_[bucket_of(target.key)], target.key);
    const MemtableRow* row = oldest != nullptr ? version_up_to(*oldest, target.sequence) : nullptr;
    return row != nullptr && row->sequence() == target.sequence;
  }

  size_t ApproximateMemoryUsage() override { return keys_.memory_bytes(); }

  Iterator* GetIterator(rocksdb::Arena* arena) override {
    return arena != nullptr ? new ArenaIterator(keys_) : new MemtableIterator(keys_);
  }

 private:
  size_t bucket_of(std::string_view key) const { return absl::HashOf(key) & (buckets_.size() - 1); }
  MemtableRow* find(const std::atomic<MemtableRow*>& bucket, std::string_view key) const {
    if (is_crowded_.load(std::memory_order_acquire)) {
      const MemtableRow* next = nullptr;
      keys_.from(key, SortedKeys::Bound::kIncluded, {&next, 1});
      return next != nullptr && next->key() == key ? const_cast<MemtableRow*>(next) : nullptr;
    }
    MemtableRow* row = bucket.load(std::memory_order_acquire);
    while (row != nullptr && row->key() != key) row = row->next_in_bucket;
    return row;
  }

  const std::span<std::atomic<MemtableRow*>> buckets_;  ///< A power of two.
  std::atomic<bool> is_crowded_ = false;                ///< From then on only `keys_` has all keys.
  mutable SortedKeys keys_;
  size_t hashed_keys_ = 0;
};

class MemtableFactory final : public rocksdb::MemTableRepFactory {
 public:
  explicit MemtableFactory(size_t buckets) : buckets_(buckets) {}

  const char* Name() const override { return "HashedMemtableFactory"; }
  using MemTableRepFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator&,
                                          rocksdb::Allocator* allocator,
                                          const rocksdb::SliceTransform*,
                                          rocksdb::Logger*) override {
    return new HashedMemtable(allocator, buckets_);
  }

 private:
  const size_t buckets_;
};

}  // namespace

void use_hashed_memtable(rocksdb::Options& options) {
  options.memtable_factory = std::make_shared<MemtableFactory>(
      std::bit_floor(std::max<size_t>(options.write_buffer_size / kBufferBytesPerBucket, 1)));
  // One writer at a time, so the versions of a key arrive in their order.
  options.allow_concurrent_memtable_write = false;
}

}  // namespace multiraft::kv
