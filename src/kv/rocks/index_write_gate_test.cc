#include "kv/rocks/index_write_gate.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

namespace multiraft::kv {
namespace {

TEST(IndexWriteGate, CancelledTask_WritesNothingAfterAwait) {
  for (int round = 0; round < 100; ++round) {
    IndexWriteGate gate;
    std::atomic<bool> has_started = false;
    std::atomic<bool> is_cancelled = false;
    int writes = 0;  // It is not atomic, so that ThreadSanitizer checks the order too.
    const auto write = [&]() -> Status {
      if (is_cancelled) return {StatusCode::kUnavailable, "cancelled"};
      has_started = true;
      std::this_thread::yield();
      ++writes;
      return Status::ok();
    };
    std::thread pool([&] {
      while (gate.run(GroupId(1), write).is_ok()) std::this_thread::yield();
    });
    while (!has_started) std::this_thread::yield();
    is_cancelled = true;
    gate.await(GroupId(1));
    const int seen = writes;
    pool.join();
    EXPECT_EQ(writes, seen);
  }
}

}  // namespace
}  // namespace multiraft::kv
