#include "raft/core.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"

namespace multiraft::raft {
namespace {

bool is_leaders(MessageType type) {
  return type == MessageType::kApp || type == MessageType::kHeartbeat || type == MessageType::kSnap;
}

bool is_vote_request(MessageType type) {
  return type == MessageType::kVote || type == MessageType::kPreVote;
}

}  // namespace

Core::Core(const Config& config, Storage& storage)
    : config_(config),
      log_(storage, start_commit(config, storage), start_applied(config, storage),
           config.committed_bytes_per_ready_max),
      random_(config.random_seed) {
  InitialState initial = storage.initial_state();
  conf_ = std::move(initial.conf_state);
  term_ = initial.hard_state.term;
  vote_ = initial.hard_state.vote;
  // The replica may have answered a heartbeat, and so made a promise, just before it restarted.
  if (config_.promise_ms > 0 && term_ > Term()) promised_until_tick_ = config_.election_ticks;
  become_follower(term_, kNoReplica);
  reported_soft_state_ = soft_state();
  reported_hard_state_ = hard_state();
  log_info(id(), " starts at term ", term_, " with commit ", log_.committed(), ", applied ",
           log_.applied(), ", last entry ", log_.last().term, "/", log_.last_index(), ", ", conf_);
}

Role Core::role() const { return static_cast<Role>(role_.index()); }

static_assert(
    std::is_same_v<std::variant_alternative_t<size_t(Role::kFollower), RoleState>, FollowerRole>);
static_assert(std::is_same_v<std::variant_alternative_t<size_t(Role::kPreCandidate), RoleState>,
                             PreCandidateRole>);
static_assert(
    std::is_same_v<std::variant_alternative_t<size_t(Role::kCandidate), RoleState>, CandidateRole>);
static_assert(
    std::is_same_v<std::variant_alternative_t<size_t(Role::kLeader), RoleState>, LeaderRole>);

ReplicaId Core::leader() const {
  if (const auto* follower = follower_role()) return follower->leader;
  return leader_role() ? id() : kNoReplica;
}

bool Core::committed_in_term() const {
  if (const LeaderRole* leader = leader_role()) return log_.committed() >= leader->term_start;
  return log_.matches({term_, log_.committed()});
}

// -- Messages in.

Status Core::step(Message message) {
  MR_RETURN_IF_ERROR(check(message));
  return step_checked(std::move(message));
}

Status Core::step_checked(Message message) {
  if (config_.liveness != nullptr) wake_for(message);
  switch (message.type) {
    case MessageType::kWake:
      end_patience(message.from);
      return Status::ok();
    case MessageType::kStorageApplyResp:
      handle_storage_apply_resp(message);
      return Status::ok();
    case MessageType::kProp:
      return handle_proposal(std::move(message));
    case MessageType::kReadIndex:
      handle_read_request(message);
      return Status::ok();
    case MessageType::kVoteResp:
    case MessageType::kPreVoteResp:
      if (message.reject) learn_commit(message);
      break;
    default:
      break;
  }
  if (message.term < term_) {
    step_in_lower_term(message);
    return Status::ok();
  }
  if (message.term > term_) {
    if (is_vote_request(message.type) && !message.leadership_transfer &&
        keeps_its_leader(message.from)) {
      // A replica that lost contact, or was removed, must not disturb a group that works (thesis
      // 4.2.3, 6.2).
      log_info(id(), " ignores ", message_type_name(message.type), " of ", message.from,
               " at term ", term_, ": it has heard from a leader recently");
      // The sender does not hear this leader, so the next tick sends a heartbeat (trap 12).
      if (leader_role()) heartbeat_elapsed_ = config_.heartbeat_ticks;
      return Status::ok();
    }
    step_in_higher_term(message);
  }
  return step_in_term(std::move(message));
}

void Core::step_in_higher_term(const Message& message) {
  // Pre-votes are about a term that has not begun.
  if (message.type == MessageType::kPreVote) return;
  if (message.type == MessageType::kPreVoteResp && !message.reject) return;
  log_info(id(), " at term ", term_, " learns of term ", message.term, " by ",
           message_type_name(message.type), " of ", message.from);
  become_follower(message.term, is_leaders(message.type) ? message.from : kNoReplica);
}

void Core::step_in_lower_term(const Message& message) {
  // A voter without these two options need not respond: its vote requests depose a stale leader.
  const bool answers_stale_leaders = config_.check_quorum || config_.pre_vote || !promotable();
  if (answers_stale_leaders &&
      (message.type == MessageType::kApp || message.type == MessageType::kHeartbeat)) {
    // Replica 3 was cut off, campaigned up to term 9, and is back. Leader 1 is at term 5: 3 takes
    // its appends for those of a deposed leader, and 1 and 2 ignore the votes that 3 asks for,
    // because they hear a leader. 3 could never rejoin. This answer brings term 9 to the leader,
    // which steps down, and the next election includes 3. It also tells a removed replica that the
    // group went on (trap 7).
    MR_COVERAGE("raft: stale leader answered");
    Message answer;
    answer.type = MessageType::kAppResp;
    answer.to = message.from;
    send(std::move(answer));
    return;
  }
  const bool pre_vote = message.type == MessageType::kPreVote;
  // A stale candidate usually learns the term from its next pre-vote or from this replica's own
  // campaign. With neither, it may never catch up with a term that a removed replica keeps raising.
  const bool rejects_stale_votes = !config_.pre_vote && !promotable();
  if (pre_vote || (message.type == MessageType::kVote && rejects_stale_votes)) {
    log_info(id(), " rejects ", message_type_name(message.type), " of ", message.from, " for term ",
             message.term, ": it is at term ", term_);
    Message answer;
    answer.type = pre_vote ? MessageType::kPreVoteResp : MessageType::kVoteResp;
    answer.to = message.from;
    answer.term = term_;
    reject_vote(std::move(answer));
    if (leader_role()) heartbeat_elapsed_ = config_.heartbeat_ticks;
    return;
  }
  if (message.type == MessageType::kStorageAppendResp) {
    if (message.index) {
      // Another entry may be at this position now, written again in a later term and not durable
      // yet; a third term may even restore the first one. Only responses of the current term say
      // which part of the current log is durable.
      MR_COVERAGE("raft: append response of an earlier term ignored");
      log_info(id(), " [term: ", term_, "] ignored entry appends from a ",
               message_type_name(message.type), " message with lower term [term: ", message.term,
               "]");
    }
    // A snapshot contains only committed state, whatever its term.
    if (message.snapshot) applied_snapshot(*message.snapshot);
    return;
  }
  log_info(id(), " at term ", term_, " ignores ", message_type_name(message.type), " of ",
           message.from, " at term ", message.term);
}

Status Core::step_in_term(Message message) {
  switch (message.type) {
    case MessageType::kStorageAppendResp:
      handle_storage_append_resp(message);
      return Status::ok();
    case MessageType::kVote:
    case MessageType::kPreVote:
      handle_vote_request(message);
      return Status::ok();
    case MessageType::kVoteResp:
    case MessageType::kPreVoteResp:
      handle_vote_response(message);
      return Status::ok();
    case MessageType::kApp:
      return handle_append(std::move(message));
    case MessageType::kHeartbeat:
      return handle_heartbeat(message);
    case MessageType::kSnap:
      return handle_snapshot(std::move(message));
    case MessageType::kAppResp:
      handle_append_response(message);
      return Status::ok();
    case MessageType::kHeartbeatResp:
      handle_heartbeat_response(message);
      return Status::ok();
    case MessageType::kTimeoutNow:
      handle_timeout_now(message);
      return Status::ok();
    case MessageType::kReadIndexResp:
      handle_read_response(message);
      return Status::ok();
    default:
      MR_UNREACHABLE("check() lets no other type through");
  }
}

void Core::handle_storage_append_resp(const Message& message) {
  if (message.index) {
    switch (log_.stable_to({message.log_term, message.index})) {
      case Unstable::Stable::kDone:
        break;
      case Unstable::Stable::kMissing:
        log_routine("entry at index ", message.index, " missing from unstable log; ignoring");
        break;
      case Unstable::Stable::kIsSnapshot:
        log_info("entry at index ", message.index, " is the unstable snapshot's; ignoring");
        break;
      case Unstable::Stable::kOtherTerm:
        log_info("entry at (index,term)=(", message.index, ",", message.log_term,
                 ") mismatched with entry at (", message.index, ",",
                 *log_.unstable().term(message.index), ") in unstable log; ignoring");
        break;
    }
  }
  if (message.snapshot) applied_snapshot(*message.snapshot);
}

void Core::handle_storage_apply_resp(const Message& message) {
  if (message.index <= log_.applied() || message.index > log_.applying()) return;
  applied_to(message.index);
}

void Core::applied_snapshot(const Snapshot& snapshot) {
  log_.stable_snapshot_to(snapshot.index);
  if (snapshot.index > log_.applied() && snapshot.index <= log_.committed()) {
    applied_to(snapshot.index);
  }
}

void Core::applied_to(LogIndex index) {
  const size_t bytes = log_.applied_to(index);
  if (LeaderRole* leader = leading()) {
    // Entries of earlier terms were not counted.
    leader->uncommitted_bytes -= std::min(bytes, leader->uncommitted_bytes);
    maybe_leave_joint();
  }
}

// -- Roles.

void Core::enter_term(Term term) {
  if (term == term_) return;
  MR_ASSERT_MSG(term > term_, "terms never fall");
  term_ = term;
  vote_ = kNoReplica;
}

void Core::reset_timers() {
  election_elapsed_ = 0;
  heartbeat_elapsed_ = 0;
  // Drawn again for each term. If two replicas campaigned together and split the votes, one of them
  // will wake up first the next time and win (thesis 3.4).
  randomized_election_timeout_ =
      config_.election_ticks + static_cast<uint32_t>(random_.below(config_.election_ticks));
}

void Core::become_follower(Term term, ReplicaId leader) {
  wake();
  fail_reads();
  enter_term(term);
  reset_timers();
  role_ = FollowerRole{leader, {}};
  log_info(id(), " is follower at term ", term_);
}

void Core::become_pre_candidate() {
  MR_ASSERT(!leader_role());
  // Term and vote stay unchanged, so a failed pre-vote has no effect. The leader is forgotten and
  // earlier votes are dropped, so that this replica can answer the pre-votes of others.
  fail_reads();
  role_ = PreCandidateRole{};
  log_info(id(), " is pre-candidate at term ", term_);
}

void Core::become_candidate() {
  MR_ASSERT(!leader_role());
  fail_reads();
  enter_term(term_ + 1);
  reset_timers();
  vote_ = id();
  role_ = CandidateRole{};
  log_info(id(), " is candidate at term ", term_);
}

void Core::become_leader() {
  MR_ASSERT(std::holds_alternative<CandidateRole>(role_));
  reset_timers();
  const LogIndex last = log_.last_index();
  LeaderRole leader;
  for (ReplicaId member : members_of(conf_)) {
    Progress progress(member, last + 1, config_);
    progress.learner = !is_voter(conf_, member);
    if (member == id()) {
      progress.match = last;
      progress.become_replicate();
      progress.recent_active = true;
    }
    leader.progress.push_back(std::move(progress));
  }
  // Any unapplied entry of an earlier term may be a configuration change (trap 9).
  leader.pending_conf_index = last;
  leader.term_start = last + 1;
  role_ = std::move(leader);
  log_info(id(), " is leader at term ", term_);

  // Entries of earlier terms are only committed together with one of this term (thesis 3.6.2, see
  // maybe_commit()). Without this empty entry they would wait for the next client's write.
  const auto appended = append_own(*leading(), {make_entry(EntryType::kNormal, {})});
  MR_ASSERT(appended.is_ok());
}

// -- Time.

void Core::tick() {
  ++ticks_;
  log_.retry_reads();
  free_buffers();
  if (hibernates_) return;
  if (leader_role()) {
    tick_leader();
  } else {
    tick_election();
  }
  expire_reads();
}

void Core::tick_election() {
  ++election_elapsed_;
  call_for_leader();
  if (election_elapsed_ < randomized_election_timeout_) return;
  if (election_elapsed_ - randomized_election_timeout_ < leader_grace_ticks()) return;
  if (!promotable()) {
    // It never campaigns, so nothing else would end its belief in a leader that has stepped down.
    if (leader() != kNoReplica && !promise_runs()) become_follower(term_, kNoReplica);
    return;
  }
  election_elapsed_ = 0;
  campaign();
}

void Core::tick_leader() {
  if (try_to_hibernate(*leading())) return;
  ++heartbeat_elapsed_;
  ++election_elapsed_;
  if (election_elapsed_ >= config_.election_ticks && !awaits_late_voters(*leading())) {
    election_elapsed_ = 0;
    if (config_.check_quorum) check_quorum_active(*leading());
    LeaderRole* leader = leading();
    if (leader == nullptr) return;
    // The target did not take over in time, and clients have waited long enough (trap 19).
    if (leader->transfer_target) abort_transfer(*leader);
  }
  LeaderRole& leader = *leading();
  for (Progress& member : leader.progress) member.inflights.shrink();
  // Further heartbeats would only add to the work that keeps the responses waiting.
  const bool skips_one =
      leader.awaits_heartbeat_response && config_.delays != nullptr && config_.delays->is_behind();
  if (heartbeat_elapsed_ >= (skips_one ? 2 : 1) * config_.heartbeat_ticks) {
    heartbeat_elapsed_ = 0;
    leader.awaits_heartbeat_response = leader.progress.size() > 1;
    broadcast_heartbeats(leader);
  }
  // Repeats the proposal to leave a joint configuration. It may have been refused, for example
  // during a transfer, and perhaps no entry will be applied that would trigger it (trap 23).
  maybe_leave_joint();
}

void Core::send(Message message) {
  message.from = id();
  switch (message.type) {
    case MessageType::kVote:
    case MessageType::kPreVote:
    case MessageType::kVoteResp:
    case MessageType::kPreVoteResp:
      break;  // Term of the campaign or of this replica: set by the sender.
    case MessageType::kProp:
    case MessageType::kReadIndex:
    case MessageType::kWake:
      break;  // These are for the leader of any term, so they carry no term.
    default:
      message.term = term_;
  }
  switch (message.type) {
    case MessageType::kAppResp:
    case MessageType::kVoteResp:
    case MessageType::kPreVoteResp:
      // These assert that something is durable, so they wait until it is (trap 1).
      after_append_.push_back(std::move(message));
      return;
    default:
      messages_.push_back(std::move(message));
  }
}

size_t Core::memory_bytes() const {
  size_t bytes = sizeof *this;
  for (const auto* ids :
       {&conf_.voters, &conf_.voters_outgoing, &conf_.learners, &conf_.learners_next}) {
    bytes += ids->capacity() * sizeof(ReplicaId);
  }
  if (const LeaderRole* leader = leader_role()) {
    bytes += leader->progress.capacity() * sizeof(Progress);
    for (const Progress& member : leader->progress) bytes += member.inflights.memory_bytes();
    bytes +=
        (leader->reads.held.capacity() + leader->reads.waiting.capacity()) * sizeof(PendingRead);
  }
  bytes +=
      (messages_.capacity() + after_append_.capacity() + on_advance_.capacity()) * sizeof(Message);
  bytes += spare_messages_.capacity() * sizeof(Message) + spare_entries_.capacity() * sizeof(Entry);
  bytes += read_states_.capacity() * sizeof(ReadState);
  return bytes + log_.memory_bytes();
}

}  // namespace multiraft::raft
