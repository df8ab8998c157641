#include "cli/rows/sorted_rows.h"

#include <sys/resource.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "cli/input.h"

namespace multiraft::cli {
namespace {

constexpr size_t kSortBufferBytes = 32 * limits::kMiB;
/// What precedes the value in a record: the row's number, its expiry time if any, and its ttl.
constexpr size_t kRowHeadBytes = sizeof(uint64_t) + 1 + sizeof(int64_t) + sizeof(uint32_t);
static_assert(limits::kKeyBytesMax <= env::ExternalSorter::kKeyBytesMax);

}  // namespace

SortedRows::SortedRows(env::Environment& env)
    : env_(env),
      directory_(temporary_directory()),
      sorter_(env, directory_, kSortBufferBytes, env::ExternalSorter::Duplicates::kKeepAll) {}

uint64_t SortedRows::bytes_of(const Row& row) {
  return env::ExternalSorter::kOverheadBytes + kRowHeadBytes + row.key.size() + row.value.size();
}

Status SortedRows::check_space(uint64_t bytes) const {
  if (bytes <= kSortBufferBytes) return Status::ok();
  const std::string problem = "cannot sort the keys in " + directory_ + ": they take " +
                              std::to_string(bytes) + " bytes, which is more than ";
  // A write beyond this limit would not fail, but kill the process.
  if (rlimit limit{}; getrlimit(RLIMIT_FSIZE, &limit) == 0 && bytes > limit.rlim_cur) {
    return {StatusCode::kNoSpace, problem + "a file may have; raise the limit with ulimit -f"};
  }
  const Result<env::SpaceInfo> space = env_.file_system().space(directory_);
  if (space && space->total_bytes > 0 && bytes > space->free_bytes / 2) {
    return {StatusCode::kNoSpace, problem + "half of the free space; set TMPDIR to a larger disk"};
  }
  return Status::ok();
}

Status SortedRows::add(const Row& row, uint64_t number) {
  record_.clear();
  ByteWriter out(record_);
  out.u64(number);
  out.u8(row.expires_unix_ms ? 1 : 0);
  out.number(row.expires_unix_ms.value_or(0));
  out.u32(row.ttl_seconds);
  out.bytes(row.value);
  return sorter_.add(row.key, record_);
}

Status SortedRows::for_each(Visit visit) {
  Row row;
  bool was_stopped = false;
  const Status status = sorter_.for_each([&](std::string_view key, std::string_view record) {
    ByteReader in(record);
    const uint64_t number = in.u64();
    const bool expires = in.u8() != 0;
    row.expires_unix_ms = in.number<int64_t>();
    if (!expires) row.expires_unix_ms.reset();
    row.ttl_seconds = in.u32();
    row.key = key;
    row.value = in.bytes(in.remaining());
    was_stopped = !visit(row, number);
    return was_stopped ? Status(StatusCode::kCancelled, "stopped") : Status::ok();
  });
  return was_stopped ? Status::ok() : status;
}

}  // namespace multiraft::cli
