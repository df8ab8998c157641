#include "cli/lock/signals.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <ctime>

#include "cli/lock/process_tree.h"

namespace multiraft::cli {
namespace {

sigset_t inherited_ignored;
sigset_t inherited_blocked;
std::atomic<int> caught_signals_pipe{-1};

void write_caught_signal(int signal) {
  const int saved_errno = errno;
  [[maybe_unused]] const ssize_t written = write(caught_signals_pipe, &signal, sizeof signal);
  errno = saved_errno;
}

/// All signals are blocked here, so they stay pending until multiraftctl asks about them.
[[noreturn]] void run_witness(int socket) {
  prctl(PR_SET_NAME, "lock-witness");
  close_descriptors_except({socket});
  for (int signal = 0; recv(socket, &signal, sizeof signal, 0) == sizeof signal;) {
    sigset_t wanted;
    sigemptyset(&wanted);
    sigaddset(&wanted, signal);
    // `timeout` and service managers signal the main process first, and the others just after it.
    const timespec patience{0, 20'000'000};
    const bool has_received = sigtimedwait(&wanted, nullptr, &patience) == signal;
    send(socket, &has_received, sizeof has_received, MSG_NOSIGNAL);
  }
  _exit(0);
}

}  // namespace

void remember_inherited_signals() {
  pthread_sigmask(SIG_BLOCK, nullptr, &inherited_blocked);
  sigemptyset(&inherited_ignored);
  for (int signal = 1; signal < NSIG; ++signal) {
    struct sigaction action {};
    if (sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_IGN) {
      sigaddset(&inherited_ignored, signal);
    }
  }
}

bool is_ignored_by_caller(int signal) { return sigismember(&inherited_ignored, signal) == 1; }

void restore_inherited_signals() {
  for (int signal = 1; signal < NSIG; ++signal) {
    std::signal(signal, is_ignored_by_caller(signal) ? SIG_IGN : SIG_DFL);
  }
  pthread_sigmask(SIG_SETMASK, &inherited_blocked, nullptr);
}

pid_t fork_with_signals_blocked() {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  const pid_t child = fork();
  if (child != 0) pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return child;
}

Result<std::unique_ptr<SignalCatcher>> SignalCatcher::create() {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
    return Status(StatusCode::kIoError, std::strerror(errno));
  }
  // The pipe is never closed, because a handler may be running on another thread at any time.
  caught_signals_pipe = ends[1];
  // Signals that the caller has ignored or blocked are forwarded too. The command inherits those
  // settings, so such a signal has an effect only if the command asks for it.
  sigset_t caught;
  sigemptyset(&caught);
  for (const int signal : kForwardedSignals) {
    std::signal(signal, write_caught_signal);
    sigaddset(&caught, signal);
  }
  pthread_sigmask(SIG_UNBLOCK, &caught, nullptr);
  return std::unique_ptr<SignalCatcher>(new SignalCatcher(ends[0]));
}

SignalCatcher::~SignalCatcher() {
  if (witness_socket_ >= 0) close(witness_socket_);
  if (witness_ < 0) return;
  kill(witness_, SIGKILL);
  waitpid(witness_, nullptr, 0);
}

void SignalCatcher::start_witness() {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) return;
  witness_ = fork_with_signals_blocked();
  if (witness_ == 0) run_witness(ends[1]);
  close(ends[1]);
  witness_socket_ = ends[0];
}

std::optional<SignalCatcher::Caught> SignalCatcher::take() {
  Caught caught;
  if (read(signals_, &caught.signal, sizeof caught.signal) <= 0) return std::nullopt;
  caught.was_sent_to_group = take_from_witness(caught.signal);
  return caught;
}

bool SignalCatcher::take_from_witness(int signal) const {
  if (witness_ < 0) return false;
  if (send(witness_socket_, &signal, sizeof signal, MSG_NOSIGNAL) <= 0) return false;
  constexpr int kLookMs = 100;
  pollfd source{witness_socket_, POLLIN, 0};
  do {
    kill(witness_, SIGCONT);  // It may have been stopped with the group, and not continued with us.
  } while (poll(&source, 1, kLookMs) <= 0);
  bool has_received = false;
  recv(witness_socket_, &has_received, sizeof has_received, 0);
  return has_received;
}

}  // namespace multiraft::cli
