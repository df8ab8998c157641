#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "raft/core.h"
#include "raft/entry_checksum.h"

namespace multiraft::raft {
namespace {

Status dropped(const char* why) { return Status(StatusCode::kUnavailable, why); }

}  // namespace

// -- Proposals.

Result<ProposalPosition> Core::propose(std::vector<Entry> entries) {
  MR_ASSERT(!entries.empty());
  if (leader_role()) return propose_at_leader(std::move(entries), nullptr);
  Message message;
  message.type = MessageType::kProp;
  message.from = id();
  message.entries = std::move(entries);
  MR_RETURN_IF_ERROR(handle_proposal(std::move(message)));
  return ProposalPosition{};
}

Status Core::handle_proposal(Message message) {
  if (leader_role()) return propose_at_leader(std::move(message.entries), nullptr).status();
  FollowerRole* follower = following();
  if (follower == nullptr || follower->leader == kNoReplica) {
    return dropped("raft proposal dropped: no leader");
  }
  if (config_.disable_proposal_forwarding) {
    return dropped("raft proposal dropped: not the leader");
  }
  message.to = follower->leader;
  send(std::move(message));
  return Status::ok();
}

Result<ProposalPosition> Core::propose_at_leader(std::vector<Entry> entries, bool* replaced) {
  LeaderRole& leader = *leading();
  if (find_progress(leader.progress, id()) == nullptr) {
    return dropped("raft proposal dropped: this replica left the group");
  }
  if (leader.transfer_target) {
    return dropped("raft proposal dropped: leadership is being transferred");
  }
  LogIndex pending = leader.pending_conf_index;
  const bool all_kept = screen_conf_changes(entries, &pending);
  const Result<ProposalPosition> first = append_own(leader, std::move(entries));
  if (!first.is_ok()) return first;
  leader.pending_conf_index = pending;
  if (replaced != nullptr) *replaced = !all_kept;
  broadcast_appends(leader);
  return first;
}

Entry Core::make_entry(EntryType type, SharedBytes data) const {
  Entry entry;
  entry.type = type;
  entry.checksum = payload_checksum(config_.checksum_seed, data);
  entry.data = std::move(data);
  return entry;
}

Result<ProposalPosition> Core::append_own(LeaderRole& leader, std::vector<Entry> entries) {
  // A single oversized proposal is allowed if nothing else is uncommitted, or it could never be
  // proposed. Empty entries are always allowed: they start a term and end a joint configuration.
  const size_t bytes = payload_bytes(entries);
  const size_t limit = config_.uncommitted_bytes_max;
  if (leader.uncommitted_bytes > 0 && bytes > 0 &&
      (leader.uncommitted_bytes > limit || bytes > limit - leader.uncommitted_bytes)) {
    MR_COVERAGE("raft: proposal refused, the uncommitted tail is full");
    return Status(StatusCode::kOverloaded, "raft proposal dropped: too much is uncommitted");
  }
  leader.uncommitted_bytes += bytes;
  wake();

  LogIndex index = log_.last_index();
  const ProposalPosition first{index + 1, term_};
  for (Entry& entry : entries) {
    entry.term = term_;
    entry.index = ++index;
    entry.checksum =
        entry_checksum(entry.checksum, entry.term, entry.index, entry.type, entry.data.size());
  }
  log_.append(std::move(entries));
  // The leader writes to its disk while it replicates, and its own copy counts once it is durable,
  // like any other (thesis 10.2.1). With members 1, 2 and 3 an entry is committed as soon as 2 and
  // 3 have it on disk, even if the disk of leader 1 is the slowest.
  Message own;
  own.type = MessageType::kAppResp;
  own.to = id();
  own.index = index;
  send(std::move(own));
  return first;
}

// -- Sending.

void Core::broadcast_appends(LeaderRole& leader) {
  for (Progress& member : leader.progress) {
    if (member.id != id()) send_append(member, true);
  }
}

void Core::broadcast_pending(LeaderRole& leader) {
  for (Progress& member : leader.progress) {
    if (member.id != id()) send_append(member, false);
  }
}

void Core::announce_commit() {
  LeaderRole* leader = leading();
  if (leader == nullptr) return;
  // After a lone write, one round announces the commit and ends the heartbeats.
  if (commit_is_news() && begin_to_offer(*leader)) return broadcast_heartbeats(*leader);
  for (Progress& member : leader->progress) {
    if (is_news(member)) send_append(member, true);
  }
}

bool Core::commit_is_news() const {
  const LeaderRole* leader = leader_role();
  return leader != nullptr &&
         std::any_of(leader->progress.begin(), leader->progress.end(),
                     [this](const Progress& member) { return is_news(member); });
}

/// True for replicating members only: others learn the commit index with probes and snapshots.
bool Core::is_news(const Progress& member) const {
  if (member.patient) return false;
  return member.id != id() && member.state() == ProgressState::kReplicate && !member.paused() &&
         member.can_bump_commit(log_.committed());
}

void Core::end_patience(ReplicaId id_of_member) {
  LeaderRole* leader = leading();
  if (leader == nullptr) return;
  Progress* member = find_progress(leader->progress, id_of_member);
  if (member == nullptr || !std::exchange(member->patient, false)) return;
  if (is_news(*member)) send_append(*member, true);
}

void Core::retry_reads() {
  log_.retry_reads();
  LeaderRole* leader = leading();
  if (leader == nullptr) return;
  for (Progress& member : leader->progress) {
    if (member.id == id()) continue;
    // Fill the window: otherwise each portion would wait for the answer to the previous one.
    while (send_append(member, false)) {
    }
  }
}

/// Each append names the entry before its first one, and a member refuses it where its own log
/// differs there. By induction two logs that agree on the index and term of an entry agree on
/// everything before it (thesis 3.5, log matching).
bool Core::send_append(Progress& member, bool even_if_empty, bool with_entries) {
  if (member.paused()) return false;
  const LogIndex previous = member.next - 1;
  const Result<Term> previous_term = log_.term(previous);
  if (!previous_term.is_ok()) return send_snapshot(member);

  // If the window is full, an empty append is sent. Only its answer can show that all appends of
  // the window were lost.
  std::vector<Entry> entries;
  if (with_entries && (member.state() != ProgressState::kReplicate || !member.inflights.full())) {
    Result<std::vector<Entry>> read = log_.entries(member.next, config_.message_bytes_max);
    if (!read.is_ok()) {
      if (read.status().code() == StatusCode::kNotFound) return send_snapshot(member);
      return false;  // retry_reads() or a heartbeat tries again.
    }
    entries = std::move(*read);
  }
  if (entries.empty() && !even_if_empty) return false;

  const size_t count = entries.size();
  const size_t bytes = payload_bytes(entries);
  Message message;
  message.type = MessageType::kApp;
  message.to = member.id;
  message.index = previous;
  message.log_term = *previous_term;
  message.commit = log_.committed();
  message.entries = std::move(entries);
  send(std::move(message));
  member.sent_entries(count, bytes);
  member.sent_commit(log_.committed());
  return true;
}

bool Core::send_snapshot(Progress& member) {
  // A snapshot is expensive, so wait until the member shows that it is alive.
  if (!member.recent_active) return false;
  Result<std::shared_ptr<const Snapshot>> snapshot = log_.storage().snapshot();
  if (!snapshot.is_ok() || *snapshot == nullptr || (*snapshot)->empty()) return false;
  log_debug(id(), " sends ", member.id, " a snapshot at ", (*snapshot)->index);
  member.become_snapshot((*snapshot)->index);
  Message message;
  message.type = MessageType::kSnap;
  message.to = member.id;
  message.snapshot = std::move(*snapshot);
  send(std::move(message));
  return true;
}

void Core::broadcast_heartbeats(LeaderRole& leader) {
  note_round_sent(leader);
  for (Progress& member : leader.progress) {
    if (member.id == id()) continue;
    // Not beyond what the member is known to have: the rest of its log may differ from this one,
    // which an append would detect but a heartbeat cannot.
    const LogIndex commit = std::min(member.match, log_.committed());
    Message message;
    message.type = MessageType::kHeartbeat;
    message.to = member.id;
    message.commit = commit;
    // Tells a member that lags how far behind it is.
    message.reject_hint = log_.committed();
    message.read_id = ReadId(leader.reads.last_round);
    message.hibernate = leader.hibernation_round != 0;
    send(std::move(message));
    member.sent_commit(commit);
  }
}

// -- Answers.

void Core::handle_append_response(const Message& message) {
  LeaderRole* leader = leading();
  if (leader == nullptr) return;
  Progress* member = find_progress(leader->progress, message.from);
  if (member == nullptr) return;
  member->patient = message.patient;
  member->recent_active = true;
  if (message.reject) {
    handle_rejection(*member, message);
  } else if (message.index <= log_.last_index()) {
    handle_acceptance(*leader, *member, message.index);
  }
}

void Core::handle_rejection(Progress& member, const Message& message) {
  // The member reports where its log may match, and its term there. Entries of this log with a
  // newer term cannot match at or below that place, so one answer skips a whole term (thesis 3.5,
  // "if desired").
  //
  //   index    1 2 3 4 5 6 7
  //   leader   1 3 3 3 5 5      appends behind 6, term 5
  //   member   1 1 1 1 2 2 2    refuses: at or below 6 its terms are at most 2
  //
  // The leader's last entry of term 2 or earlier is at 1, and that is where it tries next.
  LogIndex hint = message.reject_hint;
  if (message.log_term > Term()) hint = log_.find_conflict(hint, message.log_term).index;
  const LogIndex acknowledged = member.match;
  if (!member.maybe_decrease(message.index, hint)) return;
  if (member.match < acknowledged) {
    log_error(id(), ": member ", member.id, " refuses entry ", acknowledged,
              " that it has acknowledged: it lost a part of its log");
  }
  log_debug(id(), " probes ", member.id, " at ", member.next, " after a rejection of ",
            message.index);
  if (member.state() == ProgressState::kReplicate) member.become_probe();
  send_append(member, true);
}

void Core::handle_acceptance(LeaderRole& leader, Progress& member, LogIndex index) {
  // An answer without news still ends the probing: the member has what it was asked for.
  const bool news = member.maybe_update(index);
  const bool probed = member.match == index && member.state() == ProgressState::kProbe;
  if (!news && !probed) return;
  switch (member.state()) {
    case ProgressState::kProbe:
      member.become_replicate();
      break;
    case ProgressState::kSnapshot:
      // Whatever snapshot was sent, the member can now continue with this log.
      if (member.match + 1 >= log_.first_index()) {
        member.become_probe();
        member.become_replicate();
      }
      break;
    case ProgressState::kReplicate:
      member.inflights.free_up_to(index);
      break;
  }

  const bool self = member.id == id();
  if (maybe_commit(leader)) {
    release_held_reads(leader);
    // Configuration changes are announced at once: a removed member hears nothing later.
    if (config_.announce_commits || leader.pending_conf_index > log_.applied()) {
      broadcast_appends(leader);
    }
  } else if (config_.announce_commits && !self && member.can_bump_commit(log_.committed())) {
    send_append(member, true);
  }
  if (self) return;
  // There is space in the window again.
  while (send_append(member, false)) {
  }
  if (leader.transfer_target == member.id && member.match == log_.last_index()) {
    send_timeout_now(leader);
  }
}

void Core::handle_heartbeat_response(const Message& message) {
  LeaderRole* leader = leading();
  if (leader == nullptr) return;
  Progress* member = find_progress(leader->progress, message.from);
  if (member == nullptr) return;
  member->recent_active = true;
  leader->awaits_heartbeat_response = false;
  const bool repeats_probe =
      config_.repeat_probes_empty && member->state() == ProgressState::kProbe && member->paused();
  member->unpause();
  // An answer to a heartbeat is also the signal to repeat lost messages, or to detect the loss.
  if (member->match < log_.last_index() || member->state() == ProgressState::kProbe) {
    send_append(*member, true, /*with_entries=*/!repeats_probe);
    if (repeats_probe && member->state() == ProgressState::kProbe) member->pause();
  }
  const uint64_t round = message.read_id.value;
  member->hibernation_round = message.hibernate ? round : 0;
  if (round > member->acked_round && round <= leader->reads.last_round) {
    member->acked_round = round;
    // Settings may differ between members, for example while leases are being enabled.
    if (message.promise_ms >= config_.promise_ms) member->promised_round = round;
    release_confirmed_reads(*leader);
  }
}

/// An entry is committed once a majority has it on disk. But a leader counts copies only for
/// entries of its own term; older entries are committed together with them (thesis 3.6.2, trap 5).
///
///   index 2 of     1  2  3  4  5
///   term 2         a  a            1 leads, and crashes
///   term 3         a  a  .  .  b   5 is elected by 3 and 4, and crashes
///   term 4         a  a  a  .  b   1 leads again and sends on the old entry
///
/// A majority has `a` now. If that made it committed and 1 crashed, 5 could still be elected by 3
/// and 4, because `b` is of a newer term than `a`, and would replace it. An entry of term 4 behind
/// `a` on a majority rules that out.
bool Core::maybe_commit(LeaderRole& leader) {
  const LogIndex index(quorum_index(conf_, [&](ReplicaId voter) {
    const Progress* member = find_progress(leader.progress, voter);
    return member == nullptr ? uint64_t{0} : member->match.value;
  }));
  if (index <= log_.committed() || index < leader.term_start) return false;
  log_.commit_to(index);
  return true;
}

void Core::report_unreachable(ReplicaId id_of_member) {
  LeaderRole* leader = leading();
  // A group that hibernates has nothing in flight (trap 47).
  if (leader == nullptr || hibernates_) return;
  Progress* member = find_progress(leader->progress, id_of_member);
  // Appends in flight were probably lost: find out what the member has.
  if (member != nullptr && member->state() == ProgressState::kReplicate) member->become_probe();
}

void Core::report_snapshot(ReplicaId id_of_member, bool ok) {
  LeaderRole* leader = leading();
  if (leader == nullptr) return;
  Progress* member = find_progress(leader->progress, id_of_member);
  if (member == nullptr || member->state() != ProgressState::kSnapshot) return;
  if (!ok) member->snapshot_failed();
  member->become_probe();
  // If it was sent, the member's own answer will say that it is installed. If not, pause a little.
  member->pause();
}

}  // namespace multiraft::raft
