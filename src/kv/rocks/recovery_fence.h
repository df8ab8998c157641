#pragma once
// Keeps RocksDB's recovery from a full disk apart from closing the database.

#include <rocksdb/file_system.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/mutex.h"

namespace multiraft::kv {

/// A thread of the SstFileManager retries after a full disk. It still uses the database after it
/// has declared the recovery finished, and closing does not wait for that (facebook/rocksdb#9155).
/// That thread asks for the directory's free space before each attempt, so an attempt lasts at most
/// until its next question or its end. This must be the file system of the SstFileManager alone.
class RecoveryFence final : public rocksdb::FileSystemWrapper {
 public:
  explicit RecoveryFence(std::shared_ptr<rocksdb::FileSystem> files)
      : FileSystemWrapper(std::move(files)) {}

  const char* Name() const override { return "RecoveryFence"; }

  /// Waits for the current attempt and prevents further ones. While the disk is still full, this
  /// takes up to the five seconds between two attempts.
  void close() {
    const MutexLock lock(mutex_);
    is_closed_ = true;
    while (attempts_ > 0) attempt_ended_.wait(mutex_);
  }

  rocksdb::IOStatus GetFreeSpace(const std::string& path, const rocksdb::IOOptions& options,
                                 uint64_t* free_bytes, rocksdb::IODebugContext* context) override {
    // Compactions ask with the name of a table file, on other threads.
    if (!path.ends_with(".sst") && !begin_attempt()) {
      return rocksdb::IOStatus::IOError("the database is being closed");
    }
    return FileSystemWrapper::GetFreeSpace(path, options, free_bytes, context);
  }

 private:
  /// Belongs to the thread that recovers.
  struct Attempt {
    explicit Attempt(RecoveryFence& owner) : fence(owner) {}
    ~Attempt() {
      const MutexLock lock(fence.mutex_);
      --fence.attempts_;
      fence.attempt_ended_.notify_all();
    }
    Attempt(const Attempt&) = delete;
    Attempt& operator=(const Attempt&) = delete;
    RecoveryFence& fence;
  };

  bool begin_attempt() {
    thread_local std::optional<Attempt> attempt;
    attempt.reset();
    const MutexLock lock(mutex_);
    if (is_closed_) return false;
    ++attempts_;
    attempt.emplace(*this);
    return true;
  }

  Mutex mutex_;
  multiraft::Condition attempt_ended_;
  bool is_closed_ MR_GUARDED_BY(mutex_) = false;
  int attempts_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::kv
