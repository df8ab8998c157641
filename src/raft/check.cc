// Rejects what could do harm: contradictory settings, a storage whose parts do not fit together,
// and messages that no member sends. Data from the network is never trusted.

#include <algorithm>

#include "raft/core.h"

namespace multiraft::raft {
namespace {

/// Larger positions are refused, so that sums of numbers from the network cannot wrap around.
constexpr uint64_t kPositionMax = uint64_t{1} << 62;

Status invalid(const char* why) { return Status(StatusCode::kInvalidArgument, why); }

Status check_entry_types(const std::vector<Entry>& entries) {
  for (const Entry& entry : entries) {
    if (entry.type == EntryType::kNormal) continue;
    if (entry.type > EntryType::kConfChangeV2) return invalid("an entry of an unknown type");
    if (!decode_conf_change(entry.type, entry.data)) return invalid("a malformed change");
  }
  return Status::ok();
}

Status check_append(const Message& message) {
  LogPosition previous{message.log_term, message.index};
  for (const Entry& entry : message.entries) {
    if (entry.index != previous.index + 1) return invalid("entries with a gap");
    if (entry.term < previous.term || entry.term > message.term) {
      return invalid("entries whose terms fall or exceed their leader's");
    }
    previous = {entry.term, entry.index};
  }
  return check_entry_types(message.entries);
}

Status check_snapshot(const Message& message) {
  if (!message.snapshot || message.snapshot->empty()) return invalid("no snapshot");
  const Snapshot& snapshot = *message.snapshot;
  if (snapshot.index.value > kPositionMax || snapshot.term > message.term) {
    return invalid("snapshot index or term out of range");
  }
  return check_conf_state(snapshot.conf_state);
}

}  // namespace

LogIndex start_commit(const Config& config, const Storage& storage) {
  // The saved commit index may be old, since it is not synced by itself. Entries that were applied,
  // or that a snapshot contains, are committed as well.
  const LogIndex saved = storage.initial_state().hard_state.commit;
  return std::max({saved, config.applied, storage.first_index() - 1});
}

LogIndex start_applied(const Config& config, const Storage& storage) {
  return std::max(config.applied, storage.first_index() - 1);
}

Status Raft::check_start(const Config& config, const Storage& storage) {
  if (config.id == kNoReplica || config.id >= kLocalApply)
    return invalid("the replica id is 0 or reserved");
  if (config.heartbeat_ticks == 0 || config.election_ticks <= config.heartbeat_ticks) {
    return invalid("the election timeout is not longer than the heartbeat interval");
  }
  if (config.inflight_messages_max == 0 || config.inflight_bytes_max == 0 ||
      config.committed_bytes_per_ready_max == 0) {
    return invalid("a limit of zero lets nothing through");
  }
  if (config.promise_ms > 0 && !config.check_quorum) {
    return invalid("leases need check_quorum");
  }
  if (config.lease && config.promise_ms == 0) {
    return invalid("a lease of a leader that would promise nothing itself");
  }
  const InitialState initial = storage.initial_state();
  MR_RETURN_IF_ERROR(check_conf_state(initial.conf_state));
  if (start_commit(config, storage) > storage.last_index()) {
    return Status(StatusCode::kCorruption, "the log ends before what is known to be committed");
  }
  if (storage.last_index() >= storage.first_index()) {
    // A term is saved with its first entry at the latest. Without it the replica could vote again
    // in a term in which it has already voted. (An empty log may start at a snapshot of a newer
    // term.)
    const Result<Term> last = storage.term(storage.last_index());
    if (last && *last > initial.hard_state.term) {
      return Status(StatusCode::kCorruption,
                    "the saved term is older than that of the last entry of the log");
    }
  }
  if (start_applied(config, storage) > start_commit(config, storage)) {
    return Status(StatusCode::kCorruption, "applied beyond the commit index");
  }
  return Status::ok();
}

Status Core::check(const Message& message) const {
  switch (message.type) {
    case MessageType::kStorageAppendResp:
      if (message.from == kLocalAppend && message.to == id() && message.term <= term_) {
        return Status::ok();
      }
      return invalid("raft: cannot step raft local message");
    case MessageType::kStorageApplyResp:
      if (message.from == kLocalApply && message.to == id()) return Status::ok();
      return invalid("raft: cannot step raft local message");
    case MessageType::kAppResp:
    case MessageType::kVoteResp:
    case MessageType::kPreVoteResp:
    case MessageType::kHeartbeatResp:
    case MessageType::kReadIndexResp:
      if (!is_member(conf_, message.from)) return invalid("raft: cannot step as peer not found");
      break;
    case MessageType::kProp:
    case MessageType::kApp:
    case MessageType::kVote:
    case MessageType::kPreVote:
    case MessageType::kSnap:
    case MessageType::kHeartbeat:
    case MessageType::kTimeoutNow:
    case MessageType::kReadIndex:
    case MessageType::kWake:
      break;
    default:
      return invalid("raft: cannot step raft local message");
  }
  if (message.to != id()) return invalid("the message is for another replica");
  if (message.from == kNoReplica || message.from >= kLocalApply)
    return invalid("the sender is missing");
  const bool durable_own = message.type == MessageType::kAppResp ||
                           message.type == MessageType::kVoteResp ||
                           message.type == MessageType::kPreVoteResp;
  if (message.from == id() && (!durable_own || message.reject)) {
    return invalid("a replica does not send itself this type");
  }
  for (uint64_t number : {message.term.value, message.log_term.value, message.index.value,
                          message.commit.value, message.reject_hint.value}) {
    if (number > kPositionMax) return invalid("index or term out of range");
  }
  const bool termless = message.type == MessageType::kProp ||
                        message.type == MessageType::kReadIndex ||
                        message.type == MessageType::kWake;
  const bool may_be_zero = message.type == MessageType::kPreVoteResp && message.reject;
  if (termless != (message.term == Term()) && !may_be_zero) return invalid("a term is missing");
  if (message.type == MessageType::kApp) return check_append(message);
  if (message.type == MessageType::kSnap) return check_snapshot(message);
  if (message.type == MessageType::kProp) {
    return message.entries.empty() ? invalid("an empty proposal")
                                   : check_entry_types(message.entries);
  }
  return Status::ok();
}

}  // namespace multiraft::raft
