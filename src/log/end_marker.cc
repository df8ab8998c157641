#include "log/end_marker.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include "log/format.h"

namespace multiraft::log {
namespace {

constexpr std::string_view kMarkerSuffix = ".end";

std::string marker_path(const std::string& directory, uint64_t id) {
  std::string name = segment_file_name(id);
  name.resize(name.size() - kSegmentSuffix.size());
  return directory + "/" + name.append(kMarkerSuffix);
}

std::optional<uint64_t> marked_by(std::string_view name) {
  if (!name.ends_with(kMarkerSuffix)) return std::nullopt;
  name.remove_suffix(kMarkerSuffix.size());
  return parse_segment_file_name(std::string(name).append(kSegmentSuffix));
}

}  // namespace

Status EndMarker::open(uint64_t newest) {
  const auto names = files_.list(directory_);
  if (!names) return names.status();
  // A directory that was copied over an older copy has the markers of both.
  std::vector<uint64_t> found;
  for (const std::string& name : *names) {
    if (const auto id = marked_by(name)) found.push_back(*id);
  }
  std::ranges::sort(found);
  marked_ = 0;
  for (const uint64_t id : found) {
    if (marked_ != 0) MR_RETURN_IF_ERROR(files_.remove(marker_path(directory_, marked_)));
    marked_ = id;
  }
  return move_to(newest);
}

Status EndMarker::move_to(uint64_t newest) {
  const std::string path = marker_path(directory_, newest);
  if (marked_ == 0) {
    const auto file = files_.open(path, env::OpenMode::kCreate);
    if (!file) return file.status();
    MR_RETURN_IF_ERROR((*file)->sync_all());
  } else if (marked_ != newest) {
    MR_RETURN_IF_ERROR(files_.rename(marker_path(directory_, marked_), path));
  }
  marked_ = newest;
  return files_.sync_directory(directory_);
}

Status check_log_end(env::FileSystem& files, const std::string& directory) {
  const auto names = files.list(directory);
  if (!names) return names.status();
  uint64_t marked = 0;
  uint64_t newest = 0;
  for (const std::string& name : *names) {
    marked = std::max(marked, marked_by(name).value_or(0));
    newest = std::max(newest, parse_segment_file_name(name).value_or(0));
  }
  if (marked == 0) {
    return {StatusCode::kCorruption,
            directory + ": the file *.end, which names the newest segment of this log, is missing"};
  }
  if (newest >= marked) return Status::ok();
  return {StatusCode::kCorruption,
          directory + "/" + segment_file_name(marked) +
              ": the newest segment of this log is missing, so the log may lack acknowledged "
              "writes"};
}

}  // namespace multiraft::log
