#pragma once
// A table file that reports its reads to admission control as waits for the disk.

#include <rocksdb/file_system.h>

#include <atomic>
#include <optional>

#include "admission/disk_wait.h"
#include "base/limits.h"

namespace multiraft::kv {

class ObservedFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;

  rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    std::optional<admission::DiskWait> wait;
    if (bytes <= kOverlappingBytesMax) wait.emplace(count_opening_read());
    return target()->Read(offset, bytes, options, result, scratch, debug);
  }
  rocksdb::IOStatus MultiRead(rocksdb::FSReadRequest* requests, size_t count,
                              const rocksdb::IOOptions& options,
                              rocksdb::IODebugContext* debug) override {
    const admission::DiskWait wait;
    return target()->MultiRead(requests, count, options, debug);
  }

 private:
  /// A larger read lets no other read start, because many such buffers would use too much memory.
  static constexpr size_t kOverlappingBytesMax = 2 * limits::kMiB;
  /// The footer, the list of metadata blocks, the properties, the range deletions, and two levels
  /// each of the index and the filter.
  static constexpr int kOpeningReadsMax = 8;

  /// True for the first reads of the file. RocksDB makes them under a lock for which all other
  /// readers of the file wait, and does not report when it has finished.
  bool count_opening_read() const {
    return opening_reads_ < kOpeningReadsMax && opening_reads_++ < kOpeningReadsMax;
  }

  mutable std::atomic<int> opening_reads_ = 0;
};

}  // namespace multiraft::kv
