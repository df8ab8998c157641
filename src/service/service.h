#pragma once
// Everything that a caller can ask of a node and its cluster. Implemented by NodeService, and in
// tests by services with fixed answers.
//
// There is one Service per worker. All calls are made on that worker's thread. Every callback comes
// there exactly once, possibly before the call returns. The service handles all timeouts.
// Calls that touch keys or change a group name their Caller, which is valid during the call. They
// fail with the reason kForbidden if its user may not make them, and with kOverloaded if its
// account has no memory for what they read or keep.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "admission/caller.h"
#include "base/memory_budget.h"
#include "base/task.h"
#include "base/version_range.h"
#include "cluster/common/range_stats.h"
#include "host/results.h"
#include "kv/kv_engine.h"
#include "kv/outcome.h"
#include "kv/types.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "registry/epoch.h"
#include "registry/store.h"
#include "service/range_directory.h"
#include "service/watch/watch.h"

namespace multiraft::service {

/// A node that serves the group.
struct MemberAddress {
  NodeId node;
  std::string api_address;  ///< "HOST:PORT", or ":PORT" with the host that the client used.
};

struct Error {
  StatusCode code = StatusCode::kInternal;
  std::string detail;  ///< What happened and what to do, for people.
  /// For kWrongNode: whom to ask, a known leader first. A kUnavailable may also list members, to
  /// which a request can be forwarded but not redirected.
  std::vector<MemberAddress> members{};
  /// More detail than `code`, for programs: "too_stale". Static text.
  std::string_view reason = {};
  NodeId leader = {};      ///< For kWrongNode: the leader, if known.
  uint64_t operation = 0;  ///< The operation that prevents this one.
  /// With kUnavailable: the replica here is about to be created, and nothing was waited for.
  bool is_being_set_up = false;
};

/// Value of Error::reason if a range does not contain the requested key. Nothing was applied.
/// Another range has the key; Service::ranges() may not know it yet.
inline constexpr std::string_view kRangeMoved = "range_moved";
/// Value of Error::reason if the grants of the caller do not allow the request. Nothing was
/// applied.
inline constexpr std::string_view kForbidden = "forbidden";
/// With kOverloaded: the range accepts no more data until it is split.
inline constexpr std::string_view kRangeTooLarge = "range_too_large";
/// A restore of a backup has closed the keys until it ends. Nothing was applied.
inline constexpr std::string_view kRestoring = "restoring";
/// With kUnavailable: a write fence has closed the keys. Nothing was applied.
inline constexpr std::string_view kFenced = "fenced";
/// With kWrongNode: the range is here, but the request must wait for locked keys at its leader.
inline constexpr std::string_view kAtLeader = "at_leader";
/// With kUnavailable: the group has had no leader for as long as the caller lets a request wait for
/// one. Nothing was applied. Clients do not see this reason.
inline constexpr std::string_view kNoLeader = "no_leader";
/// With kUnavailable: the replica here cannot serve the request, but Error::members may. Nothing
/// was applied. Clients do not see this reason.
inline constexpr std::string_view kWeakReplica = "weak_replica";
/// With kUnavailable: a key is locked by a transaction whose home is unreachable, so no other
/// member can serve the request either. Nothing was applied. Clients do not see this reason.
inline constexpr std::string_view kStuckLock = "stuck_lock";

/// With kNotFound: the snapshot has expired, was released, or was dropped to free its space.
inline constexpr std::string_view kSnapshotExpired = "snapshot_expired";
/// With kOverloaded: a range has as many snapshots as it, or this user, may have.
inline constexpr std::string_view kTooManyPins = "pins";
/// With kOverloaded: cuts have delayed the writes of a range for as long as they may.
inline constexpr std::string_view kTooManyHolds = "holds";

/// The borders of the range have changed since the request was sent.
inline Error range_moved() {
  return {
      StatusCode::kUnavailable, "the range no longer holds these keys: try again", {}, kRangeMoved};
}

inline Error snapshot_expired() {
  return {StatusCode::kNotFound,
          "the snapshot has expired, was released, or held too much history: create a new one, and "
          "renew it before its ttl ends",
          {},
          kSnapshotExpired};
}

/// Where an answer comes from, for the Multiraft-* headers. Unknown fields are zero.
struct Position {
  Term term;
  LogIndex index;  ///< Index of the write, or the applied index that was read.
  NodeId leader;
};

template <class T>
struct Reply {
  std::variant<T, Error> result;
  Position position{};
  bool is_ok() const { return result.index() == 0; }
  const T& value() const { return std::get<0>(result); }
  const Error& error() const { return std::get<1>(result); }
};

struct Done {};

using cluster::RangeStats;

struct WriteAnswer {
  kv::Outcome outcome;
  /// For a transaction across ranges: the index of an operation of `then` whose key others had
  /// locked. Later transactions are faster if they mark it with kv::Operation::is_contested.
  std::optional<uint32_t> contested{};
};

struct ReadAnswer {
  std::optional<SharedBytes> value;            ///< nullopt: there is no such key.
  kv::Revision revision;                       ///< The key's last write.
  kv::WallTime expires_at;                     ///< 0: never.
  uint64_t expires_in_s = 0;                   ///< By the clock of this node, rounded up.
  std::shared_ptr<const MemoryCharge> charge;  ///< Counts a large value while it is in use.
};

using Consistency = host::ReadMode;

/// How current the data of a read must be.
struct ReadOptions {
  // -- Not explicit, as most reads only need the consistency.
  ReadOptions(Consistency the_consistency = Consistency::kLinearizable)
      : consistency(the_consistency) {}
  Consistency consistency;
  // -- For kLocal.
  /// The maximum age of the state; "too_stale" if that is impossible.
  std::optional<int64_t> staleness_ns_max;
  /// Wait until the entry at this index is applied here.
  LogIndex min_index;
  /// Reads the replica here even if it may be wrong, so that an operator can choose the copy to
  /// keep. It is not sent to other nodes.
  bool is_unverified = false;
  /// If set, the keys are read at the snapshot with this kv::Pin::id, without waiting for locks.
  /// kSnapshotExpired if the state that is read does not have it.
  uint64_t snapshot = 0;
};

/// The keys in [start, end), in byte order. An empty `end` is the end of the keyspace.
struct ScanQuery {
  std::string start;
  std::string end;
  size_t items_max = 0;
  bool reverse = false;
  bool keys_only = false;
  bool count_only = false;   ///< Return only ScanPage::count, for the whole range.
  uint64_t fence_token = 0;  ///< The scan passes the write fence that has this token.
};

struct ScanAnswer {
  kv::ScanPage page;
  std::shared_ptr<const MemoryCharge> charge;  ///< Counts the page while it is in use.
};

struct WatchAnswer {
  std::unique_ptr<Watch> watch;  ///< Null: the history does not contain the position.
};

struct MemberInfo {
  NodeId id;
  uint64_t replica = 0;
  std::string raft_address;
  std::string api_address;
  bool voter = false;
  bool leader = false;
  bool leaving = false;  ///< It is being removed.
  // -- According to the leader; nullopt on other members.
  std::optional<uint64_t> match;
  std::optional<uint64_t> next;
  std::optional<uint64_t> lag;  ///< Number of entries that it lacks.
  std::optional<bool> active;
  std::string progress;  ///< "probe", "replicate", "snapshot"; empty if unknown.
};

struct GroupInfo {
  GroupId id;
  bool hosted = false;  ///< This node has a replica; if not, only id and members are set.
  std::string role;     ///< "leader", "follower", "candidate", "learner".
  /// "ok"; "leaderless"; or "under_replicated": a member is missing, dead or behind.
  std::string_view state = "ok";
  NodeId leader;
  Term term;
  LogIndex commit, applied, first, last;
  /// Approximate size of the keys and values here. Set only by Service::measure_group().
  std::optional<uint64_t> size_bytes;
  std::string stopped;              ///< Why this node's replica serves nobody any more, or empty.
  std::vector<MemberInfo> members;  ///< Sorted by id.
  /// For a group without a replica here: how long this node has had no contact to the registry, so
  /// that its data may be old. 0: it has contact.
  uint64_t age_ms = 0;
  /// The members according to the registry, if `members` are those that the replica here knows.
  std::vector<MemberInfo> registered;
  std::optional<uint64_t> etag;                ///< See registry::etag_of().
  std::optional<registry::StoreRecord> store;  ///< If it speaks the etcd v3 API.
  std::vector<std::string> endpoints;          ///< The URLs of that store at its members.
  /// Of that store, as far as the replica here has applied it.
  std::optional<uint64_t> store_revision, store_bytes;
  std::optional<uint64_t> store_calls, store_refusals;  ///< At the replica here.
  uint32_t target_voters = 0;  ///< See registry::target_voters(). 0: the registry lacks the group.
};

/// A part of the list of groups, sorted by id.
struct GroupPage {
  std::vector<GroupInfo> groups;
  bool more = false;  ///< True if there are more groups.
};

struct NodeInfo {
  NodeId id;
  std::string raft_address;
  std::string api_address;
  std::string state;  ///< "live", "suspect", "dead", "draining" or "leaving".
  bool self = false;
  bool dead = false;                           ///< Whatever `state` says: it may be leaving, too.
  std::vector<GroupId> groups = {};            ///< Explicit groups, sorted.
  uint64_t ranges = 0;                         ///< Number of ranges with a replica there.
  uint64_t leaders = 0;                        ///< Number of groups that it leads, as far as known.
  std::optional<uint64_t> last_heard_ms = {};  ///< Since its last message; nullopt: none.
  // -- What the node says about itself, and when this node heard it; nullopt: never.
  std::optional<uint64_t> age_ms = {};
  std::string version = {};
  std::string labels = {};  ///< "zone=a,rack=7".
  uint64_t started_unix_s = 0;
  uint64_t disk_total_bytes = 0;
  uint64_t disk_free_bytes = 0;
  uint64_t cpu_per_mille = 0;  ///< 1000 is one processor.
  bool is_too_old = false;     ///< This node refuses its connections because of its release.
};

struct ClusterInfo {
  ClusterId id;           ///< 0: this node is not a member yet.
  NodeId node;            ///< The answering node.
  std::string version;    ///< Version of its program.
  VersionRange versions;  ///< Cluster versions that its program supports.
  uint32_t cluster_version = 0;
  uint64_t nodes = 0;
  uint64_t groups = 0;  ///< Explicit ones, without group 0.
  uint64_t ranges = 0;
  NodeId registry_leader;
  std::optional<registry::Epoch> epoch = {};  ///< From Feature::kEpochs on.
};

/// One line of /readyz?verbose.
struct ReadinessCheck {
  std::string name;
  bool ok = false;
  std::string detail;
};

class Administration;
class PartReader;
class RangeHistory;

class Service {
 public:
  virtual ~Service() = default;

  /// Requests of operators.
  virtual Administration& administration() = 0;
  /// The part of this node in cuts and feeds. Null if the service has no such replicas.
  virtual RangeHistory* range_history() { return nullptr; }
  /// Its part in reads of several ranges, likewise.
  virtual PartReader* part_reader() { return nullptr; }

  virtual NodeId node() const = 0;
  /// 0 until this node has founded or joined a cluster. It does not change afterwards.
  virtual ClusterId cluster() const { return {}; }
  /// Names the history to which the revisions of an explicit group or a range belong. All ranges of
  /// a cluster have the same. It changes with the epoch. Empty if this node does not know it.
  virtual std::string history_of(GroupId) const { return {}; }
  /// Brings history_of() up to date. Call it before refusing a position, which may come from a node
  /// that knows more.
  virtual void refresh_history(Callback<void(Reply<Done>)> done) { done({Done{}}); }
  /// The ranges of the sharded keyspace. Each range is a group: pass its number to the calls below.
  virtual const RangeDirectory& ranges() const = 0;
  /// The nodes with a replica of the group, by this node's copy of the registry, whether they are
  /// alive or not. Those that are leaving the group come last.
  virtual std::vector<MemberAddress> members_of(GroupId group) const = 0;

  /// Replicates a command (kv/command.h). `done` comes when it is applied.
  virtual void write(const Caller& caller, GroupId group, SharedBytes command,
                     Callback<void(Reply<WriteAnswer>)> done) = 0;
  virtual void read(const Caller& caller, GroupId group, std::string key,
                    const ReadOptions& options, Callback<void(Reply<ReadAnswer>)> done) = 0;
  /// Reads one page from a single state.
  virtual void scan(const Caller& caller, GroupId group, ScanQuery query,
                    const ReadOptions& options, Callback<void(Reply<ScanAnswer>)> done) = 0;
  /// A transaction without writes, as a command: a linearizable read that needs no log entry.
  virtual void read_transaction(const Caller& caller, GroupId group, SharedBytes command,
                                Callback<void(Reply<WriteAnswer>)> done) = 0;
  /// `wake` is called when the watch has new changes, on this worker's thread and only while the
  /// watch exists.
  virtual void watch(const Caller& caller, GroupId group, WatchRequest request, Task wake,
                     Callback<void(Reply<WatchAnswer>)> done) = 0;

  /// Lists up to `limit` explicit groups, including group 0, with numbers from `from` on. Takes
  /// time only for those, however many groups there are.
  virtual void list_groups(GroupId from, size_t limit, Callback<void(Reply<GroupPage>)> done) = 0;
  virtual void group_info(GroupId group, Callback<void(Reply<GroupInfo>)> done) = 0;
  /// Like group_info(), but also with the size if it is known. This may read the disk.
  virtual void measure_group(GroupId group, Callback<void(Reply<GroupInfo>)> done) {
    group_info(group, std::move(done));
  }
  /// Asks the leader of a range for its size and load. kNotFound: it has no measurements.
  virtual void range_stats(GroupId range, NodeId leader,
                           Callback<void(Result<RangeStats>)> done) = 0;
  virtual void list_nodes(Callback<void(Reply<std::vector<NodeInfo>>)> done) = 0;
  virtual void cluster_info(Callback<void(Reply<ClusterInfo>)> done) = 0;

  /// Idempotent. `done` comes when the group has a leader. kConflict: it has other members.
  virtual void create_group(const Caller& caller, GroupId group, std::vector<NodeId> nodes,
                            Callback<void(Reply<Done>)> done) = 0;
  /// Splits a range at this key. `done` comes when both halves have leaders. kWrongNode: ask the
  /// range's leader; kRangeMoved: the key belongs to another range by now.
  virtual void split_range(const Caller& caller, GroupId range, std::string key,
                           Callback<void(Reply<Done>)> done) = 0;
  /// `done` comes when `to` leads; 0: the best voter. kWrongNode: ask the leader.
  virtual void transfer_leadership(const Caller& caller, GroupId group, NodeId to,
                                   Callback<void(Reply<GroupInfo>)> done) = 0;
  /// `done` comes when the group has committed it, and group 0 if this was the node's last group.
  virtual void remove_member(const Caller& caller, GroupId group, NodeId node,
                             Callback<void(Reply<Done>)> done) = 0;

  /// Says what the node waits for while the cluster version is too low for serving clients. A
  /// protocol must then make only the calls that report on the cluster or repair it.
  virtual std::optional<std::string> version_wait() const { return std::nullopt; }
  /// Ready means: the state is recovered, the registry is known, and the node is not draining.
  virtual std::vector<ReadinessCheck> readiness() = 0;
  /// The metrics of this node in Prometheus text format.
  virtual void metrics(Callback<void(std::string)> done) = 0;
};

}  // namespace multiraft::service
