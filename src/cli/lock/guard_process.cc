// This code runs in the fork of a process with threads. It allocates memory, which the allocators
// permit there, but it must not use anything else that another thread may have locked, such as
// stdio or the client.

#include "cli/lock/guard_process.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>

#include "cli/lock/process_tree.h"
#include "cli/lock/signals.h"

namespace multiraft::cli {
namespace {

class GuardProcess {
 public:
  GuardProcess(int socket, int64_t grace_ms) : socket_(socket), grace_ms_(grace_ms) {}

  Guard::Report run(const std::vector<std::string>& command) {
    take_request();
    if (kill_at_ms_) return report_;
    report_.start_error = start(command);
    if (report_.start_error != 0) return report_;
    while (reap()) {
      const int64_t now_ms = boot_time_ms();
      if (now_ms >= deadline_ms_) stop(deadline_ms_ + grace_ms_);
      if (!is_running_) stop(now_ms + short_grace_ms());
      if (kill_at_ms_ && now_ms >= *kill_at_ms_) {
        // This is repeated, because a process may have forked while we were listing them.
        report_.survivors = signal_all(SIGKILL);
        if (!gives_up_ms_) gives_up_ms_ = now_ms + Guard::kKillPatienceMs;
        if (now_ms >= *gives_up_ms_) return report_;
      }
      wait_for_news();
    }
    report_.survivors = 0;
    return report_;
  }

 private:
  int64_t short_grace_ms() const { return std::min(grace_ms_, Guard::kShortGraceMs); }

  /// Returns 0, or the errno that has kept the command from starting.
  int start(const std::vector<std::string>& command) {
    std::vector<char*> words;
    words.reserve(command.size() + 1);
    for (const std::string& word : command) words.push_back(const_cast<char*>(word.c_str()));
    words.push_back(nullptr);
    int ends[2];
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 ||
        socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
      return errno;
    }
    command_ = fork();
    if (command_ < 0) return errno;
    if (command_ == 0) {
      close(ends[0]);
      execute(words.data(), ends[1]);
    }
    close(ends[1]);
    // The command stays in the caller's process group, and we leave it, so that we still run after
    // that group is stopped or killed. In the same session we would keep the group from being
    // orphaned, which changes what Ctrl-Z does. The name keeps `killall multiraftctl` from us.
    setsid();
    prctl(PR_SET_NAME, "lock-guard");
    int error = 0;
    send(ends[0], &error, sizeof error, MSG_NOSIGNAL);
    if (recv(ends[0], &error, sizeof error, 0) > 0) waitpid(command_, nullptr, 0);
    is_running_ = error == 0;
    close_descriptors_except(socket_);

    sigset_t wanted;
    sigemptyset(&wanted);
    sigaddset(&wanted, SIGCHLD);
    for (const int signal : kForwardedSignals) sigaddset(&wanted, signal);
    signals_ = signalfd(-1, &wanted, SFD_NONBLOCK);
    return error;
  }

  /// Waits until the guard is in its own session. A successful exec closes `socket`.
  [[noreturn]] static void execute(char* const* words, int socket) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    int error = 0;
    if (recv(socket, &error, sizeof error, 0) <= 0) _exit(1);
    restore_inherited_signals();
    execvp(words[0], words);
    error = errno;
    send(socket, &error, sizeof error, MSG_NOSIGNAL);
    _exit(1);
  }

  /// False once no descendant is left. Orphans become our children, because we are a subreaper.
  bool reap() {
    for (int status = 0;;) {
      const pid_t child = waitpid(-1, &status, WNOHANG);
      if (child <= 0) return child == 0;
      if (child != command_ || !is_running_) continue;
      is_running_ = false;
      report_.wait_status = status;
    }
  }

  void wait_for_news() {
    constexpr int kLookMs = 50;  // The timeout of poll() stands still during a suspension.
    pollfd sources[] = {{is_connected_ ? socket_ : -1, POLLIN, 0}, {signals_, POLLIN, 0}};
    if (poll(sources, std::size(sources), kLookMs) <= 0) return;
    if (sources[0].revents != 0) take_request();
    for (signalfd_siginfo info{}; read(signals_, &info, sizeof info) > 0;) {
      if (info.ssi_signo != SIGCHLD) forward(static_cast<int>(info.ssi_signo), false);
    }
  }

  void take_request() {
    GuardRequest request;
    if (recv(socket_, &request, sizeof request, 0) != sizeof request) {
      // multiraftctl was killed, so nobody would notice if the key were deleted.
      is_connected_ = false;
      request.kind = GuardRequest::Kind::kStop;
    }
    switch (request.kind) {
      case GuardRequest::Kind::kDeadline:
        deadline_ms_ = request.value;
        return;
      case GuardRequest::Kind::kStop:
        return stop(boot_time_ms() + short_grace_ms());
      case GuardRequest::Kind::kSignal:
      case GuardRequest::Kind::kGroupSignal:
        return forward(static_cast<int>(request.value),
                       request.kind == GuardRequest::Kind::kGroupSignal);
    }
  }

  void forward(int signal, bool has_reached_callers_group) const {
    if (!is_running_) return;
    const pid_t group = getpgid(command_);
    if (has_reached_callers_group && group == callers_group_) return;
    if (signal != SIGHUP && signal != SIGINT && signal != SIGQUIT && signal != SIGTERM) {
      kill(command_, signal);
      return;
    }
    // A shell does not pass a request to end on to its children, so we send it to them as a
    // terminal would. A stopped process acts on it only after SIGCONT.
    for (const ProcessEntry& process : processes()) {
      if (process.pid != command_ && process.group != group) continue;
      kill(process.pid, signal);
      if (!is_ignored_by_caller(signal)) kill(process.pid, SIGCONT);
    }
  }

  /// Sends SIGTERM at the first call. Later calls can only bring SIGKILL forward.
  void stop(int64_t kill_at_ms) {
    const bool is_first = !kill_at_ms_;
    kill_at_ms_ = std::min(kill_at_ms_.value_or(kill_at_ms), kill_at_ms);
    if (!is_first) return;
    report_.was_stopped = is_running_ || command_ == 0;
    if (boot_time_ms() >= kill_at_ms) return;
    signal_all(SIGTERM);
    signal_all(SIGCONT);
  }

  /// The descendants. The command is among them even if /proc does not show it.
  std::vector<ProcessEntry> processes() const {
    std::vector<ProcessEntry> all = descendants();
    if (is_running_ && std::ranges::count(all, command_, &ProcessEntry::pid) == 0) {
      all.push_back({.pid = command_});
    }
    return all;
  }

  /// Returns the number of processes that we have no permission to signal.
  int signal_all(int signal) const {
    int refused = 0;
    for (const ProcessEntry& process : processes()) {
      if (kill(process.pid, signal) != 0 && errno == EPERM) ++refused;
    }
    return refused;
  }

  const int socket_;
  const int64_t grace_ms_;
  const pid_t callers_group_ = getpgrp();
  int signals_ = -1;
  pid_t command_ = 0;
  bool is_running_ = false;  ///< The command's own process has not been reaped.
  bool is_connected_ = true;
  int64_t deadline_ms_ = 0;
  std::optional<int64_t> kill_at_ms_;  ///< Set once the processes are being stopped.
  std::optional<int64_t> gives_up_ms_;
  Guard::Report report_;
};

}  // namespace

void run_guard_process(int socket, const std::vector<std::string>& command, int64_t grace_ms) {
  const Guard::Report report = GuardProcess(socket, grace_ms).run(command);
  send(socket, &report, sizeof report, MSG_NOSIGNAL);
  _exit(0);
}

}  // namespace multiraft::cli
