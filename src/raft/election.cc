#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "raft/core.h"

namespace multiraft::raft {
namespace {

void record(Ballot& ballot, ReplicaId voter, bool granted) {
  for (const auto& [known, vote] : ballot.votes) {
    if (known == voter) return;
  }
  ballot.votes.emplace_back(voter, granted);
}

VoteResult count(const Ballot& ballot, const ConfState& conf) {
  return quorum_vote(conf, [&](ReplicaId voter) {
    for (const auto& [known, granted] : ballot.votes) {
      if (known == voter) return granted ? 1 : -1;
    }
    return 0;
  });
}

bool has_granted(const Ballot& ballot, ReplicaId voter) {
  return std::find(ballot.votes.begin(), ballot.votes.end(), std::pair(voter, true)) !=
         ballot.votes.end();
}

}  // namespace

// -- Candidates.

void Core::campaign() { start_campaign(config_.pre_vote ? Campaign::kPreVote : Campaign::kVote); }

/// Members that have just started assume that they made a promise before. This campaign overrides
/// that, like a transfer. Any leader that holds a promise has its term or a later one, so it
/// deposes nobody.
void Core::campaign_first() { start_campaign(Campaign::kTransfer); }

bool Core::promotable() const {
  // Learners only receive the log (thesis 4.2.1). While a snapshot is being installed, neither log
  // nor configuration are complete.
  return electable_ && is_voter(conf_, id()) && !log_.has_snapshot();
}

/// A candidate counts votes by the configuration that it has applied. The others must not have left
/// that one already (trap 8). Example: the voters were {1, 2, 3}; then 4 and 5 were added by
/// committed entries, which replica 3 has but has not applied. If 3 campaigned, it would count the
/// votes of 2 and 3 as a majority, while 1 could win the same term with 4 and 5.
bool Core::has_unapplied_conf_change() const {
  return log_.applied() < log_.committed() &&
         log_.has_conf_change(log_.applied() + 1, log_.committed() + 1);
}

/// Begins an election (thesis 3.4): a replica that hears no leader for its election timeout asks
/// for votes, and leads once it has a majority of them.
void Core::start_campaign(Campaign kind) {
  wake();
  if (leader_role()) {
    log_debug(id(), " leads already and does not campaign");
    return;
  }
  if (!promotable()) {
    log_warn(id(), " is unpromotable and can not campaign");
    return;
  }
  // An order to take over comes from the leader to whom this replica gave its promise, or from one
  // that was elected after the promise expired. A single voter waits as well: it may be the only
  // one since a moment ago, and its old leader may not know yet that it was removed.
  if (kind != Campaign::kTransfer && promise_runs()) {
    MR_COVERAGE("raft: campaign refused over a promise");
    log_info(id(), " does not campaign at term ", term_, ": it promised to stay with a leader");
    return;
  }
  if (has_unapplied_conf_change()) {
    MR_COVERAGE("raft: campaign with an unapplied configuration change refused");
    log_warn(id(), " does not campaign at term ", term_,
             ": a committed configuration change is not applied yet");
    return;
  }
  log_info(id(), " starts an election at term ", term_);
  request_votes(kind);
}

/// First asks "would you vote for me?" without changing the term, then really votes in the next
/// term (thesis 9.6). So a replica that was cut off returns with its old term and does not depose a
/// leader that all others hear.
void Core::request_votes(Campaign kind) {
  const bool pre_vote = kind == Campaign::kPreVote;
  Term vote_term = term_ + 1;
  if (pre_vote) {
    become_pre_candidate();
  } else {
    become_candidate();
    vote_term = term_;
  }
  const LogPosition last = log_.last();
  for (ReplicaId voter : voters_of(conf_)) {
    Message message;
    message.to = voter;
    message.term = vote_term;
    if (voter == id()) {
      // The replica's own vote counts once it is durable, like any other.
      message.type = pre_vote ? MessageType::kPreVoteResp : MessageType::kVoteResp;
    } else {
      message.type = pre_vote ? MessageType::kPreVote : MessageType::kVote;
      message.index = last.index;
      message.log_term = last.term;
      message.leadership_transfer = kind == Campaign::kTransfer;
    }
    send(std::move(message));
  }
}

void Core::handle_vote_response(const Message& message) {
  const bool pre_vote = message.type == MessageType::kPreVoteResp;
  Ballot* ballot = nullptr;
  if (auto* candidate = std::get_if<CandidateRole>(&role_)) {
    if (!pre_vote) ballot = &candidate->ballot;
  } else if (auto* pre_candidate = std::get_if<PreCandidateRole>(&role_)) {
    // A granted pre-vote names the next term; with any other term it belongs to an older round.
    const Term expected = message.reject ? term_ : term_ + 1;
    if (pre_vote && message.term == expected) ballot = &pre_candidate->ballot;
  }
  if (ballot == nullptr) return;

  record(*ballot, message.from, !message.reject);
  log_info(id(), " has ", message.reject ? "a rejection" : "the vote", " of ", message.from,
           " at term ", term_);
  switch (count(*ballot, conf_)) {
    case VoteResult::kPending:
      return;
    case VoteResult::kLost:
      // Waits for its election timeout like the others. The term stays.
      become_follower(term_, kNoReplica);
      return;
    case VoteResult::kWon:
      if (pre_vote) {
        request_votes(Campaign::kVote);
      } else if (!promotable()) {
        become_follower(term_, kNoReplica);
      } else if (!has_granted(*ballot, id())) {
        // The votes of others suffice, but the new term is not durable here yet. Suppose 1 led term
        // 5 now, with the votes of 2 and 3, appended an entry and crashed. It would restart in term
        // 4, campaign for term 5, get the same votes and append another entry with the same index
        // and term. Nobody could tell the two entries apart.
        MR_COVERAGE("raft: elected before the own vote is durable");
      } else {
        become_leader();
        broadcast_appends(*leading());
      }
      return;
  }
}

// -- Voters.

bool Core::promise_runs() const { return ticks_ < promised_until_tick_; }

uint32_t Core::leader_grace_ticks() const {
  if (config_.delays == nullptr || leader() == kNoReplica) return 0;
  return config_.delays->grace_ticks(leader().node());
}

/// A replica that heard from a leader within the shortest election timeout ignores vote requests
/// and their higher term (thesis 4.2.3, 6.2). Example: replica 4 was removed from {1, 2, 3, 4} and
/// does not know it. It hears no heartbeats and campaigns again and again. Without this rule each
/// of its terms would depose a leader that serves 1, 2 and 3 well.
bool Core::keeps_its_leader(ReplicaId candidate) const {
  if (!config_.check_quorum) return false;
  if (promise_runs()) return true;
  if (leader_role()) return true;
  // A leader that campaigns has stepped down.
  const uint32_t grace = candidate == leader() ? 0 : leader_grace_ticks();
  return leader() != kNoReplica && election_elapsed_ < config_.election_ticks + grace;
}

void Core::handle_vote_request(const Message& message) {
  const bool pre_vote = message.type == MessageType::kPreVote;
  // One vote per term (thesis 3.4): two majorities have a common member, so two candidates cannot
  // both win. A replica with a leader does not elect another one in the same term. The vote is
  // decided and recorded only here (trap 4).
  //
  // Learners vote when asked, since they may have been promoted without knowing it yet (trap 22).
  // Voters are {1, 2, 3}, and 4 is promoted: with four voters three votes are needed. 1, 2 and 3
  // apply that, and leader 1 crashes before 4 hears of it. 2 and 3 cannot elect anybody without 4:
  // If it refused because it still believes to be a learner, the group would have no leader
  // although three of its four voters are alive.
  const bool may_vote = vote_ == message.from || (vote_ == kNoReplica && leader() == kNoReplica) ||
                        (pre_vote && message.term > term_);
  // A request in this replica's own term was not checked against the promise on which
  // leases rest: the term may have come from a message that overtook the leader's (trap
  // 17).
  const bool promised = promise_runs() && !message.leadership_transfer;
  // Every committed entry is on a majority, every candidate needs a vote from that majority, and a
  // voter refuses a candidate with less: so a leader has all committed entries (thesis 3.6.1).
  const bool granted =
      may_vote && !promised && log_.is_up_to_date({message.log_term, message.index});

  Message answer;
  answer.type = pre_vote ? MessageType::kPreVoteResp : MessageType::kVoteResp;
  answer.to = message.from;
  // The requested term, so that the candidate knows which round this answers: for a pre-vote it
  // differs from this replica's own term.
  answer.term = granted ? message.term : term_;
  log_info(id(), granted ? " grants " : " rejects ", message_type_name(message.type), " of ",
           message.from, " for term ", message.term);
  if (!granted) return reject_vote(std::move(answer));
  send(std::move(answer));
  if (!pre_vote) {
    election_elapsed_ = 0;
    vote_ = message.from;
  }
}

void Core::reject_vote(Message answer) {
  answer.reject = true;
  const Result<Term> term = log_.term(log_.committed());
  if (config_.commit_in_rejections && term.is_ok()) {
    answer.commit = log_.committed();
    answer.log_term = *term;
  }
  send(std::move(answer));
}

void Core::learn_commit(const Message& rejection) {
  // What is committed stays committed in any term. If this log has the same entry at that index,
  // both logs are equal up to there.
  if (rejection.commit <= log_.committed() || leader_role()) return;
  if (!log_.matches({rejection.log_term, rejection.commit})) return;
  MR_COVERAGE("raft: commit index learnt from a rejected vote");
  log_info(id(), " learns from ", rejection.from, " that index ", rejection.commit,
           " is committed");
  log_.commit_to(rejection.commit);
  // This campaign may count votes by an outdated configuration. It begins again once the committed
  // entries are applied (trap 8).
  if (following() == nullptr) become_follower(term_, kNoReplica);
}

// -- Leadership and quorum.

/// A leader steps down if it has heard no majority for an election timeout (thesis 6.2). Example:
/// leader 1 is cut off from 2 and 3, which elect 2. Clients that still reach 1 would wait for
/// commits that never come. Now they are refused and find 2.
void Core::check_quorum_active(LeaderRole& leader) {
  const VoteResult active = quorum_vote(conf_, [&](ReplicaId voter) {
    if (voter == id()) return 1;
    const Progress* member = find_progress(leader.progress, voter);
    return member != nullptr && member->recent_active ? 1 : -1;
  });
  if (active != VoteResult::kWon) {
    log_warn(id(), " steps down at term ", term_, ": it does not hear from a quorum");
    become_follower(term_, kNoReplica);
    return;
  }
  for (Progress& member : leader.progress) {
    member.missed_check = !member.recent_active;
    member.recent_active = member.id == id();
  }
}

/// The check of the quorum is postponed if it would fail only because of voters whose grace period
/// is still running.
bool Core::awaits_late_voters(const LeaderRole& leader) const {
  if (config_.delays == nullptr) return false;
  const auto has_quorum = [&](bool with_late_voters) {
    const VoteResult result = quorum_vote(conf_, [&](ReplicaId voter) {
      const Progress* member = find_progress(leader.progress, voter);
      if (voter == id() || (member != nullptr && member->recent_active)) return 1;
      const uint32_t grace = with_late_voters ? config_.delays->grace_ticks(voter.node()) : 0;
      return election_elapsed_ < config_.election_ticks + grace ? 1 : -1;
    });
    return result == VoteResult::kWon;
  };
  return !has_quorum(false) && has_quorum(true);
}

void Core::forget_leader() {
  wake();
  if (config_.promise_ms > 0) {
    log_error(id(), " does not forget its leader: leases rest on it");
    return;
  }
  FollowerRole* follower = following();
  if (follower == nullptr || follower->leader == kNoReplica) return;
  log_info(id(), " forgets leader ", follower->leader, " at term ", term_);
  fail_reads();
  follower->leader = kNoReplica;
}

void Core::step_down() {
  if (following() != nullptr) return;
  log_info(id(), " steps down at term ", term_, ": it was told to");
  become_follower(term_, kNoReplica);
}

/// Transfers leadership (thesis 3.10): the leader accepts no proposals, sends the target the rest
/// of the log, and tells it to campaign at once. The target wins, since no log is longer.
void Core::transfer_leadership(ReplicaId to) {
  LeaderRole* leader = leading();
  if (leader == nullptr) {
    log_info(id(), " does not lead and has nothing to hand over");
    return;
  }
  Progress* target = find_progress(leader->progress, to);
  if (target == nullptr || target->learner) {
    log_info(id(), " does not hand over to ", to, ": it is no voter");
    return;
  }
  if (leader->transfer_target == to) return;
  if (leader->transfer_target) abort_transfer(*leader);
  if (to == id()) return;
  wake();
  log_info(id(), " hands over to ", to, " at term ", term_);
  leader->transfer_target = to;
  election_elapsed_ = 0;  // The target has one election timeout from now.
  if (target->match == log_.last_index()) {
    send_timeout_now(*leader);
  } else {
    target->unpause();
    send_append(*target, true);
  }
}

void Core::send_timeout_now(LeaderRole& leader) {
  // This message may arrive long after the transfer was given up, and the target is then
  // elected in spite of the members' promises. So no lease is valid for the rest of this term
  // (trap 18).
  leader.timeout_now_sent = true;
  Message message;
  message.type = MessageType::kTimeoutNow;
  message.to = leader.transfer_target;
  send(std::move(message));
}

void Core::abort_transfer(LeaderRole& leader) {
  log_info(id(), " gives up handing over to ", leader.transfer_target);
  leader.transfer_target = kNoReplica;
}

void Core::handle_timeout_now(const Message& message) {
  if (following() == nullptr) return;
  log_info(id(), " campaigns at term ", term_, " because ", message.from, " hands over");
  // Without a pre-vote, which would fail because members still hear the old leader.
  start_campaign(Campaign::kTransfer);
}

bool Core::lease_possible() const {
  const LeaderRole* leader = leader_role();
  return leader != nullptr && committed_in_term() && !leader->transfer_target &&
         !leader->timeout_now_sent;
}

}  // namespace multiraft::raft
