// A library for LD_PRELOAD that interrupts one process of `multiraftctl lock` at the moment that
// the variable HICCUP names. Signals and the scheduler can hit each of these moments, but rarely.

#include <linux/prctl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static int is_chosen(const char* moment) { return strcmp(getenv("HICCUP"), moment) == 0; }

static void stop_at(const char* moment) {
  if (is_chosen(moment)) kill(getpid(), SIGSTOP);
}

static int is_guard;
static int is_parent_or_command;

int prctl(int option, long a, long b, long c, long d) {
  if (option == PR_SET_NAME) {
    is_guard = strcmp((char*)a, "lock-guard") == 0;
    if (strcmp((char*)a, "lock-parent") == 0) stop_at("parent-after-fork");
  }
  if (option == PR_SET_PDEATHSIG && a == SIGKILL && !is_parent_or_command++) {
    stop_at("parent-before-fork");
  }
  return syscall(SYS_prctl, option, a, b, c, d);
}

int sigtimedwait(const sigset_t* set, siginfo_t* info, const struct timespec* timeout) {
  stop_at("witness");
  return syscall(SYS_rt_sigtimedwait, set, info, timeout, _NSIG / 8);
}

void _exit(int status) {
  if (is_guard) stop_at("guard-exit");
  for (;;) syscall(SYS_exit_group, status);
}

// The command never finishes starting, as if it were on a file server that does not respond.
int execvp(const char* file, char* const* words) {
  if (!is_chosen("exec")) return execv(file, words);
  write(STDOUT_FILENO, "starting\n", strlen("starting\n"));
  for (;;) pause();
}

// The machine is suspended for an hour just before the command starts.
int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = syscall(SYS_clock_gettime, clock, now);
  if (is_guard && is_chosen("suspension")) now->tv_sec += 3600;
  return result;
}

// The guard lets the command start by sending it an int. If it does so after the suspension, it
// then waits until the command has ended, so that it cannot hide the start by killing the command.
ssize_t send(int socket, const void* message, size_t size, int flags) {
  const ssize_t result = syscall(SYS_sendto, socket, message, size, flags, NULL, 0);
  if (is_guard && is_chosen("suspension") && size == sizeof(int)) {
    siginfo_t ended;
    waitid(P_ALL, 0, &ended, WEXITED | WNOWAIT);
  }
  return result;
}
