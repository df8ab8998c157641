#pragma once
// Fills a new cluster from a backup, as `multiraftctl backup restore` does, over this node's own
// API.

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::backup {
class Clients;
}  // namespace multiraft::backup

namespace multiraft::server {

/// Which backup is being restored is written in the state directory until all of it is there, so
/// that a node that was killed in between goes on, and does not serve a part as the whole.
class RestoreJob {
 public:
  struct Options {
    std::string state_dir;
    env::Address endpoint;           ///< Of this node's API.
    std::string token;               ///< The admin's; or empty.
    std::optional<bool> adds_users;  ///< -restore_users
    std::function<void(const std::string&)> on_progress;
    std::function<void(const std::string&)> on_warning;
    /// The cluster has recorded the restore. Not called if nothing is left to do.
    std::function<void()> on_started;
    /// On the thread of the job. kCancelled never comes.
    std::function<void(const Status&)> on_end;
  };

  /// Before the state directory is opened, so that a refusal leaves it empty. Reads all of the
  /// backup if the node is new. kConflict if it is missing, damaged or partial, or if it has
  /// credentials and `adds_users` is empty.
  static Status check(env::Environment& env, const std::string& state_dir,
                      const std::string& directory, std::optional<bool> adds_users,
                      const std::function<void(const std::string&)>& on_progress);
  /// At every start, before the cluster is made; `directory` is empty without -restore. A flag that
  /// has done its work is ignored for as long as it stays. Otherwise kConflict if the state
  /// directory belongs to a cluster already.
  static Status begin(env::FileSystem& fs, const std::string& state_dir,
                      const std::string& directory, bool is_new);
  /// The backup that is being restored; empty if there is none.
  static Result<std::string> pending(env::FileSystem& fs, const std::string& state_dir);

  /// `env` outlives it; its network must reach the API.
  RestoreJob(env::Environment& env, std::string directory, Options options);
  /// Waits for the request that is under way.
  ~RestoreJob();

  /// Once the cluster has been made. Any thread.
  void start() {
    thread_->post([this] { run(); });
  }

 private:
  void run();

  env::Environment& env_;
  const std::string directory_;
  const Options options_;
  const std::unique_ptr<backup::Clients> clients_;
  const std::unique_ptr<env::Executor> thread_;
};

}  // namespace multiraft::server
