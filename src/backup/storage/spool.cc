#include "backup/storage/spool.h"

#include <array>
#include <span>
#include <utility>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "env/unnamed_file.h"

namespace multiraft::storage {
namespace {

/// A node waits at least this long for a client to read.
constexpr int64_t kSlowWriteNs = 10 * env::kSecond;
constexpr uint64_t kSpaceCheckBytes = uint64_t{1} << 20;
/// A frame of the temporary file is the size of its bytes, their checksum, and the bytes.
constexpr size_t kSpoolHeadBytes = sizeof(uint64_t) + sizeof(uint32_t);

Status damaged_spool() {
  return {StatusCode::kIoError, "a temporary file is damaged; set TMPDIR to another disk"};
}

Status read_exactly(env::File& file, uint64_t& offset, size_t size, std::string& bytes) {
  bytes.resize(size);
  const Result<size_t> count = file.read_at(offset, bytes);
  if (!count) return count.status();
  offset += size;
  return *count == size ? Status::ok() : damaged_spool();
}

}  // namespace

Spool::Spool(env::Environment& env, Spooling& spooling, FileWriter& file)
    : env_(env), spooling_(spooling), file_(file) {}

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
  std::string head;
  ByteWriter out(head);
  out.u64(bytes.size());
  out.u32(crc32c(bytes));
  const std::array<std::string_view, 2> frame = {head, bytes};
  MR_RETURN_IF_ERROR(temporary_->write_at(collected_bytes_, frame));
  collected_bytes_ += head.size() + bytes.size();
  return Status::ok();
}

Status Spool::drain() {
  const std::unique_ptr<env::File> temporary = std::move(temporary_);
  const uint64_t size = std::exchange(collected_bytes_, 0);
  std::string head;
  std::string payload;
  for (uint64_t offset = 0; offset < size;) {
    MR_RETURN_IF_ERROR(spooling_.check_running());
    MR_RETURN_IF_ERROR(read_exactly(*temporary, offset, kSpoolHeadBytes, head));
    ByteReader in(head);
    const uint64_t payload_bytes = in.u64();
    if (payload_bytes > size) return damaged_spool();
    MR_RETURN_IF_ERROR(read_exactly(*temporary, offset, payload_bytes, payload));
    if (crc32c(payload) != in.u32()) return damaged_spool();
    MR_RETURN_IF_ERROR(file_.append(payload));
  }
  return Status::ok();
}

}  // namespace multiraft::storage
