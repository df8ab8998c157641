#pragma once
// The way from the threads of a program to the workers of its node. Keyspace objects and watches
// share it, so they may be used while the node stops, and afterwards.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "base/task.h"
#include "library/contested_keys.h"
#include "library/thread_access.h"
#include "library/waiting.h"
#include "multiraft/node_host.h"
#include "node/kv_node.h"

namespace multiraft::library {

/// kUnavailable while the cluster version is too low for serving. Any thread.
Status check_serving(const node::Node& node);

/// Thread-safe.
class KeyspaceGate {
 public:
  using Work = Callback<void(node::KvNode&, uint32_t worker)>;

  /// `node` has started, and lives until close().
  explicit KeyspaceGate(node::KvNode& node)
      : node_(&node), workers_(node.node().host().workers()) {}

  /// The workers in turn.
  uint32_t next_worker();
  /// Runs `work` on the worker. False, and `work` is destroyed, if the node has stopped.
  bool post(uint32_t worker, Work work);
  /// Runs `begin(node, worker, done)` on the worker, and returns what `done` gets there. If the
  /// node stops first: kCancelled, or `if_interrupted` once `begin` may have run.
  template <class T, class Begin>
  Result<T> call(uint32_t worker, StatusCode if_interrupted, Begin begin) {
    MR_RETURN_IF_ERROR(threads_.check());
    expect_thread_of_program();
    bool posted = false;
    std::optional<Result<T>> result = wait_for<Result<T>>([&](SlotFiller<Result<T>> done) {
      posted = post(worker, [begin = std::move(begin), done = std::move(done)](
                                node::KvNode& node, uint32_t at) mutable {
        if (Status closed = check_serving(node.node()); !closed) return done(std::move(closed));
        begin(node, at, std::move(done));
      });
    });
    if (result) return std::move(*result);
    return Status(posted ? if_interrupted : StatusCode::kCancelled, "the node was stopped");
  }
  /// Closes the node, and refuses all later work.
  void close();

  /// All Keyspace objects of the node share them, so a new one is as fast as the others.
  ContestedKeys& contested_keys() { return contested_keys_; }
  /// Fails in a forked child, where a mutex may have been inherited in its locked state.
  Status check_process() const { return threads_.check(); }

 private:
  void expect_thread_of_program();

  const ThreadAccess threads_;
  Mutex mutex_;
  node::KvNode* node_ MR_GUARDED_BY(mutex_);
  const uint32_t workers_;
  std::atomic<uint32_t> turn_{0};
  ContestedKeys contested_keys_;
};

/// Implemented by the NodeHost that NodeHost::start() returns.
class HasKeyspace {
 public:
  virtual ~HasKeyspace() = default;
  /// Null without Options::keyspace.
  virtual std::shared_ptr<KeyspaceGate> keyspace_gate() = 0;
};

inline Status status_of_error(const service::Error& error) { return {error.code, error.detail}; }

}  // namespace multiraft::library
