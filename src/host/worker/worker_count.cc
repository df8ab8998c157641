#include "host/worker/worker_count.h"

#include <algorithm>

#include "base/feature.h"
#include "log/end_marker.h"
#include "log/entry_read.h"
#include "log/format.h"

namespace multiraft::host {
namespace {

/// The file with the number of logs has this text until the merged ones are deleted. Nothing is
/// deleted because of a number alone, which might be damaged.
constexpr std::string_view kMergedText = "1 merged\n";

std::string count_path(const std::string& state_dir) { return state_dir + "/log/workers"; }

Status with_copy_advice(const Status& status) {
  if (status.code() != StatusCode::kCorruption) return status;
  return {status.code(), status.message() + ". If the state directory is a copy, copy it again"};
}

Status missing(const std::string& path, const std::string& what) {
  return with_copy_advice({StatusCode::kCorruption, path + ": " + what + " is missing"});
}

Status with_repair_advice(const Status& status) {
  if (status.code() != StatusCode::kCorruption) return status;
  return {status.code(), status.message() + ". Otherwise " + std::string(log::kHowToHeal) +
                             ". A cluster of one node needs a backup: see docs/operate/backup.md"};
}

Result<uint32_t> stored_log_count(env::FileSystem& fs, const std::string& state_dir) {
  const std::string path = count_path(state_dir);
  auto text = fs.read_file(path);
  if (text.status().code() == StatusCode::kNotFound) return missing(path, "the number of logs");
  if (!text) return text.status();
  uint32_t count = 0;
  for (char c : *text) {
    if (c >= '0' && c <= '9' && count <= kWorkersMax)
      count = count * 10 + static_cast<uint32_t>(c - '0');
  }
  if (count == 0 || count > kWorkersMax) {
    return with_copy_advice({StatusCode::kCorruption, path + ": offset 0: not a number of logs"});
  }
  return count;
}

Result<bool> has_segment(env::FileSystem& fs, const std::string& directory) {
  auto names = fs.list(directory);
  if (names.status().code() == StatusCode::kNotFound) return false;
  if (!names) return names.status();
  return std::ranges::any_of(*names, [](const std::string& name) {
    return log::parse_segment_file_name(name).has_value();
  });
}

Status check_logs(env::FileSystem& fs, const std::string& state_dir, bool has_end_markers) {
  const Result<uint32_t> count = stored_log_count(fs, state_dir);
  if (!count) return count.status();
  for (uint32_t log = 0; log < *count; ++log) {
    const std::string directory = log_directory_of(state_dir, log);
    const Result<bool> exists = has_segment(fs, directory);
    if (!exists) return exists.status();
    if (!*exists) return missing(directory, "the log");
    if (has_end_markers) MR_RETURN_IF_ERROR(with_copy_advice(log::check_log_end(fs, directory)));
  }
  return Status::ok();
}

Status delete_merged_logs(env::FileSystem& fs, const std::string& state_dir) {
  const Result<std::string> text = fs.read_file(count_path(state_dir));
  if (!text || *text != kMergedText) return text.status();
  // If this process wrote the text, and failed, a crash could still bring the old number back.
  MR_RETURN_IF_ERROR(fs.sync_directory(state_dir + "/log"));
  for (uint32_t log = 1; log < kWorkersMax; ++log) {
    MR_RETURN_IF_ERROR(fs.remove_all(log_directory_of(state_dir, log)));
  }
  MR_RETURN_IF_ERROR(fs.sync_directory(state_dir + "/log"));
  return fs.write_file_atomically(count_path(state_dir), "1\n");
}

}  // namespace

Result<uint32_t> log_count(env::FileSystem& fs, const std::string& state_dir) {
  MR_RETURN_IF_ERROR(fs.create_directories(state_dir + "/log"));
  // Sync the parent first: files synced in a directory are lost if the directory's own name is.
  MR_RETURN_IF_ERROR(fs.sync_directory(state_dir));
  // The number is written before the first log. A guessed one would hide groups in existing logs.
  for (const std::string& path : {count_path(state_dir), log_directory_of(state_dir, 0)}) {
    auto exists = fs.exists(path);
    if (!exists) return exists.status();
    if (!*exists) continue;
    Result<uint32_t> stored = stored_log_count(fs, state_dir);
    if (!stored) return with_repair_advice(stored.status());
    MR_RETURN_IF_ERROR(delete_merged_logs(fs, state_dir));
    // Other nodes would take a damaged number for a merge, and miss the votes that it hides.
    const std::string next = log_directory_of(state_dir, *stored);
    const Result<bool> has_next = has_segment(fs, next);
    if (!has_next) return has_next.status();
    if (*has_next) {
      return with_repair_advice(with_copy_advice(
          {StatusCode::kCorruption, count_path(state_dir) + ": the number leaves out " + next}));
    }
    return stored;
  }
  MR_RETURN_IF_ERROR(fs.write_file_atomically(count_path(state_dir), "1\n"));
  return 1U;
}

Status record_merged_logs(env::FileSystem& fs, const std::string& state_dir) {
  return fs.write_file_atomically(count_path(state_dir), kMergedText);
}

std::string log_directory_of(const std::string& state_dir, uint32_t log) {
  return state_dir + "/log/" + std::to_string(log);
}

Status check_logs_exist(env::FileSystem& fs, const std::string& state_dir,
                        uint32_t cluster_version) {
  // Until then an older release may have run here, which does not move the markers.
  const bool has_end_markers = has_feature(cluster_version, Feature::kLogEnds);
  return with_repair_advice(check_logs(fs, state_dir, has_end_markers));
}

Status check_logs_exist_without_advice(env::FileSystem& fs, const std::string& state_dir) {
  return check_logs(fs, state_dir, /*has_end_markers=*/false);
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
