#include "host/disk/log_disk.h"

namespace multiraft::host {
namespace {

/// In election timeouts. Clients wait through a short stall and get an error only after this.
constexpr int64_t kLogPatience = 3;

}  // namespace

std::string in_seconds(int64_t ns) {
  const int64_t tenths = ns / (env::kSecond / 10);
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " s";
}

void LogDisk::watch(const log::Log& log, env::MonotonicTime now) {
  // Writes may work while reads hang. Then entries that must be read, to be applied or sent to a
  // member that lags, are stuck.
  const auto write = log.oldest_pending_write();
  const auto read = log.oldest_pending_read();
  const bool reads = read && (!write || *read < *write);
  switch (stall_.update(reads ? read : write, now)) {
    case DiskStallDetector::Change::kNone:
      return;
    case DiskStallDetector::Change::kBegan:
      hangs_on_read_ = reads;
      listener_.log(raft::LogLevel::kWarn, message(log, now) +
                                               ". Until it does, the node neither leads the "
                                               "affected groups nor confirms their writes");
      return;
    case DiskStallDetector::Change::kEnded:
      listener_.log(raft::LogLevel::kWarn,
                    "the disk of node " + to_string(node_) + " responds again: a " +
                        (hangs_on_read_ ? "read from " : "write to ") + log_directory_ + " took " +
                        in_seconds(stall_.lasted_ns()));
      return;
  }
}

bool LogDisk::stall_is_long() const { return stalled_ns() > kLogPatience * election_ns_; }

std::string LogDisk::message(const log::Log& log, env::MonotonicTime now) const {
  const auto since = stall_.since();
  std::string text = "the disk of node " + to_string(node_) + " does not respond: a " +
                     (hangs_on_read_ ? "read from " : "write to ") + log_directory_ +
                     " has been waiting for " + in_seconds(since ? now - *since : 0);
  if (log.stats().no_space) text += ", because there is no space for the next log segment";
  return text;
}

}  // namespace multiraft::host
