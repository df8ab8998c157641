#include "cli/lock/guard.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <ctime>

namespace multiraft::cli {
namespace {

constexpr int kPassedSignals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

std::atomic<pid_t> guarded_group{0};

void pass_signal_on(int signal) {
  if (const pid_t group = guarded_group.load(); group != 0) kill(-group, signal);
}

/// The guard's whole life. It was forked from a program with threads, so it only makes system
/// calls.
[[noreturn]] void run_guard(int pipe, int64_t deadline_ms, int64_t grace_ms) {
  constexpr int kLookMs = 50;  // The timeout of poll() stands still during a suspension.
  for (bool is_connected = true; is_connected;) {
    pollfd waiting{pipe, POLLIN, 0};
    const int64_t now_ms = boot_time_ms();
    if (now_ms >= deadline_ms) break;
    if (poll(&waiting, 1, kLookMs) <= 0) continue;
    is_connected = ::read(pipe, &deadline_ms, sizeof deadline_ms) == sizeof deadline_ms;
  }
  const int64_t end_ms = std::min(deadline_ms, boot_time_ms()) + grace_ms;
  if (boot_time_ms() < end_ms) kill(0, SIGTERM);
  while (boot_time_ms() < end_ms) poll(nullptr, 0, kLookMs);
  kill(0, SIGKILL);
  _exit(1);
}

}  // namespace

int64_t boot_time_ms() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return int64_t{now.tv_sec} * 1'000 + now.tv_nsec / 1'000'000;
}

Result<std::unique_ptr<Guard>> Guard::start(const std::vector<std::string>& command,
                                            int64_t deadline_ms, int64_t grace_ms) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
    return Status(StatusCode::kIoError, std::strerror(errno));
  }
  // The guard keeps all signals blocked, since those for the command reach it too.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  const pid_t group = fork();
  if (group == 0) {
    if (setpgid(0, 0) != 0) _exit(1);
    // A reader of the command's output must not wait for the guard.
    for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO, ends[1]}) close(fd);
    run_guard(ends[0], deadline_ms, grace_ms);
  }
  const int fork_error = errno;
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  close(ends[0]);
  if (group < 0) {
    close(ends[1]);
    return Status(StatusCode::kIoError, std::strerror(fork_error));
  }
  setpgid(group, group);
  std::unique_ptr<Guard> guard(new Guard(group, ends[1]));
  guarded_group = group;
  for (const int signal : kPassedSignals) std::signal(signal, pass_signal_on);
  std::signal(SIGTTOU, SIG_IGN);
  // In a pipeline the terminal stays with all of its programs.
  guard->has_terminal_ = isatty(STDOUT_FILENO) != 0 && tcgetpgrp(STDIN_FILENO) == getpgrp() &&
                         tcsetpgrp(STDIN_FILENO, group) == 0;

  std::vector<char*> words;
  for (const std::string& word : command) words.push_back(const_cast<char*>(word.c_str()));
  words.push_back(nullptr);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF);
  posix_spawnattr_setpgroup(&attributes, group);
  posix_spawnattr_setsigdefault(&attributes, &all);
  const int error =
      posix_spawnp(&guard->command_, words[0], nullptr, &attributes, words.data(), environ);
  posix_spawnattr_destroy(&attributes);
  if (error == 0) return guard;
  return Status(error == ENOENT ? StatusCode::kNotFound : StatusCode::kIoError,
                command[0] + ": " + std::strerror(error));
}

Guard::~Guard() {
  guarded_group = 0;
  kill(-group_, SIGKILL);
  waitpid(group_, nullptr, 0);
  close(pipe_);
  if (has_terminal_) tcsetpgrp(STDIN_FILENO, getpgrp());
}

void Guard::set_deadline(int64_t deadline_ms) const {
  // If this fails, the guard has ended or keeps an earlier deadline.
  [[maybe_unused]] const ssize_t written = ::write(pipe_, &deadline_ms, sizeof deadline_ms);
}

int Guard::wait() const {
  for (int status = 0;;) {
    if (waitpid(command_, &status, WUNTRACED) < 0) {
      if (errno == EINTR) continue;
      return 1;
    }
    if (WIFEXITED(status)) return WEXITSTATUS(status);
    if (WIFSIGNALED(status)) return 128 + WTERMSIG(status);
    // After Ctrl-Z nothing would read the terminal, while the lock stays taken.
    if (WSTOPSIG(status) == SIGTSTP) kill(-group_, SIGCONT);
  }
}

}  // namespace multiraft::cli
