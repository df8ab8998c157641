#include "server/start_warnings.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/limits.h"
#include "env/posix/process.h"
#include "server/descriptor_plan.h"
#include "server/flag_units.h"
#include "server/logging.h"
#include "server/security_plan.h"

namespace multiraft::server {
namespace {

void warn_of_ignored_settings(const CommandLine& line) {
  for (const std::string& name : line.unknown_variables) {
    log_event(Severity::kWarn, "environment variable is not a known setting", {{"name", name}});
  }
  for (const Setting& setting : line.overridden) {
    log_event(Severity::kWarn, "setting is overridden by a flag or an environment variable",
              {{"name", setting.name}, {"ignored", setting.place}});
  }
}

void warn_of_few_descriptors(const ServerOptions& options) {
  const uint64_t limit = env::raise_open_files_limit();
  if (limit >= kDescriptorsComfortable) return;
  const uint32_t workers =
      options.workers != 0 ? options.workers
                           : std::min(env::processor_count(), memory_plan(options).workers_max());
  const DescriptorPlan plan =
      plan_for_descriptors(limit, workers, options.engine_files, !options.etcd.empty());
  log_event(Severity::kWarn, "few file descriptors",
            {{"limit", std::to_string(limit)},
             {"client_connections_max", std::to_string(plan.http_connections_max)},
             {"advice", "raise the limit of open files (ulimit -n, LimitNOFILE)"}});
}

void warn_of_sizes(const ServerOptions& options) {
  if (const uint64_t machine_bytes = env::memory_bytes(); options.memory_bytes > machine_bytes) {
    log_event(Severity::kWarn, "-memory_mb exceeds the memory of the machine or container",
              {{"available_mb", std::to_string(machine_bytes / limits::kMiB)},
               {"advice", "lower -memory_mb, or the node may run out of memory under load"}});
  }
  if (const uint64_t excess_mb = memory_plan(options).excess_bytes() / limits::kMiB;
      excess_mb > 0) {
    log_event(Severity::kWarn, "the memory budgets exceed the node's memory",
              {{"excess_mb", std::to_string(excess_mb)},
               {"advice", "lower -cache_mb or -engine_buffer_kb, or give the node more memory"}});
  }
  const std::pair<const char*, uint64_t> limit_flags[] = {
      {"range_max_mb", options.range_bytes_max},
      {"snapshot_mb_per_s", options.snapshot_bytes_per_second},
      {"move_mb_per_s", options.move_bytes_per_s}};
  for (const auto& [name, bytes] : limit_flags) {
    if (!is_beyond_any_limit(bytes / limits::kMiB)) continue;
    log_event(Severity::kWarn, "setting is so large that it limits nothing",
              {{"name", name}, {"advice", "its unit is MiB, not bytes; write 0 for no limit"}});
  }
}

void warn_of_open_ports(const ServerOptions& options) {
  if (options.security_permissive) {
    log_event(Severity::kWarn, "security is permissive: requests still need no credentials",
              {{"advice", "once all nodes and clients use TLS, remove -security_mode"}});
  }
  if (!is_open(options)) {
    if (options.insecure)
      log_event(Severity::kWarn, "-insecure has no effect on a secure node",
                {{"advice", "remove it"}});
    return;
  }
  if (!is_beyond_loopback(options.raft) && !is_beyond_loopback(options.api) &&
      (options.etcd.empty() || !is_beyond_loopback({options.etcd}))) {
    return;
  }
  if (options.insecure) {
    log_event(Severity::kWarn, "-insecure: anybody on the network can read, write and join",
              {{"advice", "secure the cluster with -security_dir (docs/security.md)"}});
  } else {
    log_event(
        Severity::kInfo, "the node serves only this machine",
        {{"advice", "for other machines, use -security_dir (docs/security.md) or -insecure"}});
  }
}

}  // namespace

void log_start_warnings(const CommandLine& line) {
  warn_of_ignored_settings(line);
  warn_of_few_descriptors(line.options);
  warn_of_sizes(line.options);
  warn_of_open_ports(line.options);
}

}  // namespace multiraft::server
