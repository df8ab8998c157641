#pragma once
// Keeps signals working for the command of `lock` as they would without `lock`.

#include <sys/types.h>

#include <array>
#include <csignal>
#include <memory>
#include <optional>

#include "multiraft/status.h"

namespace multiraft::cli {

/// The signals that multiraftctl and the guard forward to the command.
inline constexpr std::array kForwardedSignals = {SIGHUP,  SIGINT,  SIGQUIT, SIGTERM,
                                                 SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH};

/// Records which signals the caller has ignored or blocked. Call it before any of them is changed.
void remember_inherited_signals();
/// True if the caller has ignored the signal, as nohup does with SIGHUP.
bool is_ignored_by_caller(int signal);
/// For the child of a fork: restores what remember_inherited_signals() has recorded.
void restore_inherited_signals();

/// Like fork(), but the child begins with all signals blocked.
pid_t fork_with_signals_blocked();

/// Catches kForwardedSignals from its creation until the process exits. Create at most one.
///
/// The command shares our process group, so it has already received a signal that was sent to the
/// whole group, for example by Ctrl-C or `kill %1`. Many programs abort their cleanup at a second
/// copy. The kernel does not say whom a signal was addressed to, so an idle child process, the
/// witness, stays in the group: a signal that it has received too was sent to the group.
class SignalCatcher {
 public:
  struct Caught {
    int signal = 0;
    bool was_sent_to_group = false;
  };

  static Result<std::unique_ptr<SignalCatcher>> create();
  ~SignalCatcher();
  SignalCatcher(const SignalCatcher&) = delete;
  SignalCatcher& operator=(const SignalCatcher&) = delete;

  /// Until this is called, every signal counts as sent to this process alone.
  void start_witness();
  pid_t witness() const { return witness_; }
  /// Readable while take() has a signal.
  int descriptor() const { return signals_; }
  /// One thread at a time.
  std::optional<Caught> take();
  /// Returns true if the process group has received this signal since it was last taken.
  bool take_from_witness(int signal) const;

 private:
  explicit SignalCatcher(int signals) : signals_(signals) {}

  const int signals_;
  int witness_socket_ = -1;
  pid_t witness_ = -1;
};

}  // namespace multiraft::cli
