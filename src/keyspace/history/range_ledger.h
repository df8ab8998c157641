#pragma once
// What the replicas of a span have last reported in the rounds of cuts or acknowledgements. No I/O.
//
// The ledger of a span with many ranges is incremental: it outlasts its cut, and each node reports
// only the replicas that have been awake since its last response. So a response confirms all that
// the ledger knows about the node, and an idle range costs no byte in any message.

#include <absl/container/btree_map.h>
#include <absl/container/inlined_vector.h>
#include <absl/container/node_hash_map.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/span.h"
#include "service/history/range_history.h"

namespace multiraft::keyspace {

class RangeLedger {
 public:
  struct Witness {
    ReplicaId replica;
    Term term;
    NodeId leader;  ///< The one that it follows, or 0.
  };
  struct Range {
    /// From the leader with the newest boundaries and the highest term, for as long as that replica
    /// claims to lead. Otherwise its state is kFollows.
    service::RangeReport leader;
    uint64_t round = 0;  ///< Of that report.
    absl::InlinedVector<Witness, 3> witnesses;

    bool is_led() const { return leader.state != service::RangeReport::State::kFollows; }
  };
  struct Node {
    uint64_t round = 0;  ///< The last one to which it has responded.
    service::CutMark mark;
  };
  /// The ranges that have a leader, by their first keys. They never overlap.
  using Leaders = absl::btree_map<std::string, Range*, std::less<>>;

  RangeLedger(KeySpan keys, uint64_t feed, bool is_incremental)
      : keys_(std::move(keys)), feed_(feed), is_incremental_(is_incremental) {}

  const KeySpan& keys() const { return keys_; }
  uint64_t feed() const { return feed_; }
  bool is_incremental() const { return is_incremental_; }
  size_t memory_bytes() const;

  uint64_t begin_round() { return ++last_round_; }
  void add_node(NodeId node) { nodes_.try_emplace(node); }
  /// No effect if the node has already responded to a later round.
  void take(NodeId node, uint64_t round, service::RoundReports reports);

  /// Also those that reports have named as members.
  const std::map<NodeId, Node>& nodes() const { return nodes_; }
  const Leaders& leaders() const { return leaders_; }
  /// The first of the leaders that has this key or a later one.
  Leaders::const_iterator leader_from(std::string_view key) const;
  /// Null if no replica has reported.
  const Range* find(GroupId range) const;
  /// The ranges whose leader has not reported kIdle. Such a report may change while they hibernate.
  const std::set<GroupId>& restless() const { return restless_; }

  /// True if the report of the leader describes a moment after this round was sent.
  bool is_current(const Range& range, uint64_t round) const;
  /// As in a read index: if a majority is in no later term after this round was sent, no other
  /// leader had committed anything by then.
  bool is_confirmed(const Range& range, uint64_t round) const;

 private:
  bool has_responded(NodeId node, uint64_t round) const;
  void forget(NodeId node, Range& range);
  void claim(Range& range, service::RangeReport report, uint64_t round);
  void drop_claim(Range& range);

  const KeySpan keys_;
  const uint64_t feed_;
  const bool is_incremental_;
  uint64_t last_round_ = 0;
  std::map<NodeId, Node> nodes_;
  absl::node_hash_map<GroupId, Range> ranges_;
  Leaders leaders_;
  std::set<GroupId> restless_;
  size_t boundary_bytes_ = 0;
};

}  // namespace multiraft::keyspace
