#pragma once
// A cluster without Raft: keys, explicit groups, a store and users, with all their former states.
// Its registry is the real one.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/span.h"
#include "history.h"
#include "registry/registry.h"

namespace multiraft::backup_sim {

/// Keys with their rows, which include the revisions.
using Rows = std::map<std::string, std::string>;
/// "user NAME", "token ID of NAME" and "revoked FINGERPRINT".
using Access = std::set<std::string>;
Access access_of(const registry::RegistryView& view);
/// The keys of a span with their values alone.
Rows values_in(const Rows& rows, const KeySpan& span);

struct Contents {
  Rows keys;
  std::map<GroupId, Rows> groups;
  Access access;
};

using Writes = std::map<std::string, std::optional<std::string>>;

/// An event of the feed, without its position.
struct FeedEvent {
  std::string name;
  std::string data;
};

class Cluster {
 public:
  /// It begins as a new cluster does, with one empty range.
  Cluster(const Scheduler& scheduler, ClusterId id);

  /// A copy of the state directories. It shares the history so far, and its values get this label.
  Cluster copy(std::string label);
  /// The nodes start from these directories, with or without -restored_at.
  void start_from_copy(bool has_flag, Prng& random);

  // -- What applications and operators do. No write leads to a state that existed before.
  void populate(Prng& random);
  /// A transaction on several keys of one prefix. It does nothing if it meets a fence.
  void write_keys(Prng& random);
  void write_group(Prng& random);
  void change_access(Prng& random);
  void create_or_delete_group(Prng& random);

  // -- What the API does.
  registry::RegistryOutcome apply(const registry::RegistryCommand& command);
  registry::RegistryOutcome create_group(GroupId id, std::optional<registry::StoreRecord> store);
  void split(const std::string& key);
  /// A command's write at one revision. A key without a value is deleted.
  void write_for_command(const Writes& writes);
  /// Makes the available ranges enforce what the registry says, and tells it of those that do.
  void settle_fences();
  /// The fence that a range enforces on some of these keys, if it has reached that phase.
  const registry::FenceRecord* fence_on(const KeySpan& keys, registry::FencePhase phase) const;
  bool is_available(const KeySpan& keys) const;
  void load(GroupId group, const Rows& rows);
  /// The body of GET /v1/groups/{id}/backup. A range is read at `revision`.
  std::string backup_of(GroupId id, uint64_t revision);

  const registry::RegistryView& view() const { return registry_.state(); }
  Contents contents() const;
  /// The number of a version is its revision.
  const History<Rows>& keys() const { return keys_; }
  const std::vector<FeedEvent>& events_of(uint64_t revision) const { return events_.at(revision); }
  /// A group has no value while it does not exist.
  const std::map<GroupId, History<std::optional<Rows>>>& groups() const { return groups_; }
  const History<Access>& access() const { return access_; }
  /// The revisions of write_for_command(), in order.
  const std::vector<uint64_t>& command_revisions() const { return command_revisions_; }

  struct Feed {
    bool is_compact = false;
    bool is_lost = false;
    uint64_t kept_after = 0;  ///< It has the changes after this revision.
    uint64_t session = 0;
  };
  struct Snapshot {
    uint64_t revision = 0;
    int64_t expires_ns = 0;
  };
  ClusterClock clock;
  std::map<std::string, Feed> feeds;
  std::map<std::string, Snapshot> snapshots;
  uint64_t last_id = 0;  ///< Of a snapshot or a session.
  std::set<GroupId> unavailable;
  /// Of each request. One that fails may have been applied nevertheless.
  double failure_chance = 0;
  /// A request that writes through a fence fails after so many more writes, once.
  std::optional<uint64_t> writes_until_failure;
  /// The first request that this model does not understand.
  std::string unknown_request;

 private:
  void commit(const Writes& writes, Rows rows, std::vector<FeedEvent> events);
  std::vector<registry::RangeEntry> ranges_of(const KeySpan& keys) const;

  const Scheduler& scheduler_;
  std::string label_;  ///< Begins each value, so that no two clusters have the same one.
  registry::Registry registry_;
  uint64_t registry_index_ = 1;
  History<Rows> keys_;
  std::map<uint64_t, std::vector<FeedEvent>> events_;
  std::map<GroupId, History<std::optional<Rows>>> groups_;
  History<Access> access_;
  std::vector<uint64_t> command_revisions_;
  std::map<GroupId, std::vector<registry::FenceRecord>> enforced_fences_;
};

}  // namespace multiraft::backup_sim
