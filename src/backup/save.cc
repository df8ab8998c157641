#include "backup/save.h"

#include <future>
#include <memory>
#include <utility>
#include <vector>

#include "backup/answers.h"
#include "base/backoff.h"
#include "base/limits.h"
#include "registry/types.h"
#include "registry/view.h"

namespace multiraft::backup {
namespace {

/// Attempts per file before its group counts as unreachable. Each may take as long as a call.
constexpr int kSaveAttempts = 5;
constexpr uint64_t kReportBytes = 4 * limits::kMiB;  ///< Between two reports.

/// The index learns of a split or a merge a moment after the range does.
void wait_for_index(env::Environment& env, int failures) {
  const Backoff pauses(200 * env::kMillisecond, 5 * env::kSecond);
  const env::MonotonicTime until =
      env.clock().now() + pauses.after_ns(static_cast<uint32_t>(failures));
  std::promise<void> over;
  const std::unique_ptr<env::Executor> timer = env.start_executor("pause");
  timer->post([&] { timer->run_at(until, [&over] { over.set_value(); }); });
  over.get_future().wait();
  timer->stop();
}

/// A file that is written from its beginning to its end.
class NewFile {
 public:
  explicit NewFile(std::unique_ptr<env::File> file) : file_(std::move(file)) {}
  Status append(std::string_view bytes) {
    MR_RETURN_IF_ERROR(file_->write_at(bytes_, std::span(&bytes, 1)));
    bytes_ += bytes.size();
    return Status::ok();
  }
  Status finish() {
    MR_RETURN_IF_ERROR(file_->truncate(bytes_));  // What a broken attempt has written is longer.
    return file_->sync_all();
  }
  uint64_t bytes() const { return bytes_; }

 private:
  const std::unique_ptr<env::File> file_;
  uint64_t bytes_ = 0;
};

}  // namespace

Result<Archive> Saver::run() {
  env::FileSystem& fs = env_.file_system();
  MR_RETURN_IF_ERROR(begin_archive(fs, directory_));
  StateReader registry_reader;
  auto saved = save(registry::kRegistryGroup, std::string(kRegistryFile), registry_reader);
  if (!saved) return saved.status();
  const registry::RegistryView& registry = registry_reader.registry();
  archive_.cluster = registry.cluster();
  for (const registry::GroupRecord* group : registry.groups()) {
    if (group->id == registry::kRegistryGroup || group->range) continue;
    StateReader reader;
    saved = save(group->id, "group-" + to_string(group->id), reader);
    if (!saved) return saved.status();
  }
  if (registry.ranges().size() > 0) MR_RETURN_IF_ERROR(save_ranges());
  archive_.taken_ms = static_cast<uint64_t>(env_.clock().wall_ns() / env::kMillisecond);
  MR_RETURN_IF_ERROR(finish_archive(fs, directory_, archive_));
  progress_("");
  return archive_;
}

Status Saver::save_ranges() {
  std::vector<std::string> starts;  // Of the ranges that are saved.
  std::string key;
  int attempts = 0;
  for (;;) {
    const Result<GroupId> range = range_of(key);
    if (!range) return range.status();
    StateReader reader;
    const auto saved = save(*range, "range-" + std::to_string(starts.size() + 1), reader);
    if (!saved) return saved.status();
    // The range may have divided between the question and the copy. A border never moves over a key
    // without the version growing, so that it is found sooner or later.
    if (!*saved || !(*saved)->descriptor.owns(key)) {
      if (*saved) MR_RETURN_IF_ERROR(drop_last_file());
      if (++attempts == kSaveAttempts) {
        return {StatusCode::kUnavailable, "no range is found that holds the next key"};
      }
      wait_for_index(env_, attempts);
      continue;
    }
    attempts = 0;
    const kv::RangeDescriptor& borders = (*saved)->descriptor;
    if (borders.start < key) {
      // A merge has removed the border. The files must not overlap, so those keys are saved again.
      MR_RETURN_IF_ERROR(drop_last_file());
      for (; !starts.empty() && key > borders.start; starts.pop_back()) {
        MR_RETURN_IF_ERROR(drop_last_file());
        key = starts.back();
      }
      continue;
    }
    starts.push_back(std::exchange(key, borders.end));
    if (key.empty()) return Status::ok();
  }
}

Status Saver::drop_last_file() {
  const std::string path = directory_ + "/" + archive_.files.back().name;
  archive_.files.pop_back();
  return env_.file_system().remove(path);
}

Result<GroupId> Saver::range_of(std::string_view key) {
  auto ranges = ask_ranges(client_, key);
  if (!ranges) return ranges.status();
  return ranges->group;
}

Result<std::optional<StateSummary>> Saver::save(GroupId group, const std::string& name,
                                                StateReader& reader) {
  const std::string path = directory_ + "/" + name;
  Status last;
  for (int attempt = 0; attempt < kSaveAttempts; ++attempt) {
    auto opened = env_.file_system().open(path, env::OpenMode::kCreate);
    if (!opened) return opened.status();
    NewFile file(std::move(*opened));
    reader = StateReader();
    Status written;
    client::Request request;
    request.target = "/v1/groups/" + to_string(group) + "/backup";
    if (asks_for_forwarding_) request.target += "?forward=1";
    const Result<client::Response> answer =
        client_.call(std::move(request), [&](std::string_view bytes) {
          written = file.append(bytes);
          last = written ? reader.append(bytes) : written;
          report(name, file.bytes());
          return last.is_ok();
        });
    if (!written) return written;
    if (answer && answer->status == 404) {
      MR_RETURN_IF_ERROR(env_.file_system().remove(path));
      return std::optional<StateSummary>();
    }
    if (answer && answer->status != 200) return problem_of(*answer);
    // A connection that broke, or bytes that changed on the way: once more.
    if (!answer) last = answer.status();
    // Perhaps the members cannot be reached from here, but only the node that names them.
    asks_for_forwarding_ |= !answer && file.bytes() == 0;
    if (last) last = reader.finish();
    if (!last) continue;
    MR_RETURN_IF_ERROR(file.finish());
    const StateSummary summary = reader.summary();
    archive_.files.push_back({name, group, file.bytes(), summary.revision()});
    bytes_saved_ += file.bytes();
    return std::optional<StateSummary>(summary);
  }
  return Status(last.code(), "group " + to_string(group) + ": " + last.message() +
                                 ". If that node is up, its log says why it cannot send the group");
}

void Saver::report(const std::string& name, uint64_t bytes) {
  const uint64_t total = bytes_saved_ + bytes;
  if (total < reported_ + kReportBytes) return;
  reported_ = total;
  progress_(std::to_string(archive_.files.size()) + " groups saved, " +
            std::to_string(total / limits::kMiB) + " MiB; now " + name);
}

}  // namespace multiraft::backup
