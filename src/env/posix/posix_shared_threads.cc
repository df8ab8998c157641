#include "env/posix/posix_shared_threads.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <ctime>

#include "env/posix/posix_clock.h"
#include "env/posix/start_thread.h"

namespace multiraft::env {
namespace {

int64_t cpu_ns_of(std::thread& thread) {
  clockid_t clock{};
  timespec time{};
  if (::pthread_getcpuclockid(thread.native_handle(), &clock) == 0) ::clock_gettime(clock, &time);
  return time.tv_sec * kSecond + time.tv_nsec;
}

/// The second number in the file `schedstat`.
int64_t ns_without_processor(const UniqueFd& statistics) {
  std::array<char, 80> text{};
  if (::pread(statistics.get(), text.data(), text.size() - 1, 0) <= 0) return 0;
  char* rest = nullptr;
  (void)std::strtoll(text.data(), &rest, 10);
  return std::strtoll(rest, nullptr, 10);
}

}  // namespace

PosixSharedThreads::PosixSharedThreads(const std::vector<std::string>& names)
    : loops_(std::make_shared<EventLoops>(names.size())), threads_(names.size()) {
  for (size_t i = 0; i < names.size(); ++i) {
    executors_.emplace_back(std::make_shared<ExecutorCore>(loops_, i));
  }
  for (size_t i = 0; i < names.size(); ++i) {
    Thread& thread = threads_[i];
    thread.handle = start_thread(names[i], [&thread, &loop = loops_->loops[i]] {
      thread.statistics = UniqueFd(::open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC));
      thread.has_begun.store(true, std::memory_order_release);
      loop.run();
    });
  }
}

ThreadUse PosixSharedThreads::use(size_t index) {
  Thread& thread = threads_[index];
  if (!thread.has_begun.load(std::memory_order_acquire)) return {};
  const EventLoop& loop = loops_->loops[index];
  const int64_t waited_ns = ns_without_processor(thread.statistics);
  const MonotonicTime now = monotonic_now();
  return {.cpu_ns = cpu_ns_of(thread.handle),
          .occupied_ns = loop.awake_ns(now) - waited_ns,
          .overdue_ns = loop.overdue_ns(now),
          .running = loop.running()};
}

void PosixSharedThreads::stop() {
  for (PosixExecutor& executor : executors_) executor.stop();
  for (Thread& thread : threads_) {
    if (thread.handle.joinable()) thread.handle.join();
  }
}

}  // namespace multiraft::env
