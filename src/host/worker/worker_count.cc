#include "host/worker/worker_count.h"

#include <algorithm>

namespace multiraft::host {
namespace {

constexpr uint32_t kWorkersMax = 64;

}  // namespace

Result<uint32_t> fixed_worker_count(env::FileSystem& fs, const std::string& state_dir,
                                    uint32_t wanted) {
  const std::string path = state_dir + "/log/workers";
  MR_RETURN_IF_ERROR(fs.create_directories(state_dir + "/log"));
  // Sync the parent first: files synced in a directory are lost if the directory's own name is.
  MR_RETURN_IF_ERROR(fs.sync_directory(state_dir));
  auto exists = fs.exists(path);
  if (!exists) return exists.status();
  if (*exists) {
    auto text = fs.read_file(path);
    if (!text) return text.status();
    uint32_t count = 0;
    for (char c : *text) {
      if (c >= '0' && c <= '9' && count <= kWorkersMax)
        count = count * 10 + static_cast<uint32_t>(c - '0');
    }
    if (count == 0 || count > kWorkersMax) {
      return Status(StatusCode::kCorruption, path + ": offset 0: not a number of workers");
    }
    return count;
  }
  const uint32_t count = std::clamp<uint32_t>(wanted, 1, kWorkersMax);
  MR_RETURN_IF_ERROR(fs.write_file_atomically(path, std::to_string(count) + "\n"));
  return count;
}

uint32_t worker_of_group(GroupId group, uint32_t workers) {
  uint64_t x = group.value;
  x ^= x >> 33;
  x *= 0xff51afd7ed558ccdULL;
  x ^= x >> 33;
  x *= 0xc4ceb9fe1a85ec53ULL;
  x ^= x >> 33;
  return static_cast<uint32_t>(x % workers);
}

}  // namespace multiraft::host
