#pragma once
// The history of a store as one watcher of all its keys reports it. Everything else that clients
// are told must fit this history, so the judge needs no code of the store.

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "etcd/api/key_value.pb.h"
#include "machines.h"

namespace multiraft::sim {

class StoreHistory {
 public:
  using State = std::map<std::string, mvccpb::KeyValue>;
  using Events = std::vector<mvccpb::Event>;
  /// Returns a violation, or an empty string.
  using Check = std::function<std::string()>;

  explicit StoreHistory(Machines& machines) : machines_(machines) {}

  /// Adds the events of the next revision.
  void record(const Events& events);
  /// The last recorded revision. The accessors take revisions from 1 up to it.
  int64_t last() const { return static_cast<int64_t>(revisions_.size()); }
  const State& state_at(int64_t revision) const { return at(revision).state; }
  const Events& events_at(int64_t revision) const { return at(revision).events; }

  /// A client has learnt of this revision. `check` runs as soon as the revision is recorded.
  void told(int64_t revision, Check check);
  /// No request that begins now may see an older revision.
  int64_t newest_told() const { return newest_told_; }

  /// Returns a value that no write has had yet.
  std::string new_value();
  /// The write of this value was refused, and must never appear.
  void refused(const std::string& value);

  /// A client has asked for this compaction, whatever came of it.
  void compacts(int64_t revision) { compacted_max_ = std::max(compacted_max_, revision); }
  int64_t compacted_max() const { return compacted_max_; }

  /// A grant or renewal that was sent at `sent` has succeeded.
  void lease_renewed(int64_t lease, env::MonotonicTime sent, int64_t ttl_s);
  /// A client has seen that the lease is gone.
  void lease_ended(int64_t lease);

 private:
  struct Revision {
    Events events;
    State state;
  };
  struct Lease {
    env::MonotonicTime renewed;
    int64_t ttl_s = 0;
    std::optional<env::MonotonicTime> ended;
  };

  const Revision& at(int64_t revision) const {
    return revisions_.at(static_cast<size_t>(revision - 1));
  }
  std::string apply(const mvccpb::Event& event, int64_t revision, State& state);
  void judge(int64_t id, const Lease& lease);

  Machines& machines_;
  std::vector<Revision> revisions_{1};
  std::multimap<int64_t, Check> checks_;
  int64_t newest_told_ = 1;
  int64_t compacted_max_ = 0;
  uint64_t values_ = 0;
  std::set<std::string> unseen_values_;  ///< Sent, and neither refused nor recorded.
  std::map<int64_t, Lease> leases_;
};

}  // namespace multiraft::sim
