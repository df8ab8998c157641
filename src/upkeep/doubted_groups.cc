#include "upkeep/doubted_groups.h"

#include <algorithm>
#include <utility>

#include "registry/replica_trust.h"

namespace multiraft::upkeep {
namespace {

/// Suspects serve nobody, so the return of a member that can clear them must be noticed soon.
constexpr int64_t kSuspectPauseNsMax = 60 * env::kSecond;

}  // namespace

std::vector<GroupId> DoubtedGroups::due(const registry::RegistryView& view,
                                        env::MonotonicTime now) {
  std::vector<GroupId> due;
  if (std::exchange(seen_version_, view.version()) == view.version() && attempts_.empty()) {
    return due;
  }
  absl::flat_hash_map<GroupId, Attempt> before = std::exchange(attempts_, {});
  view.for_each_group([&](const registry::GroupRecord& group) {
    if (group.agreement == registry::Agreement::kEqual || group.members.empty()) return;
    if (group.members.front().replica.node() != node_ || !registry::is_at_rest(group)) return;
    Attempt& attempt = attempts_[group.id] = std::move(before[group.id]);
    if (registry::RecordComparison of = registry::comparison_of(group); of != attempt.of) {
      attempt = {std::move(of), 0, now};
    }
    if (now < attempt.next) return;
    attempt.pause_ns = std::min(std::max(2 * attempt.pause_ns, kFirstPauseNs), pause_ns_max_);
    if (group.agreement == registry::Agreement::kMinorityDiffers && registry::has_suspects(group)) {
      attempt.pause_ns = std::min(attempt.pause_ns, kSuspectPauseNsMax);
    }
    attempt.next = now + attempt.pause_ns;
    due.push_back(group.id);
  });
  std::stable_partition(due.begin(), due.end(),
                        [&](GroupId group) { return view.group(group)->differs(); });
  return due;
}

void DoubtedGroups::was_read(GroupId group, env::MonotonicTime now) {
  if (const auto it = attempts_.find(group); it != attempts_.end()) {
    it->second.next = now + it->second.pause_ns;
  }
}

}  // namespace multiraft::upkeep
