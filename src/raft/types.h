#pragma once
// The data types of the consensus core: entries, hard state, configurations, messages.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "multiraft/bytes.h"
#include "multiraft/types.h"

namespace multiraft::raft {

inline constexpr ReplicaId kNoReplica{0};
/// Senders of the responses to StorageAppend and StorageApply, which a replica's own host steps.
/// Never members.
inline constexpr ReplicaId kLocalAppend{~uint64_t{0}};
inline constexpr ReplicaId kLocalApply{~uint64_t{0} - 1};

enum class EntryType : uint8_t {
  kNormal = 0,
  kConfChange = 1,    ///< One operation (thesis 4.1).
  kConfChangeV2 = 2,  ///< Any number of operations, joint consensus (thesis 4.3).
};

/// One log entry. `data` is opaque to the core unless `type` is a configuration change, whose
/// encoding is conf_change.h's.
struct Entry {
  Term term;
  LogIndex index;
  EntryType type = EntryType::kNormal;
  SharedBytes data;
  /// See entry_checksum.h. While the entry has no position in a log (kProp): of the payload only.
  uint32_t checksum = 0;

  /// The checksum is not compared, because it follows from the other fields.
  friend bool operator==(const Entry& a, const Entry& b) {
    return a.term == b.term && a.index == b.index && a.type == b.type && a.data == b.data;
  }
};

/// State that must be durable before a dependent message is sent (thesis 3.8): a voter that forgot
/// its vote in a crash could help to elect two leaders in one term. `commit` alone needs no sync,
/// because it is learned again.
struct HardState {
  Term term;
  ReplicaId vote;
  LogIndex commit;

  bool empty() const { return *this == HardState{}; }
  friend bool operator==(const HardState&, const HardState&) = default;
};

/// A membership configuration (thesis 4). Each list is sorted. `voters_outgoing` is only used while
/// the configuration is joint; `learners_next` are voters of the outgoing half that become learners
/// when the joint configuration ends.
struct ConfState {
  std::vector<ReplicaId> voters;
  std::vector<ReplicaId> voters_outgoing;
  std::vector<ReplicaId> learners;
  std::vector<ReplicaId> learners_next;
  bool auto_leave = false;

  bool empty() const { return *this == ConfState{}; }
  /// False for an empty configuration, which is not known yet.
  bool excludes(ReplicaId id) const {
    return !empty() && !std::ranges::contains(voters, id) &&
           !std::ranges::contains(voters_outgoing, id) && !std::ranges::contains(learners, id);
  }
  friend bool operator==(const ConfState&, const ConfState&) = default;
};

/// Position of a snapshot in the log, and the configuration there. The content does not pass
/// through the core: the host streams it, and steps MsgSnap only when it has arrived intact.
struct Snapshot {
  LogIndex index;
  Term term;
  ConfState conf_state;

  bool empty() const { return index == LogIndex{}; }
  friend bool operator==(const Snapshot&, const Snapshot&) = default;
};

/// Types of messages between members have fixed numbers; see docs/formats/wire.md.
enum class MessageType : uint8_t {
  // From the host to its own replica.
  kStorageAppendResp = 1,  ///< The StorageAppend is durable.
  kStorageApplyResp = 2,   ///< The StorageApply was applied.
  // Between members.
  kProp = 16,     ///< Entries that a follower asks the leader to propose.
  kApp = 17,      ///< AppendEntries in the paper.
  kAppResp = 18,  ///< Durable up to `index`; or refused, with `reject`.
  kVote = 19,     ///< RequestVote in the paper.
  kVoteResp = 20,
  kPreVote = 21,  ///< "Would you vote for me?" The receiver's state does not change (thesis 9.6).
  kPreVoteResp = 22,
  kSnap = 23,  ///< InstallSnapshot, sent when the content has arrived.
  kHeartbeat = 24,
  kHeartbeatResp = 25,
  kTimeoutNow = 26,     ///< The leader hands over: campaign now (thesis 3.10).
  kReadIndex = 27,      ///< A follower asks for the index that a read needs (thesis 6.4).
  kReadIndexResp = 28,  ///< `reject`: the read failed; ask again with a new id.
  kWake = 29,           ///< A follower misses heartbeats, or a commit index: the leader wakes.
};

/// "MsgApp" and so on, as in the literature and in scenario files.
std::string_view message_type_name(MessageType type);

/// Identifies one attempt of a read, or one round of heartbeats. Never reused, so that a late
/// answer cannot be mistaken for the answer to a newer request.
using ReadId = StrongId<struct ReadIdTag>;

/// How the leader verifies that it still leads before it answers a read.
enum class ReadMode : uint8_t {
  kConfirmed,  ///< A quorum answers a heartbeat sent after the request (thesis 6.4).
  kLease,      ///< A valid lease replaces that round (6.4.1); see lease.h.
};

/// One struct for all types. Most types use only a few of the fields:
///
///   type             index            log_term        commit           others
///   App              before entries   term there      leader's         entries
///   AppResp          last durable                                      with reject: see below
///   Vote, PreVote    last entry       term there                       leadership_transfer
///   VoteResp, ...                     term there      with reject: the voter's commit index
///   Heartbeat        for the host                     leader's         read_id: its round
///   HeartbeatResp                                                      read_id, promise_ms
///   ReadIndex                         sender's term                    read_id, lease
///   ReadIndexResp    of the read      term there                       read_id
///
/// A rejected AppResp repeats the refused `index`. `reject_hint` and `log_term` say where the two
/// logs may agree. In ReadIndex and its answer `log_term` is 0 without Config::quick_reads.
struct Message {
  MessageType type = MessageType::kApp;
  bool reject = false;
  /// The leader ordered this campaign, so members vote although they still hear that leader.
  bool leadership_transfer = false;
  bool lease = false;  ///< ReadMode::kLease is sufficient.
  /// On a heartbeat: the leader offers to hibernate. On its answer: the member does.
  bool hibernate = false;
  bool patient = false;  ///< On an AppResp: see Raft::set_patient().
  /// How long the member promises to stay with this leader, in ms: Config::promise_ms.
  uint32_t promise_ms = 0;
  ReplicaId from;
  ReplicaId to;
  Term term;
  Term log_term;
  LogIndex index;
  LogIndex commit;
  LogIndex reject_hint;
  ReadId read_id;
  std::vector<Entry> entries;
  std::shared_ptr<const Snapshot> snapshot;  ///< On kSnap, and on kStorageAppendResp after it.
};

enum class Role : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

/// What the host knows from heartbeats between nodes. Groups that hibernate rely on it.
class NodeLiveness {
 public:
  virtual ~NodeLiveness() = default;
  /// Ticks since the node was last heard; an election timeout or more if it never was.
  virtual uint32_t silent_ticks(NodeId node) const = 0;
};

/// What the host knows about nodes whose heartbeats have recently been late.
class NodeDelays {
 public:
  virtual ~NodeDelays() = default;
  /// Leaders and followers wait this much longer than usual for a replica on the node.
  virtual uint32_t grace_ticks(NodeId node) const = 0;
  /// True while this replica's own thread is late, so that responses may wait there unread.
  virtual bool is_behind() const { return false; }
};

/// Size of an entry in bytes as limits count it: payload plus fixed fields.
inline size_t entry_bytes(const Entry& e) { return e.data.size() + 24; }

}  // namespace multiraft::raft
