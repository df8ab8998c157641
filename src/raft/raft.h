#pragma once
// The consensus core of one replica of one group: a pure state machine (thesis chapters 3, 4, 6).
//
// Messages, ticks and proposals go in. A Ready comes out: what to write to disk, to send and to
// apply. There is no clock, thread, lock, file, socket or global random generator inside. One
// thread uses an instance, which refers only to its Storage, its Logger and its configuration.
//
// Order of work with asynchronous storage writes (the only mode of the product; the synchronous
// mode serves scenario files and simple embedders):
//   1. step()/tick()/propose()/...      any number
//   2. if has_ready(): rd = ready()
//   3. send rd.messages at once; start rd.append (if any) behind earlier appends of this replica,
//      in order; start rd.apply (if any) likewise
//   4. when an append is durable: step() those of its responses addressed to this replica, send the
//      others. When an apply is done: step() its responses.
// A response that asserts durability (append accepted, vote granted) is only ever in
// rd.append->responses, so it cannot leave early.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/conf_change.h"
#include "raft/storage.h"
#include "raft/types.h"

namespace multiraft::raft {

/// Decides whether a leader's lease is valid. That takes real time, which the core does not know;
/// lease.h helps to implement it.
class LeaseJudge {
 public:
  virtual ~LeaseJudge() = default;
  /// A quorum has answered round `round` of the heartbeats of `term`, or a later one, with promises
  /// of at least Config::promise_ms. Returns true if these promises are in force at this very
  /// moment. The read then takes place at this moment.
  virtual bool holds(Term term, uint64_t round) = 0;
};

/// kRoutine: normal events of a healthy group. Scenario files print it as INFO.
enum class LogLevel : uint8_t { kDebug, kRoutine, kInfo, kWarn, kError, kFatal };

/// Receives the core's log lines, on the thread that uses the core.
class Logger {
 public:
  virtual ~Logger() = default;
  virtual bool enabled(LogLevel level) const = 0;
  virtual void log(LogLevel level, std::string_view line) = 0;
};

/// Counts unacknowledged bytes to all members of all groups of one thread. When the limit is
/// reached, each member still gets single messages.
struct SharedWindow {
  size_t bytes_max = SIZE_MAX;
  size_t bytes = 0;

  bool full() const { return bytes >= bytes_max; }
};

/// The settings of one replica. All members of a group should have the same timeouts; everything
/// else may differ between them, for example during a rolling upgrade.
struct Config {
  /// This replica; never 0. An id belongs to one log forever: a replica that lost its disk must
  /// come back with a new id, because with the old one it could vote twice in the same term.
  ReplicaId id;

  // -- Time, in ticks. The host decides how long a tick is.

  /// A follower that hears no leader for this long starts an election. Each replica draws its own
  /// timeout for each term, between this value and twice as much, so that a split vote does not
  /// repeat itself. A small value replaces a crashed leader sooner, but also a slow one without
  /// need. At least five times heartbeat_ticks, so that a single lost heartbeat has no effect.
  uint32_t election_ticks = 10;
  /// A leader sends something to every member at least this often.
  uint32_t heartbeat_ticks = 1;
  /// Must outlive the core. If it is null, no member gets a grace period.
  const NodeDelays* delays = nullptr;

  // -- Elections.

  /// A candidate first asks whether it would win, before it begins a new term (thesis 9.6). Without
  /// this a member that was cut off for a while returns with a higher term and deposes a leader
  /// that all others still hear.
  bool pre_vote = true;
  /// A leader that has not heard from a quorum for an election timeout steps down, and members that
  /// hear a leader ignore candidates (thesis 6.2). Without this a leader on the wrong side of a
  /// partition keeps accepting proposals that it can never commit.
  bool check_quorum = true;
  /// A leader that was removed as a voter steps down once it has applied the removal (thesis
  /// 4.2.2). Without this the group has no leader for an election timeout after that replica stops.
  bool step_down_on_removal = true;
  /// A rejected vote contains the voter's commit index. A voter that has applied its own removal is
  /// still needed while others do not know that the removal is committed. If its log also has
  /// entries that a crashed leader lost, it can neither vote for the others nor be elected; only
  /// this commit index lets them continue.
  bool commit_in_rejections = true;

  // -- Replication.

  /// A leader sends each new commit index to its members at once. If false they learn it with the
  /// next message, which saves one append and one answer per member and write. The caller then has
  /// to call announce_commit() soon if no other message follows (commit_is_news()): members apply,
  /// and show to watchers, only what they know to be committed.
  bool announce_commits = true;

  /// While a probe is unacknowledged, each response to a heartbeat makes the leader repeat it. If
  /// this is true, the repetitions have no entries. Otherwise a member that is slow to write the
  /// probe receives the same entries many times, because every read causes a heartbeat.
  bool repeat_probes_empty = false;

  /// With three voters, the read request of a follower confirms the leader by itself, without a
  /// round of heartbeats (read_index.cc). It takes effect between members that both set it.
  bool quick_reads = false;

  // -- Leases: the leader answers reads without asking other members (thesis 6.4.1, lease.h).

  /// If not 0, each answer to a heartbeat promises that this replica neither votes nor campaigns
  /// for the next election_ticks, unless the leader transfers leadership. The promise survives a
  /// restart: a starting replica waits that long, unless it is the only voter. The value is the
  /// shortest real time that election_ticks can take. Needs check_quorum. Danger: with a value that
  /// is too high two leaders may answer reads at the same time.
  uint32_t promise_ms = 0;
  /// Must outlive the core. Null: no leases; every read is confirmed by a round of heartbeats.
  LeaseJudge* lease = nullptr;

  // -- Hibernation: an idle group sends no heartbeats and needs no ticks.

  /// Must outlive the core. Null: the replica never hibernates, and so neither does its leader. The
  /// caller must call wake() when the node of a member falls silent, returns or restarts.
  const NodeLiveness* liveness = nullptr;

  // -- Limits. Those in bytes are unlimited by default: set them if memory matters.

  /// Payload bytes in one append message; one entry always fits. Large messages carry more per
  /// round trip, small ones delay others less.
  size_t message_bytes_max = SIZE_MAX;
  /// Entries handed out to be applied and not applied yet. Protects a slow state machine from
  /// receiving the whole log at once.
  size_t committed_bytes_per_ready_max = SIZE_MAX;
  /// Payloads proposed in this term and not committed; above it proposals fail with kOverloaded.
  /// Without it a leader that lost its quorum accepts proposals until memory is exhausted.
  size_t uncommitted_bytes_max = SIZE_MAX;
  /// Unacknowledged appends per member. With a window of 1 a member receives one append per round
  /// trip.
  size_t inflight_messages_max = 256;
  size_t inflight_bytes_max = SIZE_MAX;
  /// A common limit for all members of all groups of a thread. Must outlive the core. May be null.
  SharedWindow* shared_window = nullptr;
  /// Reads that wait for an answer; further ones are refused.
  size_t pending_reads_max = limits::kPendingReadsPerGroupMax;

  // -- Start.

  /// The applied index of the state machine; 0: the compacted part of the log. Danger: if it is too
  /// high, committed entries are never applied.
  LogIndex applied;
  /// The start value for payload checksums of this group (entry_checksum.h). All members must use
  /// the same.
  uint32_t checksum_seed = 0;
  /// Seed for the random election timeouts. Must differ between members, or they campaign at the
  /// same time.
  uint64_t random_seed = 0;
  /// Must outlive the core. May be null.
  Logger* logger = nullptr;

  // -- For scenario files and simple embedders.

  /// False: the caller persists and applies each Ready and then calls advance().
  bool async_storage_writes = true;
  /// True: a follower refuses proposals instead of forwarding them to its leader.
  bool disable_proposal_forwarding = false;
  /// Danger: if true, membership changes may overlap, which can elect two leaders in one term.
  bool disable_conf_change_validation = false;
};

/// A command with payload_checksum(), which was computed where the command entered the system.
struct Payload {
  SharedBytes data;
  uint32_t checksum = 0;
};

struct SoftState {
  ReplicaId leader;
  Role role = Role::kFollower;
  friend bool operator==(const SoftState&, const SoftState&) = default;
};

/// The answer to read_index(id). A read of the state at `index` or later sees every write that was
/// acknowledged before the request. `failed`: no leader, or it changed; ask again with a new id.
struct ReadState {
  ReadId id;
  LogIndex index;
  bool failed = false;
};

/// Work for the log writer. The appends of one replica must complete in order.
struct StorageAppend {
  std::optional<HardState> hard_state;       ///< Set if it changed.
  std::shared_ptr<const Snapshot> snapshot;  ///< First install this: it replaces the whole log.
  std::vector<Entry> entries;      ///< Then write these, which replace the log from there.
  std::vector<Message> responses;  ///< Then these may be sent.
  /// False if there is only a commit index or responses: keep the order, but no sync is needed.
  bool must_sync = false;
};

/// Work for the state machine: apply the committed entries in order, then step the response. When
/// a snapshot of a later StorageAppend is installed, entries that are not applied yet are
/// dropped.
struct StorageApply {
  std::vector<Entry> entries;
  std::vector<Message> responses;
};

struct Ready {
  std::optional<SoftState> soft_state;  ///< Set if it changed.
  std::vector<ReadState> read_states;
  std::vector<Message> messages;  ///< May be sent at once.
  std::optional<StorageAppend> append;
  std::optional<StorageApply> apply;
};

/// Position of an accepted proposal. It is committed if and only if an entry with exactly this
/// index and term is applied.
struct ProposalPosition {
  LogIndex index;
  Term term;
};

enum class ProgressState : uint8_t { kProbe, kReplicate, kSnapshot };

/// One member as its leader sees it.
struct MemberProgress {
  ReplicaId id;
  LogIndex match_index;
  LogIndex next_index;
  ProgressState state = ProgressState::kProbe;
  bool learner = false;
  bool paused = false;
  bool recent_active = false;
  LogIndex pending_snapshot;
  size_t inflight_messages = 0;
  bool inflight_full = false;
  bool missed_check = false;  ///< It was not `recent_active` at the last check of the quorum.
};

/// The state of one replica, for status reports and decisions of the host.
struct RaftStatus {
  ReplicaId id;
  SoftState soft_state;
  HardState hard_state;
  LogIndex applied_index;
  ReplicaId transfer_target;  ///< 0: no transfer is under way.
  ConfState conf_state;
  std::vector<MemberProgress> members;  ///< Only at the leader; includes itself; sorted by id.
};

class Core;

/// The consensus core as its users see it. The implementation is in the class Core, which is
/// private to this module.
class Raft {
 public:
  /// Checks whether a core could start from this. Errors: a wrong configuration, or a storage whose
  /// parts do not fit together (kCorruption). The constructor checks the same, but aborts.
  static Status check_start(const Config& config, const Storage& storage);

  /// Starts as a follower with the contents of `storage`, which must outlive the core.
  Raft(const Config& config, Storage& storage);
  ~Raft();
  Raft(Raft&&) noexcept;

  /// Processes a message of another member, or a response from a StorageAppend or StorageApply.
  /// Network data is never trusted: kInvalidArgument for local types, unknown members and messages
  /// no member sends; kCorruption if committed entries are contradicted. kUnavailable, kOverloaded:
  /// a forwarded proposal was dropped. An error changes nothing, except perhaps the term.
  Status step(Message message);
  /// Advances time by one tick.
  void tick();
  /// Starts an election.
  void campaign();
  /// The same without a pre-vote, for the first election of a group: it has no leader to disturb.
  void campaign_first();
  /// Appends entries at the leader and returns the position of the first one. kUnavailable: no
  /// leader is known, leadership is being transferred, or this replica has left the group;
  /// kOverloaded: too much is uncommitted. After an error nothing was appended. A follower with
  /// forwarding enabled sends kProp to the leader and returns position {0, 0}.
  Result<ProposalPosition> propose(std::vector<Payload> payloads);
  /// The same for new payloads: computes their checksums.
  Result<ProposalPosition> propose(std::vector<SharedBytes> payloads);
  /// Like propose(), for an entry that must not overlap with a configuration change: all replicas
  /// apply it in the current one. kConflict: a change may be unapplied, or is joint.
  Result<ProposalPosition> propose_between_changes(Payload payload);
  /// Like propose(), for one entry. If the change is not allowed now, or could not be applied, an
  /// empty entry is appended instead and kConflict is returned.
  Result<ProposalPosition> propose_conf_change(const ConfChange& change);
  /// Must be called for every committed configuration change when its entry is applied, in order,
  /// and before the response of its StorageApply is stepped. Returns the new configuration, or the
  /// old one if the change is not allowed.
  ConfState apply_conf_change(const ConfChange& change);
  /// Requests a read index. A ReadState with this id always follows, within one election timeout.
  /// Ids must increase and never be reused. If there is no valid lease, kLease is confirmed by a
  /// round like any other read.
  void read_index(ReadId id, ReadMode mode = ReadMode::kConfirmed);
  /// At the leader: transfers leadership to a voter as soon as that has the whole log (thesis
  /// 3.10). Meanwhile proposals and reads are refused. Given up after an election timeout.
  void transfer_leadership(ReplicaId to);
  /// At a follower: treats the leader as gone, so that votes may be granted at once.
  void forget_leader();
  /// At a follower whose leader's node has fallen silent: forgets the leader and restarts the
  /// election timeout, so that the caller can choose who campaigns. False, without that effect, if
  /// the leader itself was heard within an election timeout and its grace period.
  bool give_up_silent_leader();
  /// Ends hibernation and any attempt at it. Messages, proposals and reads do so by themselves.
  void wake();
  /// At a leader or candidate: becomes a follower without a leader, in the same term. For a replica
  /// that cannot lead because its disk hangs. Others may still commit what it proposed.
  void step_down();
  /// False: the replica does not campaign, not even when told to. It still follows and votes, and a
  /// leader remains leader. True at the start.
  void set_electable(bool electable);
  /// True: no Ready contains entries to apply, because the state machine accepts none at present.
  /// Committed entries wait in the log. False at the start.
  void hold_applying(bool hold);
  /// True: this follower is content to learn commit indexes with the next append or heartbeat, so
  /// they are no news for it (commit_is_news()). The leader hears of each change. False at the
  /// start.
  void set_patient(bool patient);
  /// Storage now has entries that were not in memory when the core asked for them. The core asks
  /// again: at once for members that lag, at the next Ready for entries to apply.
  void retry_reads();
  /// Sends the commit index to members that do not know it.
  void announce_commit();
  /// The connection to a member was lost, perhaps with messages in flight.
  void report_unreachable(ReplicaId member);
  /// A snapshot stream has ended. The member's own answer to MsgSnap may still follow.
  void report_snapshot(ReplicaId member, bool ok);

  bool has_ready() const;
  Ready ready();
  /// Gives back a vector of a Ready, whose memory then serves later ones until the next tick.
  void recycle(std::vector<Message> used);
  void recycle(std::vector<Entry> used);
  /// Synchronous mode only: everything in the last Ready has been done.
  void advance();

  ReplicaId id() const;
  Role role() const;
  ReplicaId leader() const;
  Term term() const;
  LogIndex commit_index() const;
  bool hibernates() const;
  /// False: tick() may be left out until something else is called.
  bool needs_ticks() const;
  /// At the leader: true if a member has entries that it does not know to be committed and can
  /// receive a message now.
  bool commit_is_news() const;
  LogIndex applied_index() const;
  LogIndex last_index() const;
  /// Only at the leader: the lowest match index of its members that is at least `from`, or else the
  /// last index. A member that has acknowledged nothing in this term counts as being at `assumed`.
  LogIndex match_index_min(LogIndex from, LogIndex assumed) const;
  /// True once an entry of this term is committed here, so that reads can be served (trap 13).
  bool committed_in_term() const;
  /// The newest round of heartbeats of this leader; 0 for other roles. A round that no ready() has
  /// returned yet was not sent.
  uint64_t heartbeat_round() const;
  /// True if committed_in_term(), and if no other replica can have been told to campaign in spite
  /// of the members' promises: no transfer is under way, and none in this term has reached its
  /// target. Otherwise no lease is valid (trap 18).
  bool lease_possible() const;
  /// Payload bytes proposed here in this term and not committed; 0 if this is not the leader.
  size_t uncommitted_bytes() const;
  bool pending_conf_change() const;  ///< A change may be unapplied, so refuse others.
  const ConfState& conf_state() const;
  RaftStatus status() const;

  /// For tests and scenario files: the election timeout until the role changes.
  void set_randomized_election_timeout(uint32_t ticks);
  /// For tests and invariant checks only: the implementation.
  const Core& core() const { return *core_; }
  Core& core() { return *core_; }

 private:
  std::unique_ptr<Core> core_;
};

}  // namespace multiraft::raft
