#include "server/node_reporter.h"

#include <cstdlib>

#include "server/logging.h"

namespace multiraft::server {
namespace {

/// A node that fails again after this time is reported again.
constexpr int64_t kReportAgainNs = 10 * env::kSecond;

Severity severity_of(raft::LogLevel level) {
  switch (level) {
    case raft::LogLevel::kDebug:
    case raft::LogLevel::kRoutine:
      return Severity::kDebug;
    case raft::LogLevel::kInfo:
      return Severity::kInfo;
    case raft::LogLevel::kWarn:
      return Severity::kWarn;
    case raft::LogLevel::kError:
    case raft::LogLevel::kFatal:
      return Severity::kError;
  }
  return Severity::kInfo;
}

}  // namespace

ExitStatus status_of_fatal(StatusCode code) {
  switch (code) {
    case StatusCode::kIoError:
    case StatusCode::kNoSpace:
    case StatusCode::kNotFound:  // The directory was removed.
      return ExitStatus::kDiskFailure;
    case StatusCode::kOverloaded:
    case StatusCode::kUnavailable:
    case StatusCode::kCancelled:
      return ExitStatus::kTryAgain;
    default:
      return ExitStatus::kStateDirectory;
  }
}

void NodeReporter::on_fatal(const Status& status) {
  // A failed write is never retried, and nothing more can be promised. So the process ends at once,
  // without any message that might be wrong (trap 30).
  const ExitStatus exit = status_of_fatal(status.code());
  const char* what = exit == ExitStatus::kStateDirectory ? "damaged state directory"
                     : exit == ExitStatus::kTryAgain     ? "cannot continue"
                                                         : "disk failure";
  log_event(Severity::kError, what, {{"reason", status.to_string()}});
  flush_log();
  std::_Exit(static_cast<int>(exit));
}

void NodeReporter::on_removed() {
  log_event(Severity::kInfo, "removed from the cluster");
  shutdown_request_.request(ExitStatus::kOk);
}

void NodeReporter::stop_for(std::string_view event, const Status& status, ExitStatus exit) {
  log_event(Severity::kError, event, {{"reason", status.message()}});
  shutdown_request_.request(exit);
}

/// Each worker has connections of its own to the node, and reports it.
void NodeReporter::on_node_down(NodeId node) {
  {
    MutexLock lock(down_mutex_);
    const env::MonotonicTime now = clock_.now();
    const auto [known, is_new] = reported_down_.try_emplace(node, now);
    if (!is_new && now - std::exchange(known->second, now) < kReportAgainNs) return;
  }
  log_event(Severity::kWarn, "node down", {{"node", to_string(node)}});
}

void NodeReporter::on_disk_state(host::DiskState state, const std::string& text) {
  log_event(state == host::DiskState::kOk ? Severity::kInfo : Severity::kWarn, "disk",
            {{"state", std::string(host::disk_state_name(state))}, {"detail", text}});
}

void NodeReporter::log(raft::LogLevel level, std::string_view text) {
  log_event(severity_of(level), text);
}

}  // namespace multiraft::server
