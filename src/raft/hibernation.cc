// Hibernation: an idle group sends no heartbeats and needs no ticks
// (docs/adr/0033-hibernation.md).
//
//   leader     idle -- heartbeat "hibernate" ----------- all agree: hibernates ---- write: wakes
//                                \           / "hibernate"                            \ append
//   follower                  has everything: hibernates ----------------------------- wakes
//
// A replica that hibernates has only stopped its timers. It keeps its role, its term and its
// promises, and wakes before it handles anything. Raft is safe however slowly time passes, so a
// mistake here can delay an election, but cannot lose a write or allow a stale read.
//
// Meanwhile the heartbeats between nodes (NodeLiveness) stand in for those of the group.

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "raft/core.h"

namespace multiraft::raft {
namespace {

/// A follower that is awake calls for its leader each time it has missed this many heartbeats.
constexpr uint32_t kMissedHeartbeatsPerCall = 3;

/// A group goes back to its own heartbeats well before a node counts as silent. Otherwise followers
/// would give up a leader that they have just heard, or sleep on when it steps down.
bool pulses_are_fresh(const Config& config, ReplicaId member) {
  return config.liveness->silent_ticks(member.node()) <= config.election_ticks / 2;
}

}  // namespace

bool Core::node_is_live(ReplicaId member) const {
  return config_.liveness->silent_ticks(member.node()) < config_.election_ticks;
}

bool Core::needs_ticks() const {
  // Promises end by ticks. One that stood still would delay the election after the leader's death.
  return !hibernates_ || promise_runs() || log_.applied() < log_.committed();
}

// -- The leader.

/// The group does not wait for a dead node. The host wakes it when that node is back.
bool Core::is_absent(const Progress& member) const {
  return !member.recent_active && !node_is_live(member.id);
}

bool Core::is_idle(const LeaderRole& leader) const {
  const LogIndex last = log_.last_index();
  if (!electable_ || log_.applied() < last || is_joint(conf_) || leader.transfer_target ||
      !leader.reads.waiting.empty()) {
    return false;
  }
  const VoteResult heard = quorum_vote(conf_, [&](ReplicaId voter) {
    return voter == id() || pulses_are_fresh(config_, voter) ? 1 : -1;
  });
  if (heard != VoteResult::kWon) return false;
  return std::all_of(leader.progress.begin(), leader.progress.end(), [&](const Progress& member) {
    return is_absent(member) ||
           (member.match == last && member.state() == ProgressState::kReplicate);
  });
}

bool Core::agrees_to_hibernate(const LeaderRole& leader, const Progress& member) const {
  if (member.id == id()) return true;
  return member.hibernation_round >= leader.hibernation_round && node_is_live(member.id);
}

/// There is no reason to wait: an offer costs no more than the message that it replaces, and waking
/// costs nothing.
bool Core::begin_to_offer(LeaderRole& leader) {
  if (config_.liveness == nullptr || leader.hibernation_round != 0 || !is_idle(leader))
    return false;
  leader.hibernation_round = leader.reads.last_round + 1;
  return true;
}

bool Core::try_to_hibernate(LeaderRole& leader) {
  if (config_.liveness == nullptr) return false;
  if (!is_idle(leader)) {
    wake();
    return false;
  }
  if (begin_to_offer(leader)) return false;
  for (const Progress& member : leader.progress) {
    if (!agrees_to_hibernate(leader, member) && !is_absent(member)) return false;
  }
  const VoteResult agreed = quorum_vote(conf_, [&](ReplicaId voter) {
    return agrees_to_hibernate(leader, *find_progress(leader.progress, voter)) ? 1 : -1;
  });
  if (agreed != VoteResult::kWon) return false;
  MR_COVERAGE("raft: leader hibernates");
  // The check of the quorum may just have cleared these marks, and no answer will set them again.
  for (Progress& member : leader.progress) {
    member.recent_active = agrees_to_hibernate(leader, member);
    // An absent member must not look like one that keeps up.
    if (!member.recent_active && member.state() == ProgressState::kReplicate) member.become_probe();
  }
  hibernates_ = true;
  return true;
}

// -- Followers.

bool Core::may_hibernate_with(const Message& heartbeat) const {
  // Heartbeats and appends overtake each other: the offer must be about the log as it is now.
  return heartbeat.hibernate && config_.liveness != nullptr && electable_ &&
         heartbeat.commit == log_.last_index() && follower_role()->reads.empty() &&
         pulses_are_fresh(config_, heartbeat.from);
}

/// The leader may hibernate while this replica is awake, for example after a restart. A voter would
/// wake it by a campaign in the end, but a learner would wait forever.
void Core::call_for_leader() {
  if (config_.liveness == nullptr || following() == nullptr) return;
  if (election_elapsed_ % (kMissedHeartbeatsPerCall * config_.heartbeat_ticks) != 0) return;
  // Voters that know no leader are about to campaign anyway, perhaps in thousands of groups at
  // once.
  if (leader() == kNoReplica && promotable()) return;
  for (const ReplicaId voter : voters_of(conf_)) {
    if (voter == id()) continue;
    Message call;
    call.type = MessageType::kWake;
    call.to = voter;
    send(std::move(call));
  }
}

bool Core::give_up_silent_leader() {
  wake();
  FollowerRole* follower = following();
  if (follower == nullptr || follower->leader == kNoReplica || promise_runs()) return false;
  // The last heartbeat of the group may be one tick newer than that of the node.
  if (election_elapsed_ + 1 < config_.election_ticks + leader_grace_ticks()) return false;
  log_info(id(), " gives up leader ", follower->leader, ": its node is silent");
  become_follower(term_, kNoReplica);
  return true;
}

// -- Waking.

void Core::wake_for(const Message& message) {
  switch (message.type) {
    case MessageType::kStorageAppendResp:
    case MessageType::kStorageApplyResp:
      return;
    case MessageType::kHeartbeatResp:
      // Answers to heartbeats do not make a group busy.
      if (hibernates_ && !message.hibernate) wake();
      return;
    case MessageType::kWake:
      if (leader_role()) wake();
      return;
    default:
      wake();
  }
}

void Core::wake() {
  LeaderRole* leader = leading();
  if (leader != nullptr) leader->hibernation_round = 0;
  if (!std::exchange(hibernates_, false)) return;
  // The timers go on as if the heartbeats of the nodes had been those of the group.
  if (leader == nullptr) {
    const uint32_t silent = config_.liveness->silent_ticks(following()->leader.node());
    election_elapsed_ = std::min(silent, config_.election_ticks);
    return;
  }
  election_elapsed_ = 0;
  for (Progress& member : leader->progress) {
    if (member.id == id() || pulses_are_fresh(config_, member.id)) continue;
    member.recent_active = false;
    election_elapsed_ = config_.election_ticks / 2;
  }
}

}  // namespace multiraft::raft
