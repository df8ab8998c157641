#include "message_judge.h"

#include <algorithm>

#include "base/coverage.h"
#include "base/limits.h"

namespace multiraft::sim {
namespace {

using raft::MessageType;

std::string position(Term term, LogIndex index) { return to_string(term) + "/" + to_string(index); }

std::string about(const std::string& wrong, GroupId group, ReplicaId replica) {
  if (wrong.empty()) return "";
  return wrong + " (replica " + to_string(replica) + " of group " + to_string(group) + ")";
}

}  // namespace

std::string MessageJudge::sent(const wire::GroupMessage& sent) {
  const raft::Message& message = sent.message;
  Group& group = groups_[sent.group.value];
  std::string wrong;
  if (message.type == MessageType::kApp) {
    wrong = leads(group, message);
    if (wrong.empty()) wrong = appends(group, message);
    if (wrong.empty()) wrong = commits(group.leaders[message.term.value], message);
    if (wrong.empty()) wrong = changes(group, message);
  } else if (message.type == MessageType::kHeartbeat) {
    wrong = leads(group, message);
  } else if (message.type == MessageType::kVoteResp && !message.reject) {
    promises(message.from, {message.term, LogIndex()});
    wrong = votes(group, message.from, message.term, message.to);
  } else if (message.type == MessageType::kAppResp && !message.reject) {
    promises(message.from, {message.term, message.index});
  }
  return about(wrong, sent.group, message.from);
}

std::string MessageJudge::leads(Group& group, const raft::Message& message) {
  ReplicaId& leader = group.leaders[message.term.value].leader;
  if (leader == raft::kNoReplica) {
    leader = message.from;
    return votes(group, message.from, message.term, message.from);
  }
  if (leader == message.from) return "";
  return "INVARIANT 1: a second leader in term " + to_string(message.term);
}

std::string MessageJudge::votes(Group& group, ReplicaId voter, Term term, ReplicaId candidate) {
  const auto vote = group.votes.try_emplace({voter.value, term.value}, candidate).first;
  if (vote->second == candidate) return "";
  return "INVARIANT 9: a second vote in term " + to_string(term);
}

std::string MessageJudge::appends(Group& group, const raft::Message& message) {
  std::string wrong = holds(group, message, message.index, message.log_term);
  Term previous = message.log_term;
  for (const raft::Entry& entry : message.entries) {
    if (!wrong.empty()) break;
    const KnownEntry& known = group.entries
                                  .try_emplace({entry.index.value, entry.term.value},
                                               KnownEntry{entry.checksum, previous})
                                  .first->second;
    if (known.checksum != entry.checksum || known.previous != previous) {
      return "INVARIANT 3: logs differ at or before " + position(entry.term, entry.index);
    }
    wrong = holds(group, message, entry.index, entry.term);
    previous = entry.term;
  }
  return wrong;
}

/// Only one commit index of a leader can point at an entry of an earlier term: the one that it had
/// when it was elected.
std::string MessageJudge::commits(Leadership& leadership, const raft::Message& append) {
  LogIndex& inherited = leadership.last_inherited;
  if (append.log_term < append.term) inherited = std::max(inherited, append.index);
  for (const raft::Entry& entry : append.entries) {
    if (entry.term < append.term) inherited = std::max(inherited, entry.index);
  }
  if (append.commit > inherited) return "";
  if (!leadership.inherited_commit) leadership.inherited_commit = append.commit;
  if (*leadership.inherited_commit == append.commit) return "";
  return "INVARIANT 7: the leader of term " + to_string(append.term) + " commits " +
         to_string(append.commit) + ", an entry of an earlier term";
}

/// A leader proposes a change only when it has applied the one before, which is then committed.
std::string MessageJudge::changes(Group& group, const raft::Message& append) {
  std::set<LogIndex>& known = group.leaders[append.term.value].changes;
  for (const raft::Entry& entry : append.entries) {
    if (entry.type == raft::EntryType::kNormal) continue;
    group.last_change = std::max(group.last_change, entry.index);
    known.insert(entry.index);
    const auto open = known.upper_bound(append.commit);
    if (entry.term == append.term && open != known.end() && *open < entry.index) {
      return "INVARIANT 12: a change at " + to_string(entry.index) + ", while that at " +
             to_string(*open) + " is not committed";
    }
  }
  return "";
}

/// The leader that sends `append` has an entry of this term at this index.
std::string MessageJudge::holds(Group& group, const raft::Message& append, LogIndex index,
                                Term term) {
  const bool calls_it_committed = index <= append.commit;
  const auto found = group.committed.find(index.value);
  if (found == group.committed.end()) {
    if (calls_it_committed) group.committed[index.value] = {term, append.term};
    return "";
  }
  const Committed& committed = found->second;
  const bool was_deposed = append.term < committed.seen_in && !calls_it_committed;
  if (committed.term == term || was_deposed) return "";
  return "INVARIANT 4: the leader of term " + to_string(append.term) + " has " +
         position(term, index) + ", but " + position(committed.term, index) + " was committed";
}

void MessageJudge::promises(ReplicaId replica, Promise promise) {
  Promise& latest = promises_[replica.value].latest;
  latest = std::max(latest, promise);
}

MessageJudge::Promises MessageJudge::promises_of(ReplicaId replica) const {
  const auto found = promises_.find(replica.value);
  return found == promises_.end() ? Promises() : found->second;
}

void MessageJudge::process_ended(NodeId node) {
  for (auto& [replica, promises] : promises_) {
    if (ReplicaId(replica).node() == node) promises.of_earlier_processes = promises.latest;
  }
  absl::erase_if(last_seen_, [&](const auto& seen) { return seen.second.id.node() == node; });
}

std::string MessageJudge::judge(const host::ReplicaStatus& status) {
  const raft::HardState& state = status.raft.hard_state;
  const Promise promised = promises_of(status.raft.id).of_earlier_processes;
  std::string wrong;
  // A leader of a later term may have cut the log, so the index counts only within its term.
  if (Promise{state.term, status.last_index} < promised) {
    wrong = "INVARIANT 8: it promised " + position(promised.term, promised.index) +
            " before a restart, and has only " + position(state.term, status.last_index);
  } else if (status.raft.applied_index > state.commit || state.commit > status.last_index) {
    wrong = "INVARIANT 10: applied " + to_string(status.raft.applied_index) + ", committed " +
            to_string(state.commit) + ", last " + to_string(status.last_index);
  } else {
    wrong = judge_members(status);
  }
  raft::RaftStatus& before = last_seen_[status.raft.id.value];
  if (wrong.empty()) wrong = judge_progress(before, status);
  before = status.raft;
  return about(wrong, status.group, status.raft.id);
}

std::string MessageJudge::judge_progress(const raft::RaftStatus& before,
                                         const host::ReplicaStatus& now) {
  const raft::HardState& old_state = before.hard_state;
  const raft::HardState& state = now.raft.hard_state;
  // Only leaders: a follower begins again from its disk when it cannot install a snapshot.
  if (state.term != old_state.term || before.soft_state.role != raft::Role::kLeader ||
      now.raft.soft_state.role != raft::Role::kLeader) {
    return "";
  }
  if (state.commit < old_state.commit || now.raft.applied_index < before.applied_index) {
    return "INVARIANT 2: its commit index or its applied index went back";
  }
  // The quorum of a commit is known only if the leader had the same members all the time.
  const raft::ConfState& conf = now.raft.conf_state;
  if (state.commit == old_state.commit || conf != before.conf_state ||
      groups_[now.group.value].last_change > before.applied_index) {
    return "";
  }
  MR_COVERAGE("sim: quorum of a commit checked");
  if (acknowledged_by_quorum(conf.voters, now.raft) &&
      acknowledged_by_quorum(conf.voters_outgoing, now.raft)) {
    return "";
  }
  return "INVARIANT 6: no quorum has acknowledged " + position(state.term, state.commit);
}

/// The leader's own acknowledgement is not sent anywhere, so it is taken for granted.
bool MessageJudge::acknowledged_by_quorum(const std::vector<ReplicaId>& voters,
                                          const raft::RaftStatus& leader) const {
  const Promise needed{leader.hard_state.term, leader.hard_state.commit};
  const auto acknowledged = std::ranges::count_if(voters, [&](ReplicaId voter) {
    return voter == leader.id || promises_of(voter).latest >= needed;
  });
  return voters.empty() || static_cast<size_t>(acknowledged) > voters.size() / 2;
}

std::string MessageJudge::judge_members(const host::ReplicaStatus& leader) const {
  for (const raft::MemberProgress& member : leader.raft.members) {
    if (member.id == leader.raft.id || member.match_index == LogIndex()) continue;
    const Promise counted{leader.raft.hard_state.term, member.match_index};
    if (promises_of(member.id).latest < counted) {
      return "INVARIANT 11: it counts on " + position(counted.term, counted.index) + " at " +
             to_string(member.id) + ", which never acknowledged that";
    }
    if (member.match_index >= member.next_index ||
        member.inflight_messages > limits::kInflightMessagesMax) {
      return "INVARIANT 11: its window for " + to_string(member.id) + " is out of bounds";
    }
  }
  return "";
}

}  // namespace multiraft::sim
