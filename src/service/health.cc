#include "service/health.h"

#include <absl/container/flat_hash_set.h>

#include <algorithm>

#include "service/name_list.h"

namespace multiraft::service {
namespace {

/// See host/disk/disk_guard.h: below this a node refuses writes that make the state grow.
constexpr uint64_t kDiskLowBytes = uint64_t{768} << 20;

struct Members {
  size_t voters = 0;
  size_t live_voters = 0;
  size_t lacking = 0;
  size_t moving = 0;
};

bool is_on_present_disk(const registry::RegistryView& view, const registry::MemberRecord& member) {
  const registry::NodeRecord* node = view.node(member.replica.node());
  return node && member.confirmed && member.replica.serial() > node->serial_floor;
}

/// The number of places in the sharded keyspace that no range holds.
size_t count_gaps(const registry::RangeMap& ranges) {
  size_t gaps = 0;
  std::string_view next;
  ranges.for_each([&](const registry::RangeEntry& range) {
    gaps += next < range.start ? 1 : 0;
    next = range.end;
  });
  return gaps + (next.empty() ? 0 : 1);
}

}  // namespace

Health assess_health(const HealthFacts& facts) {
  Health health;
  NameList suspect;
  NameList dead;
  NameList low;
  absl::flat_hash_set<uint64_t> gone;
  for (const NodeInfo& node : facts.nodes) {
    if (node.dead) {
      dead.add(node.id);
      gone.insert(node.id.value);
    } else if (node.state == "suspect") {
      suspect.add(node.id);
    } else {
      ++health.live;
    }
    const bool told = node.disk_total_bytes > 0 && !gone.contains(node.id.value);
    if ((told && node.disk_free_bytes < kDiskLowBytes) || facts.reports_low_disk(node.id)) {
      low.add(node.id);
    }
  }
  health.suspect = suspect.count();
  health.dead = dead.count();

  NameList without_quorum;
  NameList without_leader;
  NameList under_replicated;
  NameList repairing;
  NameList undecided;
  NameList disputed;
  facts.view.for_each_group([&](const registry::GroupRecord& group) {
    if (group.id == registry::kRegistryGroup || group.is_reserved()) return;
    ++health.groups;
    if (group.agreement == registry::Agreement::kMinorityDiffers) {
      const bool is_named = std::ranges::any_of(
          group.members, [](const auto& member) { return member.differs || !member.confirmed; });
      (is_named ? repairing : disputed).add(group.id);
    }
    if (group.agreement == registry::Agreement::kNoMajority) undecided.add(group.id);
    if (group.agreement == registry::Agreement::kUnchecked) ++health.not_compared;
    Members members;
    for (const registry::MemberRecord& member : group.members) {
      const bool lives = !gone.contains(member.replica.node().value);
      if (!member.leaving && !(lives && member.confirmed)) ++members.lacking;
      // A replica that moves does its work until its successor is ready.
      if (group.range && member.leaving && lives && is_on_present_disk(facts.view, member))
        ++members.moving;
      // One that is to leave is counted by the group until its removal has been committed.
      if (!member.voter || !member.confirmed) continue;
      ++members.voters;
      members.live_voters += lives && is_on_present_disk(facts.view, member) ? 1 : 0;
    }
    const uint64_t as_range = group.range ? 1 : 0;
    health.ranges += as_range;
    if (members.live_voters <= members.voters / 2) {
      without_quorum.add(group.id);
      health.ranges_leaderless += as_range;
    } else if (!facts.has_leader(group.id)) {
      without_leader.add(group.id);
      health.ranges_leaderless += as_range;
    } else if (members.lacking > members.moving) {
      under_replicated.add(group.id);
      health.ranges_under_replicated += as_range;
    }
  });
  health.leaderless = without_quorum.count() + without_leader.count();
  health.under_replicated = under_replicated.count();
  health.differing = repairing.count() + undecided.count() + disputed.count();

  std::vector<std::string>& reasons = health.reasons;
  if (!facts.registry_has_leader) {
    reasons.push_back(
        "the registry (group 0) has no leader that this node knows of: groups still serve reads "
        "and writes, but they cannot be created, changed or deleted. Start the nodes that are "
        "down; if most of their disks are lost for good, see \"The registry is lost\" in "
        "docs/operate/disaster-recovery.md");
  }
  without_quorum.report(
      reasons, "groups without a majority of their voters, which serve nobody",
      "Start the nodes that are dead; if they or their disks are lost for good, see "
      "multiraftctl unsafe recover");
  without_leader.report(reasons, "groups without a known leader",
                        "An election takes only a moment; if this lasts longer, look at "
                        "GET /v1/groups/{group} on a member");
  if (const size_t gaps = count_gaps(facts.view.ranges()); gaps > 0) {
    reasons.push_back(
        "gaps in the keyspace, whose keys no range holds: " + std::to_string(gaps) +
        ". multiraftctl unsafe recover names them and starts them empty; see \"A range or group "
        "without a copy\" in docs/operate/disaster-recovery.md");
  }
  if (!reasons.empty()) health.status = "unavailable";
  undecided.report(
      reasons, "groups whose replicas differ, without a majority for one state",
      "Reads may be wrong. Choose the copy to keep: multiraftctl -g GROUP member set NODE; "
      "see \"Replicas that differ\" in docs/operate/failures.md");
  disputed.report(
      reasons, "groups whose replicas differed at their last comparison",
      "Reads may be wrong. They are compared again when all members are up, so start those "
      "that are down; see \"Replicas that differ\" in docs/operate/failures.md");
  repairing.report(
      reasons, "groups with a replica that differs from the majority",
      "It is replaced as soon as the other members are up. The log line \"replicas "
      "differ\" names its node; see \"Replicas that differ\" in docs/operate/failures.md");
  for (const std::string& problem : facts.node_problems) reasons.push_back(problem);
  dead.report(reasons, "dead nodes",
              "Start them again; one that will not come back: multiraftctl node remove ID");
  if (suspect.count() > 0) {
    reasons.push_back("nodes that do not answer everybody: " + suspect.text());
  }
  under_replicated.report(
      reasons, "groups that lack a member",
      "Placement repairs ranges, and explicit groups only with -repair_groups: see "
      "multiraftctl placement status");
  for (const std::string& problem : facts.placement_problems) {
    reasons.push_back(problem + ". See multiraftctl placement status");
  }
  if (low.count() > 0) {
    reasons.push_back("nearly full disks, on the nodes " + low.text() +
                      ". Free disk space: see \"A full disk\" in docs/operate/disks.md");
  } else if (!facts.disk_is_low.empty()) {
    reasons.push_back(facts.disk_is_low);
  }
  if (health.status == "ok" && !reasons.empty()) health.status = "degraded";
  return health;
}

}  // namespace multiraft::service
