#include "kv/rocks/passing_errors.h"

#include <rocksdb/file_system.h>

#include <array>
#include <cerrno>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/coverage.h"
#include "kv/rocks/observed_file.h"

namespace multiraft::kv {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

/// RocksDB's errors contain no errno, but end with its text.
bool caused_by(const IOStatus& status, int error) {
  const char* text = status.getState();
  return text != nullptr &&
         std::string_view(text).ends_with(": " + std::generic_category().message(error));
}

IOStatus translate(IOStatus status) {
  if (status.ok() || !status.IsIOError() || status.IsNoSpace()) return status;
  if (caused_by(status, EDQUOT)) {
    MR_COVERAGE("kv: quota used up");
    status = IOStatus::NoSpace(status.getState());
    status.SetRetryable(true);
    return status;
  }
  for (const int error : {EMFILE, ENFILE, ENOMEM}) {
    if (caused_by(status, error)) status.SetRetryable(true);
  }
  return status;
}

class WritableFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using Base = rocksdb::FSWritableFileOwnerWrapper;
  using Base::Base;

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    return translate(Base::Append(data, options, debug));
  }
  IOStatus Append(const Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo& checksum, IODebugContext* debug) override {
    return translate(Base::Append(data, options, checksum, debug));
  }
  IOStatus Flush(const IOOptions& options, IODebugContext* debug) override {
    return translate(Base::Flush(options, debug));
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return translate(Base::Sync(options, debug));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return translate(Base::Fsync(options, debug));
  }
  IOStatus RangeSync(uint64_t offset, uint64_t bytes, const IOOptions& options,
                     IODebugContext* debug) override {
    return translate(Base::RangeSync(offset, bytes, options, debug));
  }
  IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
    return translate(Base::Close(options, debug));
  }
};

class FileSystem final : public rocksdb::FileSystemWrapper {
 public:
  using Base = rocksdb::FileSystemWrapper;
  using Base::Base;

  const char* Name() const override { return "PassingErrors"; }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IODebugContext* debug) override {
    const IOStatus status = translate(Base::NewWritableFile(path, options, file, debug));
    if (status.ok()) *file = std::make_unique<WritableFile>(std::move(*file));
    return status;
  }
  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* debug) override {
    const IOStatus status = translate(Base::NewRandomAccessFile(path, options, file, debug));
    if (status.ok()) *file = std::make_unique<ObservedFile>(std::move(*file));
    return status;
  }
  IOStatus NewSequentialFile(const std::string& path, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* file,
                             IODebugContext* debug) override {
    return translate(Base::NewSequentialFile(path, options, file, debug));
  }
  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* directory,
                        IODebugContext* debug) override {
    return translate(Base::NewDirectory(path, options, directory, debug));
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* debug) override {
    return translate(Base::RenameFile(from, to, options, debug));
  }
  IOStatus LinkFile(const std::string& from, const std::string& to, const IOOptions& options,
                    IODebugContext* debug) override {
    return translate(Base::LinkFile(from, to, options, debug));
  }
};

class Env final : public rocksdb::EnvWrapper {
 public:
  explicit Env(rocksdb::Env& base) : EnvWrapper(&base) {
    file_system_ = std::make_shared<FileSystem>(base.GetFileSystem());
    system_clock_ = base.GetSystemClock();
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> with_passing_errors(rocksdb::Env& base) {
  return std::make_unique<Env>(base);
}

bool passes(const rocksdb::Status& status) {
  return rocksdb::status_to_io_status(rocksdb::Status(status)).GetRetryable();
}

Status from_rocks(const rocksdb::Status& status, std::string_view what) {
  if (status.ok()) return Status::ok();
  StatusCode code = StatusCode::kInternal;
  if (status.IsNoSpace()) {
    code = StatusCode::kNoSpace;
  } else if (status.IsCorruption()) {
    code = StatusCode::kCorruption;
  } else if (status.IsIncomplete() || status.IsBusy() || status.IsTryAgain()) {
    code = StatusCode::kOverloaded;
  } else if (status.IsIOError()) {
    code = passes(status) ? StatusCode::kOverloaded : StatusCode::kIoError;
  } else if (status.IsShutdownInProgress() || status.IsAborted()) {
    code = StatusCode::kCancelled;
  }
  return {code, std::string(what) + ": " + status.ToString()};
}

}  // namespace multiraft::kv
