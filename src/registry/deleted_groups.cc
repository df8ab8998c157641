#include "registry/deleted_groups.h"

#include <algorithm>

#include "base/feature.h"
#include "base/limits.h"
#include "base/revision_clock.h"
#include "base/sorted_ids.h"
#include "registry/view.h"

namespace multiraft::registry {
namespace {

/// The clock needs this long for the revisions that a takeover or a start from copies skips.
constexpr uint64_t kStepMs = 20 * 60'000;
constexpr uint64_t kDayMs = 24 * 3'600'000;
/// More than a group is written to while it is days ahead of the clock.
constexpr uint64_t kLongLeadWrites = uint64_t{1} << 40;

uint64_t revisions_per_ms(const GroupRecord& group) {
  return group.store ? kStoreRevisionsPerMs : kGroupRevisionsPerMs;
}

/// The highest revision to which the group can have been raised, as opposed to written.
uint64_t highest_jump(const RegistryView& view, const GroupRecord& group, uint64_t now_ms) {
  if (group.store) return std::max(group.floor, group.store->settings.first_revision);
  constexpr uint64_t kStep = kStepMs * kGroupRevisionsPerMs;
  uint64_t highest = group.floor;
  for (const RestoreRecord& restore : view.restores()) highest = std::max(highest, restore.run);
  if (view.epoch().cause == EpochCause::kCopy) {
    highest =
        std::max(highest, clock_revision(view.epoch().began_ms, kGroupRevisionsPerMs)) + kStep;
  }
  // A recovered group has a founder that is no member. The registry does not know when that
  // happened, so it may have been a moment ago.
  const bool has_founder = !group.founders.empty() && group.member(group.founders.front());
  if (!has_founder && view.is_superseded(group.id, ReplicaId())) {
    highest = std::max(highest, clock_revision(now_ms, kGroupRevisionsPerMs)) + kStep;
  }
  return highest;
}

/// Only the members know the last revision, and they may be lost. This is an upper bound.
uint64_t last_revision_max(const RegistryView& view, const GroupRecord& group, uint64_t now_ms) {
  const uint64_t rate = revisions_per_ms(group);
  const uint64_t by_clock = clock_revision(now_ms, rate);
  const uint64_t jump = highest_jump(view, group, now_ms);
  if (jump < by_clock) return by_clock;
  return jump + (jump - by_clock > kDayMs * rate ? kLongLeadWrites : kStepMs * rate);
}

bool may_have_predecessor(const RegistryView& view, const GroupRecord& group) {
  // A copy, a backup and a recovered registry lack the groups that were created after them.
  if (view.epoch().number > 1 || view.restorations() > 0) return true;
  if (group.store && view.former_ports().contains(group.store->settings.port)) return true;
  const DeletedGroups& deleted = view.deleted_groups();
  return group.id <= deleted.forgotten_through || contains(deleted.numbers, group.id);
}

}  // namespace

DeletedGroups after_deletion(const RegistryView& view, const GroupRecord& group, uint64_t now_ms) {
  DeletedGroups deleted = view.deleted_groups();
  uint64_t& highest = group.store ? deleted.store_revision : deleted.group_revision;
  highest = std::max(highest, last_revision_max(view, group, now_ms));
  std::vector<GroupId>& numbers = deleted.numbers;
  if (group.id <= deleted.forgotten_through || contains(numbers, group.id)) return deleted;
  numbers.insert(std::ranges::lower_bound(numbers, group.id), group.id);
  if (numbers.size() > limits::kGroupsMax) {
    deleted.forgotten_through = numbers.front();
    numbers.erase(numbers.begin());
  }
  return deleted;
}

uint64_t floor_of_new_group(const RegistryView& view, const GroupRecord& group, uint64_t now_ms) {
  if (!has_feature(view.cluster_version(), Feature::kGroupFloors)) return 0;
  if (!may_have_predecessor(view, group)) return 0;
  const DeletedGroups& deleted = view.deleted_groups();
  const uint64_t by_clock = clock_revision(now_ms, revisions_per_ms(group));
  if (!group.store) return std::max({by_clock, deleted.group_revision + 1, kFoundingFloorMin});
  return std::min(std::max(by_clock, deleted.store_revision + 1), StoreSettings::kFirstRevisionMax);
}

}  // namespace multiraft::registry
