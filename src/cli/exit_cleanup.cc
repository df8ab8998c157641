#include "cli/exit_cleanup.h"

#include <semaphore.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <utility>

#include "base/assert.h"
#include "base/mutex.h"
#include "cli/lock/signals.h"

namespace multiraft::cli {
namespace {

constexpr std::array kEndingSignals = {SIGHUP, SIGINT, SIGTERM};

/// The thread that ends the process holds the mutex until then.
struct PendingCleanup {
  Mutex mutex;
  std::function<void()> run MR_GUARDED_BY(mutex);
};
PendingCleanup& pending_cleanup() {
  static PendingCleanup pending;
  return pending;
}

sem_t cleanup_is_due;
std::atomic<int> ending_signal{0};
std::atomic<int> status_after_cleanup{-1};
std::atomic<unsigned> cleanup_seconds{0};

/// A second signal does not cut the cleanup short, because `timeout` always sends two.
void note_ending_signal(int signal) {
  const int saved_errno = errno;
  ending_signal = signal;
  sem_post(&cleanup_is_due);
  errno = saved_errno;
}

[[noreturn]] void end_by_signal(int /*alarm*/) {
  const int signal = ending_signal;
  std::signal(signal, SIG_DFL);
  // A signal to the process would only become pending if all threads block it at this moment.
  sigset_t ending;
  sigemptyset(&ending);
  sigaddset(&ending, signal);
  pthread_sigmask(SIG_UNBLOCK, &ending, nullptr);
  std::raise(signal);
  // The kernel discards that signal for process 1 of a container.
  std::_Exit(128 + signal);
}

void handle_ending_signals(void (*handler)(int)) {
  for (const int signal : kEndingSignals) {
    if (!is_ignored_by_caller(signal)) std::signal(signal, handler);
  }
}

void await_ending_signal() {
  while (sem_wait(&cleanup_is_due) != 0) MR_ASSERT(errno == EINTR);
  if (ending_signal == 0) return;
  std::signal(SIGALRM, end_by_signal);
  alarm(cleanup_seconds);
  PendingCleanup& pending = pending_cleanup();
  const MutexLock lock(pending.mutex);
  if (pending.run) pending.run();
  if (status_after_cleanup >= 0) std::_Exit(status_after_cleanup);
  end_by_signal(0);
}

}  // namespace

ExitCleanup::ExitCleanup(env::Environment& env, std::function<void()> cleanup, unsigned seconds_max)
    : thread_(env.start_blocking_executor("signals")) {
  PendingCleanup& pending = pending_cleanup();
  const MutexLock lock(pending.mutex);
  MR_ASSERT(!pending.run);
  pending.run = std::move(cleanup);
  cleanup_seconds = seconds_max;
  sem_init(&cleanup_is_due, 0, 0);
  thread_->post(await_ending_signal);
  handle_ending_signals(note_ending_signal);
}

ExitCleanup::~ExitCleanup() {
  handle_ending_signals(SIG_DFL);
  sem_post(&cleanup_is_due);
  thread_->stop();
  PendingCleanup& pending = pending_cleanup();
  const MutexLock lock(pending.mutex);
  pending.run = nullptr;
}

void set_status_after_cleanup(int status) { status_after_cleanup = status; }

void clean_up_and_exit(int status) {
  PendingCleanup& pending = pending_cleanup();
  const MutexLock lock(pending.mutex);
  if (pending.run) pending.run();
  std::_Exit(status);
}

void stop_if_exiting() { const MutexLock lock(pending_cleanup().mutex); }

}  // namespace multiraft::cli
