#include "cluster/members/replica_reconciler.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "cluster/common/local_range.h"
#include "cluster/common/merge_rules.h"

namespace multiraft::cluster {
namespace {

/// True if the member is in the configuration of a range that a split has made, whether or not its
/// node has a replica yet.
bool may_be_of_split(const registry::GroupRecord& record, const registry::MemberRecord& member) {
  return record.range && record.founders.empty() && member.confirmed;
}

std::string replica_text(GroupId group, ReplicaId replica) {
  return "group " + to_string(group) + ": replica " + std::to_string(replica.serial());
}

/// Calls `act` if this node's replica of `range` is a member, has the key, and knows only voters
/// that were created after the last restoration of the registry.
void if_new_voters_hold(NodeContext& context, GroupId range, const std::string& key, Task act) {
  context.replica_status(range, [&context, range, key, act = std::move(act)](
                                    const Result<host::ReplicaStatus>& status) mutable {
    const registry::GroupRecord* record = context.followed->group(range);
    if (!status || !record || !record->member(status->raft.id)) return;
    const auto is_old = [&](ReplicaId id) { return context.followed->precedes_restoration(id); };
    const std::vector<ReplicaId>& voters = status->raft.conf_state.voters;
    if (is_old(status->raft.id) || voters.empty() || std::ranges::any_of(voters, is_old)) return;
    read_local_range(context, range,
                     [key, act = std::move(act)](const Result<LocalRange>& state) mutable {
                       if (state && state->descriptor.owns(key)) act();
                     });
  });
}

/// For a range that only a lost registry knew. Calls `act` if a recovery has continued its keys
/// from before the split that made it. The registry's boundaries do not prove that, because they
/// may lag.
void if_split_is_discarded(NodeContext& context, GroupId range, Task act) {
  read_local_range(context, range,
                   [&context, act = std::move(act)](const Result<LocalRange>& state) mutable {
                     if (!state || !state->descriptor.owns(state->descriptor.start)) return;
                     const std::string& key = state->descriptor.start;
                     if (const registry::RangeEntry* owner = context.followed->ranges().find(key)) {
                       if_new_voters_hold(context, owner->group, key, std::move(act));
                     }
                   });
}

/// Limit for creations and destructions at the same time. A node that returns with an empty disk
/// has thousands to create, and its worker has other work, too.
constexpr size_t kReplicasParallelMax = 64;
/// How long a leader may take to correct the boundaries of its range in the registry.
constexpr int64_t kCorrectionElections = 4;

}  // namespace

void ReplicaReconciler::recovered(const std::vector<std::pair<GroupId, ReplicaId>>& replicas) {
  for (const auto& [group, replica] : replicas) {
    if (group == registry::kRegistryGroup) continue;
    local_[group].hosted = replica;
    unlisted_.insert(group);
  }
}

void ReplicaReconciler::update_unlisted() {
  for (const GroupId group : std::exchange(unlisted_, {})) {
    if (context_.followed->group(group)) continue;
    update(group);
    const ReplicaId replica = hosted(group);
    if (!is_range_group(group) || !stays(group, replica)) continue;
    if (!context_.followed->precedes_restoration(replica)) continue;
    if_split_is_discarded(context_, group, [this, group, replica] {
      if (!stays(group, replica) || context_.followed->group(group)) return;
      local_.at(group).doomed = true;
      saver_.save_replica(group, replica, [this, group, replica] {
        doomed_.emplace(replica.serial(), group);
        destroy_doomed();
      });
    });
  }
}

ReplicaId ReplicaReconciler::hosted(GroupId group) const {
  const auto found = local_.find(group);
  return found == local_.end() ? ReplicaId{} : found->second.hosted;
}

std::vector<GroupId> ReplicaReconciler::hosted_groups() const {
  std::vector<GroupId> groups;
  for (const auto& [group, local] : local_) {
    if (local.hosted) groups.push_back(group);
  }
  std::sort(groups.begin(), groups.end());
  return groups;
}

bool ReplicaReconciler::is_outdated(GroupId group, const registry::RegistryView& view) const {
  const ReplicaId replica = hosted(group);
  if (!replica) return false;
  const registry::GroupRecord* record = view.group(group);
  if (record && record->takeover) return !record->member(replica);
  return view.is_removed(group, replica);
}

bool ReplicaReconciler::holds(GroupId group, ReplicaId replica) const {
  const auto found = local_.find(group);
  return found != local_.end() && (found->second.busy || found->second.hosted == replica);
}

bool ReplicaReconciler::stays(GroupId group, ReplicaId replica) const {
  const auto found = local_.find(group);
  return replica && found != local_.end() && found->second.hosted == replica &&
         !found->second.doomed && !found->second.inspected;
}

bool ReplicaReconciler::up_to_date() const {
  // Replicas that wait for an older one to leave, or for a split, do not depend on this node alone.
  return std::all_of(wanted_.begin(), wanted_.end(), [&](const auto& entry) {
    return hosted(entry.second) || local_.at(entry.second).born_until;
  });
}

/// The first replicas of a range are created by the split, on each node when it applies that entry
/// of the parent's log. If that never happens, because the parent's replica here is gone or has
/// received a later snapshot, an empty one is created and gets its state by a snapshot.
bool ReplicaReconciler::awaits_birth(Local& local, const registry::GroupRecord& record) {
  const registry::MemberRecord* member = record.member(local.wanted);
  if (!member || !may_be_of_split(record, *member)) {
    local.born_until.reset();
    return false;
  }
  if (record.is_reserved()) {
    local.born_until = env::MonotonicTime{INT64_MAX};
  } else if (!local.born_until || local.born_until->ns == INT64_MAX) {
    wait_for_birth(local);
  }
  if (context_.now() < *local.born_until) return true;
  if (local.birth.step() == BirthWait::Step::kLookAtParent) look_at_parent(local, record);
  return local.birth.step() != BirthWait::Step::kCreate;
}

void ReplicaReconciler::wait_for_birth(Local& local) {
  const int64_t patience_ns = 3 * context_.timing.election_ns;
  local.born_until = context_.now() + patience_ns;
  context_.after(patience_ns, [this] { advance(); });
}

/// The lower half of a split keeps its group. So only the nearest range below the new one that has
/// a replica here can still own its keys.
void ReplicaReconciler::look_at_parent(Local& local, const registry::GroupRecord& record) {
  const registry::RangeMap& ranges = context_.followed->ranges();
  const auto below = [&](const std::string& key) {
    return key.empty() ? nullptr : ranges.find_below(key);
  };
  const registry::RangeEntry* nearest = below(record.range->start);
  while (nearest != nullptr && !hosted(nearest->group)) nearest = below(nearest->start);
  if (nearest == nullptr) {
    local.birth.saw_parent(GroupId(), LogIndex(), /*owns_key=*/false);
    return;
  }
  local.birth.began_to_look();
  auto looked = [this, group = record.id, parent = nearest->group,
                 key = record.range->start](const Result<LocalRange>& state) {
    const auto found = local_.find(group);
    if (found == local_.end()) return;
    Local& child = found->second;
    const bool is_coming = child.birth.saw_parent(parent, state ? state->applied : LogIndex(),
                                                  state && state->descriptor.owns(key));
    if (is_coming && child.born_until) return wait_for_birth(child);
    advance();
  };
  read_local_range(context_, nearest->group, std::move(looked));
}

void ReplicaReconciler::born(GroupId group, ReplicaId replica) {
  Local& local = local_[group];
  local.hosted = replica;
  local.born_until.reset();
  update(group);
  advance();
  changed_();
}

/// The oldest replica of this node that may be created here. One that is leaving is not created,
/// unless it was a member from the start: the others may need its vote, even to remove it.
ReplicaId ReplicaReconciler::choose(const registry::GroupRecord& record,
                                    const registry::RegistryView& view) const {
  // The node was registered again with another state directory, so the new replicas belong there
  // (trap 27).
  const registry::NodeRecord* self = view.node(context_.self);
  if (!self || self->uuid != context_.uuid) return {};
  ReplicaId best;
  for (const registry::MemberRecord& m : record.members) {
    if (m.replica.node() != context_.self) continue;
    if (m.replica.serial() <= files_.facts().serial_floor) continue;
    if (m.leaving && !record.is_founder(m.replica) && !may_be_of_split(record, m)) continue;
    if (!best || m.replica < best) best = m.replica;
  }
  return best;
}

void ReplicaReconciler::set_wanted(GroupId group, Local& local, ReplicaId wanted) {
  if (local.wanted == wanted) return;
  if (local.wanted) wanted_.erase(local.wanted.serial());
  if (wanted) wanted_.emplace(wanted.serial(), group);
  local.wanted = wanted;
}

void ReplicaReconciler::update(GroupId group) {
  if (group == registry::kRegistryGroup) return;
  const registry::RegistryView& view = *context_.followed;
  const registry::GroupRecord* record = view.group(group);
  const bool ours = record && std::any_of(record->members.begin(), record->members.end(),
                                          [&](const registry::MemberRecord& m) {
                                            return m.replica.node() == context_.self;
                                          });
  if (!ours && !local_.contains(group)) return;
  Local& local = local_[group];
  ReplicaId wanted;
  if (record) {
    wanted = local.hosted && record->member(local.hosted) ? local.hosted : choose(*record, view);
    if (local.hosted && wanted == local.hosted) {
      // It exists. A newer replica of this node may be waiting until it is gone.
      wanted = {};
      for (const registry::MemberRecord& m : record->members) {
        if (m.replica.node() == context_.self && !m.leaving && m.replica > local.hosted) {
          wanted = m.replica;
        }
      }
    }
  }
  set_wanted(group, local, wanted);
  if (local.hosted && !record) unlisted_.insert(group);
  if (!local.doomed && is_removed(group, local)) {
    if (!is_range_group(group)) {
      doom(group, local);
    } else if (!std::exchange(local.inspected, true)) {
      inspect(group);
    }
  }
  if (!local.hosted && !local.wanted && !local.busy) local_.erase(group);
}

bool ReplicaReconciler::is_removed(GroupId group, const Local& local) const {
  const registry::RegistryView& view = *context_.followed;
  const registry::NodeRecord* self = view.node(context_.self);
  if (!self || self->uuid != context_.uuid) return false;
  if (local.busy) return false;  // A takeover is about to change which replica is here.
  // If a restored registry still lists the replica, only the lost registry can have removed it,
  // and the members that have replaced it may be lost too.
  const registry::GroupRecord* record = view.group(group);
  if (record && record->member(local.hosted) && view.precedes_restoration(local.hosted))
    return false;
  // The claim of another node only counts if the registry here has at least assigned this serial
  // number. Then it also lists all older replicas that have to be created here.
  const bool is_reported =
      local.told_removed == local.hosted && local.hosted.serial() < view.next_serial();
  return local.hosted && (is_reported || view.is_removed(group, local.hosted));
}

void ReplicaReconciler::doom(GroupId group, Local& local) {
  local.doomed = true;
  const ReplicaId replica = local.hosted;
  // Newer ranges cover the keys of a range that the registry has lost, but may lack its writes.
  const bool is_lost = local.unknown && !context_.followed->group(group);
  if (!is_lost && !context_.followed->is_superseded(group, replica) &&
      !context_.followed->is_disputed(group, replica)) {
    doomed_.emplace(replica.serial(), group);
    return;
  }
  saver_.save_replica(group, replica, [this, group, replica] {
    doomed_.emplace(replica.serial(), group);
    destroy_doomed();
  });
}

void ReplicaReconciler::inspect(GroupId range) {
  read_local_range(context_, range, [this, range](const Result<LocalRange>& state) {
    const registry::RegistryView& view = *context_.followed;
    const bool is_empty = !state && state.status().code() == StatusCode::kNotFound;
    if (!view.group(range) && !is_empty &&
        !(state && is_superseded(view.ranges(), state->descriptor))) {
      // A range ends only by a merge. No newer range has the keys of this one, so the registry has
      // lost it, and this replica may be needed to repair that.
      MR_COVERAGE("meta: a range that the registry does not know is kept");
      Local& local = local_.at(range);
      if (!std::exchange(local.unknown, true)) {
        context_.log(raft::LogLevel::kError, replica_text(range, local.hosted) +
                                                 " is of a range that the registry does not have: "
                                                 "it is kept");
      }
      return inspected(range, false);
    }
    if (state && state->descriptor.frozen) return inspect_frozen(range, *state->descriptor.frozen);
    if (state && may_be_discarded_split(view, range, hosted(range)))
      local_.at(range).unknown = true;
    if (state && view.group(range) && view.precedes_restoration(hosted(range)) &&
        !view.is_superseded(range, hosted(range))) {
      return inspect_restored(range, state->descriptor);
    }
    inspected(range, true);
  });
}

/// If the replica has missed a split, it may have the last copy of the other half. The restored
/// registry shows that split only once the range's leader has corrected it.
void ReplicaReconciler::inspect_restored(GroupId range, const kv::RangeDescriptor& state) {
  context_.after(kCorrectionElections * context_.timing.election_ns, [this, range, state] {
    const registry::GroupRecord* record = context_.followed->group(range);
    if (!record) return inspected(range, false);
    const std::string& end = record->range->end;
    if (end.empty() || !state.owns(end)) return inspected(range, true);
    saver_.save_remnant(range, hosted(range),
                        [this, range](const Status& saved) { inspected(range, saved.is_ok()); });
  });
}

void ReplicaReconciler::inspect_frozen(GroupId range, const kv::Freeze& frozen) {
  if (!hosted(frozen.into)) return inspected(range, true);
  read_local_range(context_, frozen.into, [this, range, frozen](const Result<LocalRange>& left) {
    // A replica without a state was no member when the merge was decided: its first snapshot is
    // from after that. One that is being destroyed is not found either, but may survive a crash.
    const auto local = local_.find(frozen.into);
    const bool is_going = local != local_.end() && local->second.doomed &&
                          (local->second.busy || local->second.failed);
    if (!left && left.status().code() == StatusCode::kNotFound && !is_going)
      return inspected(range, true);
    if (!left || may_absorb(left->descriptor, frozen)) {
      MR_COVERAGE("meta: a merged range stays until its neighbour here has absorbed it");
      return inspected(range, false);
    }
    context_.host.persist(frozen.into, context_.timing.election_ns, context_.executor,
                          context_.guard_posted<Status>([this, range](const Status& durable) {
                            inspected(range, durable.is_ok());
                          }));
  });
}

void ReplicaReconciler::inspected(GroupId range, bool may_go) {
  Local& local = local_.at(range);
  if (may_go && is_removed(range, local)) {
    local.inspected = false;
    doom(range, local);
    return advance();
  }
  const int64_t pause_ns =
      local.unknown ? context_.timing.election_ns : context_.timing.heartbeat_ns;
  context_.after(pause_ns, [this, range] {
    local_.at(range).inspected = false;
    update(range);
  });
}

void ReplicaReconciler::removed(GroupId group, ReplicaId replica) {
  const auto found = local_.find(group);
  if (found == local_.end() || found->second.hosted != replica) return;
  found->second.told_removed = replica;
  update(group);
  advance();
}

void ReplicaReconciler::advance() {
  const std::shared_ptr<const registry::RegistryView> view = context_.followed;
  // Those in progress are at the front, so this need not look at all that wait behind them.
  std::vector<GroupId> ready;
  size_t under_way = 0;
  for (const auto& [serial, group] : wanted_) {
    Local& local = local_[group];
    const registry::GroupRecord* record = view->group(group);
    if (record && record->takeover && record->takeover->to == local.wanted) {
      // Without the state of its predecessor it would be an empty group with an old name.
      const bool here = local.hosted && record->takeover->from == local.hosted;
      if (here && !local.busy && !local.failed) take_over(group, local);
      continue;
    }
    if (local.hosted || local.failed) continue;
    if (record && awaits_birth(local, *record)) continue;
    if (!local.busy) ready.push_back(group);
    if (++under_way == kReplicasParallelMax) break;
  }
  for (GroupId group : ready) create(group, local_[group], *view);
  destroy_doomed();
}

void ReplicaReconciler::create(GroupId group, Local& local, const registry::RegistryView& view) {
  const registry::GroupRecord* record = view.group(group);
  const registry::NodeRecord* self = view.node(context_.self);
  if (!record || !record->member(local.wanted)) return;  // An update will follow.
  if (!self || self->uuid != context_.uuid) return;
  const ReplicaId replica = local.wanted;
  local.busy = true;
  context_.log(raft::LogLevel::kInfo, replica_text(group, replica) + " is being created here");
  // Revisions are indexes of the log, except in a store, which counts its own.
  const LogIndex floor(record->store ? 0 : record->floor);
  context_.create_replica(
      group, replica, record->is_founder(replica) ? record->founders : std::vector<ReplicaId>(),
      [this, group, replica](const Status& status) { created(group, replica, status); }, floor);
}

void ReplicaReconciler::take_over(GroupId group, Local& local) {
  const ReplicaId replica = local.wanted;
  local.busy = true;
  context_.log(raft::LogLevel::kWarn, replica_text(group, replica) + " takes the place of " +
                                          std::to_string(local.hosted.serial()) +
                                          " with its state");
  context_.host.take_over(
      group, local.hosted, replica, context_.executor,
      context_.guard_posted<Status>(
          [this, group, replica](const Status& status) { created(group, replica, status); }));
}

void ReplicaReconciler::created(GroupId group, ReplicaId replica, const Status& status) {
  Local& local = local_[group];
  local.busy = false;
  if (status) {
    local.hosted = replica;
    // The registry may have changed meanwhile.
    update(group);
    advance();
    changed_();
    return;
  }
  context_.log(raft::LogLevel::kError,
               replica_text(group, replica) + " cannot be created: " + status.to_string());
  local.failed = true;
  if (local.hosted) update(group);
  advance();  // Other groups may succeed.
  if (std::exchange(retry_scheduled_, true)) return;
  context_.after(context_.timing.election_ns, [this] {
    retry_scheduled_ = false;
    for (auto& [id, each] : local_) each.failed = false;
    advance();
  });
}

void ReplicaReconciler::destroy_doomed() {
  const uint32_t limit = oldest_wanted();
  std::vector<GroupId> now;
  uint32_t floor = 0;
  size_t under_way = 0;
  for (const auto& [serial, group] : doomed_) {
    if (local_[group].failed) continue;
    if (++under_way > kReplicasParallelMax) break;
    if (serial >= limit) {
      MR_COVERAGE("meta: destruction waits for an older creation");
      break;
    }
    Local& local = local_[group];
    if (local.busy) continue;
    local.busy = true;
    now.push_back(group);
    floor = serial;
  }
  if (now.empty()) return;
  files_.raise_floor(floor, [this, now] {
    for (GroupId group : now) destroy(group);
  });
}

void ReplicaReconciler::destroy(GroupId group) {
  const ReplicaId replica = local_[group].hosted;
  if (!context_.followed->is_superseded(group, replica)) {
    context_.log(raft::LogLevel::kInfo,
                 replica_text(group, replica) +
                     " was removed from the group; its data here is being deleted");
  }
  context_.destroy_replica(group, replica, [this, group, replica](const Status& status) {
    Local& local = local_[group];
    local.busy = false;
    if (!status) {
      context_.log(raft::LogLevel::kError,
                   replica_text(group, replica) + " cannot be destroyed: " + status.to_string());
      local.failed = true;
      context_.after(context_.timing.election_ns, [this, group] {
        if (const auto found = local_.find(group); found != local_.end()) {
          found->second.failed = false;
        }
        advance();
      });
      return;
    }
    doomed_.erase(replica.serial());
    local.hosted = {};
    local.doomed = false;
    update(group);
    advance();
    changed_();
  });
}

}  // namespace multiraft::cluster
