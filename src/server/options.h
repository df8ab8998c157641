#pragma once
// The settings of the operator, checked: command line, environment and configuration file. A flag
// comes first, then MULTIRAFT_NAME in the environment, then `name = value` in -config FILE, then
// the default (docs/reference/flags.md).

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "env/env.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "nodes/gossip/packet.h"
#include "server/config_file.h"
#include "server/memory_plan.h"

namespace multiraft::server {

struct ServerOptions {
  std::string state_dir;
  env::Address raft;
  env::Address api;
  env::Address advertise_raft;  ///< For other nodes; default: the listen address.
  env::Address advertise_api;
  std::string etcd;  ///< The host for the ports of stores. Empty: none are opened.
  std::string advertise_etcd;
  NodeId id;
  std::vector<env::Address> join;
  bool replace_lost_disk = false;
  std::string replace_disk;
  bool force_new_registry = false;
  bool force_new_cluster = false;
  std::string restore;  ///< Directory of a backup; empty: none.
  std::optional<bool> restore_users;
  uint32_t expect_backup_s = 0;
  uint64_t restored_at_s = 0;  ///< When the state directory was replaced by a copy; 0: it was not.
  bool bootstrap = false;
  GroupId initial_group{1};
  uint32_t hold_cluster_version = 0;
  bool gossip_enabled = true;
  std::optional<env::Address> gossip;  ///< For datagrams; default: that of -raft.
  std::vector<nodes::gossip::Key> gossip_keys;
  std::string security_dir;  ///< Empty: no security.
  bool security_permissive = false;
  bool insecure = false;  ///< Serves other machines, although it needs no credentials.
  std::vector<std::string> tls_names;
  std::vector<std::string> peer_names;
  int64_t suspect_ns = 0;  ///< A node that is silent for this long is suspected.
  int64_t gone_ns = 0;
  std::string labels;
  bool redirect = true;
  bool console = true;
  std::vector<std::string> allowed_hosts;
  uint32_t workers = 0;              ///< 0: one per core.
  uint32_t engine_files = 0;         ///< 0: depends on the limit of open files.
  uint32_t engine_jobs = 0;          ///< 0: depends on the number of cores.
  uint32_t read_threads = 0;         ///< 0: depends on the memory.
  uint64_t engine_buffer_bytes = 0;  ///< 0: depends on the memory and the disk.
  uint64_t engine_table_bytes = 0;   ///< 0: depends on the size of the disk.
  bool memory_engine = false;
  bool json_log = false;
  std::string log_level;
  int64_t heartbeat_ns = 0;
  int64_t election_ns = 0;
  bool leases = false;
  bool hibernate = true;
  uint32_t balance_leaders_s = 0;  ///< 0: the leaders of explicit groups are not balanced.
  bool lease_reads = false;        ///< Reads use the lease unless they ask for something else.
  uint64_t snapshot_bytes_per_second = 0;  ///< 0: no limit.
  uint64_t memory_bytes = 0;               ///< What the node plans with. 0: all that it may use.
  uint64_t cache_bytes = 0;        ///< Size of the engine's block cache. 0: depends on the memory.
  uint64_t range_bytes_max = 0;    ///< 0: ranges are not split by size.
  uint64_t split_ops_per_s = 0;    ///< 0: ranges are not split by load.
  uint64_t history_bytes_max = 0;  ///< For the saved rows of one range. 0: no limit.
  bool placement = true;
  bool repair_groups = false;
  bool merge = false;
  int64_t merge_after_ns = 0;
  bool merge_tiny = true;
  bool has_merge_after = false;  ///< -merge_after_s was given, and so applies to tiny ranges too.
  int64_t dead_after_ns = 0;
  uint64_t move_bytes_per_s = 0;  ///< 0: no limit.
  int64_t compare_interval_ns = 0;
  uint64_t log_keep_entries = 0;
  uint64_t log_keep_bytes = 0;     ///< 0: depends on the size of the disk.
  uint64_t log_segment_bytes = 0;  ///< 0: depends on the size of the disk.
  std::string log_writer;          ///< auto, pwrite or uring.
};

/// Requests of the command line other than to run a server, and additional information.
struct CommandLine {
  enum class Action : uint8_t {
    kServe,
    kHelp,
    kVersion,
    kOpenApi,
    kCheckConfig,
    kMemoryBudgets,
    kInit
  };
  Action action = Action::kServe;
  ServerOptions options;
  /// Variables with our prefix that are no settings; they cause a warning.
  std::vector<std::string> unknown_variables;
  /// Settings that a flag or a variable replaces by another value; they cause a warning.
  std::vector<Setting> overridden;
};

/// kInvalidArgument has a text for the operator; the process then ends with status 2.
Result<CommandLine> parse_command_line(int argc, const char* const* argv, env::FileSystem& fs);
std::string help_text();
std::string version_text();
std::string openapi_text();
std::string memory_budgets_text(const ServerOptions& options);

MemoryPlan memory_plan(const ServerOptions& options, uint64_t disk_scale = 1);

}  // namespace multiraft::server
