#pragma once
// Nodes that have only what watches need: real histories, watches and polls, under a simulated
// clock. The test plays the part of Raft and of the registry.

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/call_payload.h"
#include "base/cluster_version.h"
#include "base/range_groups.h"
#include "env/sim/sim_environment.h"
#include "keyspace/watch/watches.h"
#include "service/watch/watch_dispatcher.h"

namespace multiraft::keyspace {

class WatchedCluster {
 public:
  struct Range {
    service::KeyRange keys;
    kv::Revision revision;
    std::set<uint64_t> members;
  };

  class Node final : public service::Service, public Peers, service::RangeDirectory {
   public:
    Node(WatchedCluster& cluster, uint64_t id) : cluster_(cluster), id_(id) {}

    NodeId node() const override { return NodeId(id_); }
    const service::RangeDirectory& ranges() const override { return *this; }
    std::vector<service::MemberAddress> members_of(GroupId group) const override {
      std::vector<service::MemberAddress> members;
      if (!knows_members) return members;
      for (const uint64_t id : cluster_.ranges.at(group).members)
        members.push_back({NodeId(id), ""});
      return members;
    }
    void watch(const Caller&, GroupId group, service::WatchRequest request, Task wake,
               Callback<void(service::Reply<service::WatchAnswer>)> done) override {
      if (!opens_watches) return;
      const auto found = cluster_.ranges.find(group);
      if (found == cluster_.ranges.end() || !found->second.members.contains(id_)) {
        return done({service::Error{StatusCode::kWrongNode, "not here", {}}, {}});
      }
      request.is_whole = [this, group, opened = found->second.keys.version] {
        return cluster_.ranges.contains(group) && cluster_.ranges.at(group).keys.version == opened;
      };
      done({service::WatchAnswer{service::Watch::start(feed.open(group, found->second.revision),
                                                       std::move(request), *cluster_.executor,
                                                       cluster_.env.clock(), std::move(wake))},
            {}});
    }

    uint32_t cluster_version() const override { return cluster_.version; }
    bool is_silent(NodeId other) const override { return cluster_.silent.contains(other.value); }
    std::string host_of(NodeId) const override { return {}; }
    void ask(NodeId other, CallPayload request, int64_t timeout_ns,
             Callback<void(Result<CallPayload>)> done) override {
      ++polls;
      if (is_send_queue_full) {
        return cluster_.executor->post([done = std::move(done)]() mutable {
          done(Status(StatusCode::kOverloaded, "the send queue is full"));
        });
      }
      auto waiting = std::make_shared<decltype(done)>(std::move(done));
      const auto answer = [this, waiting](Result<CallPayload> bytes) {
        if (bytes) longest_answer = std::max(longest_answer, bytes->body.size());
        if (bytes && bytes->body.size() > limits::kMiB) ++large_answers;
        if (*waiting) std::exchange(*waiting, nullptr)(std::move(bytes));
      };
      cluster_.executor->run_at(cluster_.env.clock().now() + timeout_ns, [answer] {
        answer(Status(StatusCode::kUnknownOutcome, "no answer in time"));
      });
      cluster_.executor->post([this, other, request = std::move(request), answer] {
        if (cluster_.frozen.contains(other.value)) return;
        cluster_[other.value].watches.serve(
            NodeId(id_), request, [this, other, answer](Result<CallPayload> bytes) {
              if (cluster_.frozen.contains(other.value)) return;
              if (cluster_.loses_answer()) bytes = Status(StatusCode::kUnknownOutcome, "lost");
              const size_t size = bytes ? bytes->body.size() : 0;
              cluster_.in_transit += size;
              cluster_.in_transit_max = std::max(cluster_.in_transit_max, cluster_.in_transit);
              Task arrive = [this, size, answer, bytes = std::move(bytes)] {
                cluster_.in_transit -= size;
                answer(bytes ? CallPayload(SharedBytes::copy_of(bytes->body), bytes->tags) : bytes);
              };
              const auto delay_ns = cluster_.ns_per_byte * static_cast<int64_t>(size);
              if (delay_ns == 0) return cluster_.executor->post(std::move(arrive));
              cluster_.executor->run_at(cluster_.env.clock().now() + delay_ns, std::move(arrive));
            });
      });
    }

   private:
    std::optional<service::KeyRange> find(std::string_view key) const override {
      return cluster_.range_of(key).keys;
    }

    // -- Not used by watches.
    template <class T>
    using To = Callback<void(service::Reply<T>)>;
    std::optional<service::KeyRange> find_below(std::string_view) const override { return {}; }
    std::vector<service::KeyRange> list(std::string_view, size_t) const override { return {}; }
    std::optional<service::KeyRange> get(GroupId) const override { return {}; }
    service::Administration& administration() override { std::abort(); }
    void write(const Caller&, GroupId, SharedBytes, To<service::WriteAnswer>) override {}
    void read(const Caller&, GroupId, std::string, const service::ReadOptions&,
              To<service::ReadAnswer>) override {}
    void scan(const Caller&, GroupId, service::ScanQuery, const service::ReadOptions&,
              To<service::ScanAnswer>) override {}
    void read_transaction(const Caller&, GroupId, SharedBytes, To<service::WriteAnswer>) override {}
    void list_groups(GroupId, size_t, To<service::GroupPage>) override {}
    void group_info(GroupId, To<service::GroupInfo>) override {}
    void range_stats(GroupId, NodeId, Callback<void(Result<service::RangeStats>)>) override {}
    void list_nodes(To<std::vector<service::NodeInfo>>) override {}
    void cluster_info(To<service::ClusterInfo>) override {}
    void create_group(const Caller&, GroupId, std::vector<NodeId>, To<service::Done>) override {}
    void split_range(const Caller&, GroupId, std::string, To<service::Done>) override {}
    void transfer_leadership(const Caller&, GroupId, NodeId, To<service::GroupInfo>) override {}
    void remove_member(const Caller&, GroupId, NodeId, To<service::Done>) override {}
    std::vector<service::ReadinessCheck> readiness() override { return {}; }
    void metrics(Callback<void(std::string)>) override {}

    WatchedCluster& cluster_;
    const uint64_t id_;

   public:
    service::WatchDispatcher feed;
    const std::shared_ptr<MemoryBudget> budget = std::make_shared<MemoryBudget>(64 * limits::kMiB);
    const std::shared_ptr<admission::Accounts> accounts =
        std::make_shared<admission::Accounts>(std::make_shared<admission::Tenants>(), budget);
    Watches watches{{*this, *this, *cluster_.executor, cluster_.env.clock(), budget, accounts},
                    id_ << 32U};
    bool opens_watches = true;  ///< False: new watches stay pending.
    bool knows_members = true;  ///< False: its registry has not heard of the ranges yet.
    size_t polls = 0;           ///< Sent by this node.
    bool is_send_queue_full = false;
    size_t longest_answer = 0;
    size_t large_answers = 0;  ///< Of more than 1 MiB.
  };

  /// Four nodes, and one range on the first three.
  WatchedCluster() {
    for (uint64_t id = 1; id <= 4; ++id) nodes_.push_back(std::make_unique<Node>(*this, id));
    add_range("", "", kv::Revision(10), {1, 2, 3});
  }

  ~WatchedCluster() {
    for (const auto& node : nodes_) node->watches.stop();
    executor->stop();
  }

  Node& operator[](uint64_t id) { return *nodes_.at(id - 1); }
  Range& range_of(std::string_view key) {
    return ranges.at(std::prev(starts_.upper_bound(std::string(key)))->second);
  }

  /// Applies one log entry on all members. An empty value removes the key.
  void write(const std::vector<std::pair<std::string, std::string>>& pairs) {
    Range& range = range_of(pairs.front().first);
    const kv::Revision next(range.revision.value + 1);
    std::vector<kv::Change> changes;
    for (const auto& [key, value] : pairs) changes.push_back({next, key, value, value.empty()});
    commit(range, next, changes);
  }
  void put(const std::string& key, const std::string& value) { write({{key, value}}); }
  /// The new range has none of the earlier changes: split and merge only when watchers have them.
  void split(const std::string& key) {
    Range& left = range_of(key);
    add_range(key, std::exchange(left.keys.end, key), left.revision, left.members);
    ++left.keys.version;
    commit(left, kv::Revision(left.revision.value + 1), {});
  }
  /// Removes the border.
  void merge(const std::string& border) {
    const Range right = range_of(border);
    starts_.erase(border);
    ranges.erase(right.keys.id);
    for (const uint64_t id : right.members) (*this)[id].feed.closed(right.keys.id);
    Range& left = range_of(border);
    left.keys.end = right.keys.end;
    ++left.keys.version;
    commit(left, kv::Revision(std::max(left.revision, right.revision).value + 1), {});
  }
  /// Applies an entry that changes no key, as a change of members does.
  void skip_revision(const std::string& key) {
    Range& range = range_of(key);
    commit(range, kv::Revision(range.revision.value + 1), {});
  }
  /// The new replica has no history.
  void move(const std::string& key, uint64_t from, uint64_t to) {
    Range& range = range_of(key);
    range.members.erase(from);
    range.members.insert(to);
    (*this)[from].feed.closed(range.keys.id);
    (*this)[to].feed.open(range.keys.id, range.revision);
  }

  env::SimEnvironment env;
  const std::unique_ptr<env::Executor> executor = env.start_executor("worker");
  std::map<GroupId, Range> ranges;
  uint32_t version = kNewestClusterVersion;
  std::set<uint64_t> frozen;  ///< They answer nothing.
  std::set<uint64_t> silent;  ///< The others have noticed that.
  int64_t ns_per_byte = 0;    ///< How long answers travel.
  size_t in_transit = 0;      ///< Bytes of all answers that do.
  size_t in_transit_max = 0;
  std::function<bool()> loses_answer = [] { return false; };

 private:
  void add_range(const std::string& start, const std::string& end, kv::Revision revision,
                 const std::set<uint64_t>& members) {
    const GroupId id(next_id_++);
    ranges[id] = {{id, 1, start, end}, revision, members};
    starts_[start] = id;
    for (const uint64_t member : members) (*this)[member].feed.open(id, revision);
  }
  void commit(Range& range, kv::Revision through, const std::vector<kv::Change>& changes) {
    const kv::Revision after = std::exchange(range.revision, through);
    for (const uint64_t id : range.members)
      (*this)[id].feed.committed(range.keys.id, after, through, changes);
  }

  std::map<std::string, GroupId> starts_;
  uint64_t next_id_ = kFirstRangeGroup.value;
  std::vector<std::unique_ptr<Node>> nodes_;
};

}  // namespace multiraft::keyspace
