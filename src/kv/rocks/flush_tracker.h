#pragma once
// Tracks which writes have reached the disk, for a database that is used without its own log.
//
// RocksDB collects writes in a memtable, seals it when it is full, and flushes sealed memtables in
// order. Each memtable is one epoch. A write belongs to the epoch that is open when the write
// returns, or to an earlier one; so it is durable when that epoch is. A group remembers one pair
// (epoch, applied index) for each epoch, and there are only a few memtables at a time.
//
//   write x -> epoch 3 open -> remember (3, x) ... memtable 3 sealed, flushed -> durable up to x

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>

#include "base/mutex.h"

namespace multiraft::kv {

/// Thread-safe. The database's threads report events, and workers ask.
class FlushTracker {
 public:
  /// Call it after a write has returned: the latest epoch to which the write can belong.
  uint64_t open_epoch() const { return open_epoch_.load(std::memory_order_acquire); }
  /// All writes of this epoch and earlier ones are durable.
  uint64_t durable_epoch() const { return durable_epoch_.load(std::memory_order_acquire); }

  /// The memtable before this sequence number is sealed. Must be called before the first write to
  /// the next one.
  void sealed(uint64_t first_sequence) {
    const MutexLock lock(mutex_);
    unflushed_.push_back({open_epoch(), first_sequence});
    open_epoch_.store(open_epoch() + 1, std::memory_order_release);
    advance();
  }
  /// The memtable that ends with this sequence number is durable, and so are all earlier ones.
  void flushed(uint64_t last_sequence) {
    const MutexLock lock(mutex_);
    if (last_sequence > flushed_sequence_) flushed_sequence_ = last_sequence;
    advance();
  }

  /// Number of sealed memtables that wait for their flush.
  size_t sealed_count() const {
    const MutexLock lock(mutex_);
    return unflushed_.size();
  }
  /// Waits until the sealed epochs up to `through` are durable. Use the epoch before the flush that
  /// was started: memtables that are sealed later are not part of it, and may never get there on a
  /// full disk.
  void wait_for(uint64_t through) {
    const MutexLock lock(mutex_);
    const uint64_t epoch = std::min(through, open_epoch() - 1);
    while (durable_epoch() < epoch) advanced_.wait(mutex_);
  }

 private:
  struct Memtable {
    uint64_t epoch;
    uint64_t first_sequence;
  };
  void advance() MR_REQUIRES(mutex_) {
    while (!unflushed_.empty() && unflushed_.front().first_sequence <= flushed_sequence_) {
      durable_epoch_.store(unflushed_.front().epoch, std::memory_order_release);
      unflushed_.pop_front();
    }
    advanced_.notify_all();
  }

  mutable Mutex mutex_;
  multiraft::Condition advanced_;
  std::atomic<uint64_t> open_epoch_{1};
  std::atomic<uint64_t> durable_epoch_{0};
  std::deque<Memtable> unflushed_ MR_GUARDED_BY(mutex_);
  uint64_t flushed_sequence_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::kv
