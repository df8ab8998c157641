#include "cluster/recovery/rebuild_plan.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/feature.h"
#include "base/range_groups.h"
#include "base/span.h"

namespace multiraft::cluster {
namespace {

/// What the replicas of one group say together.
struct Evidence {
  const ReplicaReport* newest_log = nullptr;
  const ReplicaReport* newest_borders = nullptr;

  void add(const ReplicaReport& report) {
    if (report.voters.empty()) return;  // It waits for its state.
    if (!newest_log || std::tie(newest_log->last_term, newest_log->last_index) <
                           std::tie(report.last_term, report.last_index)) {
      newest_log = &report;
    }
    if (!newest_borders || newest_borders->version < report.version) newest_borders = &report;
  }
};

struct Claim {
  KeySpan keys;
  uint64_t version = 0;
  GroupId group;
};

/// True if a recovery has discarded the split that made this range, so that its version says
/// nothing. The replicas of a new range have higher serial numbers than those of its parent. So if
/// even newer voters hold its first key, they continue another history, and clients have written
/// there since.
bool is_of_discarded_split(const registry::RegistryView& view,
                           const std::map<GroupId, Evidence>& evidence,
                           const ReplicaReport& range) {
  const registry::RangeEntry* listed = view.ranges().find(range.start);
  const auto found = listed ? evidence.find(listed->group) : evidence.end();
  const ReplicaReport* owner = found == evidence.end() ? nullptr : found->second.newest_borders;
  const auto is_newer = [&](ReplicaId id) { return id.serial() > range.replica.serial(); };
  if (owner) return owner->has_key(range.start) && std::ranges::all_of(owner->voters, is_newer);
  return listed && std::ranges::all_of(view.group(listed->group)->members, is_newer,
                                       &registry::MemberRecord::replica);
}

/// Gives every key to the claim with the highest version. A claim keeps one piece: the first that
/// is left of it. A range never loses its first key, so one whose start has a newer owner was
/// merged away. `drops_same_start`: the registry can drop it even if that owner has the same start.
std::vector<Claim> settle(std::vector<Claim> claims, bool drops_same_start,
                          std::vector<KeySpan>& overlaps) {
  std::sort(claims.begin(), claims.end(), [](const Claim& a, const Claim& b) {
    return std::tie(b.version, a.group) < std::tie(a.version, b.group);
  });
  std::vector<Claim> settled;  // By their first keys.
  for (Claim& claim : claims) {
    bool is_left = true;
    for (const Claim& newer : settled) {
      const KeySpan& taken = newer.keys;
      if (!Span(taken).meets(claim.keys)) continue;
      overlaps.push_back(Span(taken).intersection(claim.keys).owned());
      if (claim.keys.start < taken.start) {
        claim.keys.end = taken.start;
        break;  // What follows lies behind it.
      }
      const bool is_merged =
          claim.version < newer.version && (drops_same_start || taken.start < claim.keys.start);
      is_left = !is_merged && ends_before(taken.end, claim.keys.end);
      if (!is_left) break;
      claim.keys.start = taken.end;
    }
    if (!is_left) continue;
    const auto at = std::upper_bound(
        settled.begin(), settled.end(), claim,
        [](const Claim& a, const Claim& b) { return a.keys.start < b.keys.start; });
    settled.insert(at, std::move(claim));
  }
  return settled;
}

std::vector<KeySpan> holes_between(const std::vector<Claim>& claims) {
  std::vector<KeySpan> holes;
  std::string next;  // First key that nothing before holds.
  for (const Claim& claim : claims) {
    if (next < claim.keys.start) holes.push_back({next, claim.keys.start});
    if (claim.keys.end.empty()) return holes;
    next = claim.keys.end;
  }
  if (!claims.empty()) holes.push_back({next, {}});
  return holes;
}

}  // namespace

RebuildPlan plan_rebuild(const registry::RegistryView& view,
                         const std::vector<ReplicaReport>& reports) {
  std::map<GroupId, Evidence> evidence;
  for (const ReplicaReport& report : reports) {
    if (!view.is_removed(report.group, report.replica)) evidence[report.group].add(report);
  }
  std::vector<Claim> claims;
  view.ranges().for_each([&](const registry::RangeEntry& range) {
    const auto found = evidence.find(range.group);
    const ReplicaReport* report = found == evidence.end() ? nullptr : found->second.newest_borders;
    const bool is_newer = report && report->version > range.version;
    claims.push_back(is_newer ? Claim{{report->start, report->end}, report->version, range.group}
                              : Claim{{range.start, range.end}, range.version, range.group});
  });
  for (const auto& [group, known] : evidence) {
    const registry::GroupRecord* record = view.group(group);
    const bool is_new = !record || record->is_reserved();
    if (!is_range_group(group) || !is_new || !known.newest_log) continue;
    const ReplicaReport& report = *known.newest_borders;
    if (is_of_discarded_split(view, evidence, report)) continue;
    if (report.version > 0) claims.push_back({{report.start, report.end}, report.version, group});
  }
  RebuildPlan plan;
  const std::vector<Claim> settled =
      settle(std::move(claims), has_feature(view.cluster_version(), Feature::kRecoveryCleanup),
             plan.overlaps);
  plan.holes = holes_between(settled);
  std::map<GroupId, registry::KnownGroup> changes;
  const auto change = [&](GroupId group) -> registry::KnownGroup& {
    registry::KnownGroup& known = changes[group];
    known.group = group;
    if (const auto found = evidence.find(group);
        found != evidence.end() && found->second.newest_log) {
      known.voters = found->second.newest_log->voters;
      known.learners = found->second.newest_log->learners;
    } else {
      for (const registry::MemberRecord& m : view.group(group)->members) {
        (m.voter ? known.voters : known.learners).push_back(m.replica);
      }
    }
    return known;
  };
  for (const Claim& claim : settled) {
    const registry::GroupRecord* record = view.group(claim.group);
    if (record && !record->is_reserved() && record->range->version == claim.version &&
        record->range->start == claim.keys.start && record->range->end == claim.keys.end) {
      continue;
    }
    registry::KnownGroup& known = change(claim.group);
    known.version = claim.version;
    known.start = claim.keys.start;
    known.end = claim.keys.end;
  }
  for (const auto& [group, known] : evidence) {
    if (!is_range_group(group) && !view.group(group) && known.newest_log) (void)change(group);
  }
  for (auto& [group, known] : changes) plan.groups.push_back(std::move(known));
  return plan;
}

}  // namespace multiraft::cluster
