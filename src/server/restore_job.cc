#include "server/restore_job.h"

#include <algorithm>
#include <utility>

#include "backup/agent/catalog.h"
#include "backup/range_recovery.h"
#include "backup/restore.h"
#include "backup/source_check.h"
#include "backup/storage/packing.h"
#include "client/access.h"

namespace multiraft::server {
namespace {

/// The node stops within seconds, whatever it is doing. A longer step is called again.
constexpr int64_t kCallMs = 3'000;

constexpr backup::UserFlags kUserFlags{"-restore_users=yes", "-restore_users=no"};

backup::RestorePermissions permissions_of(std::optional<bool> adds_users) {
  return {.adds_users = adds_users == true, .omits_users = adds_users == false};
}

std::string marker_of(const std::string& state_dir) { return state_dir + "/restoring"; }
std::string finished_marker_of(const std::string& state_dir) { return state_dir + "/restored"; }

/// The path of a backup; empty if there is no such file.
Result<std::string> read_marker(env::FileSystem& fs, const std::string& path) {
  const auto exists = fs.exists(path);
  if (!exists) return exists.status();
  return *exists ? fs.read_file(path) : std::string();
}

std::unique_ptr<storage::Storage> open_files(env::Environment& env, const std::string& directory) {
  return storage::with_packing(env, storage::open_directory(env, directory), {});
}

}  // namespace

Status RestoreJob::check(env::Environment& env, const std::string& state_dir,
                         const std::string& directory, std::optional<bool> adds_users,
                         const std::function<void(const std::string&)>& on_progress) {
  const auto has_state = env.file_system().exists(state_dir + "/node");
  if (!has_state) return has_state.status();
  if (*has_state) return Status::ok();  // begin() decides.
  const auto files = open_files(env, directory);
  const auto source = backup::open_archive(*files);
  if (source.status().code() == StatusCode::kInvalidArgument) {
    return {StatusCode::kConflict,
            "-restore: " + source.status().message() +
                ". For an encrypted backup, start without -restore, then run multiraftctl backup "
                "restore --key-file"};
  }
  if (source.status().code() == StatusCode::kNotFound) {
    if (const Result<bool> is_continuous = agent::is_continuous(*files);
        is_continuous && *is_continuous) {
      return {StatusCode::kConflict,
              "-restore: " + directory +
                  " holds a continuous backup, which -restore cannot read. Start without -restore, "
                  "then run multiraftctl backup restore " +
                  directory};
    }
  }
  if (!source) return {StatusCode::kConflict, "-restore: " + source.status().message()};
  const auto summaries = backup::check_source(env, **source, on_progress);
  if (!summaries) return {StatusCode::kConflict, "-restore: " + summaries.status().message()};
  const auto former = (*source)->read_registry();
  if (!former) return {StatusCode::kConflict, "-restore: " + former.status().message()};
  const Status chosen =
      backup::check_user_choice(backup::count_credentials(backup::access_of(*former)),
                                permissions_of(adds_users), kUserFlags);
  if (!chosen) return {StatusCode::kConflict, "-restore: " + chosen.message()};
  if (const Status lost = backup::check_no_lost_keys(directory, *former); !lost) {
    return {StatusCode::kConflict,
            "-restore: " + lost.message() +
                ". Use an earlier backup, or start without -restore and run multiraftctl backup "
                "restore --partial"};
  }
  const auto is_whole = [](const backup::StateSummary& file) {
    const auto& store = file.header.store;
    return !store || (!store->restoring && store->settings.port != 0);
  };
  if (!(*source)->archive().is_partial() && std::ranges::all_of(*summaries, is_whole)) {
    return Status::ok();
  }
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
      clients_(std::make_unique<backup::Clients>(
          env, client::Access{{options_.endpoint}, {nullptr, options_.token}},
          client::Options{.endpoints = {}, .timeout_ms = kCallMs})),
      thread_(env.start_blocking_executor("restore")) {}

RestoreJob::~RestoreJob() {
  clients_->stop();
  thread_->stop();
}

void RestoreJob::run() {
  const auto files = open_files(env_, directory_);
  const auto source = backup::open_archive(*files);
  if (!source) return options_.on_end(source.status());
  backup::Restorer::Options restore;
  restore.source = source->get();
  restore.goes_on = true;
  restore.is_target_new = true;
  restore.is_checked = true;
  restore.permissions = permissions_of(options_.adds_users);
  restore.user_flags = kUserFlags;
  restore.progress = options_.on_progress;
  restore.warn = options_.on_warning;
  restore.accepts_abandoned = true;
  restore.on_started = options_.on_started;
  Status status = backup::Restorer(*clients_, restore).run();
  // An operator may have abandoned the restore or taken it over. The record says what is left.
  if (status.code() == StatusCode::kConflict) {
    status = backup::Restorer(*clients_, restore).run();
  }
  if (!clients_->check_running()) return;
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
