#pragma once
// Detects which nodes are alive: SWIM (Das, Gupta, Motivala 2002) with the Lifeguard extensions
// (Dadgar, Phillips, Currey 2018). A state machine without I/O, clock or global random generator.
// The caller passes in messages and the time, and takes out messages to send and changes.
//
//   each period: ping one member ---- ack -------------------------------------> it is alive
//                                '--- silence: ask some others to ping it ------> it is alive
//                                         '--- silence: suspect; tell everybody
//   suspected:   it objects (a higher incarnation) --> live      nobody objects in time --> dead
//
// Updates are added to these messages. New ones are also sent in packets of their own, and now and
// then a node compares everything it knows with one other member.

#include <absl/container/flat_hash_map.h>
#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/latency_buckets.h"
#include "base/prng.h"
#include "env/clock.h"
#include "env/network.h"
#include "multiraft/types.h"
#include "nodes/gossip/messages.h"
#include "nodes/gossip/suspicion.h"
#include "nodes/gossip/update_queue.h"
#include "nodes/leader_table.h"

namespace multiraft::nodes::gossip {

struct SwimOptions {
  /// One member is probed in each period. Each round covers all members.
  int64_t probe_interval_ns = 1 * env::kSecond;
  /// If there is no answer after this time, other members are asked to probe.
  int64_t probe_timeout_ns = 500 * env::kMillisecond;
  size_t relays = 3;  ///< How many others are asked.
  /// How long a suspected member may take to object: with all confirmations, and with none. For up
  /// to ten members; in larger clusters, where news travel longer, it grows with the logarithm.
  int64_t suspicion_min_ns = 3 * env::kSecond;
  int64_t suspicion_max_ns = 6 * env::kSecond;
  size_t confirmations = 2;
  /// A node that misses answers may itself be slow. It then waits longer, up to this factor. 1:
  /// never.
  uint32_t awareness_max = 8;
  int64_t gossip_interval_ns = 200 * env::kMillisecond;
  size_t fanout = 3;               ///< Members that receive updates in each period.
  uint32_t retransmit_factor = 4;  ///< Each update is sent this times 1 + log10(members) times.
  int64_t gossip_to_dead_ns = 30 * env::kSecond;
  /// For up to 32 members; members of larger clusters compare less often.
  int64_t exchange_interval_ns = 30 * env::kSecond;
  /// A member that the transport heard from so recently is alive, even if datagrams are lost.
  int64_t vouched_ns = 1'500 * env::kMillisecond;
  /// A former member is remembered for this long, so that late news cannot bring it back.
  int64_t forget_after_ns = 3'600 * env::kSecond;
};

/// Counters since the start.
struct SwimStats {
  uint64_t probes = 0;
  uint64_t probes_failed = 0;
  uint64_t probes_vouched = 0;  ///< No ack, but the transport heard from the member.
  uint64_t suspicions = 0;      ///< Started here, also because of reports by others.
  uint64_t refutations = 0;     ///< Refuted reports that this node is dead.
  uint64_t malformed = 0;
  uint64_t acks = 0;
  LatencyBuckets round_trips;  ///< For direct pings.
  uint32_t awareness = 0;      ///< At present. 0: this node works well.
};

class Swim {
 public:
  struct Member {
    NodeId node;
    uint64_t incarnation = 0;  ///< 0: no news from it yet.
    MemberState state = MemberState::kLive;
    NodeId from;  ///< The member that reported it.
    MemberRecord record;
    /// True if the record belongs to an earlier incarnation.
    bool record_is_old = false;
    env::Address address;  ///< From the record; without port: no datagrams.
    env::MonotonicTime changed_at;
    env::MonotonicTime heard_at{INT64_MIN};  ///< Time of its last datagram.
    env::MonotonicTime vouched_at{INT64_MIN};
    bool is_listed = false;  ///< True between introduce() and expel().
  };
  struct Outgoing {
    env::Address to;
    std::string message;
  };
  /// The state or the record of a member changed.
  struct Event {
    NodeId node;
    MemberState before = MemberState::kLive;
    MemberState now = MemberState::kLive;
  };

  /// `incarnation` must be higher than in earlier processes of this node, as far as known.
  /// `leaders` must outlive this object.
  Swim(const SwimOptions& options, NodeId self, uint64_t incarnation, MemberRecord record,
       LeaderTable& leaders, uint64_t seed, env::MonotonicTime now);

  // -- Facts from other sources.
  /// Changes what this node says about itself.
  void set_record(env::MonotonicTime now, MemberRecord record);
  /// Adds a node that belongs to the cluster. No effect if it is known, unless it was removed and
  /// has a new `home`.
  void introduce(env::MonotonicTime now, NodeId node, MemberRecord record);
  /// The node has left the cluster forever.
  void expel(env::MonotonicTime now, NodeId node);
  /// Forgets the members that are not listed and have been gone for `forget_after_ns`, and returns
  /// them. Invalidates pointers to members.
  std::vector<NodeId> forget_former_members(env::MonotonicTime now);
  void announce(env::MonotonicTime now, const LeaderHint& hint);
  /// The transport heard from the node at this time.
  void vouch(NodeId node, env::MonotonicTime at);
  /// The longest round trip to another node. The time limits of the options are for nearby nodes,
  /// and later probes and suspicions add the round trips that they need.
  void set_round_trip(int64_t ns) { round_trip_ns_ = ns; }
  /// The transport lost contact to the node: probe it at once.
  void doubt(env::MonotonicTime now, NodeId node);

  // -- Time and messages.
  void tick(env::MonotonicTime now);
  /// When tick() should be called next.
  env::MonotonicTime next_tick() const;
  /// Processes the message of a datagram from this node.
  void receive(env::MonotonicTime now, NodeId from, const env::Address& address,
               std::string_view bytes);
  /// This process is about to end. Afterwards only take out what is to be
  /// sent.
  void leave(env::MonotonicTime now);

  std::vector<Outgoing> take_outgoing() { return std::exchange(outgoing_, {}); }
  std::vector<Event> take_events() { return std::exchange(events_, {}); }

  // -- Anti-entropy over a connection that the caller provides.
  /// The node to compare with now; 0: none. To be called after each tick().
  NodeId take_exchange() { return std::exchange(exchange_with_, NodeId()); }
  /// The exchange failed: another node is asked soon, without waiting for a whole interval.
  void exchange_failed(env::MonotonicTime now);
  Digest digest() const;
  /// Answers an exchange that the other side has started.
  Delta answer(const Digest& theirs) const;
  /// Applies what the other side has sent, and returns what it asked for.
  Delta absorb(env::MonotonicTime now, const Delta& delta);

  const Member& self() const { return self_; }
  const std::vector<Member>& members() const { return members_; }  ///< Without this node.
  /// May also be this node. Null if unknown.
  const Member* member(NodeId node) const;
  SwimStats stats() const;

 private:
  struct Probe {
    uint64_t sequence = 0;
    NodeId target;
    env::MonotonicTime started, timeout_at, deadline;
    bool relayed = false;
    size_t relays = 0;  ///< Asked members; each should answer at least with a nack.
    size_t nacks = 0;
  };
  /// A ping on behalf of another member.
  struct Relay {
    uint64_t sequence = 0;
    env::Address asker;
    uint64_t asker_sequence = 0;
    env::MonotonicTime nack_at, deadline;
    bool nacked = false;
  };

  // -- swim.cc: members.
  Member* find(NodeId node);
  Member& add(env::MonotonicTime now, NodeId node);
  void adopt(env::MonotonicTime now, Member& member, const MemberUpdate& update);
  void set_state(env::MonotonicTime now, Member& member, MemberState state, NodeId from);
  void apply(env::MonotonicTime now, const MemberUpdate& update, bool from_exchange);
  void hear_of_self(env::MonotonicTime now, const MemberUpdate& update);
  void suspect(env::MonotonicTime now, Member& member, NodeId from);
  void apply(env::MonotonicTime now, const Updates& updates, bool from_exchange);
  void queue(env::MonotonicTime now, const MemberUpdate& update);
  MemberUpdate update_of(const Member& member, bool with_record) const;
  Suspicion::Timeouts suspicion_timeouts() const;
  /// Live and suspected members, including this node.
  size_t size() const { return alive_ + 1; }

  // -- swim_probe.cc: failure detection.
  void start_probe(env::MonotonicTime now, Member& target);
  Member* next_to_probe();
  void ask_relays(Probe& probe);
  void end_probe(env::MonotonicTime now, const Probe& probe);
  void ack(env::MonotonicTime now, uint64_t sequence);
  void nack(uint64_t sequence);
  void relay(env::MonotonicTime now, const Message& request, const env::Address& asker);
  void tend_probes(env::MonotonicTime now);
  void try_a_dead_one();
  /// Pings the member and tells it what others believe about it, so that it can object.
  /// Returns the sequence number of the ping.
  uint64_t ping(const Member& member);
  void add_awareness(int64_t delta);

  // -- swim_gossip.cc: spreading updates.
  void gossip(env::MonotonicTime now);
  void choose_exchange(env::MonotonicTime now);
  /// `about`: a member that must be told what is said about it.
  void send(const env::Address& to, const Message& head, const Member* about = nullptr);
  uint32_t transmits_max() const;
  /// Up to `count` random members for which `accept` returns true.
  std::vector<const Member*> choose(size_t count, absl::FunctionRef<bool(const Member&)> accept);

  const SwimOptions options_;
  LeaderTable& leaders_;
  Prng random_;
  Member self_;
  bool leaving_ = false;
  bool has_list_ = false;  ///< True once introduce() was called.
  std::vector<Member> members_;
  absl::flat_hash_map<uint64_t, size_t> places_;  ///< Positions in members_.
  size_t alive_ = 0;
  absl::flat_hash_map<uint64_t, Suspicion> suspicions_;
  UpdateQueue queue_;

  std::vector<NodeId> probe_order_;
  size_t next_probe_place_ = 0;
  std::vector<Probe> probes_;
  std::vector<Relay> relays_;
  uint64_t next_sequence_ = 1;
  uint32_t awareness_ = 0;
  int64_t round_trip_ns_ = 0;

  env::MonotonicTime next_probe_, next_gossip_, next_exchange_;
  NodeId exchange_with_;
  NodeId exchange_next_;  ///< A member that has returned.
  std::vector<Outgoing> outgoing_;
  std::vector<Event> events_;
  SwimStats stats_;
};

}  // namespace multiraft::nodes::gossip
