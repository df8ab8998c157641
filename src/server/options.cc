// This file is long because it declares every flag, with its help text, and checks it.

#include "server/options.h"

#include <absl/flags/declare.h>
#include <absl/flags/flag.h>
#include <absl/flags/reflection.h>

#include <algorithm>
#include <set>

#include "base/commit.h"
#include "base/limits.h"
#include "base/typed_text.h"
#include "cluster/lifecycle/version_hold.h"
#include "env/posix/process.h"
#include "env/whole_file.h"
#include "http/uri.h"
#include "placement/labels.h"
#include "rest/openapi.h"
#include "security/node_security.h"
#include "server/flag_names.h"
#include "server/flag_units.h"
#include "server/setting_sources.h"

ABSL_FLAG(std::string, state_dir, "",
          "directory for this node's state; created if it does not exist");
ABSL_FLAG(std::string, raft, ":8080", "address for other nodes, HOST:PORT or :PORT");
ABSL_FLAG(std::string, api, ":9090", "address for HTTP clients, HOST:PORT or :PORT");
ABSL_FLAG(std::string, advertise_raft, "",
          "address at which other nodes reach -raft; default: the same");
ABSL_FLAG(std::string, advertise_api, "", "address at which clients reach -api; default: the same");
ABSL_FLAG(std::string, etcd, "",
          "host on which the port of every etcd store is opened; default: no such ports");
ABSL_FLAG(std::string, advertise_etcd, "",
          "host at which clients and other nodes reach -etcd; default: the same");
ABSL_FLAG(uint64_t, id, 0, "number of this node, 1 to 4294967294; different for every node");
ABSL_FLAG(std::string, join, "",
          "raft addresses of some nodes of the cluster, comma-separated: to join the cluster, or "
          "to find its nodes again after their addresses have changed");
ABSL_FLAG(bool, init, false,
          "initialize an empty -state_dir and exit, so that a node whose Raft address is not local "
          "may create a cluster there, or -replace_lost_disk may use it");
ABSL_FLAG(bool, replace_lost_disk, false,
          "with -join, after -init: replace the lost disk of the node with this id");
ABSL_FLAG(std::string, replace_disk, "",
          "with -join: replace only the lost disk with this id, which a refused join prints");
ABSL_FLAG(
    bool, force_new_cluster, false,
    "only when the other nodes are permanently lost: create a new cluster from this node's data. "
    "Use it once; the old cluster then rejects this node (docs/operate/disaster-recovery.md)");
ABSL_FLAG(std::string, restore, "",
          "create a new cluster in an empty state directory, and restore this backup into it");
ABSL_FLAG(std::string, restore_users, "",
          "yes or no: whether the credentials in the backup of -restore work in the new cluster");
ABSL_FLAG(uint32_t, expect_backup_s, 3'600,
          "after running this long, report a cluster without a backup; 0: it needs none");
ABSL_FLAG(uint64_t, restored_at, 0,
          "after the state directories were replaced by copies: the current time in seconds since "
          "1970, the same on all nodes. It begins an epoch and raises all revisions once, so that "
          "no ETag or watch position is issued again (docs/operate/backup.md)");
ABSL_FLAG(bool, force_new_registry, false,
          "only when most voters of group 0 are permanently lost: create group 0 again on this "
          "node alone. Use it once, on the survivor with the longest log of group 0 "
          "(docs/operate/disaster-recovery.md)");
ABSL_FLAG(
    bool, bootstrap, false,
    "create a new cluster whenever the state directory is empty, even without -init, and even "
    "if nodes of another cluster believe that this node is one of theirs");
ABSL_FLAG(uint64_t, initial_group_id, 1,
          "group to create in a new cluster, or to become a member of when joining; 0: create "
          "none, and join group 1 only if the cluster has it");
ABSL_FLAG(uint32_t, hold_cluster_version, 0,
          "keep the cluster version from rising above this number, so that an upgrade can be "
          "undone (docs/operate/upgrade.md); 0: it rises once all nodes are upgraded");
ABSL_FLAG(std::string, gossip, "",
          "UDP address for gossip between nodes, HOST:PORT or :PORT; default: that of -raft; off: "
          "no gossip");
ABSL_FLAG(std::string, gossip_keys, "",
          "file with the keys that encrypt gossip, one per line: the first one encrypts, all of "
          "them decrypt");
ABSL_FLAG(bool, insecure, false,
          "without -security_dir, or in permissive mode: let anybody on the network read, write "
          "and join; false: serve only this machine");
ABSL_FLAG(std::string, security_dir, "",
          "directory from `multiraftctl security init`: TLS on both ports, and clients need "
          "credentials (docs/security.md)");
ABSL_FLAG(std::string, security_mode, "",
          "with -security_dir: strict (default), or permissive while an open cluster is secured");
ABSL_FLAG(std::string, tls_names, "",
          "more DNS names and IP addresses for the certificate that the node issues, "
          "comma-separated");
ABSL_FLAG(std::string, peer_names, "",
          "only certificates with one of these names count as nodes, comma-separated; * matches "
          "within one label; required with your own CA");
ABSL_FLAG(uint32_t, suspect_s, 3, "seconds without contact after which a node is suspected");
ABSL_FLAG(uint32_t, gone_s, 10, "seconds without contact after which a node is considered dead");
ABSL_FLAG(std::string, labels, "", "labels that describe this node, such as zone=a,rack=7");
ABSL_FLAG(bool, console, true, "serve the web console at /console/");
ABSL_FLAG(bool, redirect, true,
          "redirect requests for groups of other nodes (307); false: refuse them (421)");
ABSL_FLAG(std::string, allowed_hosts, "",
          "more host names of this node and its proxies, such as kv.example.com; if given, all "
          "requests for other names are refused (421)");
ABSL_FLAG(uint32_t, workers, 0,
          "the most threads that serve requests; the node uses only as many as its load needs. 0: "
          "one per core, as far as memory and disk allow");
ABSL_FLAG(std::string, engine, "rocksdb", "storage engine for keys and values: rocksdb or memory");
ABSL_FLAG(uint32_t, engine_files, 0,
          "table files that the engine keeps open; 0: a quarter of the open file limit");
ABSL_FLAG(
    uint32_t, engine_jobs, 0,
    "threads that flush and compact RocksDB's files, 2 to 64; 0: based on the number of cores");
ABSL_FLAG(uint32_t, read_threads, 0,
          "reads of clients that may wait for the disk at a time, 3 to 1024; 0: one per 32 MiB of "
          "memory, at most 64");
ABSL_FLAG(uint32_t, engine_buffer_kb, 0,
          "KiB that RocksDB collects in memory before it writes a table file, from 64 to a sixth "
          "of the memory, at most 1048576; 0: based on the memory and the disk size");
ABSL_FLAG(uint32_t, engine_table_kb, 0,
          "KiB of a table file that a compaction writes, 4 to 262144; 0: based on the disk size");
ABSL_FLAG(std::string, log_format, "text", "log lines as text or json");
ABSL_FLAG(std::string, log_level, "info", "trace, debug, info, warn or error");
ABSL_FLAG(uint32_t, heartbeat_ms, 100, "milliseconds between two heartbeats of a leader");
ABSL_FLAG(uint32_t, election_ms, 1000,
          "milliseconds without a heartbeat after which a follower starts an election; a multiple "
          "of -heartbeat_ms");
ABSL_FLAG(std::string, read, "linearizable",
          "how a leader confirms reads: by a quorum (linearizable) or by its lease (lease)");
ABSL_FLAG(bool, leases, false,
          "keep leases for reads that ask for consistency=lease; -read=lease implies it");
ABSL_FLAG(bool, hibernate, true, "idle groups exchange no heartbeats until the next request");
ABSL_FLAG(uint32_t, balance_leaders_s, 0,
          "seconds between rounds that spread the leaders of explicit groups evenly; 0: never");
ABSL_FLAG(std::string, log_writer, "auto", "how the log is written: auto, pwrite or uring");
ABSL_FLAG(uint32_t, snapshot_mb_per_s, 64,
          "MiB per second for all Raft snapshots that this node sends; 0: no limit");
ABSL_FLAG(
    uint32_t, memory_mb, 0,
    "MiB of memory used to size caches and queues; 0: the memory of the machine or container");
ABSL_FLAG(
    uint32_t, cache_mb, 0,
    "MiB of values that the engine caches in memory; 0: an eighth of the memory, at least 64");
ABSL_FLAG(uint64_t, log_keep_entries, 1000,
          "log entries kept per group, so that members that lag behind need no Raft snapshot; old "
          "ones are deleted sooner if every member has them");
ABSL_FLAG(uint32_t, log_keep_mb, 0,
          "limit in MiB per group for these entries, and for older ones that a member lacks; 0: "
          "based on the sizes of the group and the disk");
ABSL_FLAG(uint32_t, log_segment_mb, 0,
          "size of a log file in MiB, 13 to 1024 (less means 13); 0: based on the disk size");
ABSL_FLAG(uint32_t, range_max_mb, 128,
          "MiB of compressed data above which a range is split automatically; 0: never. Only 128 "
          "grows with the cluster, from 1,024 ranges on and up to 4 GiB");
ABSL_FLAG(uint32_t, history_max_mb, 1024,
          "MiB of old values that one range keeps for snapshots and feeds, before it drops the "
          "oldest of them; 0: only the disk limits them");
ABSL_FLAG(uint32_t, split_ops, 10000,
          "reads and writes per second at which a range is split automatically; 0: never");
ABSL_FLAG(std::string, placement, "on", "balance ranges and replace dead nodes: on or off");
ABSL_FLAG(uint32_t, dead_after_s, 300,
          "seconds without contact after which a node's replicas of ranges are replaced, and "
          "changes of members stop waiting for it");
ABSL_FLAG(uint32_t, move_mb_per_s, 64,
          "MiB per second that placement moves to one node, on average; 0: no limit");
ABSL_FLAG(bool, repair_groups, false,
          "also replace members on dead nodes in groups whose members you have named");
ABSL_FLAG(bool, merge, false,
          "true: merge all small ranges with little load, even after manual splits; false: merge "
          "none; not set: merge tiny ranges and keep manual boundaries");
ABSL_FLAG(uint32_t, merge_after_s, 3600,
          "seconds for which range boundaries must be unchanged before a merge; not set: 3600, "
          "or 60 for tiny ranges");
ABSL_FLAG(uint32_t, compare_every_s, 86400,
          "seconds between consistency checks of a group's replicas");
ABSL_FLAG(std::string, config, "", "file of `name = value` lines with any of these flags");
ABSL_FLAG(bool, check_config, false, "check flags and configuration, then exit");
ABSL_FLAG(bool, openapi, false, "print the HTTP interface as an OpenAPI document and exit");
ABSL_FLAG(bool, memory_budgets, false,
          "print the memory budgets that follow from -memory_mb, -cache_mb and -workers, and exit");
ABSL_FLAG(bool, version, false, "print the version and exit");
ABSL_FLAG(bool, help, false, "print this text and exit");

namespace multiraft::server {
namespace {

Status read_allowed_hosts(const std::string& list, std::vector<std::string>& hosts) {
  for (const std::string_view host : typed_list(list)) {
    if (host.empty() || !http::is_valid_host(host) || http::host_without_port(host) != host) {
      return usage("-allowed_hosts: \"" + std::string(host) +
                   "\" is not a host name; leave out scheme, port and wildcards");
    }
    hosts.emplace_back(host.ends_with('.') ? host.substr(0, host.size() - 1) : host);
  }
  return Status::ok();
}

Status read_address(const char* name, std::string_view text, env::Address& out) {
  text = trim_blanks(text);
  if (std::ranges::any_of(text, [](char c) { return static_cast<unsigned char>(c) >= 0x80; })) {
    return usage("-" + std::string(name) +
                 ": an address must be ASCII; write an international name in its xn-- form");
  }
  auto address = env::Address::parse(text);
  if (!address) return usage("-" + std::string(name) + ": " + address.status().message());
  out = *address;
  return Status::ok();
}

Status one_of(const char* name, const std::string& value,
              std::initializer_list<const char*> words) {
  std::string list;
  for (const char* word : words) {
    if (value == word) return Status::ok();
    list += (list.empty() ? "" : ", ") + std::string(word);
  }
  return usage("-" + std::string(name) + ": \"" + value + "\" is not one of " + list);
}

/// For a flag whose 0 means a default. `unit`: by which its value is multiplied.
template <class Number>
Status read_size(const absl::Flag<uint32_t>& source, uint32_t min, uint32_t max, Number& out,
                 uint64_t unit = 1) {
  const uint32_t value = absl::GetFlag(source);
  out = static_cast<Number>(value * unit);
  if (value == 0 || (value >= min && value <= max)) return Status::ok();
  const std::string name(absl::GetFlagReflectionHandle(source).Name());
  return usage("-" + name + " must be " + (min > 0 ? "0, or from " : "from ") +
               std::to_string(min) + " to " + std::to_string(max) +
               likely_unit(name, value, min, max));
}

/// For a flag in MiB whose 0 means no limit.
Status read_limit(const absl::Flag<uint32_t>& source, uint64_t& bytes) {
  const uint32_t mib = absl::GetFlag(source);
  bytes = mib * limits::kMiB;
  return check_limit_flag(std::string(absl::GetFlagReflectionHandle(source).Name()), mib);
}

/// An IPv6 address may have brackets. Empty text leaves `host` as it is.
Status read_host(const char* name, std::string_view text, std::string& host) {
  const std::string typed(trim_blanks(text));
  if (typed.empty()) return Status::ok();
  const auto colons = std::count(typed.begin(), typed.end(), ':');
  const bool is_bare_ipv6 = colons > 1 && !typed.starts_with('[');
  env::Address address;
  if ((colons == 1 || typed.find("]:") != std::string::npos ||
       typed.find('/') != std::string::npos) ||
      !read_address(name, (is_bare_ipv6 ? "[" + typed + "]" : typed) + ":1", address)) {
    return usage("-" + std::string(name) + ": \"" + typed +
                 "\" is not a host. Leave out scheme and port: each store has a port of its own");
  }
  host = address.host;
  return Status::ok();
}

bool is_wildcard(const std::string& host) {
  return host.empty() || host == "0.0.0.0" || host == "::";
}

Status read_etcd_hosts(ServerOptions& o) {
  MR_RETURN_IF_ERROR(read_host("etcd", absl::GetFlag(FLAGS_etcd), o.etcd));
  MR_RETURN_IF_ERROR(
      read_host("advertise_etcd", absl::GetFlag(FLAGS_advertise_etcd), o.advertise_etcd));
  if (o.etcd.empty()) {
    return o.advertise_etcd.empty() ? Status::ok() : usage("-advertise_etcd needs -etcd");
  }
  if (o.advertise_etcd.empty()) {
    for (const std::string& host : {o.etcd, o.advertise_api.host, o.advertise_raft.host}) {
      if (is_wildcard(o.advertise_etcd)) o.advertise_etcd = host;
    }
  }
  if (!is_wildcard(o.advertise_etcd)) return Status::ok();
  return usage("-etcd " + o.etcd + " needs -advertise_etcd with a host that others can reach");
}

Status read_known_nodes(ServerOptions& o) {
  MR_RETURN_IF_ERROR(read_address("raft", absl::GetFlag(FLAGS_raft), o.raft));
  MR_RETURN_IF_ERROR(read_address("api", absl::GetFlag(FLAGS_api), o.api));
  o.advertise_raft = o.raft;
  o.advertise_api = o.api;
  if (const std::string text = absl::GetFlag(FLAGS_advertise_raft); !text.empty()) {
    MR_RETURN_IF_ERROR(read_address("advertise_raft", text, o.advertise_raft));
  }
  if (const std::string text = absl::GetFlag(FLAGS_advertise_api); !text.empty()) {
    MR_RETURN_IF_ERROR(read_address("advertise_api", text, o.advertise_api));
  }
  MR_RETURN_IF_ERROR(read_etcd_hosts(o));
  const std::string join = absl::GetFlag(FLAGS_join);
  for (const std::string_view address : typed_list(join)) {
    MR_RETURN_IF_ERROR(read_address("join", address, o.join.emplace_back()));
  }
  o.replace_lost_disk = absl::GetFlag(FLAGS_replace_lost_disk);
  o.replace_disk = absl::GetFlag(FLAGS_replace_disk);
  o.force_new_registry = absl::GetFlag(FLAGS_force_new_registry);
  o.force_new_cluster = absl::GetFlag(FLAGS_force_new_cluster);
  o.restore = absl::GetFlag(FLAGS_restore);
  if (const std::string users = absl::GetFlag(FLAGS_restore_users); !users.empty()) {
    if (users != "yes" && users != "no") return usage("-restore_users must be yes or no");
    o.restore_users = users == "yes";
  }
  o.expect_backup_s = absl::GetFlag(FLAGS_expect_backup_s);
  o.restored_at_s = absl::GetFlag(FLAGS_restored_at);
  o.bootstrap = absl::GetFlag(FLAGS_bootstrap);
  if (o.bootstrap && !o.join.empty()) return usage("-bootstrap and -join cannot be combined");
  if (o.force_new_registry && (o.replace_lost_disk || o.bootstrap)) {
    return usage(
        "-force_new_registry needs a node with state and cannot be combined with "
        "-replace_lost_disk or -bootstrap");
  }
  if (o.force_new_cluster && (o.force_new_registry || !o.join.empty() || o.bootstrap)) {
    return usage(
        "-force_new_cluster leaves the cluster of this node: it cannot be combined with "
        "-force_new_registry, -bootstrap or -join");
  }
  if (!o.restore.empty() && (o.force_new_cluster || o.force_new_registry || !o.join.empty())) {
    return usage(
        "-restore creates a new cluster: it cannot be combined with -join, -force_new_cluster or "
        "-force_new_registry");
  }
  if (!o.restore.empty() && o.restored_at_s != 0) {
    return usage("-restored_at is for copies of state directories: remove it or -restore");
  }
  if (o.replace_lost_disk && o.join.empty()) return usage("-replace_lost_disk needs -join");
  if (!o.replace_disk.empty() && (o.join.empty() || o.replace_lost_disk))
    return usage("-replace_disk needs -join, and cannot be combined with -replace_lost_disk");
  return Status::ok();
}

Status read_memory(ServerOptions& o, uint64_t machine_mib) {
  const uint32_t memory_mb = absl::GetFlag(FLAGS_memory_mb);
  const uint32_t cache_mb = absl::GetFlag(FLAGS_cache_mb);
  MR_RETURN_IF_ERROR(check_memory_flags(memory_mb, cache_mb, machine_mib));
  o.memory_bytes = memory_mb * limits::kMiB;
  o.cache_bytes = cache_mb * limits::kMiB;
  // All memtables together may take half of the memory.
  const uint64_t node_kib = uint64_t{memory_mb != 0 ? memory_mb : machine_mib} * 1'024;
  const auto buffer_kib_max =
      static_cast<uint32_t>(std::clamp<uint64_t>(node_kib / 2 / kMemtablesMax, 16'384, 1'048'576));
  MR_RETURN_IF_ERROR(
      read_size(FLAGS_engine_buffer_kb, 64, buffer_kib_max, o.engine_buffer_bytes, limits::kKiB));
  return read_size(FLAGS_workers, 0, 64, o.workers);
}

Status read_placement(ServerOptions& o) {
  const std::string placement = absl::GetFlag(FLAGS_placement);
  MR_RETURN_IF_ERROR(one_of("placement", placement, {"on", "off", "true", "false"}));
  o.placement = placement == "on" || placement == "true";
  o.dead_after_ns = absl::GetFlag(FLAGS_dead_after_s) * env::kSecond;
  MR_RETURN_IF_ERROR(read_limit(FLAGS_move_mb_per_s, o.move_bytes_per_s));
  o.repair_groups = absl::GetFlag(FLAGS_repair_groups);
  o.merge = absl::GetFlag(FLAGS_merge);
  o.merge_after_ns = absl::GetFlag(FLAGS_merge_after_s) * env::kSecond;
  if (o.merge_after_ns == 0) return usage("-merge_after_s must be at least 1");
  return o.dead_after_ns > 0 ? Status::ok() : usage("-dead_after_s must be at least 1");
}

/// Names and values may have letters, digits and . _ - /, as in "zone=a,rack=7".
Status read_labels(std::string& labels) {
  constexpr size_t kLabelsBytesMax = 256;
  const std::string text = absl::GetFlag(FLAGS_labels);
  for (const std::string_view label : typed_list(text)) {
    const size_t equals = std::min(label.find('='), label.size());
    const std::string_view name = trim_blanks(label.substr(0, equals));
    const std::string_view value = trim_blanks(label.substr(std::min(equals + 1, label.size())));
    if (!is_label_word(name) || !is_label_word(value)) {
      return usage("-labels: \"" + std::string(label) +
                   "\" is not NAME=VALUE of letters, digits and . _ - /");
    }
    labels.append(labels.empty() ? "" : ",").append(name).append("=").append(value);
  }
  const auto parsed = placement::Labels::parse(labels);
  if (!parsed) return usage("-labels: " + parsed.status().message());
  if (labels.size() > kLabelsBytesMax) {
    return usage("-labels must be NAME=VALUE,... with at most " + std::to_string(kLabelsBytesMax) +
                 " bytes");
  }
  return Status::ok();
}

Status check_gossip(ServerOptions& o, env::FileSystem& fs) {
  const std::string address = absl::GetFlag(FLAGS_gossip);
  o.gossip_enabled = address != "off";
  if (o.gossip_enabled && !address.empty()) {
    MR_RETURN_IF_ERROR(read_address("gossip", address, o.gossip.emplace()));
  }
  if (const std::string path = absl::GetFlag(FLAGS_gossip_keys); !path.empty()) {
    const auto text = env::read_whole_file(fs, path, /*mib_max=*/1);
    if (!text) return usage("-gossip_keys: " + text.status().message());
    auto keys = nodes::gossip::parse_keys(*text);
    if (!keys) return usage("-gossip_keys: " + path + ": " + keys.status().message());
    o.gossip_keys = std::move(*keys);
  }
  constexpr uint32_t kGoneMax = 3'600;
  const uint32_t suspect_s = absl::GetFlag(FLAGS_suspect_s);
  const uint32_t gone_s = absl::GetFlag(FLAGS_gone_s);
  if (suspect_s == 0 || gone_s <= suspect_s || gone_s > kGoneMax) {
    return usage("-suspect_s must be at least 1 and less than -gone_s, which may be up to " +
                 std::to_string(kGoneMax));
  }
  o.suspect_ns = suspect_s * env::kSecond;
  o.gone_ns = gone_s * env::kSecond;
  return read_labels(o.labels);
}

Status check_security(ServerOptions& o) {
  o.insecure = absl::GetFlag(FLAGS_insecure);
  o.security_dir = absl::GetFlag(FLAGS_security_dir);
  if (o.security_dir.empty()) {
    // The operator would believe the node to be secure.
    for (const std::string name : {"security_mode", "tls_names", "peer_names"}) {
      if (!flag(name).CurrentValue().empty()) return usage("-" + name + " needs -security_dir");
    }
    return Status::ok();
  }
  if (const std::string mode = absl::GetFlag(FLAGS_security_mode); !mode.empty()) {
    MR_RETURN_IF_ERROR(one_of("security_mode", mode, {"strict", "permissive"}));
    o.security_permissive = mode == "permissive";
  }
  if (!o.gossip_keys.empty() && !o.security_permissive) {
    return usage("remove -gossip_keys: a strict node uses gossip.keys of -security_dir");
  }
  const std::string hosts = absl::GetFlag(FLAGS_tls_names);
  for (const std::string_view host : typed_list(hosts)) {
    if (!security::is_certificate_host(o.tls_names.emplace_back(host))) {
      return usage("-tls_names: \"" + std::string(host) + "\" is not a DNS name or IP address");
    }
  }
  const std::string patterns = absl::GetFlag(FLAGS_peer_names);
  for (const std::string_view pattern : typed_list(patterns)) {
    if (pattern.empty()) return usage("-peer_names has an empty pattern");
    o.peer_names.emplace_back(pattern);
  }
  return Status::ok();
}

Status read_state_dir(ServerOptions& o) {
  o.state_dir = absl::GetFlag(FLAGS_state_dir);
  if (o.state_dir.empty())
    return usage("-state_dir is missing: give the directory for this node's state");
  while (o.state_dir.size() > 1 && o.state_dir.back() == '/') o.state_dir.pop_back();
  return Status::ok();
}

Status check(ServerOptions& o) {
  using limits::kKiB, limits::kMiB;
  const uint64_t id = absl::GetFlag(FLAGS_id);
  if (id == 0 || id > limits::kNodeIdMax) {
    return usage("-id is " + (id == 0 ? std::string("missing") : std::to_string(id)) +
                 ": a node needs a number from 1 to " + std::to_string(limits::kNodeIdMax));
  }
  o.id = NodeId(id);
  MR_RETURN_IF_ERROR(read_known_nodes(o));
  o.initial_group = GroupId(absl::GetFlag(FLAGS_initial_group_id));
  o.hold_cluster_version = absl::GetFlag(FLAGS_hold_cluster_version);
  if (const Status held = cluster::check_hold(o.hold_cluster_version); !held) {
    return usage("-" + held.message());
  }
  const uint32_t heartbeat_ms = absl::GetFlag(FLAGS_heartbeat_ms);
  const uint32_t election_ms = absl::GetFlag(FLAGS_election_ms);
  if (heartbeat_ms == 0 || heartbeat_ms > 60'000) {
    return usage("-heartbeat_ms must be from 1 to 60000");
  }
  if (election_ms % heartbeat_ms != 0 || election_ms / heartbeat_ms < 2 ||
      election_ms / heartbeat_ms > 1000) {
    return usage("-election_ms must be a multiple of -heartbeat_ms, 2 to 1000 times as long");
  }
  o.heartbeat_ns = heartbeat_ms * env::kMillisecond;
  o.election_ns = election_ms * env::kMillisecond;
  MR_RETURN_IF_ERROR(read_size(FLAGS_engine_files, 16, 1'000'000, o.engine_files));
  MR_RETURN_IF_ERROR(read_size(FLAGS_engine_jobs, 2, 64, o.engine_jobs));
  MR_RETURN_IF_ERROR(read_size(FLAGS_read_threads, 3, 1024, o.read_threads));
  MR_RETURN_IF_ERROR(read_memory(o, env::memory_bytes() / kMiB));
  o.redirect = absl::GetFlag(FLAGS_redirect);
  o.console = absl::GetFlag(FLAGS_console);
  MR_RETURN_IF_ERROR(read_allowed_hosts(absl::GetFlag(FLAGS_allowed_hosts), o.allowed_hosts));
  const std::string engine = absl::GetFlag(FLAGS_engine);
  MR_RETURN_IF_ERROR(one_of("engine", engine, {"rocksdb", "memory"}));
  o.memory_engine = engine == "memory";
  const std::string format = absl::GetFlag(FLAGS_log_format);
  MR_RETURN_IF_ERROR(one_of("log_format", format, {"text", "json"}));
  o.json_log = format == "json";
  o.log_level = absl::GetFlag(FLAGS_log_level);
  MR_RETURN_IF_ERROR(one_of("log_level", o.log_level, {"trace", "debug", "info", "warn", "error"}));
  const std::string read = absl::GetFlag(FLAGS_read);
  MR_RETURN_IF_ERROR(one_of("read", read, {"linearizable", "lease"}));
  o.lease_reads = read == "lease";
  o.leases = o.lease_reads || absl::GetFlag(FLAGS_leases);
  o.balance_leaders_s = absl::GetFlag(FLAGS_balance_leaders_s);
  o.hibernate = absl::GetFlag(FLAGS_hibernate);
  MR_RETURN_IF_ERROR(read_limit(FLAGS_snapshot_mb_per_s, o.snapshot_bytes_per_second));
  o.compare_interval_ns = absl::GetFlag(FLAGS_compare_every_s) * env::kSecond;
  if (o.compare_interval_ns == 0) return usage("-compare_every_s must be at least 1");
  o.log_keep_entries = absl::GetFlag(FLAGS_log_keep_entries);
  MR_RETURN_IF_ERROR(read_size(FLAGS_engine_table_kb, 4, 262'144, o.engine_table_bytes, kKiB));
  MR_RETURN_IF_ERROR(read_limit(FLAGS_range_max_mb, o.range_bytes_max));
  MR_RETURN_IF_ERROR(read_limit(FLAGS_history_max_mb, o.history_bytes_max));
  o.split_ops_per_s = absl::GetFlag(FLAGS_split_ops);
  MR_RETURN_IF_ERROR(read_placement(o));
  MR_RETURN_IF_ERROR(read_size(FLAGS_log_keep_mb, 0, 1'048'576, o.log_keep_bytes, kMiB));
  MR_RETURN_IF_ERROR(read_size(FLAGS_log_segment_mb, 0, 1'024, o.log_segment_bytes, kMiB));
  // The minimum grows with the largest proposal, which must not stop a node after an upgrade.
  if (o.log_segment_bytes != 0) {
    o.log_segment_bytes = std::max(o.log_segment_bytes, limits::kLogSegmentBytesMin);
  }
  o.log_writer = absl::GetFlag(FLAGS_log_writer);
  return one_of("log_writer", o.log_writer, {"auto", "pwrite", "uring"});
}

}  // namespace

Result<CommandLine> parse_command_line(int argc, const char* const* argv, env::FileSystem& fs) {
  CommandLine line;
  std::set<std::string> given;
  MR_RETURN_IF_ERROR(read_arguments(argc, argv, given));
  if (absl::GetFlag(FLAGS_help)) {
    line.action = CommandLine::Action::kHelp;
    return line;
  }
  if (absl::GetFlag(FLAGS_version)) {
    line.action = CommandLine::Action::kVersion;
    return line;
  }
  if (absl::GetFlag(FLAGS_openapi)) {
    line.action = CommandLine::Action::kOpenApi;
    return line;
  }
  MR_RETURN_IF_ERROR(read_environment(given, line.overridden));
  line.unknown_variables = unknown_variables();
  if (const std::string path = absl::GetFlag(FLAGS_config); !path.empty()) {
    MR_RETURN_IF_ERROR(read_file(path, fs, given, line.overridden));
  }
  if (absl::GetFlag(FLAGS_memory_budgets)) {
    // The budgets may be meant for a larger machine than this one.
    MR_RETURN_IF_ERROR(read_memory(line.options, /*machine_mib=*/uint64_t{1} << 20));
    line.action = CommandLine::Action::kMemoryBudgets;
    return line;
  }
  if (!given.contains("hold_cluster_version")) MR_RETURN_IF_ERROR(check_for_lost_hold());
  MR_RETURN_IF_ERROR(check_paths(fs));
  MR_RETURN_IF_ERROR(read_state_dir(line.options));
  if (absl::GetFlag(FLAGS_init)) {
    if (absl::GetFlag(FLAGS_check_config))
      return usage("-init and -check_config cannot be combined");
    line.action = CommandLine::Action::kInit;
    return line;
  }
  MR_RETURN_IF_ERROR(check(line.options));
  line.options.merge_tiny = line.options.merge || !given.contains("merge");
  line.options.has_merge_after = given.contains("merge_after_s");
  MR_RETURN_IF_ERROR(check_overridden_state_dir(line, fs));
  MR_RETURN_IF_ERROR(check_gossip(line.options, fs));
  MR_RETURN_IF_ERROR(check_security(line.options));
  if (absl::GetFlag(FLAGS_check_config)) line.action = CommandLine::Action::kCheckConfig;
  return line;
}

std::string help_text() {
  std::string text =
      "multiraft: a replicated key-value store of many Raft groups\n\n"
      "  multiraft -state_dir=DIR -id N [-raft :8080] [-api :9090] [-join HOST:PORT,...]\n\n"
      "Without -join and with an empty DIR the node creates a new cluster. If its Raft address\n"
      "has a host other than loopback, first run multiraft -init -state_dir=DIR.\n\n";
  for (const std::string name : kFlagNames) {
    // No value of these flags has the same effect as leaving them out.
    const bool has_default = name != "merge" && name != "merge_after_s";
    const std::string value = has_default ? flag(name).DefaultValue() : "";
    text += "  -" + name + std::string(name.size() < 18 ? 18 - name.size() : 1, ' ') +
            std::string(flag(name).Help()) + (value.empty() ? "" : " [" + value + "]") + "\n";
  }
  text +=
      "\nAll flags except -help, -version, -openapi, -memory_budgets, -check_config and -init are\n"
      "also read from MULTIRAFT_NAME in the environment (an empty value counts as not set) and\n"
      "from -config FILE.\n"
      "Exit status: 0 stopped or removed, 1 try again, 2 usage, 3 state directory refused,\n"
      "4 join refused, 5 disk failure.\n";
  return text;
}

std::string openapi_text() { return rest::openapi_text(MULTIRAFT_VERSION); }

MemoryPlan memory_plan(const ServerOptions& options, uint64_t disk_scale) {
  return MemoryPlan(options.memory_bytes != 0 ? options.memory_bytes : env::memory_bytes(),
                    options.cache_bytes, options.engine_buffer_bytes, disk_scale);
}

std::string memory_budgets_text(const ServerOptions& options) {
  const MemoryPlan plan = memory_plan(options);
  return plan.describe(options.workers != 0 ? options.workers
                                            : std::min(env::processor_count(), plan.workers_max()));
}

std::string version_text() {
  return std::string("multiraft " MULTIRAFT_VERSION " (commit ") + built_commit() + ")\n";
}

}  // namespace multiraft::server
