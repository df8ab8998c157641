// The order in which a busy event loop serves its sockets and timers.

#include "env/posix/executor_core.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <functional>
#include <list>
#include <string>
#include <thread>

#include "env/posix/posix_clock.h"

namespace multiraft::env {
namespace {

class BusyLoopTest : public testing::Test {
 protected:
  static constexpr size_t kUploadBytes = 20'000;
  static constexpr size_t kClients = 40;

  struct Socket {
    explicit Socket(Reactor& reactor) : local(reactor) {}
    ReactorDescriptor local;
    UniqueFd remote;
  };

  Socket& add_socket() {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
    Socket& added = sockets_.emplace_back(core_.reactor());
    added.remote = UniqueFd(ends[1]);
    EXPECT_EQ(added.local.assign(UniqueFd(ends[0])), 0);
    return added;
  }
  /// Sends bytes whose handler takes a millisecond, and appends `mark` to `order_`.
  void receive(Socket& socket, char mark, size_t bytes = 1) {
    ASSERT_EQ(::send(socket.remote.get(), buffer_.data(), bytes, 0), static_cast<ssize_t>(bytes));
    socket.local.async_read(buffer_, [this, mark](int, size_t) {
      order_ += mark;
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    });
  }
  void serve_until(size_t marks) {
    while (order_.size() < marks) {
      MonotonicTime now = monotonic_now();
      core_.reactor().poll_one(now);
    }
  }

  void run() { loops_->loops.front().run(); }

  const std::shared_ptr<EventLoops> loops_ = std::make_shared<EventLoops>(1);
  ExecutorCore core_{loops_, 0};
  std::list<Socket> sockets_;
  std::string buffer_ = std::string(2 * kUploadBytes, 'x');
  std::string order_;
};

TEST_F(BusyLoopTest, PrioritizedSocket_OvertakesTheClientsThatAreReady) {
  for (size_t i = 0; i < kClients; ++i) receive(add_socket(), 'c');
  serve_until(1);
  Socket& peer = add_socket();
  peer.local.prioritize();
  receive(peer, 'P');
  serve_until(kClients + 1);
  EXPECT_EQ(order_.find('P'), 1U);
}

TEST_F(BusyLoopTest, SmallRequest_OvertakesUploads) {
  for (size_t i = 0; i < kClients; ++i) receive(add_socket(), 'u', kUploadBytes);
  serve_until(kClients);
  order_.clear();
  for (Socket& socket : sockets_) receive(socket, 'u', kUploadBytes);
  receive(add_socket(), 'S');
  serve_until(kClients + 1);
  // If its lane was preempted during the first uploads, it waits for up to 20 ms.
  EXPECT_LT(order_.find('S'), kClients * 3 / 4);
}

TEST_F(BusyLoopTest, SlowCompletions_DoNotHoldUpTheRound) {
  for (size_t i = 0; i < kClients; ++i) receive(add_socket(), 'c');
  core_.post([this] { order_ += 'T'; });
  core_.request_stop();
  run();
  EXPECT_LE(order_.find('T'), 2U);
}

TEST_F(BusyLoopTest, RoundThatIsOutOfTime_StillServesAllPeers) {
  for (size_t i = 0; i < kClients; ++i) {
    Socket& peer = add_socket();
    peer.local.prioritize();
    receive(peer, 'P');
  }
  core_.post([this] { order_ += 'T'; });
  core_.request_stop();
  run();
  EXPECT_EQ(order_.find('T'), kClients);
}

TEST_F(BusyLoopTest, ManyShortStepsOfAPeer_DoNotWaitForASlowClientEach) {
  constexpr size_t kSteps = 5 * kClients;
  for (size_t i = 0; i < kSteps; ++i) receive(add_socket(), 'c');
  Socket& peer = add_socket();
  peer.local.prioritize();
  size_t steps = 0;
  std::function<void(int)> step = [&](int) {
    if (++steps == kSteps) return order_.push_back('P');
    peer.local.async_continue_writing(step);
  };
  step(0);
  serve_until(kSteps + 1);
  EXPECT_LT(order_.find('P'), kSteps * 3 / 4);
}

TEST_F(BusyLoopTest, TimerThatBecomesDueDuringAPostedTask_RunsBeforeTheDeferredOnes) {
  core_.post([this] {
    core_.defer([this] { order_ += 'd'; });
    core_.run_at(monotonic_now(), [this] { order_ += 'T'; });
  });
  core_.request_stop();
  run();
  EXPECT_EQ(order_, "Td");
}

TEST(PriorityLoop, LongRound_IsLateUntilItEndsOrCountsAsBlocked) {
  const MonotonicTime start{kSecond};
  PriorityLoop loop;
  loop.begin_round(start);
  EXPECT_FALSE(PriorityLoop::is_any_late(start + PriorityLoop::kLateNs / 2));
  EXPECT_TRUE(PriorityLoop::is_any_late(start + PriorityLoop::kLateNs));
  EXPECT_FALSE(PriorityLoop::is_any_late(start + PriorityLoop::kBlockedNs));
  loop.rest();
  EXPECT_FALSE(PriorityLoop::is_any_late(start + PriorityLoop::kLateNs));
}

}  // namespace
}  // namespace multiraft::env
