#pragma once
// A cluster without Raft: keys, explicit groups, a store and users, with all their former states.
// Its registry is the real one.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "history.h"
#include "registry/registry.h"

namespace multiraft::backup_sim {

/// Keys with their rows, which include the revisions.
using Rows = std::map<std::string, std::string>;
using UserNames = std::set<std::string>;

struct Contents {
  Rows keys;
  std::map<GroupId, Rows> groups;
  UserNames users;
};

/// An event of the feed, without its position.
struct FeedEvent {
  std::string name;
  std::string data;
};

class Cluster {
 public:
  /// It begins as a new cluster does, with one empty range.
  Cluster(const Scheduler& scheduler, ClusterId id);

  // -- What applications and operators do. No change leads to a state that existed before.
  void populate(Prng& random);
  void write_keys(Prng& random);
  void write_group(Prng& random);
  void replace_user();
  void create_or_delete_group(Prng& random);

  // -- What the API does.
  registry::RegistryOutcome apply(const registry::RegistryCommand& command);
  registry::RegistryOutcome create_group(GroupId id, std::optional<registry::StoreRecord> store);
  void split(const std::string& key);
  void put_user(const std::string& name);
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
  const History<UserNames>& users() const { return users_; }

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
  /// The first request that this model does not understand.
  std::string unknown_request;

 private:
  const Scheduler& scheduler_;
  registry::Registry registry_;
  uint64_t registry_index_ = 1;
  History<Rows> keys_;
  std::map<uint64_t, std::vector<FeedEvent>> events_;
  std::map<GroupId, History<std::optional<Rows>>> groups_;
  History<UserNames> users_;
};

}  // namespace multiraft::backup_sim
