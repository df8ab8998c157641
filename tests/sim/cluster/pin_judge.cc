#include "pin_judge.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "kv/command.h"
#include "kv/pins/pin_command.h"
#include "kv/pins/saved_rows.h"
#include "registry/view.h"
#include "split_rows.h"

namespace multiraft::sim {
namespace {

/// A leader decides by a measurement, and by reports of other nodes. Each is renewed once per
/// second of a clock that may run at half speed. So an excess justifies a drop for this long.
constexpr size_t kSecondsOfAnExcess = 6;

std::string name_of(const kv::Pin& pin) {
  return (pin.is_feed() ? "feed " : "snapshot ") + std::to_string(pin.id);
}

}  // namespace

PinJudge::PinJudge(Machines& machines, const RangeClients& writers)
    : machines_(machines),
      writers_(writers),
      settings_(machines.settings()),
      saved_(truth(), settings_.saved_limits.range_bytes) {
  if (!settings_.history) return;
  machines.agreement().observe_ranges(
      [this](const KeySpace::Effects& effects) { applied(effects); });
}

void PinJudge::promise(PinId pin) {
  promised_.insert(pin);
  if (unexplained_.contains(pin)) machines_.violate(unexplained_.at(pin));
}

void PinJudge::applied(const KeySpace::Effects& effects) {
  judge_saved_rows(effects);
  for (const kv::Pin& pin : effects.lost_pins) {
    if (kv::is_pin_command(effects.command.data)) {
      judge_drop(effects, pin);
    } else {
      judge_loss_in_write(effects, pin);
    }
  }
  saved_.follow(effects, machines_.now());
  note_activity(effects.range);
  if (effects.child) ranges_[effects.child] = ranges_[effects.range];
}

/// Only seconds in which a drop could have been applied count. A proposal may wait for as long as
/// its range has no majority, or its node is paused.
void PinJudge::note_activity(GroupId id) {
  std::deque<env::MonotonicTime>& active_at = ranges_[id].active_at;
  if (!active_at.empty()) {
    if (machines_.now() - active_at.back() < env::kSecond) return;
    const auto is_paused = [this](uint64_t node) { return machines_.frozen(node); };
    if (std::ranges::any_of(machines_.ids(), is_paused)) return;
  }
  active_at.push_back(machines_.now());
  if (active_at.size() > kSecondsOfAnExcess + 1) active_at.pop_front();
  note_members(id);
}

/// A leader takes the members from its own copy of the registry, so every node's copy counts.
void PinJudge::note_members(GroupId id) {
  std::set<uint64_t> members{machines_.leader(id)};
  for (const uint64_t node : machines_.serving()) {
    const auto view = machines_.node(node).controller().view();
    const registry::GroupRecord* const record = view->group(id);
    if (record == nullptr) continue;
    for (const registry::MemberRecord& member : record->members) {
      members.insert(member.replica.node().value);
    }
  }
  for (const uint64_t node : machines_.ids()) {
    ranges_[id].members[node].set(members.count(node), machines_.now());
  }
}

// -- The limit of one entry.

void PinJudge::judge_saved_rows(const KeySpace::Effects& effects) {
  if (effects.changed_keys.empty() || effects.pins_before.empty()) return;
  const kv::Revision revision = truth().versions(effects.changed_keys.front()).back().revision;
  uint64_t bytes = 0;
  uint64_t largest = 0;
  std::string key;
  for (const auto& [row, stored] : truth().rows(effects.range).stored) {
    if (row.first != kv::Space::kHistory || kv::decode_saved_row(row.second, key) != revision) {
      continue;
    }
    bytes += row.second.size() + stored.size();
    largest = std::max<uint64_t>(largest, row.second.size() + stored.size());
  }
  const uint64_t limit = settings_.saved_limits.entry_bytes;
  if (2 * bytes > limit) MR_COVERAGE("sim: an entry saves more than half of its limit");
  if (bytes - largest <= limit) return;
  machines_.violate("INVARIANT 33: entry " + to_string(effects.command.index) + " of range " +
                    to_string(effects.range) + " saves " + std::to_string(bytes) +
                    " bytes, and its limit is " + std::to_string(limit));
}

void PinJudge::judge_loss_in_write(const KeySpace::Effects& effects, const kv::Pin& pin) {
  const std::string loss = "INVARIANT 32: entry " + to_string(effects.command.index) +
                           " of range " + to_string(effects.range) + " drops " + name_of(pin);
  kv::CommandView view;
  (void)kv::decode_command(effects.command.data, view);
  if (view.kind == kv::CommandKind::kDeleteRange || view.kind == kv::CommandKind::kExpire) {
    return machines_.violate(loss + ", although it could have deleted its keys in pieces");
  }
  const auto is_written = [&](const kv::Pin& part) {
    return part.belongs_with(pin) &&
           std::ranges::any_of(effects.changed_keys,
                               [&](const std::string& key) { return part.contains(key); });
  };
  if (std::ranges::none_of(effects.pins_before.parts(), is_written)) {
    return machines_.violate(loss + ", although it changes none of its keys");
  }
  uint64_t bytes = 0;
  for (const std::string& key : effects.changed_keys) {
    const KeySpace::Versions& versions = truth().versions(key);
    if (effects.pins_before.contains(key)) {
      bytes += saved_row_bytes(key, versions, versions.size() - 1);
    }
  }
  if (bytes <= settings_.saved_limits.entry_bytes) {
    return machines_.violate(loss + ", although it replaces only " + std::to_string(bytes) +
                             " pinned bytes");
  }
  MR_COVERAGE("sim: one write exceeds the limit of an entry");
  limited_.insert(id_of(pin));
}

// -- The limits of ranges and nodes.

void PinJudge::judge_drop(const KeySpace::Effects& effects, const kv::Pin& pin) {
  const GroupId id = effects.range;
  const int64_t now_ms = machines_.scheduler().clock().wall_ns() / env::kMillisecond;
  if (!pin.is_feed() && std::cmp_less_equal(pin.expires_at.value, now_ms + 1)) return;
  const std::deque<env::MonotonicTime>& active_at = ranges_[id].active_at;
  const env::MonotonicTime since = active_at.empty() ? machines_.now() : active_at.front();
  const uint64_t bytes = saved_.of_range(id, id_of(pin), since);
  const bool takes_space = bytes > 0 || needs_deleted_values(effects.pins_before, pin, since);
  if (bytes > settings_.saved_limits.range_bytes || (takes_space && has_full_member(id, since))) {
    limited_.insert(id_of(pin));
    return;
  }
  // This is also how a creation fails, or how a client releases its snapshot.
  std::string wrong = "INVARIANT 32: range " + to_string(id) + " drops " + name_of(pin) +
                      ", although clients have made it save only " + std::to_string(bytes) +
                      " of " + std::to_string(settings_.saved_limits.range_bytes) +
                      " bytes, and no member is at its limit";
  if (const uint64_t merged = saved_.merged_into(id)) {
    wrong += "; a merge has added " + std::to_string(merged) + " bytes";
  }
  unexplained_.try_emplace(id_of(pin), wrong);
  if (promised_.contains(id_of(pin))) machines_.violate(wrong);
}

/// A node with little space drops pins before a deletion, whose copies would otherwise fill its
/// disk.
uint64_t PinJudge::deletion_bytes(const std::string& key, env::MonotonicTime since) const {
  const KeySpace::Versions& versions = truth().versions(key);
  const bool expires = std::ranges::any_of(versions, [](const KeySpace::Version& version) {
    return static_cast<bool>(version.expires_at);
  });
  return expires || writers_.has_asked_to_delete(key, since) ? saved_.of_deletion(key, since) : 0;
}

bool PinJudge::needs_deleted_values(const kv::Pins& pins, const kv::Pin& pin,
                                    env::MonotonicTime since) const {
  for (const kv::Pin& part : pins.parts()) {
    if (!part.belongs_with(pin) || part.is_compact()) continue;
    for (const std::string& key : truth().keys(part.start, part.end)) {
      if (deletion_bytes(key, since) > 0) return true;
    }
  }
  return false;
}

/// A node adds up reports of different ages, so the peaks of the keys need not be simultaneous.
///
/// A disk counts as nearly full only if a fault has filled it. If a node's own logs have taken the
/// space, it must give those up first.
bool PinJudge::has_full_member(GroupId id, env::MonotonicTime since) {
  const std::vector<GroupId> ranges = truth().ranges();
  for (const GroupId range : ranges) note_members(range);
  for (const uint64_t node : machines_.ids()) {
    const auto is_member = [&](GroupId range) {
      return ranges_[range].members[node].highest_since(since) > 0;
    };
    if (!is_member(id)) continue;
    uint64_t bytes = 0;
    for (const GroupId range : ranges) {
      if (!is_member(range)) continue;
      const kv::RangeDescriptor& borders = *truth().borders(range);
      for (const std::string& key : truth().keys(borders.start, borders.end)) {
        bytes += saved_.of_key(key, since) + deletion_bytes(key, since);
      }
    }
    if (bytes > settings_.saved_limits.node_bytes) return true;
    const auto disk_bytes = machines_.size_of_full_disk(node, since);
    if (disk_bytes && bytes > *disk_bytes / 1'000) return true;
  }
  return false;
}

}  // namespace multiraft::sim
