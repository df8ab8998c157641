#include "storage/spool.h"

#include <algorithm>
#include <span>
#include <utility>

#include "env/unnamed_file.h"

namespace multiraft::storage {
namespace {

/// A node waits at least this long for a client to read.
constexpr int64_t kSlowWriteNs = 10 * env::kSecond;
constexpr uint64_t kSpaceCheckBytes = uint64_t{1} << 20;
constexpr size_t kDrainBytes = size_t{256} << 10;

}  // namespace

Status Spool::append(std::string_view bytes) {
  if (spooling_.is_storage_slow && obstacle_.is_ok()) {
    obstacle_ = collect(bytes);
    if (obstacle_.is_ok()) return Status::ok();
    MR_RETURN_IF_ERROR(drain());
  }
  const env::MonotonicTime began = env_.clock().now();
  MR_RETURN_IF_ERROR(file_.append(bytes));
  if (env_.clock().now() - began >= kSlowWriteNs) spooling_.is_storage_slow = true;
  return Status::ok();
}

Status Spool::collect(std::string_view bytes) {
  const std::string& directory = spooling_.temporary_directory;
  if (!temporary_) {
    auto created = env::create_unnamed_file(env_, directory);
    if (!created) return created.status();
    temporary_ = std::move(*created);
  }
  if (collected_bytes_ >= next_space_check_bytes_) {
    next_space_check_bytes_ = collected_bytes_ + kSpaceCheckBytes;
    // A node may keep its state on the same disk.
    const Result<env::SpaceInfo> space = env_.file_system().space(directory);
    if (space && space->free_bytes <= collected_bytes_) {
      return {StatusCode::kNoSpace, "it needs more than half of the free space in " + directory};
    }
  }
  MR_RETURN_IF_ERROR(temporary_->write_at(collected_bytes_, std::span(&bytes, 1)));
  collected_bytes_ += bytes.size();
  return Status::ok();
}

Status Spool::drain() {
  const std::unique_ptr<env::File> temporary = std::move(temporary_);
  const uint64_t size = std::exchange(collected_bytes_, 0);
  std::string buffer;
  for (uint64_t offset = 0; offset < size; offset += buffer.size()) {
    MR_RETURN_IF_ERROR(spooling_.check_running());
    buffer.resize(std::min<uint64_t>(kDrainBytes, size - offset));
    const Result<size_t> count = temporary->read_at(offset, buffer);
    if (!count) return count.status();
    if (*count != buffer.size()) {
      return {StatusCode::kIoError, "a temporary file is truncated; set TMPDIR to another disk"};
    }
    MR_RETURN_IF_ERROR(file_.append(buffer));
  }
  return Status::ok();
}

}  // namespace multiraft::storage
