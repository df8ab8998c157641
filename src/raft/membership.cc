#include <utility>

#include "base/coverage.h"
#include "raft/core.h"

namespace multiraft::raft {

// One voter at a time can be added or removed by a single entry, because any majority of {1, 2, 3}
// shares a member with any majority of {1, 2, 3, 4} (thesis 4.1). Larger changes go through a joint
// configuration (4.3, quorum.h).
//
// The thesis lets a configuration take effect when its entry is appended. Here it does when the
// entry is applied, as in etcd, so that no uncommitted entry ever decides who counts. What the
// thesis's proof needs, that only neighbouring configurations are in use at a time, follows from
// two rules: a change is proposed only when no earlier one can be unapplied at the leader, and
// nobody campaigns with a committed one that is not applied.

bool Core::pending_conf_change() const {
  const LeaderRole* leader = leader_role();
  return leader != nullptr && leader->pending_conf_index > log_.applied();
}

Result<ProposalPosition> Core::propose_conf_change(const ConfChange& change) {
  std::vector<Entry> entries{make_entry(
      change.v1 ? EntryType::kConfChange : EntryType::kConfChangeV2, encode_conf_change(change))};
  if (!leader_role()) return propose(std::move(entries));
  bool replaced = false;
  Result<ProposalPosition> position = propose_at_leader(std::move(entries), &replaced);
  if (position.is_ok() && replaced) {
    return Status(StatusCode::kConflict, "the change is not allowed in this configuration now");
  }
  return position;
}

Result<ProposalPosition> Core::propose_between_changes(Entry entry) {
  if (leader_role() && (pending_conf_change() || is_joint(conf_))) {
    return Status(StatusCode::kConflict, "a change of the configuration is in progress");
  }
  std::vector<Entry> entries;
  entries.push_back(std::move(entry));
  if (!leader_role()) return propose(std::move(entries));
  Result<ProposalPosition> position = propose_at_leader(std::move(entries), nullptr);
  // The next change has to wait until this one is applied.
  if (position.is_ok()) leading()->pending_conf_index = position->index;
  return position;
}

bool Core::conf_change_allowed(LogIndex pending, const Entry& entry) const {
  if (config_.disable_conf_change_validation) return true;
  if (pending > log_.applied()) return false;
  const Result<ConfChange> change = decode_conf_change(entry.type, entry.data);
  if (!change.is_ok()) return false;
  if (is_joint(conf_) != change->changes.empty()) return false;
  // No other change is pending, so the current configuration is the one it will be applied to.
  return apply_change(conf_, *change).is_ok();
}

bool Core::screen_conf_changes(std::vector<Entry>& entries, LogIndex* pending) const {
  bool all_kept = true;
  LogIndex index = log_.last_index();
  for (Entry& entry : entries) {
    ++index;
    if (entry.type == EntryType::kNormal) continue;
    if (conf_change_allowed(*pending, entry)) {
      *pending = index;
      continue;
    }
    log_info(id(), " replaces a configuration change at ", index, ", not allowed in ", conf_);
    entry = make_entry(EntryType::kNormal, {});
    all_kept = false;
  }
  return all_kept;
}

ConfState Core::apply_conf_change(const ConfChange& change) {
  // Entries that were handed out before a snapshot arrived are contained in it.
  if (log_.has_snapshot()) {
    MR_COVERAGE("raft: configuration change overtaken by a snapshot");
    return conf_;
  }
  Result<ConfOutcome> outcome = apply_change(conf_, change);
  if (outcome.is_ok()) {
    switch_to(std::move(*outcome));
  } else {
    // Every replica reaches the same result.
    log_error(id(), " cannot apply a change to ", conf_, ": ", outcome.status().message());
  }
  return conf_;
}

void Core::switch_to(ConfOutcome outcome) {
  conf_ = outcome.conf;
  log_info(id(), " switches to configuration ", conf_);
  LeaderRole* leader = leading();
  if (leader == nullptr) return;
  follow(leader->progress, outcome, log_.last_index(), config_);

  if (!is_voter(conf_, id())) {
    // Until its removal was committed this leader led without counting itself. Now it steps down
    // (thesis 4.2.2), so that the others elect at once instead of after a timeout (trap 26).
    if (config_.step_down_on_removal) become_follower(term_, kNoReplica);
    return;
  }
  // A smaller quorum may already have more entries; the others should learn of it at once.
  if (maybe_commit(*leader)) {
    release_held_reads(*leader);
    broadcast_appends(*leader);
  } else {
    broadcast_pending(*leader);
  }
  if (leader->transfer_target && !is_voter(conf_, leader->transfer_target)) {
    abort_transfer(*leader);
  }
  release_confirmed_reads(*leader);
}

void Core::maybe_leave_joint() {
  const LeaderRole* leader = leading();
  if (leader == nullptr || !conf_.auto_leave) return;
  // The current leader leaves the joint configuration, not the one that proposed it. If that one
  // had stepped down, both majorities would be needed forever, and the group would stop when the
  // old members are switched off (trap 23). It waits for an entry of its own term to be committed,
  // which shows that both majorities follow this leader (trap 24).
  if (log_.applied() < leader->pending_conf_index) return;
  if (!committed_in_term()) return;
  MR_COVERAGE("raft: joint configuration left by itself");
  const auto position = propose_at_leader({make_entry(EntryType::kConfChangeV2, {})}, nullptr);
  if (!position.is_ok()) {
    log_debug(id(), " does not leave ", conf_, " now: ", position.status().message());
  }
}

}  // namespace multiraft::raft
