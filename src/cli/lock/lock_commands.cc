// The commands lock and elect.

#include <absl/time/clock.h>
#include <absl/time/time.h>
#include <unistd.h>

#include <atomic>
#include <boost/json/serialize.hpp>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <future>
#include <random>
#include <utility>

#include "cli/lock/guard.h"
#include "cli/lock/lock_key.h"

namespace multiraft::cli {
namespace {

using AttemptKind = LockKey::Attempt::Kind;

constexpr uint64_t kLockTtlDefault = 15;
constexpr uint64_t kLockTtlMin = 3;
constexpr uint64_t kLockTtlMax = 86'400;
constexpr int64_t kAttemptPauseMs = 100;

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
  return json::serialize(
      json::object{{"value", value}, {"host", printable(host)}, {"pid", getpid()}, {"id", id}});
}

/// Repeats `step` until the cluster answers. After --timeout, or a refusal, it explains why not.
LockKey::Attempt answered(Session& session, LockKey& key, LockKey::Attempt (LockKey::*step)(),
                          Exit& exit) {
  const int64_t end_ms = boot_time_ms() + session.options().client.timeout_ms;
  for (;; absl::SleepFor(absl::Milliseconds(kAttemptPauseMs))) {
    LockKey::Attempt attempt = (key.*step)();
    exit = Exit::kOk;
    if (attempt.kind == AttemptKind::kOurs || attempt.kind == AttemptKind::kNotOurs) return attempt;
    if (attempt.kind == AttemptKind::kNoAnswer && boot_time_ms() < end_ms) continue;
    exit = session.judge(attempt.response).exit;
    if (exit == Exit::kOk) exit = Exit::kFailure;
    return attempt;
  }
}

/// Renews the key until `is_over` says so after a pause, and reports each new deadline. False if
/// the lock is lost, or may be.
template <class IsOver, class OnDeadline>
bool keep_lock(LockKey& key, LockTimes times, int64_t sent_ms, IsOver is_over,
               OnDeadline on_deadline) {
  for (;;) {
    const bool ended = is_over(std::chrono::milliseconds(kAttemptPauseMs));
    if (boot_time_ms() >= times.deadline(sent_ms)) return false;
    if (ended) return true;
    if (boot_time_ms() < times.renewal(sent_ms)) continue;
    const LockKey::Attempt attempt = key.renew();
    if (attempt.kind == AttemptKind::kNotOurs) return false;
    if (attempt.kind != AttemptKind::kOurs || boot_time_ms() >= times.deadline(sent_ms)) continue;
    sent_ms = attempt.sent_ms;
    on_deadline(times.deadline(sent_ms));
  }
}

std::atomic<bool> is_interrupted{false};

/// The status to end with; nullopt if the lock was lost.
std::optional<Exit> hold_until_interrupted(Session& session, LockKey& key, LockTimes times,
                                           const LockKey::Attempt& taken) {
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    std::signal(signal, [](int) { is_interrupted = true; });
  }
  session.write(taken.index + "\n");
  session.flush();
  const auto is_over = [](std::chrono::milliseconds pause) {
    absl::SleepFor(absl::FromChrono(pause));
    return is_interrupted.load();
  };
  if (!keep_lock(key, times, taken.sent_ms, is_over, [](int64_t) {})) return std::nullopt;
  return Exit::kOk;
}

std::optional<Exit> hold_for_command(Session& session, LockKey& key, LockTimes times,
                                     const LockKey::Attempt& taken, const Arguments& arguments) {
  setenv("MULTIRAFT_LOCK_KEY", arguments.text("NAME").c_str(), 1);
  setenv("MULTIRAFT_LOCK_TOKEN", taken.index.c_str(), 1);
  const auto guard = Guard::start(arguments.command, times.deadline(taken.sent_ms), times.fifth_ms);
  if (!guard) {
    session.complain(guard.status().message());
    return static_cast<Exit>(guard.status().code() == StatusCode::kNotFound ? 127 : 126);
  }
  std::future<int> status = std::async(std::launch::async, [&] { return (*guard)->wait(); });
  const bool is_kept = keep_lock(
      key, times, taken.sent_ms,
      [&](auto pause) { return status.wait_for(pause) == std::future_status::ready; },
      [&](int64_t deadline_ms) { (*guard)->set_deadline(deadline_ms); });
  if (!is_kept) (*guard)->set_deadline(boot_time_ms());
  const auto exit = static_cast<Exit>(status.get());
  return is_kept ? std::optional(exit) : std::nullopt;
}

Exit run_lock(Session& session, const Arguments& arguments) {
  const auto ttl = parse_number(arguments.text("ttl", std::to_string(kLockTtlDefault)));
  if (!ttl || *ttl < kLockTtlMin || *ttl > kLockTtlMax) {
    return session.refuse_usage("--ttl must be 3 to 86400 seconds");
  }
  const auto wait = parse_number(arguments.text("wait", std::to_string(UINT32_MAX)));
  if (!wait || *wait > UINT32_MAX)
    return session.refuse_usage("--wait must be a number of seconds");
  const int64_t end_ms = boot_time_ms() + static_cast<int64_t>(*wait) * 1'000;
  const LockTimes times{static_cast<int64_t>(*ttl) * 1'000 / 5};
  LockKey key(session, arguments.text("NAME"), holder_text(arguments.text("VALUE")), *ttl);

  LockKey::Attempt taken;
  for (Exit exit{};;) {
    taken = answered(session, key, &LockKey::acquire, exit);
    if (exit != Exit::kOk) return exit;
    // An answer that has waited for a frozen process is no reason to start the command.
    if (taken.kind == AttemptKind::kOurs && boot_time_ms() < times.renewal(taken.sent_ms)) break;
    if (taken.kind == AttemptKind::kOurs || !taken.holder) continue;
    if (boot_time_ms() >= end_ms) {
      return session.fail(Exit::kPrecondition,
                          "the lock is taken: " + taken.holder->substr(0, 200));
    }
    if (isatty(STDERR_FILENO) != 0) {
      session.show_progress("waiting for " + taken.holder->substr(0, 60));
    }
    const int64_t began_ms = boot_time_ms();
    key.await_change(taken.index, end_ms);
    absl::SleepFor(absl::Milliseconds(began_ms + kAttemptPauseMs - boot_time_ms()));
  }
  session.show_progress("");
  const std::optional<Exit> exit = arguments.command.empty()
                                       ? hold_until_interrupted(session, key, times, taken)
                                       : hold_for_command(session, key, times, taken, arguments);
  if (!exit) {
    session.complain(arguments.command.empty() ? "the lock is lost"
                                               : "the lock is lost, so the command was stopped");
  }
  // If this fails, the key expires.
  for (size_t i = 0; i <= session.options().client.endpoints.size(); ++i) {
    if (key.release().kind != AttemptKind::kNoAnswer) break;
  }
  return exit.value_or(Exit::kPrecondition);
}

/// Prints the value of each new leader, and an empty line while there is none.
Exit listen_to_election(Session& session, const Arguments& arguments) {
  LockKey key(session, arguments.text("NAME"), "", kLockTtlDefault);
  std::optional<std::string> shown = "";
  for (Exit exit{};; absl::SleepFor(absl::Milliseconds(kAttemptPauseMs))) {
    const LockKey::Attempt seen = answered(session, key, &LockKey::look, exit);
    if (exit != Exit::kOk) return exit;
    if (std::exchange(shown, seen.holder) != seen.holder) {
      const json::value holder = parse_json(seen.holder.value_or(""));
      const json::value* value = find_field(holder, "value");
      session.write(printable(value != nullptr && value->is_string()
                                  ? std::string(value->get_string())
                                  : seen.holder.value_or("")) +
                    "\n");
      session.flush();
    }
    key.await_change(seen.index, INT64_MAX, /*wants_puts=*/!seen.holder);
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
  const OptionSpec ttl = {"ttl", "SECONDS", "how long the key outlives a holder that fails (15)"};
  const OptionSpec wait = {"wait", "SECONDS", "give up with status 4 after this time (never)"};
  const ArgumentSpec command = {
      kCommandArgument,
      "runs while the key is held, with a fencing token in MULTIRAFT_LOCK_TOKEN. Without it the "
      "token is printed, and the key is held until Ctrl-C",
      false};
  return {
      {"lock",
       "Runs a command while holding a lock, and stops it if the lock is lost.",
       {{"NAME", "the key of the lock"}, command},
       {ttl, wait},
       run_lock},
      {"elect",
       "Becomes the one leader of NAME and publishes a value, or follows who leads.",
       {{"NAME", "the key of the election"},
        {"VALUE", "what listeners learn, such as an address", false},
        command},
       {ttl, wait, {"listen", "", "print the value of each new leader"}},
       run_elect},
  };
}

}  // namespace multiraft::cli
