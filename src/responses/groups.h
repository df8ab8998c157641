#pragma once
// The responses about groups, ranges and their members.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct Member {
  static constexpr std::string_view kSchema = "Member";
  uint64_t id = 0;
  uint64_t replica = 0;
  std::string raft_address{};
  std::string api_address{};
  std::string type{};
  bool leader = false;
  std::optional<bool> leaving{};
  std::optional<uint64_t> match{};
  std::optional<uint64_t> next{};
  std::optional<uint64_t> lag{};
  std::optional<bool> active{};
  std::optional<std::string> state{};

  static void fields(auto& io, auto& self) {
    io(kNode, "id", self.id);
    io(kDigits, "replica", self.replica);
    io(kText, "raft_address", self.raft_address);
    io(kText, "api_address", self.api_address);
    io(one_of("'voter' 'learner'"), "type", self.type);
    io(kFlag, "leader", self.leader);
    io(kFlag, "leaving", self.leaving);
    io(kDigits, "match", self.match, "This and the following fields come only from the leader");
    io(kDigits, "next", self.next);
    io(kCount, "lag", self.lag, "The number of entries by which the member lags");
    io(kFlag, "active", self.active);
    io(one_of("'probe' 'replicate' 'snapshot'"), "state", self.state);
  }
};

struct Members {
  static constexpr std::string_view kSchema = "Members";
  std::vector<Member> members{};

  static void fields(auto& io, auto& self) { io(kObject, "members", self.members); }
};

struct Store {
  static constexpr std::string_view kSchema = "Store";
  uint64_t port = 0;
  uint64_t quota_bytes = 0;
  uint64_t compact_after_s = 0;
  uint64_t progress_s = 0;
  uint64_t first_revision = 0;
  uint64_t requests_per_s = 0;
  // A node of 0.5.0 has these limits, and does not report them.
  uint64_t max_txn_ops = 128;
  uint64_t max_request_bytes = 1'572'864;
  std::string snapshot_format{};
  std::optional<std::string> client_ca{};
  std::optional<bool> restoring{};
  std::optional<std::string> restore_epoch{};
  std::vector<std::string> endpoints{};
  std::optional<uint64_t> revision{};
  std::optional<uint64_t> used_bytes{};
  std::optional<uint64_t> calls{};
  std::optional<uint64_t> refusals{};

  static void fields(auto& io, auto& self) {
    io(kCount, "port", self.port);
    io(kCount, "quota_bytes", self.quota_bytes);
    io(kCount, "compact_after_s", self.compact_after_s);
    io(kCount, "progress_s", self.progress_s);
    io(kCount, "first_revision", self.first_revision);
    io(kCount, "requests_per_s", self.requests_per_s);
    io(kCount, "max_txn_ops", self.max_txn_ops);
    io(kCount, "max_request_bytes", self.max_request_bytes);
    io(one_of("'etcd' 'multiraft'"), "snapshot_format", self.snapshot_format);
    io(kText, "client_ca", self.client_ca);
    io(kFlag, "restoring", self.restoring,
       "The store is being restored from a backup, and its port is closed");
    io(kText, "restore_epoch", self.restore_epoch,
       "While restoring, a number that changes if the store is created again or recovered");
    io(kText, "endpoints", self.endpoints, "The URLs at those members that run with -etcd");
    io(kDigits, "revision", self.revision,
       "This field and used_bytes are present only on a node with a replica");
    io(kCount, "used_bytes", self.used_bytes, "The part of the quota that is in use");
    io(kCount, "calls", self.calls,
       "The calls that the replica on this node has received since it started");
    io(kCount, "refusals", self.refusals, "The calls and watchers that this replica has refused");
  }
};

struct Group {
  static constexpr std::string_view kSchema = "Group";
  uint64_t id = 0;
  std::string kind{};
  std::optional<std::string> etag{};
  std::optional<Store> etcd{};
  std::optional<uint64_t> target_voters{};
  bool hosted = false;
  std::string state{};
  std::optional<std::string> role{};
  Nullable<uint64_t> leader{};
  std::optional<uint64_t> term{};
  std::optional<uint64_t> commit{};
  std::optional<uint64_t> applied{};
  std::optional<uint64_t> first_index{};
  std::optional<uint64_t> last_index{};
  std::optional<uint64_t> size_bytes{};
  std::optional<std::string> stopped{};
  std::optional<uint64_t> age_ms{};
  std::vector<Member> members{};

  static void fields(auto& io, auto& self) {
    io(kGroup, "id", self.id);
    io(one_of("'explicit' 'range' 'etcd'"), "kind", self.kind);
    io(kText, "etag", self.etag,
       "For If-Match, in double quotes. It covers the identity of an explicit group, and the "
       "settings of its store");
    io(kObject, "etcd", self.etcd);
    io(kCount, "target_voters", self.target_voters,
       "The number of voters that the group should have");
    io(kFlag, "hosted", self.hosted,
       "The responding node has a replica, which the fields from role to stopped describe");
    io(one_of("'ok' 'leaderless' 'under_replicated'"), "state", self.state);
    io(kText, "role", self.role);
    io(kNode, "leader", self.leader);
    io(kCount, "term", self.term);
    io(kDigits, "commit", self.commit);
    io(kDigits, "applied", self.applied);
    io(kDigits, "first_index", self.first_index);
    io(kDigits, "last_index", self.last_index);
    io(kDigits, "size_bytes", self.size_bytes);
    io(kText, "stopped", self.stopped, "Why the replica has stopped");
    io(kCount, "age_ms", self.age_ms, "How long this node has had no contact with the registry");
    io(kObject, "members", self.members);
  }
};

struct Lock {
  static constexpr std::string_view kSchema = "Lock";
  uint64_t coordinator = 0;
  uint64_t age_ms = 0;
  std::optional<std::string> key{};
  std::optional<std::string> home{};

  static void fields(auto& io, auto& self) {
    io(kNode, "coordinator", self.coordinator);
    io(kCount, "age_ms", self.age_ms);
    io(kBytes, "key", self.key, "Only for a user who may read it");
    io(kBytes, "home", self.home,
       "The first key of its transaction, only for a user who may read it");
  }
};

struct RangeLocks {
  uint64_t count = 0;
  std::vector<Lock> oldest{};

  static void fields(auto& io, auto& self) {
    io(kCount, "count", self.count);
    io(kObject, "oldest", self.oldest, "Up to ten");
  }
};

struct RangePlacement {
  std::string rule{};
  std::vector<std::string> faults{};
  std::vector<std::string> reasons{};

  static void fields(auto& io, auto& self) {
    io(kText, "rule", self.rule);
    io(kText, "faults", self.faults);
    io(kText, "reasons", self.reasons);
  }
};

struct Range {
  static constexpr std::string_view kSchema = "Range";
  uint64_t id = 0;
  std::string start{};
  std::string end{};
  uint64_t version = 0;
  Nullable<uint64_t> leader{};
  std::optional<uint64_t> size_bytes{};
  std::optional<uint64_t> history_bytes{};
  std::optional<uint64_t> idempotency_bytes{};
  std::optional<uint64_t> footprint_bytes{};
  std::optional<uint64_t> writes_per_s{};
  std::optional<uint64_t> reads_per_s{};
  std::optional<uint64_t> bytes_per_s{};
  std::optional<bool> full{};
  std::optional<std::vector<std::string>> not_split{};
  std::vector<Member> members{};
  std::optional<RangeLocks> locks{};
  std::optional<uint64_t> operation{};
  std::optional<RangePlacement> placement{};

  static void fields(auto& io, auto& self) {
    io(kDigits, "id", self.id);
    io(kBytes, "start", self.start);
    io(kBytes, "end", self.end, "Empty for the end of the keyspace");
    io(kCount, "version", self.version);
    io(kNode, "leader", self.leader);
    io(kCount, "size_bytes", self.size_bytes,
       "This and the following fields are measured by the leader");
    io(kCount, "history_bytes", self.history_bytes,
       "Old values that are saved for snapshots and feeds");
    io(kCount, "idempotency_bytes", self.idempotency_bytes,
       "Remembered requests and their responses");
    io(kCount, "footprint_bytes", self.footprint_bytes, "The sum of these three sizes");
    io(kCount, "writes_per_s", self.writes_per_s);
    io(kCount, "reads_per_s", self.reads_per_s);
    io(kCount, "bytes_per_s", self.bytes_per_s);
    io(kFlag, "full", self.full);
    io(kText, "not_split", self.not_split, "Reasons");
    io(kObject, "members", self.members);
    io(kObject, "locks", self.locks);
    io(kDigits, "operation", self.operation, "The operation that is changing the members");
    io(kObject, "placement", self.placement);
  }
};

struct Groups {
  static constexpr std::string_view kSchema = "Groups";
  std::vector<Group> groups{};
  std::optional<std::string> next_page_token{};

  static void fields(auto& io, auto& self) {
    io(kObject, "groups", self.groups);
    io(kText, "next_page_token", self.next_page_token);
  }
};

struct CreatedGroup {
  static constexpr std::string_view kSchema = "CreatedGroup";
  uint64_t id = 0;

  static void fields(auto& io, auto& self) { io(kCount, "id", self.id); }
};

struct GroupCreation {
  static constexpr std::string_view kSchema = "GroupCreation";
  uint64_t id = 0;
  uint64_t status = 0;
  std::optional<std::string> detail{};

  static void fields(auto& io, auto& self) {
    io(kCount, "id", self.id);
    io(kCount, "status", self.status);
    io(kText, "detail", self.detail);
  }
};

struct RaftSnapshot {
  static constexpr std::string_view kSchema = "Snapshot";
  uint64_t index = 0;

  static void fields(auto& io, auto& self) { io(kDigits, "index", self.index); }
};

struct Ranges {
  static constexpr std::string_view kSchema = "Ranges";
  std::vector<Range> ranges{};
  std::optional<std::string> next_page_token{};
  std::optional<uint64_t> page{};
  std::optional<uint64_t> total{};

  static void fields(auto& io, auto& self) {
    io(kObject, "ranges", self.ranges);
    io(kText, "next_page_token", self.next_page_token);
    io(kCount, "page", self.page, "The number of this page. Only with page or page_of");
    io(kCount, "total", self.total, "The ranges on all pages. Only with page or page_of");
  }
};

struct KeptRange {
  static constexpr std::string_view kSchema = "KeptRange";
  uint64_t id = 0;
  uint64_t view = 0;
  uint64_t keeper = 0;

  static void fields(auto& io, auto& self) {
    io(kDigits, "id", self.id);
    io(kDigits, "view", self.view);
    io(kNode, "keeper", self.keeper);
  }
};

struct Cut {
  static constexpr std::string_view kSchema = "Cut";
  std::vector<KeptRange> ranges{};

  static void fields(auto& io, auto& self) {
    io(kObject, "ranges", self.ranges, "In the order of their keys");
  }
};

}  // namespace multiraft::responses
