#include "host/replica/replica.h"

#include <algorithm>

#include "base/coverage.h"
#include "base/sorted_ids.h"
#include "host/succession.h"
#include "raft/conf_change.h"

namespace multiraft::host {
namespace {

/// After this many rounds of processing one replica, the turn goes on to the next.
constexpr int kReadyRoundsPerTurn = 4;
/// A new or restarted replica, such as one that a split has created, usually has a leader by then.
constexpr int64_t kStartInElections = 2;

}  // namespace

Replica::Replica(ReplicaContext& services, log::GroupLog& log,
                 std::unique_ptr<StateMachine> state_machine)
    : services_(services),
      log_(log),
      state_machine_(std::move(state_machine)),
      core_logger_(services, log.group()),
      leaderless_since_(services.now() + kStartInElections * services.options().election_ns),
      account_(services.admission().open_account()),
      reads_(services.random_u64() >> 1),
      log_cutter_(services, log, *state_machine_, outgoing_) {}

Replica::~Replica() {
  if (stop_.why.code() == StatusCode::kUnsupported) services_.count_to_upgrade(-1);
}

ReplicaStatus Replica::status() const {
  ReplicaStatus status;
  status.group = id();
  status.raft = core_->status();
  status.first_index = log_.first_index();
  status.last_index = core_->last_index();
  if (const auto term = log_.term(log_.last_index())) status.last_term = *term;
  status.log_bytes = log_.bytes();
  status.change_pending = core_->pending_conf_change();
  status.is_stuck = is_stuck();
  status.is_weak = is_weak();
  status.stopped = stop_.why.message();
  status.is_installing = install_.under_way();
  for (const raft::MemberProgress& member : status.raft.members) {
    if (member.id != status.raft.transfer_target && is_paused_successor(member.id)) {
      status.paused_successors.push_back(member.id);
    }
  }
  return status;
}

std::optional<ReplicaGlance> Replica::glance() const {
  if (stopped() || retirement_ || restarting_) return std::nullopt;
  ReplicaGlance glance;
  glance.replica = replica();
  glance.term = core_->term();
  glance.leader = core_->leader();
  glance.leads = core_->role() == raft::Role::kLeader;
  if (!glance.leads) return glance;
  const bool is_announced = announced_.term == glance.term && known_leader() == replica();
  glance.leads_since = is_announced ? announced_.at : services_.now();
  glance.has_committed_in_term = core_->committed_in_term();
  glance.hibernates = core_->hibernates();
  glance.last = core_->last_index();
  glance.commit = core_->commit_index();
  glance.applied = readable_index();
  glance.members = &core_->conf_state();
  glance.state_machine = state_machine_.get();
  return glance;
}

ReplicaProgress Replica::progress() const {
  ReplicaProgress result;
  result.group = id();
  result.has_leader = core_->leader() != raft::kNoReplica;
  result.has_state = !unfilled() && !install_.under_way() && !is_blocked();
  result.stopped = stopped();
  result.hibernates = core_->hibernates();
  result.commit = core_->commit_index();
  result.group_commit = std::max(leader_commit_, result.commit);
  result.applied = core_->applied_index();
  result.first_index = log_.first_index();
  if (core_->role() == raft::Role::kLeader && !silent()) result.leading = core_->status();
  return result;
}

Result<std::vector<raft::Entry>> Replica::unapplied_entries() const {
  const LogIndex first = std::max(state_machine_->applied_index() + 1, log_.first_index());
  const LogIndex end = log_.last_index() + 1;
  if (first >= end) return std::vector<raft::Entry>();
  // All entries, including those on disk. The caller asks once in the life of a cluster, to repair
  // a lost group 0, and must not mistake a part of the log for the whole.
  return log_.entries_now(first, end, SIZE_MAX);
}

bool Replica::idle() const {
  return writes_.size() == 0 && !has_apply() && !scheduling.applying && !install_.under_way() &&
         appends_.idle();
}

bool Replica::transfer_leadership_away() {
  if (core_->role() != raft::Role::kLeader) return idle() || is_blocked();
  const raft::RaftStatus status = core_->status();
  if (status.transfer_target != raft::kNoReplica) return false;
  const raft::MemberProgress* best = nullptr;
  const raft::MemberProgress* best_drained = nullptr;
  bool has_willing = false;  // It may only look silent: each check of the quorum clears that mark.
  for (const raft::MemberProgress& member : status.members) {
    if (member.learner || member.id == replica()) continue;
    const NodeId node = member.id.node();
    // A member without disk space would pass the leadership on, as a drained one does.
    const bool is_drained = services_.options().is_drained(node) || has_low_disk(member.id) ||
                            transfer_pauses_.is_paused(core_->term(), member.id, services_.now());
    has_willing |= !is_drained && services_.is_connected(node);
    const raft::MemberProgress*& rival = is_drained ? best_drained : best;
    if (member.recent_active && is_better_successor(id(), member, rival)) rival = &member;
  }
  if (best == nullptr) {
    if (has_willing) return false;
    best = best_drained;
  }
  if (best == nullptr) return idle() || is_blocked();
  transfer_leadership(best->id);
  return false;
}

void Replica::step(raft::Message message) {
  if (silent()) return;
  // Entries that cannot be applied cannot be cut from the log either. They would use up the space
  // that the other groups of the worker need. The leader sends them again later.
  if (is_blocked() && !message.entries.empty()) return;
  const ReplicaId from = message.from;
  const raft::MessageType type = message.type;
  const Term term = message.term;
  const LogIndex committed = message.reject_hint;
  const LogIndex common = type == raft::MessageType::kHeartbeat ? message.index : LogIndex();
  size_t bytes = 0;
  for (const raft::Entry& entry : message.entries) {
    bytes += raft::entry_bytes(entry);
    // A replica with an unapplied change of the configuration cannot campaign.
    if (entry.type != raft::EntryType::kNormal) hurry();
  }
  if (type == raft::MessageType::kReadIndex) linger_.note_read();
  const LogIndex announced = type == raft::MessageType::kHeartbeat ? committed : message.commit;
  const Status stepped = core_->step(std::move(message));
  if (announced > leader_commit_ && stepped && from == core_->leader()) leader_commit_ = announced;
  if (common && stepped && term == core_->term()) log_cutter_.set_common_index(common);
  if (bytes > 0) {
    apply_pace_.appended(bytes, core_->commit_index());
  } else {
    // A heartbeat, or a commit that the leader announces even to patient members, like a split's.
    apply_pace_.sweep(core_->commit_index());
  }
  if (type == raft::MessageType::kHeartbeat && committed && from == core_->leader() &&
      term == core_->term()) {
    contact().heard(services_.now(), committed, readable_index());
    lag_.announced(services_.now(), committed, readable_index());
    contact().note_received(services_.now(), committed, core_->commit_index());
  }
  // Other errors are messages that do not concern this replica, for example from a member that it
  // does not know yet or any more. Raft repeats what matters.
  if (stepped.code() == StatusCode::kCorruption) stop_taking_part(from, type, stepped);
  services_.activate(*this);
}

void Replica::tick() {
  if (stopped()) tick_stopped();
  if (silent()) return;
  // The log may be cuttable although no entry arrives to be applied.
  if (services_.disk_low()) cut_log();
  const env::MonotonicTime now = services_.now();
  const bool stalled = this->stalled();
  contact_.stood_still(services_.paused_until());
  tick_weakness();
  // While the disk hangs its own vote does not become durable, so it could not win. A follower that
  // is far behind could, but would then delay all clients of the group. That holds only while it
  // has a leader, so it never keeps the group from electing one.
  const bool yields = stalled || (services_.is_falling_silent() && !only_voter());
  const bool is_slow = announced_.is_weak || (follows() && lane != nullptr && lane->refusing());
  core_->set_electable(!yields && !stopped() && !is_slow);
  if (yields) yield_leadership();
  if (stalled && stall_lasts()) give_up_requests();
  hand_over_for_space();
  if (busy() || !reads_.empty()) scheduling.is_dormant = false;
  if (!scheduling.is_dormant) core_->tick();
  tick_pace();
  writes_.shrink();
  // Most of ten thousand groups have nobody waiting.
  if (busy() || !reads_.empty()) expire(now);
  if (!yields) announced_.yielded = false;
  if (!services_.disk_stalled()) save_commit();
  if (core_->has_ready() || writes_.waiting() || reads_.gathering()) services_.activate(*this);
}

bool Replica::needs_ticks() const {
  if (apply_pace_.patient()) return true;  // The next write may be a lone one.
  return (core_->needs_ticks() && !scheduling.is_dormant) || scheduling.active || !idle() ||
         busy() || !reads_.empty();
}

void Replica::drop_lease() {
  if (lease_) lease_->drop();
}

LeaderContact& Replica::contact() {
  contact_.stood_still(services_.paused_until());
  return contact_;
}

bool Replica::only_voter() const {
  const raft::ConfState& conf = core_->conf_state();
  return conf.voters_outgoing.empty() && conf.voters == std::vector<ReplicaId>{replica()};
}

void Replica::yield_leadership() {
  // The only voter of a group keeps its leadership and goes on serving reads.
  if (core_->role() == raft::Role::kLeader && !only_voter()) {
    if (!announced_.yielded) {
      // The member that has the whole log campaigns at once, without an election timeout.
      MR_COVERAGE("leadership offered over a stalled disk");
      announced_.yielded = true;
      (void)transfer_leadership_away();
    } else {
      MR_COVERAGE("leader stepped down over a stalled disk");
      core_->step_down();
    }
  }
}

void Replica::give_up_requests() {
  const std::string why = stall_status().message();
  // These reads wait for entries that cannot be applied before they are durable here.
  fail_reads(reads_.take_waiting(), only_here({StatusCode::kUnavailable, why}));
  writes_.give_up_proposed(why);
  writes_.give_up_applied(why);
}

bool Replica::is_stuck() const {
  // An ordinary lag, or a short transfer of a snapshot, must not drive clients away.
  constexpr int64_t kPatienceInElections = 5;
  return stopped() || is_blocked() || readable_index() < install_.failed_index() ||
         contact_.starved_ns(core_->commit_index()) >=
             kPatienceInElections * services_.options().election_ns;
}

bool Replica::stalled() const {
  return is_blocked() || services_.disk_stalled() || (lane != nullptr && lane->stalled());
}

bool Replica::stall_lasts() const {
  return is_blocked() || services_.disk_stall_is_long() || (lane != nullptr && lane->stall_lasts());
}

Status Replica::stall_status() const {
  if (is_blocked()) {
    return {StatusCode::kUnavailable, "group " + to_string(id()) + " waits on node " +
                                          to_string(replica().node()) + ": " +
                                          to_apply_.obstacle().message()};
  }
  if (services_.disk_stalled() || lane == nullptr || !(lane->refusing() || lane->stalled())) {
    return {StatusCode::kUnavailable,
            services_.disk_stalled() ? services_.disk_stall_message() : ""};
  }
  const StatusCode code = lane->refusal().code() == StatusCode::kNoSpace ? StatusCode::kNoSpace
                                                                         : StatusCode::kUnavailable;
  return {code, services_.engine_stall_text(*lane)};
}

void Replica::change_membership(Term term, raft::ConfChange change, Callback<void(Status)> done) {
  if (stopped()) {
    done(stop_.why);
    return;
  }
  if (core_->role() != raft::Role::kLeader || core_->term() != term) {
    done(Status(StatusCode::kNotLeader, "this replica does not lead in that term"));
    return;
  }
  if (conf_change_ || core_->pending_conf_change()) {
    done(Status(StatusCode::kConflict, "another membership change is in progress"));
    return;
  }
  auto position = core_->propose_conf_change(change);
  services_.activate(*this);
  if (!position) {
    done(position.status());
    return;
  }
  conf_change_ = PendingConfChange{position->index, position->term, std::move(done)};
}

void Replica::transfer_leadership(ReplicaId to) {
  const bool is_under_way = core_->status().transfer_target == to;
  core_->transfer_leadership(to);
  if (!is_under_way && core_->status().transfer_target == to) {
    transfer_pauses_.note_attempt(core_->term(), to, services_.now(),
                                  services_.options().election_ns);
  }
  services_.activate(*this);
}

/// A pause begins with the attempt, so this is also true while a transfer is in progress.
bool Replica::is_paused_successor(ReplicaId member) const {
  const env::MonotonicTime now = services_.now();
  return transfer_pauses_.are_all_paused(core_->term(), now) ||
         transfer_pauses_.is_paused(core_->term(), member, now);
}

void Replica::retry_reads() {
  if (stopped() && !retirement_) return;
  core_->retry_reads();
  services_.activate(*this);
}

void Replica::member_down(NodeId node) {
  if (core_->role() != raft::Role::kLeader) return;
  const raft::ConfState& conf = core_->conf_state();
  for (const auto* ids : {&conf.voters, &conf.voters_outgoing, &conf.learners}) {
    for (const ReplicaId member : *ids) {
      // Messages on their way to it are lost: send again from what it is known to have.
      if (member.node() == node && member != replica()) core_->report_unreachable(member);
    }
  }
}

void Replica::leader_down(NodeId node) {
  const ReplicaId leader = core_->leader();
  if (leader == raft::kNoReplica || leader == replica() || leader.node() != node) return;
  // The leader's process has ended, or at least its connection: do not wait for the election
  // timeout. A false alarm is harmless: with pre-vote, members that still hear the leader refuse.
  MR_COVERAGE("leader's node went down");
  core_->forget_leader();
  services_.activate(*this);
}

bool Replica::leader_silent() {
  services_.activate(*this);
  return core_->give_up_silent_leader();
}

bool Replica::relies_on(NodeId node) const {
  if (core_->role() != raft::Role::kLeader) return core_->leader().node() == node;
  const raft::ConfState& conf = core_->conf_state();
  const auto is_there = [node](ReplicaId member) { return member.node() == node; };
  return std::ranges::any_of(conf.voters, is_there) || std::ranges::any_of(conf.learners, is_there);
}

std::optional<size_t> Replica::rank_as_heir(NodeId gone) const {
  const std::vector<ReplicaId>& voters = core_->conf_state().voters;
  if (!contains(voters, replica())) return std::nullopt;
  return succession_rank(id(), voters, replica(), gone);
}

void Replica::campaign_later(int64_t delay_ns) {
  services_.run_later(id(), replica(), delay_ns, [seen = leaders_seen()](Replica& group) {
    if (group.leaders_seen() == seen) group.services_.campaign(group);
  });
}

bool Replica::campaign() {
  if (stopped() || core_->leader() != raft::kNoReplica) return false;
  if (core_->role() != raft::Role::kFollower) return false;
  core_->campaign();
  services_.activate(*this);
  return core_->role() != raft::Role::kFollower;
}

/// A pre-vote would protect nobody: any leader has at least the term in which this one campaigns.
void Replica::campaign_first() {
  if (core_->term() != kOffspringTerm || core_->role() != raft::Role::kFollower) return;
  core_->campaign_first();
  services_.activate(*this);
}

bool Replica::busy() const {
  return writes_.size() > 0 || writes_.applied_any() || reads_.unconfirmed();
}

// -- A turn.

void Replica::begin_turn() {
  if (writes_.waiting()) propose_gathered();
  if (reads_.gathering()) start_read_rounds();
}

void Replica::process_ready() {
  if (restarting_) return;
  if (core_->leader() != known_leader() || retirement_) hurry();
  // While the engine refuses batches, or its disk is read, entries taken out of the core would pile
  // up here without a common limit.
  core_->hold_applying((stopped() && !retirement_) || to_apply_.reading() ||
                       (lane != nullptr && lane->refusing()) ||
                       apply_pace_.defers(core_->applied_index()));
  for (int round = 0; round < kReadyRoundsPerTurn; ++round) {
    if (!core_->has_ready()) break;
    if (lease_) lease_->about_to_send(*core_);
    raft::Ready ready = core_->ready();
    if (ready.soft_state && !retirement_) handle_soft_state(*ready.soft_state);
    for (const raft::ReadState& state : ready.read_states) handle_read_state(state);
    for (raft::Message& message : ready.messages) handle_message(std::move(message));
    core_->recycle(std::move(ready.messages));
    if (ready.append) handle_append(std::move(*ready.append));
    if (ready.apply) to_apply_.add(std::move(*ready.apply));
  }
  if (core_->term() != announced_.term && !retirement_) handle_soft_state(announced_.state);
  note_uncommitted();
  announce_commit_soon();
  if (core_->has_ready()) services_.activate(*this);
}

/// Soon tells followers the new commit index, unless the next append has done so by then, or a
/// newer index is about to come.
void Replica::announce_commit_soon() {
  if (announced_.commit_soon || writes_.commit_is_near() || !core_->commit_is_news()) return;
  announced_.commit_soon = true;
  services_.run_later(id(), replica(), writes_.commit_news_delay_ns(), [](Replica& self) {
    self.announced_.commit_soon = false;
    if (self.silent() || self.writes_.commit_is_near()) return;
    self.core_->announce_commit();
    self.services_.activate(self);
  });
}

void Replica::handle_soft_state(const raft::SoftState& state) {
  const ReplicaId leader_before = std::exchange(announced_.state, state).leader;
  services_.leadership_changed(*this, leader_before);
  announced_.term = core_->term();
  announced_.at = services_.now();
  if (state.leader != raft::kNoReplica) ++announced_.leaders;
  if (state.leader != leader_before) write_pace_.begin(services_.now());
  if (state.leader != leader_before && state.leader == raft::kNoReplica) {
    leaderless_since_ = services_.now();
    expire_impatient_at(next_give_up());
  }
  if (conf_change_ && state.role != raft::Role::kLeader && conf_change_->term != core_->term()) {
    // Now another leader decides whether the entry survives.
    end_conf_change(
        {StatusCode::kUnknownOutcome, "leadership was lost before the change was committed"});
  }
  services_.listener().on_leadership(id(), state, announced_.term);
  if (state.leader != raft::kNoReplica && (writes_.waiting() || reads_.gathering())) {
    services_.activate(*this);
  }
}

void Replica::handle_message(raft::Message message) {
  if (silent()) return;
  // Each response would make the leader resend the entries that this replica drops, and would mark
  // the replica as a possible successor.
  if (is_blocked() && message.type == raft::MessageType::kHeartbeatResp) return;
  if (message.type == raft::MessageType::kHeartbeat && core_->role() == raft::Role::kLeader) {
    message.index = log_cutter_.common_index(*core_);
  }
  if (message.type != raft::MessageType::kSnap) {
    services_.send(id(), std::move(message));
    return;
  }
  auto reader = state_machine_->snapshot();
  if (!reader || (*reader)->applied_index() != message.snapshot->index) {
    core_->report_snapshot(message.to, false);
    return;
  }
  const uint64_t stream = services_.random_u64();
  outgoing_.sent(message.to, message.snapshot->index, stream);
  services_.send_snapshot(*this, message, stream, std::move(*reader));
}

// -- Failing requests.

void Replica::fail_all(const Status& not_applied) {
  writes_.give_up_applied(not_applied.message());
  fail_waiting(not_applied);
}

void Replica::fail_waiting(const Status& not_applied) {
  writes_.fail_all(not_applied);
  fail_reads(reads_.take_all(), not_applied);
  fail_reads(std::exchange(commit_wait_.reads, {}), not_applied);
  if (conf_change_) end_conf_change({StatusCode::kUnknownOutcome, "the replica is being stopped"});
}

void Replica::expire_applied(env::MonotonicTime now) {
  if (writes_.applied_any()) writes_.expire_applied(now, stall_status().message());
}

void Replica::expire(env::MonotonicTime now) {
  expire_impatient();
  writes_.expire(now, no_leader_text());
  expire_applied(now);
  // A late answer is ignored, so with a short limit no round would ever succeed on a slow network.
  std::vector<PendingRead> late = reads_.take_late(now, services_.options().election_ns);
  if (!late.empty()) {
    fail_reads(std::move(late), Status(StatusCode::kUnavailable, no_leader_text()));
  }
}

std::string Replica::no_leader_text() const {
  if (stalled() || (lane != nullptr && lane->refusing())) return stall_status().message();
  return core_->leader() == raft::kNoReplica
             ? "group " + to_string(id()) +
                   " has no leader: a majority of its voters is not reachable"
             : "group " + to_string(id()) + " could not confirm its leader in time";
}

}  // namespace multiraft::host
