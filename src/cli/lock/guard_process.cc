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
#include <utility>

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
      if (!is_running_ && !kill_at_ms_) look_at_leftovers(now_ms);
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
  static constexpr int kPollMs = 50;  // The timeout of poll() stands still during a suspension.

  struct RequestToEnd {
    int signal = 0;
    int64_t at_ms = 0;
    pid_t group = 0;  ///< That of the command, whose members have got the signal.
    bool has_reached_callers_group = false;
  };

  int64_t short_grace_ms() const { return std::min(grace_ms_, Guard::kShortGraceMs); }

  /// The command has ended. Its other processes may still be working, so they keep the lock. A
  /// daemon would keep it forever, so daemons are stopped once nothing else is left.
  void look_at_leftovers(int64_t now_ms) {
    constexpr int64_t kLookMs = 200;
    constexpr int kQuietLooks = 10;
    if (now_ms < next_look_ms_) return;
    next_look_ms_ = now_ms + kLookMs;
    const std::vector<ProcessEntry> all = descendants();
    const auto attached =
        static_cast<int>(std::ranges::count_if(all, [this](const ProcessEntry& process) {
          return process.session == callers_session_ && !process.is_zombie;
        }));
    // One look is not enough, because it can miss a process that is just starting.
    const bool sees_only_daemons = attached == 0 && !all.empty();
    if (std::exchange(saw_only_daemons_, sees_only_daemons) && sees_only_daemons) {
      report_.stopped_daemons = static_cast<int>(all.size());
      return stop(now_ms + short_grace_ms());
    }
    if (attached > 0 && ++looks_ == kQuietLooks) {
      const Guard::Report news{.awaited = attached};
      send(socket_, &news, sizeof news, MSG_NOSIGNAL | MSG_DONTWAIT);
    }
  }

  /// Returns 0, or the errno that has kept the command's process from being created.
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
    parent_ = fork();
    if (parent_ < 0) return errno;
    if (parent_ == 0) {
      close(ends[0]);
      run_parent(words.data(), ends[1]);
    }
    close(ends[1]);
    // The parent may be stopped or killed before it has sent the command's process ID.
    for (pollfd source{ends[0], POLLIN, 0}; poll(&source, 1, kPollMs) <= 0;) {
      reap();
      if (parent_ == 0) return ECHILD;
    }
    if (recv(ends[0], &command_, sizeof command_, 0) != sizeof command_) return ECHILD;
    if (command_ < 0) return -command_;
    // The command stays in the caller's process group, and we leave it, so that we still run after
    // that group is stopped or killed. In the same session we would keep the group from being
    // orphaned, which changes what Ctrl-Z does. The name keeps `killall multiraftctl` from us.
    setsid();
    prctl(PR_SET_NAME, "lock-guard");
    // From here on we must not block, not even for the result of exec. The command or its parent
    // may be stopped at any moment, and we would then miss the deadline.
    const int go_ahead = 0;
    exec_socket_ = ends[0];
    // If we were stopped until after the deadline, the command waits until run() kills it.
    if (boot_time_ms() < deadline_ms_) send(exec_socket_, &go_ahead, sizeof go_ahead, MSG_NOSIGNAL);
    is_running_ = true;
    close_descriptors_except({socket_, exec_socket_});

    sigset_t wanted;
    sigemptyset(&wanted);
    sigaddset(&wanted, SIGCHLD);
    for (const int signal : kForwardedSignals) sigaddset(&wanted, signal);
    signals_ = signalfd(-1, &wanted, SFD_NONBLOCK);
    return 0;
  }

  /// Exits when the command does, but does not reap it, so that the guard inherits its status.
  [[noreturn]] static void run_parent(char* const* words, int socket) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    const pid_t command = fork();
    if (command == 0) execute(words, socket);
    const pid_t pid_or_error = command < 0 ? -errno : command;
    send(socket, &pid_or_error, sizeof pid_or_error, MSG_NOSIGNAL);
    if (command < 0) _exit(1);
    prctl(PR_SET_NAME, "lock-parent");
    close_descriptors_except({});
    siginfo_t ended{};
    while (waitid(P_PID, static_cast<id_t>(command), &ended, WEXITED | WNOWAIT) != 0 &&
           errno == EINTR) {
    }
    _exit(0);
  }

  /// Waits until the guard is in its own session. If exec fails, sends its errno.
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
    // A stopped parent would hide the exit of the command.
    siginfo_t stopped{};
    if (parent_ != 0) waitid(P_PID, static_cast<id_t>(parent_), &stopped, WSTOPPED | WNOHANG);
    if (stopped.si_pid != 0) kill(parent_, SIGCONT);
    for (int status = 0;;) {
      const pid_t child = waitpid(-1, &status, WNOHANG);
      if (child <= 0) return child == 0;
      if (child == parent_ && std::exchange(parent_, 0) != 0 && WIFSIGNALED(status) &&
          !kill_at_ms_) {
        report_.has_lost_guard = true;
        stop(boot_time_ms() + short_grace_ms());
      }
      if (child != command_ || !is_running_) continue;
      is_running_ = false;
      report_.wait_status = status;
      recv(exec_socket_, &report_.start_error, sizeof report_.start_error, MSG_DONTWAIT);
      pass_on_request_to_end(status);
    }
  }

  /// If a signal has ended the command, it is also meant for the children in other process groups,
  /// such as those of `timeout`. They would otherwise keep the lock until they have finished.
  void pass_on_request_to_end(int status) const {
    constexpr int64_t kPromptMs = 5'000;
    if (!request_to_end_) return;
    const auto& [signal, at_ms, group, has_reached_callers_group] = *request_to_end_;
    const bool has_ended_command =
        (WIFSIGNALED(status) ? WTERMSIG(status) == signal : WEXITSTATUS(status) == 128 + signal) ||
        boot_time_ms() - at_ms < kPromptMs;
    if (!has_ended_command) return;
    for (const ProcessEntry& process : descendants()) {
      const bool has_got_it =
          process.group == group || (has_reached_callers_group && process.group == callers_group_);
      if (process.session == callers_session_ && !has_got_it) ask_to_end(process.pid, signal);
    }
  }

  /// A stopped process acts on the signal only after SIGCONT.
  static void ask_to_end(pid_t process, int signal) {
    kill(process, signal);
    if (!is_ignored_by_caller(signal)) kill(process, SIGCONT);
  }

  void wait_for_news() {
    pollfd sources[] = {{is_connected_ ? socket_ : -1, POLLIN, 0}, {signals_, POLLIN, 0}};
    if (poll(sources, std::size(sources), kPollMs) <= 0) return;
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

  void forward(int signal, bool has_reached_callers_group) {
    const pid_t group = is_running_ ? getpgid(command_) : 0;
    const bool asks_to_end =
        signal == SIGHUP || signal == SIGINT || signal == SIGQUIT || signal == SIGTERM;
    if (asks_to_end && !is_ignored_by_caller(signal)) {
      request_to_end_ = {signal, boot_time_ms(), group, has_reached_callers_group};
    }
    if (has_reached_callers_group && group == callers_group_) return;
    if (!asks_to_end) {
      if (is_running_) kill(command_, signal);
      return;
    }
    // A shell does not pass a request to end on to its children, so we send it to them as a
    // terminal would.
    for (const ProcessEntry& process : processes()) {
      const bool is_meant = is_running_ ? process.pid == command_ || process.group == group
                                        : process.session == callers_session_;
      if (!is_meant || (has_reached_callers_group && process.group == callers_group_)) continue;
      ask_to_end(process.pid, signal);
    }
  }

  /// Sends SIGTERM at the first call. Later calls can only bring SIGKILL forward.
  void stop(int64_t kill_at_ms) {
    const bool is_first = !kill_at_ms_;
    kill_at_ms_ = std::min(kill_at_ms_.value_or(kill_at_ms), kill_at_ms);
    if (!is_first) return;
    report_.was_stopped = report_.stopped_daemons == 0;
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
  const pid_t callers_session_ = getsid(0);
  int signals_ = -1;
  int exec_socket_ = -1;
  pid_t parent_ = 0;  ///< Of the command.
  pid_t command_ = 0;
  bool is_running_ = false;  ///< The command's own process has not been reaped.
  bool is_connected_ = true;
  int64_t deadline_ms_ = 0;
  std::optional<int64_t> kill_at_ms_;  ///< Set once the processes are being stopped.
  std::optional<int64_t> gives_up_ms_;
  std::optional<RequestToEnd> request_to_end_;  ///< The last one.
  int64_t next_look_ms_ = 0;
  int looks_ = 0;
  bool saw_only_daemons_ = false;
  Guard::Report report_;
};

}  // namespace

void run_guard_process(int socket, const std::vector<std::string>& command, int64_t grace_ms) {
  // multiraftctl continues a stopped guard while it lives. Afterwards the kernel has to.
  prctl(PR_SET_PDEATHSIG, SIGCONT);
  const Guard::Report report = GuardProcess(socket, grace_ms).run(command);
  send(socket, &report, sizeof report, MSG_NOSIGNAL);
  _exit(0);
}

}  // namespace multiraft::cli
