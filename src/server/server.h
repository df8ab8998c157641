#pragma once
// The whole server: opens the engine, starts a node::KvNode and the HTTP interface on it, and stops
// them in reverse order.

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "env/env.h"
#include "multiraft/status.h"
#include "server/options.h"

namespace multiraft::server {

/// The exit status of the process (docs/reference/flags.md).
enum class ExitStatus : uint8_t {
  kOk = 0,
  kTryAgain = 1,  ///< Something is missing now: addresses, descriptors, memory.
  kUsage = 2,
  kStateDirectory = 3,
  kJoinRefused = 4,
  kDiskFailure = 5,
};

/// Lets parts of the server request its end: wakes up the main thread, which asks for the reason.
/// Thread-safe.
class ShutdownRequest {
 public:
  explicit ShutdownRequest(Task wake) : wake_(std::move(wake)) {}
  /// Only the first reason counts.
  void request(ExitStatus status) { request_number(static_cast<int>(status)); }
  /// The process continues: the server is stopped, its replicas are abandoned (give_up_replicas()),
  /// and it is started again.
  void request_rejoin() { request_number(kRejoin); }
  bool requested() const { return status_.load() != kNone; }
  bool rejoins() const { return status_.load() == kRejoin; }
  /// The exit status. Not valid if rejoins() is true.
  ExitStatus status() const { return static_cast<ExitStatus>(status_.load()); }

 private:
  static constexpr int kNone = -1;
  static constexpr int kRejoin = -2;

  void request_number(int status);

  Task wake_;
  std::atomic<int> status_{kNone};
};

class Server {
 public:
  virtual ~Server() = default;
  /// `shutdown_request` is called if the node was removed, could not join or lost its disk.
  /// `pause` sleeps and returns true if the process was asked to stop; start() then returns
  /// kCancelled.
  static Result<std::unique_ptr<Server>> start(const ServerOptions& options, env::Environment& env,
                                               ShutdownRequest& shutdown_request,
                                               std::function<bool(int64_t ns)> pause);
  /// Reads the security directory again, if there is one. Does not wait.
  virtual void reload() = 0;
  /// Transfers leaderships, finishes requests in progress, and stops. Takes at most about 10 s.
  virtual void stop() = 0;
};

/// For a stopped and destroyed server whose state directory is older than what others know. Moves
/// the replicas aside, like `multiraft-log repair -from_peers`, so that the next server joins the
/// cluster with new ones.
Status give_up_replicas(const ServerOptions& options, env::Environment& env);

}  // namespace multiraft::server
