#include "server/restore_job.h"

#include <utility>

#include "backup/archive.h"
#include "backup/restore.h"
#include "backup/state_reader.h"
#include "client/access.h"
#include "multiraft/client.h"

namespace multiraft::server {
namespace {

/// The node stops within seconds, whatever it is doing. A longer step is called again.
constexpr int64_t kCallMs = 3'000;

std::string marker_of(const std::string& state_dir) { return state_dir + "/restoring"; }
std::string finished_marker_of(const std::string& state_dir) { return state_dir + "/restored"; }

/// The path of a backup; empty if there is no such file.
Result<std::string> read_marker(env::FileSystem& fs, const std::string& path) {
  const auto exists = fs.exists(path);
  if (!exists) return exists.status();
  return *exists ? fs.read_file(path) : std::string();
}

/// Makes no further calls once the node stops.
class StoppableClient final : public client::Client {
 public:
  StoppableClient(std::unique_ptr<client::Client> inner, const std::atomic<bool>& stops)
      : inner_(std::move(inner)), stops_(stops) {}
  Result<client::Response> call(client::Request request, client::BodySink sink) override {
    if (stops_) return Status(StatusCode::kCancelled, "this node stops");
    return inner_->call(std::move(request), std::move(sink));
  }

 private:
  const std::unique_ptr<client::Client> inner_;
  const std::atomic<bool>& stops_;
};

}  // namespace

Status RestoreJob::check(env::FileSystem& fs, const std::string& state_dir,
                         const std::string& directory,
                         const std::function<void(const std::string&)>& on_progress) {
  const auto has_state = fs.exists(state_dir + "/node");
  if (!has_state) return has_state.status();
  if (*has_state) return Status::ok();  // begin() decides.
  const auto archive = backup::read_archive(fs, directory);
  const auto on_file = [&](const backup::ArchiveFile& file) {
    on_progress("checking " + file.name);
  };
  const Status status =
      archive ? backup::check_archive(fs, directory, *archive, on_file) : archive.status();
  if (!status) return {StatusCode::kConflict, "-restore: " + status.message()};
  if (!archive->is_partial()) return Status::ok();
  return {StatusCode::kConflict, "-restore: " + directory +
                                     " is a partial backup. Start without -restore, then run "
                                     "multiraftctl backup restore --partial"};
}

Status RestoreJob::begin(env::FileSystem& fs, const std::string& state_dir,
                         const std::string& directory, bool is_new) {
  const auto finished = read_marker(fs, finished_marker_of(state_dir));
  if (!finished) return finished.status();
  if (directory.empty()) {
    return finished->empty() ? Status::ok() : fs.remove(finished_marker_of(state_dir));
  }
  if (*finished == directory) return Status::ok();
  const auto before = pending(fs, state_dir);
  if (!before) return before.status();
  if (*before == directory) return Status::ok();
  if (!before->empty() || !is_new) {
    return {StatusCode::kConflict,
            state_dir + ": -restore creates a new cluster and needs an empty state directory"};
  }
  return fs.write_file_atomically(marker_of(state_dir), directory);
}

Result<std::string> RestoreJob::pending(env::FileSystem& fs, const std::string& state_dir) {
  return read_marker(fs, marker_of(state_dir));
}

RestoreJob::RestoreJob(env::Environment& env, std::string directory, Options options)
    : env_(env),
      directory_(std::move(directory)),
      options_(std::move(options)),
      thread_(env.start_blocking_executor("restore")) {}

RestoreJob::~RestoreJob() {
  stops_ = true;
  thread_->stop();
}

void RestoreJob::run() {
  const client::Access access{{options_.endpoint}, {nullptr, options_.token}};
  StoppableClient stoppable(
      client::make_client(env_, access, {.endpoints = {}, .timeout_ms = kCallMs}), stops_);
  backup::Restorer::Options restore;
  restore.directory = directory_;
  // A part of it may be here from before a restart: nobody else has written anything yet.
  restore.goes_on = true;
  restore.is_checked = true;
  restore.progress = options_.on_progress;
  restore.warn = options_.on_warning;
  restore.accepts_abandoned = true;
  restore.on_started = options_.on_started;
  Status status = backup::Restorer(stoppable, env_, restore).run();
  // An operator may have abandoned the restore or taken it over. The record says what is left.
  if (status.code() == StatusCode::kConflict) {
    status = backup::Restorer(stoppable, env_, restore).run();
  }
  if (stops_) return;
  // Durable before the node serves, or a second load could bring back keys that clients deleted.
  env::FileSystem& fs = env_.file_system();
  const std::string& state_dir = options_.state_dir;
  if (status) status = fs.rename(marker_of(state_dir), finished_marker_of(state_dir));
  if (status) status = fs.sync_directory(state_dir);
  // The next start goes on, so it is worth a try.
  if (status.code() == StatusCode::kUnknownOutcome) {
    status = Status(StatusCode::kUnavailable, status.message());
  }
  options_.on_end(status);
}

}  // namespace multiraft::server
