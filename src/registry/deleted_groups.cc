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
/// The restore of a store that is ahead of the clock skips less than twice that, and the registry
/// does not see it. This allows for two restores.
constexpr uint64_t kHighStoreMargin = 4 * kLongLeadWrites;
/// The commands that create and delete a group may get their times from different nodes. This is
/// more than a group is written to in the difference.
constexpr uint64_t kClockErrorWrites = uint64_t{1} << 19;

uint64_t revisions_per_ms(const GroupRecord& group) {
  return group.store ? kStoreRevisionsPerMs : kGroupRevisionsPerMs;
}

/// The highest revision to which the group can have been raised, as opposed to written.
uint64_t highest_jump(const RegistryView& view, const GroupRecord& group, uint64_t now_ms) {
  if (group.store) return std::max(group.floor, group.store->settings.first_revision);
  constexpr uint64_t kStep = kStepMs * kGroupRevisionsPerMs;
  uint64_t highest = group.floor;
  for (const RestoreRecord& restore : view.restores()) highest = std::max(highest, restore.run);
  if (view.epoch().cause == EpochCause::kCopy && group.floor_ms <= view.epoch().began_ms) {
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
  // A chosen revision may have been ahead of the clock at the time of a restore.
  if (group.store && group.store->settings.first_revision + kHighStoreMargin > by_clock &&
      group.store->settings.first_revision > 1) {
    return jump + kHighStoreMargin;
  }
  if (jump < by_clock) return by_clock;
  const bool is_high_store = group.store && jump - by_clock > kDayMs * rate;
  if (is_high_store) return jump + kHighStoreMargin;
  if (jump == group.floor && group.floor_ms != 0 && group.floor_ms <= now_ms) {
    // A fixed step would add up if a number is reused often, and the clock would never catch up.
    // No group is written to half as fast as the clock rises (kv/revision_floor.h).
    return jump + (now_ms - group.floor_ms) * rate / 2 + kClockErrorWrites;
  }
  return jump + (jump - by_clock > kDayMs * rate ? kLongLeadWrites : kStepMs * rate);
}

void remember_store(DeletedGroups& deleted, const GroupRecord& group, uint64_t revision,
                    uint64_t now_ms) {
  if (revision > clock_revision(now_ms + kDayMs, kStoreRevisionsPerMs)) {
    const HighStore store{group.id, group.store->settings.port, revision};
    std::erase_if(deleted.high_stores, [&store](const HighStore& other) {
      return other.group == store.group && other.port == store.port &&
             other.revision <= store.revision;
    });
    deleted.high_stores.push_back(store);
    if (deleted.high_stores.size() <= DeletedGroups::kHighStoresMax) return;
    revision = deleted.high_stores.front().revision;
    deleted.high_stores.erase(deleted.high_stores.begin());
  }
  deleted.store_revision = std::max(deleted.store_revision, revision);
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
  const uint64_t last = last_revision_max(view, group, now_ms);
  if (group.store) {
    remember_store(deleted, group, last, now_ms);
  } else {
    deleted.group_revision = std::max(deleted.group_revision, last);
  }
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
  uint64_t floor = std::max(by_clock, deleted.store_revision + 1);
  for (const HighStore& earlier : deleted.high_stores) {
    if (earlier.group == group.id || earlier.port == group.store->settings.port) {
      floor = std::max(floor, earlier.revision + 1);
    }
  }
  return floor;
}

}  // namespace multiraft::registry
