#include "cli/exit_cleanup.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <latch>

#include "cli/lock/signals.h"
#include "env/posix/posix_env.h"

namespace multiraft::cli {
namespace {

/// The main thread blocks signals whenever it starts another thread.
[[noreturn]] void receive_and_block(int signal) {
  remember_inherited_signals();
  const std::unique_ptr<env::Environment> env = env::make_posix_environment();
  std::latch is_blocked(1);
  const ExitCleanup cleanup(*env, [&] { is_blocked.wait(); });
  std::raise(signal);
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, nullptr);
  is_blocked.count_down();
  for (;;) pause();
}

// A shell stops a script after Ctrl-C only if the command was ended by the signal itself.
TEST(ExitCleanupDeathTest, EndsByTheSignal_AlsoWhileEveryThreadBlocksIt) {
  for (const int signal : {SIGHUP, SIGINT, SIGTERM}) {
    std::signal(signal, SIG_DFL);
    EXPECT_EXIT(receive_and_block(signal), testing::KilledBySignal(signal), "");
  }
}

}  // namespace
}  // namespace multiraft::cli
