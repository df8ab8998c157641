#pragma once
// System functions for a whole process: stop signals, messages to the service manager, limits and
// CPU time.

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

namespace multiraft::env {

/// Waits for SIGTERM, SIGINT and SIGHUP. Create it in main() before any other thread, so that all
/// threads inherit the blocked signals. From then on SIGPIPE is ignored.
class StopSignal {
 public:
  StopSignal();
  /// Blocks the calling thread until a signal or notify() comes. Returns the signal's name, or ""
  /// for notify() and SIGHUP.
  std::string wait();
  /// Like wait(), but also returns "" after `timeout_ns`.
  std::string wait_for(int64_t timeout_ns);
  /// Any thread.
  void notify();
  /// True if a wait has ended with SIGHUP since the last call.
  bool take_hangup() { return has_hangup_.exchange(false); }

 private:
  std::atomic<bool> has_hangup_{false};
};

/// Notifies the service manager that started this process, if any (sd_notify(3), NOTIFY_SOCKET).
void notify_service_manager(std::string_view state);

/// From now on, if the system refuses memory or a thread, the process says so on standard error and
/// ends with this status instead of aborting.
void exit_when_resources_run_out(int status);

struct ProcessUsage {
  int64_t cpu_user_ns = 0;
  int64_t cpu_system_ns = 0;
  uint64_t resident_bytes = 0;
  uint64_t open_files = 0;
  uint64_t open_files_max = 0;  ///< The current limit.
};
ProcessUsage process_usage();
/// How long the calling thread has run or waited for a processor. 0 if the kernel does not say.
int64_t thread_busy_ns();

/// Raises the soft limit of open files (RLIMIT_NOFILE) to the hard one, which needs no privilege.
/// Returns the new limit.
uint64_t raise_open_files_limit();
/// Number of files that this process has open.
uint64_t open_files();
uint64_t open_files_max();

/// Differs in a forked child.
int64_t process_id();
/// The name of this machine; empty if it has none.
std::string host_name();
/// Processors this process may use: those of its affinity, or fewer if it has a quota of CPU time.
uint32_t processor_count();
/// Memory this process may use: that of the machine, or less if its control group has a limit.
uint64_t memory_bytes();
/// The resident memory of this process, or 0 if it cannot be read.
uint64_t resident_bytes();
/// True if a limit counts mapped memory, whether it is in use or not (ulimit -d or -v). Allocates
/// nothing.
bool has_limit_on_mappings();

}  // namespace multiraft::env
