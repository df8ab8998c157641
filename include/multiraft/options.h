#pragma once
// The settings of an embedded node: what each one does, when to change it, and what can go wrong.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "multiraft/state_machine.h"
#include "multiraft/types.h"

namespace multiraft {

/// The settings of the sharded keyspace (keyspace.h). Use the same values on all nodes, except for
/// the first three.
struct KeyspaceOptions {
  /// Where the node is: "zone=a,rack=7". The replicas of a range are kept apart by `zone`, `rack`
  /// and `host`, as far as the nodes allow.
  std::string labels{};
  /// Size of the cache for data that was read from disk.
  uint64_t cache_bytes = 64ULL << 20;
  /// Memory for the latest changes, from which watches can go on after an interruption.
  uint64_t watch_history_bytes = 32ULL << 20;
  /// Larger ranges are split. 0: none is split because of its size. The default grows with the
  /// keyspace, from 1,024 ranges on and up to 4 GiB.
  uint64_t range_bytes_max = 128ULL << 20;
  /// Ranges with more operations per second are split. 0: none is split because of its load.
  uint64_t range_ops_per_second_max = 10'000;
  /// Merges neighbours that have been small and idle for an hour, also where Keyspace::split() has
  /// made their border.
  bool merge = false;
  /// The replicas of a node that is silent for this long are made again on other nodes. Danger: if
  /// a restart takes longer, all data of the node is copied for nothing.
  int64_t dead_after_ms = 300'000;
  /// Merges ranges that have been nearly empty for a minute. Unlike `merge`, it keeps the
  /// boundaries that Keyspace::split() has set.
  bool merge_tiny = true;
};

struct Options {
  // -- Required.

  /// The number of this node in its cluster, from 1 to 4294967294. It can never change for a given
  /// `state_dir`. Danger: never start two nodes with the same number; the second one is refused.
  NodeId id{};
  /// The directory where the node stores its logs. It is created if it does not exist, and only one
  /// process can use it at a time. It must survive a restart of the machine. Danger: never replace
  /// it by an older copy. The copy lacks promises that the node has made since; the other nodes
  /// detect this, and the node must start over (StopReason::kStateRollback). Empty with
  /// `log_in_memory`.
  std::string state_dir{};
  /// Creates the state machines of all groups: in_memory<T>(), key_value_engine(), or your own
  /// engine. Use the same kind on all nodes. Null with `keyspace`.
  std::unique_ptr<StateMachineEngine> state_machines{};

  // -- The cluster.

  /// Addresses (HOST:PORT) of nodes to join, tried in turn. If the list is empty and `state_dir` is
  /// new, the node creates a new cluster; that needs NodeHost::init() if `listen` or `advertise`
  /// has a host other than loopback. A node that is already a member uses the list only to find the
  /// others after all addresses have changed, so give all nodes the same list from their second
  /// start on.
  std::vector<std::string> join{};
  /// The group that a new cluster starts with and that a new node joins. With 0, a new cluster
  /// has none, and a new node joins group 1 only if the cluster has it.
  GroupId initial_group{1};
  /// The address for connections from other nodes, TCP and UDP: HOST:PORT, or :PORT for all
  /// interfaces. Port 0 picks a free port at each start; it is announced to the
  /// other nodes. Nodes on other machines are refused unless `security_dir` or `insecure` is set.
  std::string listen = "127.0.0.1:0";
  /// The address that other nodes use, if it differs from `listen`. Danger: an address without a
  /// host (":8080") only works on the same machine.
  std::string advertise{};
  /// Keys that encrypt the gossip between nodes (UDP), each 64 hexadecimal digits. The first one
  /// encrypts, and all of them decrypt. Empty: no encryption. They do not protect the TCP port.
  /// `security_dir` has its own keys; with it these are only for `security_permissive`.
  std::vector<std::string> gossip_keys{};

  // -- Timing. Use the same values on all nodes.

  /// How often leaders send heartbeats. Shorter intervals cost more messages.
  int64_t heartbeat_ms = 100;
  /// A leader that is silent for this long is replaced. Must be a multiple of `heartbeat_ms`, at
  /// least 5 times as long. Lower values replace a dead leader sooner. Danger: if disks, networks
  /// or processes pause for longer than this, healthy leaders are replaced again and again.
  int64_t election_ms = 1'000;
  /// Time limit for proposals and reads.
  int64_t request_timeout_ms = 5'000;
  /// How long calls that change groups and members wait. The change continues after that.
  int64_t change_timeout_ms = 30'000;
  /// Lets leaders hold leases, so that reads with Consistency::kLease need no messages. In
  /// exchange, a group whose leader has died always waits for `election_ms` before it elects the
  /// next one. Danger: such reads can be stale if the clocks of two machines run at rates that
  /// differ by more than a tenth.
  bool leases = false;
  /// Idle groups exchange no heartbeats and cost no CPU time; the next request wakes them without a
  /// delay. False: no group with a replica on this node hibernates.
  bool hibernate = true;

  // -- Resources.

  /// Number of workers, each of which serves a share of the groups; a single group never uses more
  /// than one thread. With `keyspace`, they share threads while the load is small. Otherwise each
  /// keeps its own. A `state_dir` from release 0.5.0 keeps its number until the upgrade is final.
  uint32_t workers = 1;
  /// Size of the log's files, at least 13 MiB. The node allocates a few of them at the start.
  /// Choose a lower value for small disks.
  uint64_t log_segment_bytes = 64ULL << 20;
  /// Keeps the logs, and all else that `state_dir` would hold, in the memory of the process. For
  /// tests, benchmarks and caches. Danger: a node that stops has lost its disk, and can return only
  /// with `replace_lost_disk`. If most members of a group stop, acknowledged writes are lost.
  bool log_in_memory = false;
  /// How many entries the log of a group keeps for members that lag behind. Older entries that
  /// a member lacks are kept as well, while they are smaller than a snapshot and fit on the disk.
  /// Old entries are deleted sooner if every member has them.
  uint64_t log_keep_entries = 1'000;
  /// Limit for all snapshots that leave this node, in bytes per second; 0 means no limit. Danger:
  /// without a limit, a new member of a large group can use up the network.
  uint64_t snapshot_bytes_per_second = 64ULL << 20;

  // -- After a disaster (docs/use/library.md). Set at most one of them, and for one start only.

  /// With `join`, after NodeHost::init(): takes over the number of a node whose disk is lost.
  /// Danger: the former `state_dir` can never be used again.
  bool replace_lost_disk = false;
  /// When most voters of the registry are lost for good: creates the registry again on this node,
  /// which must be the survivor with its longest log. Call NodeHost::unsafe_recover() afterwards.
  /// Danger: recent changes of groups and members may be forgotten.
  bool force_new_registry = false;
  /// When all other nodes are lost for good: makes a new cluster of what this node has. `join` must
  /// be empty. Danger: writes that had not reached this node are lost, and the former cluster
  /// refuses this node from then on.
  bool force_new_cluster = false;

  // -- The sharded keyspace.

  /// Instead of `state_machines`: the node runs the key-value store of the server, in `state_dir`,
  /// or in memory with `log_in_memory`. Keyspace reaches all keys from this node, and KeyValueStore
  /// those of a group. Can never change for a given `state_dir`. Danger: set it on all nodes of a
  /// cluster or on none, or ranges are made on nodes whose state machines do not understand them.
  std::optional<KeyspaceOptions> keyspace{};

  // -- Security (docs/security.md).

  /// A directory from `multiraftctl security init`, the same on all nodes. Nodes then talk by TLS,
  /// and only accept each other. Changes of its files take effect within seconds. Empty: none.
  std::string security_dir{};
  /// With `security_dir`: also talks to nodes without one, so that a running cluster can be secured
  /// by two rounds of restarts. Danger: until the second round the cluster is as open as before.
  bool security_permissive = false;
  /// Required with your own CA: only certificates with a name that matches one of these patterns
  /// count as nodes. `*` matches within one label.
  std::vector<std::string> peer_names{};
  /// Without `security_dir`, or with `security_permissive`, a node accepts only nodes on its own
  /// machine, and does not start if `advertise`, `join` or `state_dir` names another one. This
  /// lifts that limit. Danger: everybody who can connect to `listen` can then change all data.
  bool insecure = false;

  // -- Upgrades (docs/operate/upgrade.md).

  /// The cluster version does not rise above this number while any node has it, so all nodes can
  /// return to the release of that version. 0: it rises once all nodes run a newer release.
  uint32_t hold_cluster_version = 0;
};

}  // namespace multiraft
