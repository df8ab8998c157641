#include "env/posix/run_command.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>

#include "env/posix/errno_text.h"
#include "env/posix/unique_fd.h"

namespace multiraft::env {
namespace {

constexpr int kExitCheckMs = 10;

Result<pid_t> start_shell(std::string command, int output) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  // Not every library opens its sockets with O_CLOEXEC.
  posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  // The command would otherwise inherit the signals that this process blocks or ignores.
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigaddset(&signals, SIGPIPE);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);

  std::string shell = "/bin/sh";
  std::string flag = "-c";
  const std::array<char*, 4> arguments = {shell.data(), flag.data(), command.data(), nullptr};
  pid_t child = 0;
  const int error =
      posix_spawn(&child, shell.c_str(), &files, &attributes, arguments.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  if (error != 0) return SystemError{error, "start /bin/sh"}.status();
  return child;
}

/// Reads what has arrived, but stops beyond `bytes_max`. Closes the pipe at its end.
void read_available(UniqueFd& pipe, std::string& output, size_t bytes_max) {
  std::array<char, 4096> buffer{};
  while (pipe && output.size() <= bytes_max) {
    const ssize_t count = ::read(pipe.get(), buffer.data(), buffer.size());
    if (count < 0) return;
    if (count == 0) pipe = UniqueFd();
    output.append(buffer.data(), static_cast<size_t>(count));
  }
}

Status outcome_of(int wait_status) {
  if (wait_status == 0) return Status::ok();
  return {StatusCode::kIoError,
          WIFEXITED(wait_status)
              ? "the command has exited with status " + std::to_string(WEXITSTATUS(wait_status))
              : "the command was ended by signal " + std::to_string(WTERMSIG(wait_status))};
}

}  // namespace

Result<std::string> run_command(const std::string& command, const CommandLimits& limits) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return SystemError{errno, "create a pipe"}.status();
  UniqueFd pipe(ends[0]);
  const Result<pid_t> child = start_shell(command, UniqueFd(ends[1]).get());
  if (!child) return child.status();
  ::fcntl(pipe.get(), F_SETFL, O_NONBLOCK);

  const auto deadline =
      std::chrono::steady_clock::now() + std::chrono::nanoseconds(limits.timeout_ns);
  std::string output;
  for (;;) {
    // The end of the output is not awaited, because the command may leave a daemon that holds it.
    int wait_status = 0;
    const pid_t ended = ::waitpid(*child, &wait_status, WNOHANG);
    if (ended < 0) return SystemError{errno, "wait for the command"}.status();
    read_available(pipe, output, limits.output_bytes_max);
    const bool is_too_long = output.size() > limits.output_bytes_max;
    if (ended != 0 && !is_too_long) {
      MR_RETURN_IF_ERROR(outcome_of(wait_status));
      return output;
    }
    if (is_too_long || std::chrono::steady_clock::now() >= deadline) {
      if (ended == 0) {
        ::kill(*child, SIGKILL);
        while (::waitpid(*child, nullptr, 0) < 0 && errno == EINTR) continue;
      }
      if (is_too_long) return Status(StatusCode::kTooLarge, "the command has printed too much");
      return Status(StatusCode::kUnavailable, "the command has not finished in time");
    }
    pollfd readable{pipe.get(), POLLIN, 0};
    ::poll(&readable, 1, kExitCheckMs);
  }
}

}  // namespace multiraft::env
