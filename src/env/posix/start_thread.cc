#include "env/posix/start_thread.h"

#include <pthread.h>
#include <signal.h>

#include <utility>

#include "env/own_thread.h"

namespace multiraft::env {
namespace {

thread_local bool t_is_exiting = false;

/// exit() destroys the thread-local objects of its caller before it runs any handler.
struct ExitDetector {
  ~ExitDetector() { t_is_exiting = true; }
};

/// Signals belong to the threads of the program, which may handle them or wait for them.
class BlockedSignals {
 public:
  BlockedSignals() {
    sigset_t blocked;
    sigfillset(&blocked);
    for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF}) {
      sigdelset(&blocked, own);
    }
    pthread_sigmask(SIG_BLOCK, &blocked, &before_);
  }
  ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

 private:
  sigset_t before_{};
};

class JoinedThread final : public OwnThread {
 public:
  JoinedThread(const std::string& name, Task body) : thread_(start_thread(name, std::move(body))) {}
  ~JoinedThread() override { thread_.join(); }

 private:
  std::thread thread_;
};

}  // namespace

std::thread start_thread(const std::string& name, Task body) {
  constexpr size_t kNameBytesMax = 15;
  // The new thread inherits the mask, so there is no moment without it.
  const BlockedSignals blocked;
  return std::thread([name = name.substr(0, kNameBytesMax), body = std::move(body)]() mutable {
    pthread_setname_np(pthread_self(), name.c_str());
    [[maybe_unused]] thread_local const ExitDetector detector;
    body();
  });
}

std::unique_ptr<OwnThread> start_own_thread(const std::string& name, Task body) {
  return std::make_unique<JoinedThread>(name, std::move(body));
}

bool is_exiting_on_own_thread() { return t_is_exiting; }

}  // namespace multiraft::env
