// The main program of the server `multiraft`. Everything else is in Server.

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "cluster/lifecycle/version_hold.h"
#include "env/posix/posix_env.h"
#include "env/posix/process.h"
#include "server/heap_trimmer.h"
#include "server/logging.h"
#include "server/options.h"
#include "server/security_plan.h"
#include "server/server.h"
#include "server/start_warnings.h"
#include "state_dir/init_marker.h"
#include "state_dir/node_identity.h"

namespace multiraft::server {
namespace {

int as_int(ExitStatus status) { return static_cast<int>(status); }

/// 3: the state directory cannot be used. 5: the disk fails. 1: an address, a port or descriptors
/// are missing; this may pass, so a service manager starts the program again.
ExitStatus status_of_failed_start(StatusCode code) {
  switch (code) {
    case StatusCode::kInvalidArgument:
    case StatusCode::kAlreadyExists:
      return ExitStatus::kUsage;
    case StatusCode::kIoError:
    case StatusCode::kNoSpace:
      return ExitStatus::kDiskFailure;
    case StatusCode::kUnavailable:
    case StatusCode::kOverloaded:
      return ExitStatus::kTryAgain;
    default:
      return ExitStatus::kStateDirectory;
  }
}

/// Waits for signals while a server starts. A start may be stuck where nothing can interrupt it: in
/// the look-up of a name, or on a disk that hangs.
class StartWatch {
 public:
  StartWatch(env::Environment& env, env::StopSignal& stop_signal)
      : stop_signal_(stop_signal), thread_(env.start_executor("start-watch")) {
    thread_->post([this] { watch(); });
  }
  ~StartWatch() { end(); }

  /// Sleeps; returns early with true if the start should end.
  bool pause(int64_t ns) {
    const MutexLock lock(mutex_);
    return asked_.wait_for(mutex_, std::chrono::nanoseconds(ns),
                           [this]() MR_REQUIRES(mutex_) { return !signal_.empty(); });
  }
  /// The start is over. Returns the signal that came meanwhile, if any.
  std::string end() {
    ended_.store(true);
    stop_signal_.notify();
    thread_->stop();
    const MutexLock lock(mutex_);
    return signal_;
  }

 private:
  /// How long a start may take to end by itself after a signal.
  static constexpr int64_t kGraceNs = 300 * env::kMillisecond;

  void watch() {
    std::string signal;
    while (signal.empty() && !ended_.load()) signal = stop_signal_.wait();
    if (signal.empty()) return;
    {
      const MutexLock lock(mutex_);
      signal_ = signal;
    }
    asked_.notify_all();
    if (ended_.load()) return;
    (void)stop_signal_.wait_for(kGraceNs);  // Also ends at a second signal.
    if (ended_.load()) return;
    // Nothing was promised that is not on the disk, so the process can simply end.
    log_event(Severity::kWarn, "stopped while it started", {{"signal", signal}});
    flush_log();
    std::_Exit(as_int(ExitStatus::kOk));
  }

  env::StopSignal& stop_signal_;
  std::atomic<bool> ended_{false};
  Mutex mutex_;
  Condition asked_;
  std::string signal_ MR_GUARDED_BY(mutex_);
  const std::unique_ptr<env::Executor> thread_;
};

/// Runs one server from start to stop. nullopt: its replicas must be abandoned.
std::optional<ExitStatus> serve_once(const ServerOptions& options, env::Environment& env,
                                     env::StopSignal& stop_signal, HeapTrimmer& trimmer) {
  ShutdownRequest shutdown_request([&stop_signal] { stop_signal.notify(); });
  StartWatch watch(env, stop_signal);
  auto server = Server::start(options, env, shutdown_request,
                              [&watch](int64_t ns) { return watch.pause(ns); });
  std::string signal = watch.end();
  if (!server && !signal.empty()) {
    log_event(Severity::kInfo, "stopping", {{"signal", signal}});
    return ExitStatus::kOk;
  }
  if (!server) {
    log_event(Severity::kError, "not started", {{"reason", server.status().message()}});
    return status_of_failed_start(server.status().code());
  }
  while (signal.empty() && !shutdown_request.requested()) {
    if (stop_signal.take_hangup()) (*server)->reload();
    trimmer.update(env::resident_bytes());
    signal = stop_signal.wait_for(HeapTrimmer::kIntervalNs);
  }
  if (!signal.empty()) log_event(Severity::kInfo, "stopping", {{"signal", signal}});
  const bool rejoins = signal.empty() && shutdown_request.rejoins();
  if (!rejoins) env::notify_service_manager("STOPPING=1");
  (*server)->stop();
  if (rejoins) return std::nullopt;
  return shutdown_request.requested() && !shutdown_request.rejoins() ? shutdown_request.status()
                                                                     : ExitStatus::kOk;
}

int serve(const CommandLine& line, env::Environment& env, env::StopSignal& stop_signal) {
  ServerOptions options = line.options;
  start_logging(options.log_level, options.json_log);
  log_start_warnings(line);
  std::optional<ExitStatus> status;
  HeapTrimmer trimmer(options.memory_bytes != 0 ? options.memory_bytes : env::memory_bytes());
  while (!(status = serve_once(options, env, stop_signal, trimmer))) {
    // The server is destroyed, so the directory is not locked any more.
    if (Status given_up = give_up_replicas(options, env); !given_up) {
      log_event(
          Severity::kError, "replicas not given up",
          {{"reason", given_up.message()},
           {"type", "multiraft-log repair -from_peers -yes -state_dir=" + options.state_dir}});
      status = ExitStatus::kStateDirectory;
      break;
    }
    // It was meant for a single start, and the next one joins the cluster.
    options.force_new_registry = false;
    options.force_new_cluster = false;
  }
  log_event(Severity::kInfo, "stopped", {{"status", std::to_string(as_int(*status))}});
  flush_log();
  return as_int(*status);
}

/// Version 0.2.0 keeps the CAs of stores only in the registry, which a check does not open.
void note_unchecked_stores(const ServerOptions& options, env::FileSystem& fs) {
  const auto has_file = [&](const char* name) {
    const Result<bool> exists = fs.exists(options.state_dir + "/" + name);
    return exists && *exists;
  };
  if (!has_file("node") || has_file(security::kTrustFile)) return;
  log_event(Severity::kInfo, "the CAs of stores were not checked",
            {{"detail",
              "if you upgrade from 0.2.0 and have etcd stores, make sure that no client_ca "
              "contains a CA of ca.crt, tls.crt or client-ca.crt; see docs/security.md"}});
}

/// A check cannot tell whether the other nodes run, so an old cluster without a hold only gets a
/// warning. A node file that cannot be read is left to the start, which explains the problem.
Status check_cluster_version(const ServerOptions& options, env::FileSystem& fs) {
  const uint32_t version = state_dir::saved_cluster_version(fs, options.state_dir);
  MR_RETURN_IF_ERROR(cluster::check_hold(options.hold_cluster_version, version));
  if (version != 0 && version < kOldestPeerVersion) {
    log_event(Severity::kWarn, "the cluster is too old for a rolling upgrade",
              {{"cluster_version", std::to_string(version)}, {"detail", upgrade_path()}});
  }
  return Status::ok();
}

/// The flags were checked already.
int check_configuration(const CommandLine& line, env::Environment& env) {
  const ServerOptions& options = line.options;
  start_logging("info", options.json_log);  // A check shows its findings at any -log_level.
  log_start_warnings(line);
  const auto security =
      security::NodeSecurity::create(env, security_options(options, env::open_files_max()));
  Status read = check_cluster_version(options, env.file_system());
  if (read) read = check_reach(options, env);
  if (read) read = security->start();
  // start() has logged the conflicts.
  const bool is_valid = read && security->conflicts().empty();
  if (is_valid && security->mode() != security::Mode::kOff) {
    note_unchecked_stores(options, env.file_system());
  }
  flush_log();
  if (!read) std::fprintf(stderr, "multiraft: %s\n", read.message().c_str());
  if (!is_valid) return as_int(ExitStatus::kUsage);
  // This is no failure, because settings are often checked before the disk is prepared. The
  // directory of the first release has only "kv" to show that it is in use.
  const Status initialized = check_initialized(options, env.file_system());
  const Result<bool> has_keys = env.file_system().exists(options.state_dir + "/kv");
  if (initialized.code() == StatusCode::kConflict && has_keys && !*has_keys) {
    std::printf("the configuration is valid, but the node would not start yet: %s\n",
                initialized.message().c_str());
    return 0;
  }
  std::puts("the configuration is valid");
  return 0;
}

int initialize(const std::string& directory, env::FileSystem& fs) {
  if (const Status written = state_dir::write_init_marker(fs, directory); !written) {
    std::fprintf(stderr, "multiraft: %s\n", written.message().c_str());
    return as_int(written.code() == StatusCode::kConflict ? ExitStatus::kStateDirectory
                                                          : ExitStatus::kDiskFailure);
  }
  std::printf("%s is initialized; now start the node without -init\n", directory.c_str());
  return 0;
}

int run(int argc, char** argv) {
  env::StopSignal stop_signal;  // First: later threads inherit the mask.
  env::exit_when_resources_run_out(as_int(ExitStatus::kTryAgain));
  ServerEventLog event_log;
  const auto env = env::make_posix_environment(&event_log);
  auto line = parse_command_line(argc, argv, env->file_system());
  if (!line) {
    std::fprintf(stderr, "multiraft: %s\n", line.status().message().c_str());
    return as_int(ExitStatus::kUsage);
  }
  switch (line->action) {
    case CommandLine::Action::kHelp:
      std::fputs(help_text().c_str(), stdout);
      return 0;
    case CommandLine::Action::kVersion:
      std::fputs(version_text().c_str(), stdout);
      return 0;
    case CommandLine::Action::kOpenApi:
      return std::fputs(openapi_text().c_str(), stdout) < 0 || std::fflush(stdout) != 0 ? 1 : 0;
    case CommandLine::Action::kMemoryBudgets:
      std::fputs(memory_budgets_text(line->options).c_str(), stdout);
      return 0;
    case CommandLine::Action::kCheckConfig:
      return check_configuration(*line, *env);
    case CommandLine::Action::kInit:
      return initialize(line->options.state_dir, env->file_system());
    case CommandLine::Action::kServe:
      return serve(*line, *env::make_posix_environment(&event_log, reach_of(line->options)),
                   stop_signal);
  }
  return as_int(ExitStatus::kUsage);
}

}  // namespace
}  // namespace multiraft::server

/// jemalloc reads its options here when it starts. The variable MALLOC_CONF overrides them.
extern "C" {
[[gnu::visibility("default")]] const char* malloc_conf = nullptr;
}

namespace {

/// By default jemalloc keeps freed pages for ten seconds, and after a burst of large values those
/// can be half of the memory limit.
///
/// It also keeps freed memory mapped, which costs nothing unless a limit counts mappings. Large
/// heaps need that, or they could exceed the number of mappings that the kernel allows.
void configure_allocator() {
  malloc_conf = multiraft::env::has_limit_on_mappings() ? "dirty_decay_ms:1000,retain:false"
                                                        : "dirty_decay_ms:1000";
}

/// Runs before the constructors of libraries, which allocate.
[[gnu::used,
  gnu::section(".preinit_array")]] void (*const kBeforeAllocations)() = configure_allocator;

}  // namespace

int main(int argc, char** argv) { return multiraft::server::run(argc, argv); }
