#pragma once
// Corrects RocksDB's estimate of the free space for compactions; only rocks_*.cc include this.

#include <absl/cleanup/cleanup.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <limits>
#include <memory>
#include <string>
#include <utility>

namespace multiraft::kv {

/// After a compaction has met a full disk, RocksDB starts another one only if twice the size of its
/// input is free, since it expects the output to be as large as the input. A small disk never has
/// that, even if most keys were deleted and only a compaction could free their space. When the
/// engine knows that the output is small, this class reports enough free space.
class CompactionRoom final : public rocksdb::FileSystemWrapper {
 public:
  explicit CompactionRoom(std::shared_ptr<rocksdb::FileSystem> files)
      : FileSystemWrapper(std::move(files)) {}

  const char* Name() const override { return "CompactionRoom"; }

  /// While the result exists every compaction may begin. One at a time.
  [[nodiscard]] auto vouch() {
    vouched_ = true;
    return absl::MakeCleanup([this] { vouched_ = false; });
  }

  rocksdb::IOStatus GetFreeSpace(const std::string& path, const rocksdb::IOOptions& options,
                                 uint64_t* free_bytes, rocksdb::IODebugContext* context) override {
    if (!vouched_ || !path.ends_with(".sst")) {
      return FileSystemWrapper::GetFreeSpace(path, options, free_bytes, context);
    }
    *free_bytes = std::numeric_limits<uint64_t>::max();
    return rocksdb::IOStatus::OK();
  }

 private:
  std::atomic<bool> vouched_{false};
};

}  // namespace multiraft::kv
