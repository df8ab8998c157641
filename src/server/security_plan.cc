#include "server/security_plan.h"

#include <algorithm>

#include "base/limits.h"
#include "env/host_text.h"
#include "env/posix/own_machine.h"
#include "env/posix/process.h"
#include "node/machine_check.h"
#include "server/memory_plan.h"
#include "state_dir/init_marker.h"

namespace multiraft::server {
namespace {

constexpr size_t kTlsConnectionsMin = 16;

size_t pending_per_port(uint64_t descriptors_max) {
  return std::clamp<uint64_t>(descriptors_max / 16, 16, 2'048);
}

}  // namespace

security::NodeSecurityOptions security_options(const ServerOptions& flags,
                                               uint64_t descriptors_max) {
  security::NodeSecurityOptions options;
  options.directory = flags.security_dir;
  options.state_dir = flags.state_dir;
  options.is_permissive = flags.security_permissive;
  options.hosts = {flags.advertise_api.host, flags.advertise_raft.host, flags.api.host,
                   env::host_name(),         flags.advertise_etcd,      flags.etcd};
  options.hosts.insert(options.hosts.end(), flags.tls_names.begin(), flags.tls_names.end());
  options.peer_names = flags.peer_names;
  options.pending_connections_max = pending_per_port(descriptors_max);
  return options;
}

bool is_open(const ServerOptions& flags) {
  return flags.security_dir.empty() || flags.security_permissive;
}

env::Reach reach_of(const ServerOptions& flags) {
  return is_open(flags) && !flags.insecure ? env::Reach::kOwnMachine : env::Reach::kAnyMachine;
}

Status check_reach(const ServerOptions& flags, env::Environment& env) {
  if (reach_of(flags) == env::Reach::kAnyMachine) return Status::ok();
  node::MachineCheck check;
  check.id = flags.id;
  if (!flags.force_new_cluster) check.state_dir = flags.state_dir;
  check.listen_hosts = {flags.raft.host, flags.api.host, flags.etcd};
  check.settings = {{"-advertise_raft", flags.advertise_raft.host},
                    {"-advertise_api", flags.advertise_api.host},
                    {"-advertise_etcd", flags.advertise_etcd}};
  for (const env::Address& address : flags.join) check.settings.push_back({"-join", address.host});
  check.is_own_host = env::is_own_host;
  check.remedy =
      "To let anybody on the network read, write and join, add -insecure, or set "
      "MULTIRAFT_INSECURE=true, which earlier releases ignore. Otherwise secure the cluster with "
      "-security_dir in strict mode (docs/security.md)";
  return node::check_single_machine(env, check);
}

Status check_initialized(const ServerOptions& flags, env::FileSystem& fs) {
  using enum state_dir::FirstStart;
  const bool may_span_machines =
      env::names_a_machine(flags.raft.host) || env::names_a_machine(flags.advertise_raft.host);
  const bool needs_marker = flags.join.empty() && may_span_machines && !flags.bootstrap;
  const state_dir::FirstStart start = flags.replace_lost_disk ? kReplacesDisk
                                      : needs_marker          ? kCreatesCluster
                                                              : kHarmless;
  return state_dir::check_init_marker(fs, flags.state_dir, start,
                                      "run multiraft -init -state_dir=" + flags.state_dir);
}

std::vector<std::string> host_names(const ServerOptions& flags) {
  std::vector<std::string> hosts = flags.allowed_hosts;
  // Other nodes use the host of the Raft port if the API is advertised without one.
  hosts.insert(hosts.end(), {flags.advertise_raft.host, flags.advertise_api.host,
                             flags.advertise_etcd, flags.api.host, flags.etcd, env::host_name()});
  // A secure node that accepts all names does not wait for the resolver.
  if (unknown_hosts(flags) != http::UnknownHosts::kAllowed) hosts.push_back(env::full_host_name());
  return hosts;
}

http::UnknownHosts unknown_hosts(const ServerOptions& flags) {
  using enum http::UnknownHosts;
  if (!flags.allowed_hosts.empty()) return kRefused;
  if (!is_open(flags)) return kAllowed;
  return flags.insecure ? kRefusedToBrowsers : kRefusedWithDomain;
}

size_t tls_connections_max(size_t planned, uint64_t descriptors_max, uint64_t budget_bytes) {
  const size_t pending = 2 * pending_per_port(descriptors_max);
  // With many descriptors the plan leaves some unused.
  const bool is_tight = descriptors_max < 4 * limits::kHttpConnectionsMax;
  const size_t left = is_tight ? planned - std::min(planned, pending) : planned;
  return std::max(kTlsConnectionsMin, std::min<size_t>(left, budget_bytes / kTlsConnectionBytes));
}

bool is_beyond_loopback(const env::Address& address) {
  return !env::is_loopback_host(address.host);
}

}  // namespace multiraft::server
