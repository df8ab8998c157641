#include "cli/lock/guard.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <ctime>
#include <utility>

#include "cli/lock/guard_process.h"
#include "cli/lock/process_tree.h"

namespace multiraft::cli {
namespace {

void send_to_guard(int socket, GuardRequest::Kind kind, int64_t value = 0) {
  const GuardRequest request{kind, value};
  // If this fails, the guard has ended or keeps an earlier deadline.
  send(socket, &request, sizeof request, MSG_NOSIGNAL | MSG_DONTWAIT);
}

}  // namespace

int64_t boot_time_ms() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return int64_t{now.tv_sec} * 1'000 + now.tv_nsec / 1'000'000;
}

Result<std::unique_ptr<Guard>> Guard::start(const std::vector<std::string>& command,
                                            int64_t deadline_ms, int64_t grace_ms) {
  std::unique_ptr<Guard> guard(new Guard());
  auto signals = SignalCatcher::create();
  if (!signals) return signals.status();
  guard->signals_ = std::move(*signals);
  // If the caller has ignored SIGCHLD, the kernel would discard the status of the command.
  std::signal(SIGCHLD, SIG_DFL);
  // If the guard is killed, the command's processes become our children, and we can stop them.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  for (const ProcessEntry& process : descendants()) guard->spared_.push_back(process.pid);

  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
    return Status(StatusCode::kIoError, std::strerror(errno));
  }
  guard->socket_ = ends[0];
  guard->process_ = fork_with_signals_blocked();
  if (guard->process_ == 0) {
    close(ends[0]);
    run_guard_process(ends[1], command, grace_ms);
  }
  const int fork_error = errno;
  close(ends[1]);
  if (guard->process_ < 0) return Status(StatusCode::kIoError, std::strerror(fork_error));
  // In this order no signal is lost. One that the witness sees before the command exists also
  // reaches the guard, which leaves our process group only after it has forked the command.
  guard->signals_->start_witness();
  guard->spared_.push_back(guard->signals_->witness());
  guard->set_deadline(deadline_ms);
  return guard;
}

Guard::~Guard() {
  if (socket_ >= 0) close(socket_);
}

void Guard::set_deadline(int64_t deadline_ms) const {
  send_to_guard(socket_, GuardRequest::Kind::kDeadline, deadline_ms);
}

void Guard::stop() const { send_to_guard(socket_, GuardRequest::Kind::kStop); }

Guard::Report Guard::wait(const std::function<void(int)>& on_waiting) {
  constexpr int kLookMs = 100;
  bool was_interrupted = false;
  for (bool has_ended = false; !has_ended;) {
    pollfd sources[] = {{socket_, POLLIN, 0}, {signals_->descriptor(), POLLIN, 0}};
    poll(sources, std::size(sources), kLookMs);
    has_ended = sources[0].revents != 0;
    if (Report news; has_ended &&
                     recv(socket_, &news, sizeof news, MSG_PEEK | MSG_DONTWAIT) == sizeof news &&
                     news.awaited > 0) {
      recv(socket_, &news, sizeof news, MSG_DONTWAIT);
      on_waiting(news.awaited);
      has_ended = false;
    }
    while (const auto caught = signals_->take()) {
      using Kind = GuardRequest::Kind;
      send_to_guard(socket_, caught->was_sent_to_group ? Kind::kGroupSignal : Kind::kSignal,
                    caught->signal);
      was_interrupted |= caught->signal == SIGINT && caught->was_sent_to_group;
    }
    // A stopped guard could not meet the deadline.
    siginfo_t stopped{};
    waitid(P_PID, static_cast<id_t>(process_), &stopped, WSTOPPED | WNOHANG);
    if (stopped.si_pid != 0) kill(process_, SIGCONT);
  }
  // The guard has sent its report or has died, but it may have been stopped before its exit.
  kill(process_, SIGKILL);
  waitpid(process_, nullptr, 0);
  Report report;
  ssize_t size = recv(socket_, &report, sizeof report, MSG_DONTWAIT);
  // If the guard has left a request unread, the socket reports that once, before the message.
  if (size < 0) size = recv(socket_, &report, sizeof report, MSG_DONTWAIT);
  if (size == sizeof report && report.awaited > 0) {
    size = recv(socket_, &report, sizeof report, MSG_DONTWAIT);
  }
  if (size != sizeof report) {
    kill_orphans();
    report = {.was_stopped = true, .has_lost_guard = true};
  }
  // Our own handler runs on another thread, and may not have run before the command died.
  const bool died_of_interrupt =
      WIFSIGNALED(report.wait_status) && WTERMSIG(report.wait_status) == SIGINT;
  report.was_interrupted =
      was_interrupted || (died_of_interrupt && signals_->take_from_witness(SIGINT));
  return report;
}

void Guard::kill_orphans() {
  constexpr int kPauseMs = 10;
  for (const int64_t end_ms = boot_time_ms() + kKillPatienceMs; boot_time_ms() < end_ms;) {
    const std::vector<ProcessEntry> orphans = descendants(spared_);
    if (orphans.empty()) return;
    for (const ProcessEntry& orphan : orphans) kill(orphan.pid, SIGKILL);
    poll(nullptr, 0, kPauseMs);
    for (const ProcessEntry& orphan : orphans) waitpid(orphan.pid, nullptr, WNOHANG);
  }
}

}  // namespace multiraft::cli
