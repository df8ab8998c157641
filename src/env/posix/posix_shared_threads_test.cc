#include "env/posix/posix_shared_threads.h"

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <future>
#include <string>
#include <thread>

#include "base/prng.h"
#include "base/thread_role.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_env.h"

namespace multiraft::env {
namespace {

class SharedThreadsTest : public testing::Test {
 protected:
  static constexpr size_t kExecutors = 3;

  ~SharedThreadsTest() override { threads_.stop(); }

  Executor& executor(size_t index) { return threads_.executor(index); }
  template <class Question>
  auto ask(size_t index, Question question) {
    decltype(question()) answer{};
    executor(index).run_and_wait([&] { answer = question(); });
    return answer;
  }
  std::thread::id thread_of(size_t index) { return ask(index, std::this_thread::get_id); }
  void gather() {
    const std::thread::id first = thread_of(0);
    for (size_t i = 1; i < kExecutors; ++i) {
      while (thread_of(i) != first) threads_.place(i, 0);
    }
  }
  /// Moves the executors at random until `done` is ready.
  void shuffle_until(const std::future<void>& done) {
    Prng random(1);
    while (done.wait_for(std::chrono::microseconds(50)) != std::future_status::ready) {
      threads_.place(random.below(kExecutors), random.below(kExecutors));
    }
  }

  const std::unique_ptr<Environment> env_ = make_posix_environment();
  PosixSharedThreads threads_{{"a", "b", "c"}};
};

TEST_F(SharedThreadsTest, Executor_KeepsItsRole_AndIsNotInItsNeighbour) {
  const void* const role = ask(1, thread_role);
  gather();
  EXPECT_EQ(ask(1, thread_role), role);
  EXPECT_NE(ask(0, thread_role), role);
  EXPECT_FALSE(ask(0, [&] { return executor(1).in_executor(); }));
}

TEST_F(SharedThreadsTest, TasksAndTimers_OfExecutorsThatMove_AllRunInOrder) {
  constexpr int kTasks = 20'000;
  int next = 0;
  int timers = 0;
  std::promise<void> ended;
  std::function<void(int)> send = [&](int number) {
    executor(1).post([&, number] {
      EXPECT_EQ(next++, number);
      executor(1).run_at(monotonic_now() + number % 3 * kMillisecond, [&] {
        if (++timers == kTasks) ended.set_value();
      });
    });
    if (number + 1 < kTasks) executor(0).defer([&, number] { send(number + 1); });
  };
  executor(0).post([&] { send(0); });
  shuffle_until(ended.get_future());
  threads_.stop();
  EXPECT_EQ(next, kTasks);
}

TEST_F(SharedThreadsTest, Streams_OfExecutorsThatMove_LoseNoEvent) {
  constexpr int kRoundTrips = 5'000;
  std::array<std::unique_ptr<Stream>, 2> ends;
  std::array<char, 2> bytes{};
  const std::array<std::string_view, 1> ping{"x"};
  int round_trips = 0;
  std::promise<void> ended;
  std::function<void(size_t)> echo = [&](size_t side) {
    ends[side]->read_some({&bytes[side], 1}, [&, side](const Result<size_t>& read) {
      if (side == 1 && ++round_trips == kRoundTrips) return ended.set_value();
      if (read) ends[side]->write(ping, [&, side](const Status&) { echo(side); });
    });
  };
  auto listener = env_->network().listen(executor(0), {"127.0.0.1", 0}, [&](auto accepted) {
    ends[0] = std::move(accepted);
    echo(0);
  });
  ASSERT_TRUE(listener);
  executor(1).post([&, port = (*listener)->port()] {
    env_->network().connect(executor(1), {"127.0.0.1", port}, 60 * kSecond, [&](auto connected) {
      ends[1] = std::move(*connected);
      ends[1]->write(ping, [&](const Status&) { echo(1); });
    });
  });
  shuffle_until(ended.get_future());
  threads_.stop();
  EXPECT_EQ(round_trips, kRoundTrips);
}

TEST_F(SharedThreadsTest, Neighbour_OfAStuckTask_CanLeave) {
  gather();
  std::promise<void> began;
  std::promise<void> freed;
  executor(1).post([&] {
    began.set_value();
    freed.get_future().wait();
  });
  began.get_future().wait();
  const ThreadUse use = threads_.use(0);
  EXPECT_EQ(use.running, 1U);
  EXPECT_GT(use.overdue_ns, 0);
  threads_.place(0, 2);
  executor(0).run_and_wait([&] { freed.set_value(); });
  EXPECT_NE(thread_of(0), thread_of(1));
}

TEST_F(SharedThreadsTest, Neighbours_TakeTheStepsOfTheirDeferredTasksTogether) {
  gather();
  std::string order;
  std::promise<void> ended;
  const auto turn = [&](size_t index) {
    executor(index).defer([&, index] {
      order += 'a';
      executor(index).after_neighbours([&] {
        order += 'b';
        if (order.size() == 4) ended.set_value();
      });
    });
  };
  // A round that is preempted for long begins its deferred tasks without another pass.
  for (int tries = 0; tries < 100 && order != "aabb"; ++tries) {
    order.clear();
    ended = {};
    executor(0).post([&] {
      turn(0);
      executor(1).post([&] { turn(1); });
    });
    ended.get_future().wait();
    executor(0).run_and_wait([] {});
  }
  EXPECT_EQ(order, "aabb");
}

TEST_F(SharedThreadsTest, VisitOfANeighbour_FailsOnAnotherThread) {
  const auto visits = [&] {
    const Visit visit(executor(1), Visit::IfNeighbour());
    EXPECT_EQ(executor(1).in_executor(), static_cast<bool>(visit));
    return static_cast<bool>(visit);
  };
  EXPECT_FALSE(ask(0, visits));
  gather();
  EXPECT_TRUE(ask(0, visits));
}

TEST_F(SharedThreadsTest, Visitors_ExcludeEachOther_AndWakeTheHostForWhatTheyLeave) {
  constexpr int kVisits = 5'000;
  int count = 0;
  std::promise<void> ended;
  const auto add = [&] {
    if (++count == 6 * kVisits) ended.set_value();
  };
  std::function<void(size_t, int)> visit = [&](size_t index, int left) {
    const Visit inside(executor(2));
    add();
    executor(2).post(add);
    executor(2).run_at(monotonic_now(), add);
    if (left > 1) executor(index).post([&, index, left] { visit(index, left - 1); });
  };
  for (const size_t index : {0U, 1U}) executor(index).post([&, index] { visit(index, kVisits); });
  shuffle_until(ended.get_future());
  threads_.stop();
  EXPECT_EQ(count, 6 * kVisits);
}

TEST_F(SharedThreadsTest, Stop_OfOneExecutor_LeavesItsNeighboursRunning) {
  gather();
  bool has_run = false;
  executor(0).post([&] { has_run = true; });
  executor(0).stop();
  EXPECT_TRUE(has_run);
  EXPECT_TRUE(ask(1, [&] { return executor(1).in_executor(); }));
}

}  // namespace
}  // namespace multiraft::env
