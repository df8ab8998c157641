#include "upkeep/pins/node_space.h"

#include <algorithm>
#include <cmath>
#include <functional>

#include "base/limits.h"
#include "base/small_limits.h"

namespace multiraft::upkeep {
namespace {

/// What the ranges of this node keep on one member.
struct OwnShare {
  uint64_t bytes = 0;
  std::map<PinName, Holding> holders;
  std::vector<const LedHistory*> ranges;
};

/// The snapshots of one user often share their rows, and cannot hold more than the range has.
std::map<PinName, Holding> without_repeats(const LedHistory& range) {
  std::map<uint64_t, uint64_t> bytes_by_owner;
  for (const auto& [pin, held] : range.holders) {
    if (!pin.is_feed) bytes_by_owner[pin.owner] += held.bytes;
  }
  std::map<PinName, Holding> holders = range.holders;
  for (auto& [pin, held] : holders) {
    const uint64_t sum = pin.is_feed ? 0 : bytes_by_owner[pin.owner];
    if (sum <= range.bytes) continue;
    const double part = static_cast<double>(held.bytes) / static_cast<double>(sum);
    held.bytes = static_cast<uint64_t>(std::ceil(part * static_cast<double>(range.bytes)));
  }
  return holders;
}

/// Begins where the pin holds the most. Other pins may need the same rows, which a later round
/// finds out.
void drop_enough(const PinName& pin, const OwnShare& share, uint64_t excess_bytes,
                 std::map<GroupId, PinName>& drops) {
  std::vector<std::pair<uint64_t, GroupId>> parts;
  for (const LedHistory* range : share.ranges) {
    const auto held = range->holders.find(pin);
    if (held != range->holders.end()) parts.emplace_back(held->second.bytes, range->range);
  }
  std::ranges::sort(parts, std::greater<>());
  for (const auto& [bytes, range] : parts) {
    drops.emplace(range, pin);
    if (bytes >= excess_bytes) return;
    excess_bytes -= bytes;
  }
}

}  // namespace

uint64_t node_history_bytes_max(const host::DiskGuard& disk) {
  const uint64_t bytes = disk.budget(host::DiskUse::kHistory);
  return limit_of("history bytes per node", std::max<uint64_t>(bytes, 1), 8 * limits::kKiB);
}

SpaceVerdict divide_space(NodeId self, std::span<const LedHistory> led,
                          const std::map<NodeId, const nodes::HistoryReport*>& reports) {
  std::map<NodeId, OwnShare> own;
  for (const LedHistory& range : led) {
    const std::map<PinName, Holding> holders = without_repeats(range);
    for (const NodeId member : range.members) {
      OwnShare& share = own[member];
      share.bytes += range.bytes;
      share.ranges.push_back(&range);
      for (const auto& [pin, held] : holders) share.holders[pin].add(held);
    }
  }
  std::map<NodeId, std::map<NodeId, Holding>> by_leader;  // For each member.
  for (const auto& [leader, report] : reports) {
    if (leader == self) continue;
    for (const auto& share : report->shares) {
      by_leader[share.node][leader] = {share.bytes, share.oldest_ms};
    }
  }
  const auto bytes_on = [&by_leader](NodeId member) {
    uint64_t bytes = 0;
    for (const auto& [leader, held] : by_leader[member]) bytes += held.bytes;
    return bytes;
  };

  SpaceVerdict verdict;
  for (const auto& [member, share] : own) {
    const std::optional<PinName> pin = first_to_go(share.holders);
    if (!pin) continue;
    // A leader that holds little reports its rows as the newest, so that a larger one acts.
    const bool is_spared = std::ranges::any_of(by_leader[member], [&share](const auto& other) {
      return is_modest(share.bytes, other.second.bytes);
    });
    const uint64_t oldest_ms = is_spared ? UINT64_MAX : share.holders.at(*pin).oldest;
    verdict.shares.push_back({member, share.bytes, oldest_ms});
    by_leader[member][self] = {share.bytes, oldest_ms};
    const auto report = reports.find(member);
    const uint64_t bytes_max = report == reports.end() ? 0 : report->second->node_bytes_max;
    const uint64_t bytes = bytes_on(member);
    if (bytes_max == 0 || bytes <= bytes_max / 2) continue;
    verdict.is_tight = true;
    // Only one leader acts at a time. Otherwise each would free the whole excess, and those that
    // have only young pins would drop these.
    if (oldest_holder(by_leader[member]) != self) continue;
    verdict.endangered.push_back(*pin);
    if (bytes > bytes_max) drop_enough(*pin, share, bytes - bytes_max, verdict.drops);
  }
  verdict.own_bytes = bytes_on(self);
  return verdict;
}

}  // namespace multiraft::upkeep
