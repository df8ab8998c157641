#pragma once
// An HTTP/1.1 server on the workers' executors: one listener deals out connections in turns.

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "env/env.h"
#include "http/connection_set.h"
#include "multiraft/status.h"

namespace multiraft::http {

class Server {
 public:
  /// One per worker. Handler and statistics must outlive the server.
  struct WorkerParts {
    env::Executor* executor = nullptr;
    Handler* handler = nullptr;
    AccessStats* stats = nullptr;
    ConnectionSet::Config config;
  };

  /// Binds `listen` before it returns. Accepts connections on the first worker's thread.
  static Result<std::unique_ptr<Server>> start(const env::Address& listen, env::Environment& env,
                                               std::vector<WorkerParts> parts);
  /// Calls stop() if that was not done.
  ~Server();

  uint16_t port() const { return listener_->port(); }
  /// From now on every answer closes its connection. Any thread.
  void begin_drain();
  /// Stops accepting, finishes requests in progress (for at most `grace_ns`), closes connections
  /// and waits. Not on a worker's thread, and only while the executors run. Idempotent.
  void stop(int64_t grace_ns);
  /// Instead of stop(), for a simulation, whose only thread cannot wait: closes the listener and
  /// all connections at once. The executors must end before this object is destroyed.
  void abandon();

 private:
  Server(env::Environment& env, std::vector<WorkerParts> parts);
  void on_accept(std::unique_ptr<env::Stream> stream);
  void worker_stopped();

  std::vector<env::Executor*> executors_;
  std::vector<std::unique_ptr<ConnectionSet>> sets_;
  std::unique_ptr<env::Listener> listener_;  ///< Belongs to the first worker.
  std::atomic<size_t> open_{0};
  size_t next_worker_ = 0;
  bool stopped_ = false;

  Mutex mutex_;
  Condition changed_;
  size_t workers_running_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::http
