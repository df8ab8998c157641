#include "server/restored_copy.h"

#include <string_view>

#include "api/text.h"

namespace multiraft::server {
namespace {

/// An older time is probably that of the copy or of an earlier restore, whose marker is not in the
/// copy. It would issue the revisions of that restore again.
constexpr uint64_t kRestoreAgeSecondsMax = 600;
/// This allows for the difference between two clocks.
constexpr uint64_t kRestoreAheadSecondsMax = 60;
constexpr std::string_view kRaisingText = " unfinished\n";
constexpr std::string_view kRaisedText = " finished\n";

struct CopyMarker {
  uint64_t restored_s = 0;
  bool is_finished = true;
};

std::string copy_marker_of(const std::string& state_dir) { return state_dir + "/restored_at"; }

Result<CopyMarker> read_copy_marker(env::FileSystem& fs, const std::string& path) {
  const Result<bool> exists = fs.exists(path);
  if (!exists) return exists.status();
  if (!*exists) return CopyMarker();
  const Result<std::string> text = fs.read_file(path);
  if (!text) return text.status();
  CopyMarker marker{.is_finished = text->ends_with(kRaisedText)};
  if (!api::parse_number(std::string_view(*text).substr(0, text->find(' ')), marker.restored_s)) {
    return Status(StatusCode::kCorruption,
                  path + " is damaged: delete it, and start with -restored_at if the last start " +
                      "with that flag has not become ready");
  }
  return marker;
}

}  // namespace

Result<uint64_t> RestoredCopy::begin(env::FileSystem& fs, const std::string& state_dir,
                                     uint64_t flag_s, uint64_t now_s, bool is_new_directory) {
  const std::string path = copy_marker_of(state_dir);
  const Result<CopyMarker> marker = read_copy_marker(fs, path);
  if (!marker) return marker.status();
  if (flag_s == 0 || flag_s == marker->restored_s) {
    return marker->is_finished ? 0 : marker->restored_s;
  }
  if (is_new_directory) {
    // A node that joins later may have the same configuration as those that were restored.
    MR_RETURN_IF_ERROR(finish(fs, state_dir, flag_s));
    return uint64_t{0};
  }
  if (flag_s > now_s + kRestoreAheadSecondsMax || flag_s + kRestoreAgeSecondsMax < now_s) {
    return Status(StatusCode::kInvalidArgument,
                  "-restored_at=" + std::to_string(flag_s) +
                      " is in the future or more than ten minutes ago: give the present time in "
                      "seconds since 1970, which is " +
                      std::to_string(now_s));
  }
  MR_RETURN_IF_ERROR(fs.write_file_atomically(path, std::to_string(flag_s).append(kRaisingText)));
  return flag_s;
}

Status RestoredCopy::finish(env::FileSystem& fs, const std::string& state_dir,
                            uint64_t restored_s) {
  return fs.write_file_atomically(copy_marker_of(state_dir),
                                  std::to_string(restored_s).append(kRaisedText));
}

}  // namespace multiraft::server
