#include "server/restore_job.h"

#include <utility>

#include "backup/archive.h"
#include "backup/restore.h"
#include "multiraft/client.h"

namespace multiraft::server {
namespace {

/// The node stops within seconds, whatever it is doing.
constexpr int64_t kCallMs = 3'000;
/// Five minutes for one step, such as a hundred splits on a slow disk.
constexpr int kCallAttemptsMax = 100;

std::string marker_of(const std::string& state_dir) { return state_dir + "/restoring"; }

/// Makes no further calls once the node stops. A step may take longer than one call waits, so a
/// call without an answer is repeated: every step of a restore may be.
class StoppableClient final : public client::Client {
 public:
  StoppableClient(std::unique_ptr<client::Client> inner, const std::atomic<bool>& stops)
      : inner_(std::move(inner)), stops_(stops) {}
  Result<client::Response> call(client::Request request, client::BodySink sink) override {
    for (int attempt = 1; !stops_; ++attempt) {
      // An answer that a sink has begun to take cannot come again.
      if (sink || attempt == kCallAttemptsMax) return inner_->call(request, std::move(sink));
      Result<client::Response> response = inner_->call(request);
      if (response || response.status().code() != StatusCode::kUnknownOutcome) return response;
    }
    return Status(StatusCode::kCancelled, "this node stops");
  }

 private:
  const std::unique_ptr<client::Client> inner_;
  const std::atomic<bool>& stops_;
};

}  // namespace

Status RestoreJob::begin(env::FileSystem& fs, const std::string& state_dir,
                         const std::string& directory, bool is_new) {
  const auto before = pending(fs, state_dir);
  if (!before) return before.status();
  if (*before == directory) return Status::ok();
  if (!before->empty() || !is_new) {
    return {StatusCode::kConflict,
            state_dir + ": -restore makes a new cluster and needs an empty state directory"};
  }
  const auto archive = backup::read_archive(fs, directory);
  if (!archive) return {StatusCode::kConflict, "-restore: " + archive.status().message()};
  return fs.write_file_atomically(marker_of(state_dir), directory);
}

Result<std::string> RestoreJob::pending(env::FileSystem& fs, const std::string& state_dir) {
  const auto exists = fs.exists(marker_of(state_dir));
  if (!exists) return exists.status();
  return *exists ? fs.read_file(marker_of(state_dir)) : std::string();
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
  auto client = client::Client::create({.endpoints = {options_.endpoint}, .timeout_ms = kCallMs});
  if (!client) return options_.on_end(client.status());
  StoppableClient stoppable(std::move(*client), stops_);
  // A part of it may be here from before a restart: nobody else has written anything yet.
  Status status = backup::Restorer(stoppable, env_.file_system(), directory_, /*goes_on=*/true,
                                   options_.on_progress)
                      .run();
  if (stops_) return;
  if (status) status = env_.file_system().remove(marker_of(options_.state_dir));
  options_.on_end(status);
}

}  // namespace multiraft::server
