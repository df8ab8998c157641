#include "library/keyspace_gate.h"

#include "base/assert.h"

namespace multiraft::library {

Status check_serving(const node::Node& node) {
  const std::optional<cluster::VersionWait> wait = node.controller().serving_gate().wait();
  return wait ? Status(StatusCode::kUnavailable, wait->text()) : Status::ok();
}

uint32_t KeyspaceGate::next_worker() {
  return turn_.fetch_add(1, std::memory_order_relaxed) % workers_;
}

bool KeyspaceGate::post(uint32_t worker, Work work) {
  if (!threads_.check()) {
    // Destroying it could close a stream, which belongs to the worker.
    [[maybe_unused]] const Work* const leaked = new Work(std::move(work));
    return false;
  }
  const MutexLock lock(mutex_);
  if (node_ == nullptr) {
    work = nullptr;  // Under the lock: it may hold a stream, and those of a worker share state.
    return false;
  }
  node_->node().host().executor(worker).post(
      [node = node_, worker, work = std::move(work)]() mutable { work(*node, worker); });
  return true;
}

void KeyspaceGate::expect_thread_of_program() {
  const MutexLock lock(mutex_);
  for (uint32_t i = 0; node_ != nullptr && i < workers_; ++i) {
    MR_ASSERT_MSG(!node_->node().host().executor(i).in_executor(),
                  "a thread of the node waits for the node: call Keyspace from your own threads");
  }
}

/// Under the lock, so that nobody is refused, and then destroys a stream, while its worker runs.
void KeyspaceGate::close() {
  const MutexLock lock(mutex_);
  if (node_ != nullptr) std::exchange(node_, nullptr)->close();
}

}  // namespace multiraft::library
