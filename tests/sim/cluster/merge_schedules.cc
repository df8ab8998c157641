#include "merge_schedules.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "random_time.h"

namespace multiraft::sim {

MergeSchedules::MergeSchedules(Machines& machines, Operators& operators, RangeOrders& orders,
                               Wiretap& wiretap, const Settings& settings)
    : machines_(machines),
      operators_(operators),
      orders_(orders),
      wiretap_(wiretap),
      settings_(settings),
      random_(settings.seed ^ 0x3e26e) {}

void MergeSchedules::begin() {
  if (settings_.merges && !is_about_merges(settings_.schedule)) merge_soon();
}

void MergeSchedules::merge_soon() {
  machines_.later(elections(1.5), [this] {
    if (over_) return;
    random_.chance(0.4) ? orders_.split_anywhere() : operators_.merge(orders_.any_range());
    merge_soon();
  });
}

void MergeSchedules::steer() {
  switch (settings_.schedule) {
    case Schedule::kMergePages:
      return merge_everything();
    case Schedule::kMergeLeaders:
      return lose_leaders();
    case Schedule::kMergeCancelled:
      return race_the_cancellation();
    case Schedule::kMergeSnapshot:
      return return_by_snapshot();
    case Schedule::kMergeSlow:
      return lag_at_absorb();
    case Schedule::kMergeAfterSplit:
      return merge_after_split();
    case Schedule::kMergeCrash:
      return crash_around_merge();
    default:
      return;
  }
}

// -- Choices.

int64_t MergeSchedules::elections(double most) { return draw_elections(random_, settings_, most); }

kv::CommandKind MergeSchedules::any_step() {
  return random_.chance(0.5) ? kv::CommandKind::kFreeze : kv::CommandKind::kAbsorb;
}

GroupId MergeSchedules::left_range() {
  const std::string border = "k" + std::to_string(random_.below(settings_.range_keys));
  if (!orders_.split_and_wait(border, 4 * settings_.election_ns())) return {};
  return operators_.view()->ranges().find_below(border)->group;
}

void MergeSchedules::merge_and_strike(kv::CommandKind kind, Strike strike) {
  const GroupId left = left_range();
  if (!left) return;
  const auto seen = std::make_shared<kv::CommandView>();
  const auto has_step = [seen, kind](const wire::GroupMessage& sent) {
    return std::ranges::any_of(sent.message.entries, [&](const raft::Entry& entry) {
      return entry.type == raft::EntryType::kNormal && kv::is_merge_step(entry.data.view()) &&
             kv::decode_command(entry.data.view(), *seen) == kv::ResultCode::kApplied &&
             seen->kind == kind;
    });
  };
  wiretap_.at_next_message(has_step, [this, seen, strike = std::move(strike)] {
    const uint64_t delay_us = random_.chance(0.5) ? 0 : random_.below(2'000);
    machines_.later(static_cast<int64_t>(delay_us) * env::kMicrosecond, [this, seen, strike] {
      if (!over_) strike(seen->merge);
    });
  });
  operators_.merge(left);
  machines_.pass(2 * settings_.election_ns() + elections(3));
  wiretap_.at_next_message(nullptr, nullptr);
}

// -- The schedules.

/// Borders come and go at the keys that clients scan and write with conditions.
void MergeSchedules::merge_everything() {
  for (uint64_t i = 0; i < settings_.range_keys; ++i) {
    orders_.split("k" + std::to_string(i));
    if (!machines_.pass(elections(0.5))) return;
  }
  for (uint64_t i = 0; i < settings_.range_keys; ++i) {
    operators_.merge(random_.chance(0.5) ? orders_.range_of("") : orders_.any_range());
    if (!machines_.pass(elections(0.5))) return;
  }
}

void MergeSchedules::lose_leaders() {
  merge_and_strike(any_step(), [this](const kv::MergeStep& step) {
    MR_COVERAGE("sim: leaders or messages of a merge are lost");
    for (const GroupId group : {step.left, step.right, registry::kRegistryGroup}) {
      const uint64_t leader = machines_.leader(group);
      const uint64_t other = orders_.follower_of(group);
      if (leader == 0 || other == 0) continue;
      const uint64_t fault = random_.below(7);
      if (fault == 0) operators_.transfer(group, other);
      if (fault == 1) machines_.crash(leader, env::kAllCrashModes[random_.below(6)], elections(3));
      if (fault == 2) machines_.cut_off(leader, elections(3));
      if (fault == 3) machines_.cut(other, leader, elections(2));
      if (fault == 4) {
        machines_.network().break_connections(SimNode::host_name(NodeId(leader)),
                                              SimNode::host_name(NodeId(other)));
      }
    }
  });
}

/// A member is silent for about as long as the leader waits, or the leader is lost with its absorb
/// in the log, so that the next one cancels while the first comes back.
void MergeSchedules::race_the_cancellation() {
  const kv::CommandKind kind = any_step();
  merge_and_strike(kind, [this, kind](const kv::MergeStep& step) {
    MR_COVERAGE("sim: cancellation races an absorb");
    const uint64_t id = kind == kv::CommandKind::kFreeze ? orders_.follower_of(step.left)
                                                         : machines_.leader(step.left);
    if (id != 0) machines_.cut_off(id, 4 * settings_.election_ns() + elections(4));
  });
  machines_.pass(elections(6));
}

void MergeSchedules::return_by_snapshot() {
  merge_and_strike(kv::CommandKind::kAbsorb, [this](const kv::MergeStep& step) {
    const uint64_t id = orders_.follower_of(step.left);
    if (id == 0) return;
    MR_COVERAGE("sim: node goes down after it was ready to merge");
    machines_.crash(id, env::kAllCrashModes[random_.below(6)],
                    settings_.election_ns() + elections(4));
  });
}

/// The registry says that the ranges are merged long before this node has done it.
void MergeSchedules::lag_at_absorb() {
  merge_and_strike(kv::CommandKind::kAbsorb, [this](const kv::MergeStep& step) {
    const uint64_t id = orders_.follower_of(step.left);
    if (id == 0) return;
    MR_COVERAGE("sim: node is slow to absorb");
    if (random_.chance(0.5)) {
      machines_.stall_engine(id, elections(4));
    } else {
      machines_.cut(machines_.leader(step.left), id, elections(4));
    }
    machines_.later(elections(2), [this, id, left = step.left] {
      if (over_) return;
      if (random_.chance(0.5)) operators_.remove_member(left, id);
      if (random_.chance(0.5)) machines_.crash(id, env::CrashMode::kKeepNone, elections(1));
    });
  });
}

/// The right range has just split, and on one node its offspring is not born yet.
void MergeSchedules::merge_after_split() {
  const GroupId left = left_range();
  const auto view = operators_.view();
  const registry::GroupRecord* const record = view->group(left);
  if (!left || !record || record->range->end.empty()) return;
  const std::string border = record->range->end + "m";
  if (const uint64_t id = orders_.follower_of(orders_.range_of(border))) {
    random_.chance(0.5) ? machines_.hang_disk(id, elections(1))
                        : machines_.crash_at_birth(id, random_.below(6));
  }
  orders_.split(border);
  const auto is_split = [&] {
    return orders_.range_of(border) != orders_.range_of(record->range->end);
  };
  if (!machines_.wait(is_split, 3 * settings_.election_ns())) return;
  MR_COVERAGE("sim: merge follows a split at once");
  operators_.merge(left);
  machines_.pass(elections(4));
}

void MergeSchedules::crash_around_merge() {
  merge_and_strike(any_step(), [this](const kv::MergeStep&) {
    MR_COVERAGE("sim: power lost around a merge");
    const bool all = random_.chance(0.5);
    for (const uint64_t id : machines_.ids()) {
      env::SimFileSystem& disk = machines_.node(id).disk();
      if (all || random_.chance(0.4)) disk.crash_after(disk.operation_count() + random_.below(30));
    }
  });
}

}  // namespace multiraft::sim
