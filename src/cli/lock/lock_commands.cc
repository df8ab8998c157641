// The commands lock and elect.

#include <absl/time/clock.h>
#include <absl/time/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <future>
#include <random>
#include <utility>

#include "cli/lock/guard.h"
#include "cli/lock/lock_key.h"
#include "cli/lock/lock_watch.h"
#include "cli/lock/signals.h"

namespace multiraft::cli {
namespace {

/// What an election publishes in the value of its key.
struct Holder {
  std::optional<std::string> value{};

  static void fields(auto& io, auto& self) { io(responses::kText, "value", self.value); }
};

using AttemptKind = LockKey::Attempt::Kind;

constexpr uint32_t kLockTtlDefault = 15;
constexpr int64_t kAttemptPauseMs = 100;
constexpr int64_t kOutagePauseMs = 500;

/// In fifths of the time to live, counted from the sending of the last renewal that succeeded:
/// after one the key is renewed, after three the command gets SIGTERM, after four SIGKILL. The last
/// fifth allows for the difference between the clocks of two leaders.
struct LockTimes {
  int64_t fifth_ms;

  int64_t renewal(int64_t sent_ms) const { return sent_ms + fifth_ms; }
  int64_t deadline(int64_t sent_ms) const { return sent_ms + 3 * fifth_ms; }
};

std::string holder_text(const std::string& value) {
  char host[256] = {};
  gethostname(host, sizeof host - 1);
  std::random_device random;
  const std::string id = std::to_string(uint64_t{random()} << 32 | random());
  return client_core::lock_holder_text(value, printable(host), getpid(), id);
}

/// Retries the requests of a waiter or a listener until the cluster responds.
class OutageRetrier {
 public:
  /// Once the cluster has responded, an outage is tolerated until `end_ms`. Before that the limit
  /// is --timeout, so that a wrong endpoint is an error and not an endless wait.
  OutageRetrier(Session& session, LockKey& key, int64_t end_ms)
      : session_(session), key_(key), end_ms_(end_ms) {}

  /// If it gives up or the request is refused, it explains why and sets `exit`.
  LockKey::Attempt run(LockKey::Attempt (LockKey::*step)(), Exit& exit) {
    const client::Options& options = session_.options().client;
    const int64_t end_ms = has_responded_ ? end_ms_ : boot_time_ms() + options.timeout_ms;
    for (size_t failures = 1;; ++failures) {
      LockKey::Attempt attempt = (key_.*step)();
      exit = Exit::kOk;
      if (attempt.kind == AttemptKind::kOurs || attempt.kind == AttemptKind::kNotOurs) {
        has_responded_ = true;
        return attempt;
      }
      // One frozen node is no outage, even at the end of --wait.
      const size_t addresses = session_.access().address_count();
      const bool has_asked_all = !has_responded_ || failures >= addresses;
      if (attempt.kind == AttemptKind::kRefused || (boot_time_ms() >= end_ms && has_asked_all)) {
        // "Nothing was changed" would be a guess once we have sent a write.
        exit = attempt.kind == AttemptKind::kNoAnswer && key_.expiry_ms() > boot_time_ms()
                   ? session_.fail(Exit::kUnavailable,
                                   "cannot take the lock: " + describe_failure(attempt.response))
                   : session_.judge(attempt.response).exit;
        if (exit == Exit::kOk) exit = Exit::kFailure;
        return attempt;
      }
      // Each attempt goes to the next endpoint, so by now all of them have failed.
      const size_t outage_from = addresses + 1;
      if (has_responded_ && failures == outage_from) session_.report_outage(attempt.response);
      absl::SleepFor(absl::Milliseconds(failures < outage_from ? kAttemptPauseMs : kOutagePauseMs));
    }
  }

 private:
  Session& session_;
  LockKey& key_;
  const int64_t end_ms_;
  bool has_responded_ = false;
};

enum class Tenure {
  kOver,     ///< The holder no longer needs the lock.
  kGone,     ///< The key was deleted or overwritten.
  kOverdue,  ///< No renewal has succeeded in time, so the key may expire soon.
};

std::string loss_text(Tenure tenure, KeyChange change) {
  const std::string lost = "the lock is lost because ";
  // A key that is overdue also disappears, but that is not the cause.
  if (tenure == Tenure::kOverdue || change == KeyChange::kNone) {
    return lost + "it was not renewed in time (the cluster was unavailable, or this process was " +
           "suspended)";
  }
  if (change == KeyChange::kGroupDeleted) return lost + "its group was deleted";
  if (change == KeyChange::kClusterReplaced) return lost + "its cluster was replaced by another";
  return lost + (change == KeyChange::kDeleted ? "its key was deleted"
                                               : "its key was overwritten, or deleted and retaken");
}

/// Renews the key until `is_over` says so after a pause, and reports each new deadline.
template <class IsOver, class OnDeadline>
Tenure keep_lock(LockKey& key, LockTimes times, int64_t sent_ms, std::atomic<KeyChange>& change,
                 IsOver is_over, OnDeadline on_deadline) {
  for (;;) {
    const bool ended = is_over(std::chrono::milliseconds(kAttemptPauseMs));
    if (boot_time_ms() >= times.deadline(sent_ms)) return Tenure::kOverdue;
    if (ended) return Tenure::kOver;
    if (boot_time_ms() < times.renewal(sent_ms)) continue;
    const LockKey::Attempt attempt = key.renew();
    if (attempt.kind == AttemptKind::kNotOurs) {
      change = attempt.holder ? KeyChange::kOverwritten : KeyChange::kDeleted;
      return Tenure::kGone;
    }
    if (attempt.is_in_other_cluster()) {
      change = KeyChange::kClusterReplaced;
      return Tenure::kGone;
    }
    if (attempt.kind != AttemptKind::kOurs || boot_time_ms() >= times.deadline(sent_ms)) continue;
    sent_ms = attempt.sent_ms;
    on_deadline(times.deadline(sent_ms));
  }
}

/// How multiraftctl ends after it has released the lock.
struct LockEnding {
  Exit exit = Exit::kOk;
  /// Ctrl-C has killed the command. A shell ends its script only if we die of SIGINT too.
  bool raises_interrupt = false;
  bool is_key_gone = false;
};

std::atomic<bool> is_interrupted{false};

/// Without a command, our exit is what tells the caller to stop, and it must come before the key
/// expires. So it waits neither for a renewal that is blocked nor for a release.
[[noreturn]] void exit_overdue(Session& session) {
  session.complain(loss_text(Tenure::kOverdue, KeyChange::kNone));
  std::_Exit(static_cast<int>(Exit::kPrecondition));
}

LockEnding hold_until_interrupted(Session& session, LockKey& key, LockTimes times,
                                  const LockKey::Attempt& taken) {
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    if (!is_ignored_by_caller(signal)) std::signal(signal, [](int) { is_interrupted = true; });
  }
  std::atomic<KeyChange> change{KeyChange::kNone};
  const LockWatch watch(session, key.name(), key.value(),
                        {[&change](KeyChange seen) { change = seen; }});
  session.write(taken.index + "\n");
  session.flush();
  const auto is_over = [&change](std::chrono::milliseconds pause) {
    absl::SleepFor(absl::FromChrono(pause));
    return is_interrupted || change != KeyChange::kNone;
  };
  std::atomic<int64_t> deadline_ms{times.deadline(taken.sent_ms)};
  std::future<Tenure> renewals = std::async(std::launch::async, [&] {
    return keep_lock(key, times, taken.sent_ms, change, is_over,
                     [&deadline_ms](int64_t next_ms) { deadline_ms = next_ms; });
  });
  // Short waits, because the clock of a wait stands still while the machine is suspended.
  while (renewals.wait_for(std::chrono::milliseconds(kAttemptPauseMs)) !=
         std::future_status::ready) {
    if (boot_time_ms() >= deadline_ms) exit_overdue(session);
  }
  const Tenure tenure = renewals.get();
  if (tenure == Tenure::kOverdue) exit_overdue(session);
  if (change == KeyChange::kNone) return {};
  return {session.fail(Exit::kPrecondition, loss_text(tenure, change)), false, true};
}

/// The statuses are those of a shell.
LockEnding ending_of(Session& session, const std::string& program, const Guard::Report& report,
                     const std::string& loss) {
  if (report.start_error != 0) {
    return {session.fail(static_cast<Exit>(report.start_error == ENOENT ? 127 : 126),
                         program + ": " + std::strerror(report.start_error))};
  }
  if (report.stopped_daemons > report.survivors) {
    session.complain("stopped " + std::to_string(report.stopped_daemons - report.survivors) +
                     " of the command's processes that had detached as daemons, so that they do "
                     "not run without the lock; start daemons outside of the lock");
  }
  if (report.survivors > 0) {
    session.complain(std::string(report.was_stopped ? loss + ", but " : "") +
                     std::to_string(report.survivors) +
                     " of the command's processes keep running without the lock, because they "
                     "belong to another user; run multiraftctl as that user");
    if (report.was_stopped) return {Exit::kPrecondition};
  }
  if (report.was_stopped) {
    return {session.fail(Exit::kPrecondition,
                         report.has_lost_guard
                             ? "the guard process was killed, so the command was stopped"
                             : loss + ", so the command was stopped")};
  }
  if (WIFEXITED(report.wait_status)) return {static_cast<Exit>(WEXITSTATUS(report.wait_status))};
  const int signal = WTERMSIG(report.wait_status);
  return {static_cast<Exit>(128 + signal), signal == SIGINT && report.was_interrupted};
}

LockEnding hold_for_command(Session& session, LockKey& key, LockTimes times,
                            const LockKey::Attempt& taken, const Arguments& arguments) {
  setenv("MULTIRAFT_LOCK_KEY", key.name().c_str(), 1);
  setenv("MULTIRAFT_LOCK_TOKEN", taken.index.c_str(), 1);
  const auto started =
      Guard::start(arguments.command, times.deadline(taken.sent_ms), times.fifth_ms);
  if (!started) return {session.fail(static_cast<Exit>(126), started.status().message())};
  Guard& guard = **started;
  std::future<Guard::Report> report = std::async(std::launch::async, [&] {
    return guard.wait([&session](int processes) {
      session.complain("the command has exited; keeping the lock until its remaining processes (" +
                       std::to_string(processes) + ") have exited too");
    });
  });
  std::atomic<KeyChange> change{KeyChange::kNone};
  // The watch continues after a missed deadline, because a deletion shortens the grace period.
  const auto on_lost = [&](KeyChange seen) {
    change = seen;
    guard.stop();
  };
  const LockWatch watch(session, key.name(), key.value(), {on_lost});
  const Tenure tenure = keep_lock(
      key, times, taken.sent_ms, change,
      [&](auto pause) { return report.wait_for(pause) == std::future_status::ready; },
      [&](int64_t deadline_ms) { guard.set_deadline(deadline_ms); });
  if (tenure == Tenure::kGone) guard.stop();
  const std::string loss = loss_text(tenure, change);
  LockEnding ending = ending_of(session, arguments.command.front(), report.get(), loss);
  ending.is_key_gone = change != KeyChange::kNone;
  return ending;
}

std::string expiry_text(const LockKey& key) {
  const absl::Time expiry = absl::Now() + absl::Milliseconds(key.expiry_ms() - boot_time_ms());
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", expiry + absl::Seconds(1), absl::UTCTimeZone());
}

/// Retries for --timeout, but not beyond the expiry of the key.
void release_lock(Session& session, LockKey& key) {
  const client::Options& options = session.options().client;
  const int64_t end_ms = std::min(boot_time_ms() + options.timeout_ms, key.expiry_ms());
  for (size_t failures = 1;; ++failures) {
    const LockKey::Attempt attempt = key.release();
    if (attempt.kind == AttemptKind::kOurs || attempt.kind == AttemptKind::kNotOurs) return;
    if (attempt.kind == AttemptKind::kRefused || boot_time_ms() >= end_ms) {
      return session.complain("cannot release the lock: " + describe_failure(attempt.response) +
                              "; its key may stay until about " + expiry_text(key) +
                              ", unless you delete it");
    }
    if (failures < session.access().address_count()) continue;
    // The command has ended, so from now on a signal may end the wait.
    for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
      if (!is_ignored_by_caller(signal)) std::signal(signal, SIG_DFL);
    }
    absl::SleepFor(absl::Milliseconds(kOutagePauseMs));
  }
}

void report_open_claim(Session& session, const LockKey& key) {
  if (!key.has_open_claim()) return;
  session.complain(
      "a request for the lock got no response and may still be applied; the lock is then blocked "
      "for up to " +
      std::to_string(client_core::kClaimTtlSecondsMax) + " seconds");
}

Exit run_lock(Session& session, const Arguments& arguments) {
  const auto ttl = parse_number(arguments.text("ttl", std::to_string(kLockTtlDefault)));
  if (!ttl || *ttl < client_core::kLockTtlSecondsMin || *ttl > client_core::kLockTtlSecondsMax) {
    return session.refuse_usage("--ttl must be 3 to 86400 seconds");
  }
  const auto wait = parse_number(arguments.text("wait", std::to_string(UINT32_MAX)));
  if (!wait || *wait > UINT32_MAX)
    return session.refuse_usage("--wait must be a number of seconds");
  const int64_t end_ms = boot_time_ms() + static_cast<int64_t>(*wait) * 1'000;
  const LockTimes times{static_cast<int64_t>(*ttl) * 1'000 / 5};
  LockKey key(session, arguments.text("NAME"), holder_text(arguments.text("VALUE")),
              static_cast<uint32_t>(*ttl));

  OutageRetrier retrier(session, key, end_ms);
  LockKey::Attempt taken;
  for (Exit exit{};;) {
    taken = retrier.run(&LockKey::acquire, exit);
    if (exit != Exit::kOk) {
      report_open_claim(session, key);
      if (!key.has_open_claim() && key.expiry_ms() > boot_time_ms()) release_lock(session, key);
      return exit;
    }
    // An answer that has waited for a frozen process is no reason to start the command.
    if (taken.kind == AttemptKind::kOurs && boot_time_ms() < times.renewal(taken.sent_ms)) break;
    if (taken.kind == AttemptKind::kOurs || !taken.holder) continue;
    if (boot_time_ms() >= end_ms) {
      report_open_claim(session, key);
      return session.fail(Exit::kPrecondition,
                          "the lock is taken: " + taken.holder->substr(0, 200));
    }
    if (isatty(STDERR_FILENO) != 0) {
      session.show_progress("waiting for " + taken.holder->substr(0, 60));
    }
    const int64_t began_ms = boot_time_ms();
    key.await_change(taken, end_ms);
    absl::SleepFor(absl::Milliseconds(began_ms + kAttemptPauseMs - boot_time_ms()));
  }
  session.show_progress("");
  const LockEnding ending = arguments.command.empty()
                                ? hold_until_interrupted(session, key, times, taken)
                                : hold_for_command(session, key, times, taken, arguments);
  if (!ending.is_key_gone) release_lock(session, key);
  report_open_claim(session, key);
  if (ending.raises_interrupt) {
    std::signal(SIGINT, SIG_DFL);
    std::raise(SIGINT);
  }
  return ending.exit;
}

/// Prints the value of each new leader, and an empty line while there is none.
Exit listen_to_election(Session& session, const Arguments& arguments) {
  LockKey key(session, arguments.text("NAME"), "", kLockTtlDefault);
  OutageRetrier retrier(session, key, INT64_MAX);
  std::optional<std::string> shown = "";
  for (Exit exit{};; absl::SleepFor(absl::Milliseconds(kAttemptPauseMs))) {
    const LockKey::Attempt seen = retrier.run(&LockKey::look, exit);
    if (exit != Exit::kOk) return exit;
    if (std::exchange(shown, seen.holder) != seen.holder) {
      const std::string holder = seen.holder.value_or("");
      session.write(printable(responses::from_text<Holder>(holder).value.value_or(holder)) + "\n");
      session.flush();
    }
    key.await_change(seen, INT64_MAX);
  }
}

Exit run_elect(Session& session, const Arguments& arguments) {
  if (arguments.has("listen") == arguments.has("VALUE") ||
      (arguments.has("listen") && !arguments.command.empty())) {
    return session.refuse_usage("give a VALUE to be elected with, or --listen alone");
  }
  return arguments.has("listen") ? listen_to_election(session, arguments)
                                 : run_lock(session, arguments);
}

}  // namespace

std::vector<Command> lock_commands() {
  const OptionSpec ttl = {"ttl", "SECONDS",
                          "time after which the key expires if its holder fails (default: 15)"};
  const OptionSpec wait = {"wait", "SECONDS",
                           "exit with status 4 after waiting this long (default: no limit)"};
  const ArgumentSpec command = {
      kCommandArgument,
      "runs while the key is held, with a fencing token in MULTIRAFT_LOCK_TOKEN. Without a "
      "command, the token is printed, and the key is held until Ctrl-C",
      false};
  return {
      {"lock",
       "Runs a command while holding a lock, and stops it if the lock is lost.",
       {{"NAME", "the key of the lock"}, command},
       {ttl, wait},
       run_lock,
       kChangesGroup},
      {"elect",
       "Campaigns to lead the election NAME and publishes a value, or observes the election.",
       {{"NAME", "the key of the election"},
        {"VALUE", "the value to publish to listeners, such as an address", false},
        command},
       {ttl, wait, {"listen", "", "print the value of each new leader"}},
       run_elect,
       kChangesGroup,
       {excludes("listen", {"ttl", "wait"}, "a listener does not campaign")}},
  };
}

}  // namespace multiraft::cli
