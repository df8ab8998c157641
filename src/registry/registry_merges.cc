// Commands for merges of ranges (docs/adr/0034-merges.md). The registry keeps other changes away
// from the two ranges and hears how their merge has ended. Their own logs decide it.

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "base/range_groups.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

using Phase = MergeRecord::Phase;

const GroupRecord* right_neighbour(const RegistryView& view, const GroupRecord& range) {
  const RangeEntry* next =
      range.range->end.empty() ? nullptr : view.ranges().find(range.range->end);
  return next ? view.group(next->group) : nullptr;
}

bool has_only_settled_voters(const GroupRecord& range) {
  return !range.takeover && std::ranges::all_of(range.members, [](const MemberRecord& member) {
    return member.voter && member.confirmed && !member.leaving;
  });
}

/// True if the members allow a merge. The ranges of a cluster of two nodes have a voter and a
/// learner.
bool has_mergeable_members(const RegistryView& view, const GroupRecord& range) {
  if (has_only_settled_voters(range)) return true;
  const auto is_settled = [](const MemberRecord& each) { return each.confirmed && !each.leaving; };
  return has_feature(view.cluster_version(), Feature::kGrowingGroups) && !range.takeover &&
         range.members.size() == 2 && std::ranges::all_of(range.members, is_settled);
}

/// What has to change so that `right` has the nodes of `left`.
std::vector<OperationTarget> moves_beside(const GroupRecord& left, const GroupRecord& right) {
  std::vector<OperationTarget> moves;
  for (const MemberPlace& wanted : places_of(left)) {
    if (right.member_on(wanted.node)) continue;
    moves.push_back({right.id, wanted.node, Place::kVoter, Place::kNone});
  }
  for (const MemberPlace& present : places_of(right)) {
    if (left.member_on(present.node)) continue;
    moves.push_back({right.id, present.node, Place::kNone, Place::kVoter});
  }
  return moves;
}

bool is_being_absorbed(const GroupRecord& range) {
  return range.range->merge && range.range->merge->right == range.id;
}

uint64_t sticky_until_ms_after(const KeepBorders& c) {
  if (c.action == KeepBorders::Action::kStick) return c.now_ms + uint64_t{1'000} * c.seconds;
  return c.action == KeepBorders::Action::kRelease ? RangeRecord::kAutomaticStart : 0;
}

std::string range_text(const GroupRecord& range) { return "range " + to_string(range.id); }

}  // namespace

RegistryOutcome Registry::judge_merge(const GroupRecord& left, const GroupRecord& right) const {
  for (const GroupRecord* range : {&left, &right}) {
    if (range->range->merge) return merging(range->id);
    if (range->range->offspring) return stale(range_text(*range) + " is being split");
    if (const auto* move = view_->operations().of_group(OperationKind::kChangeMembers, range->id)) {
      return in_progress(*move);
    }
    if (range->differs()) return replicas_differ(range->id);
    // The move that aligns two ranges knows only voters.
    const bool is_aligned = places_of(left) == places_of(right);
    if (is_aligned ? !has_mergeable_members(*view_, *range) : !has_only_settled_voters(*range)) {
      return conflict(range_text(*range) +
                      " has learners, or members that are joining or leaving: only ranges with "
                      "nothing but voters are merged");
    }
  }
  if (left.members.size() < right.members.size()) {
    return conflict(range_text(left) +
                    " has fewer voters than its neighbour, whose keys would be less safe there");
  }
  if (!view_->rule_set().border_within(left.range->start, right.range->end).empty()) {
    return conflict("different placement rules apply to the keys of the two ranges");
  }
  if (view_->operations().running(OperationKind::kMergeRanges) >= OperationTable::kChangesMax) {
    return too_many_changes();
  }
  return nothing_to_do();
}

RegistryOutcome Registry::run(const MergeRanges& c) {
  const GroupRecord* left = live_range(*view_, c.left);
  if (!left) return no_such_range(c.left);
  const GroupRecord* right = right_neighbour(*view_, *left);
  if (c.right && (!right || right->id != c.right || left->range->version != c.left_version ||
                  right->range->version != c.right_version)) {
    return stale("the boundaries of the ranges have changed");
  }
  if (!right) {
    return conflict(range_text(*left) + " has no right neighbour: name the lower of two ranges");
  }
  if (c.expects_automatic && !right->range->has_automatic_start()) {
    return stale("an operator has set the boundary between the ranges");
  }
  if (const auto* same = view_->operations().of_group(OperationKind::kMergeRanges, c.left)) {
    return as_operation(same->id, false);
  }
  MR_RETURN_IF_ERROR(judge_merge(*left, *right));
  const MergeRecord merge{left->id, right->id};
  OperationRecord operation{
      .kind = OperationKind::kMergeRanges, .group = merge.left, .started_ms = c.now_ms};
  operation.left = moves_beside(*left, *right);
  if (!operation.left.empty()) {
    MR_COVERAGE("registry: a range moves to the nodes of its neighbour");
    MR_RETURN_IF_ERROR(judge_places(*right, places_of(*left), true));
  }
  for (const OperationTarget& target : operation.left) {
    give_place(target.group, target.node, target.wanted, true);
  }
  operation.steps_total = operation.steps_left = 1;
  set_merge_phase(merge, Phase::kAligning);
  return as_operation(begin(std::move(operation)), true);
}

void Registry::follow_merge(OperationRecord operation) {
  const size_t ended = std::erase_if(operation.left, [&](const OperationTarget& target) {
    const GroupRecord* right = view_->group(target.group);
    return !right || progress_of(*right, target) != Progress::kOpen;
  });
  if (ended > 0) {
    operation.steps_left = static_cast<uint32_t>(std::max<size_t>(operation.left.size(), 1));
    put_operation(operation);
  }
  const GroupRecord* left = live_range(*view_, operation.group);
  if (!left || !left->range->merge || left->range->merge->left != left->id) {
    if (!operation.left.empty()) return;
    std::string why =
        operation.detail.empty() ? "the registry was repaired meanwhile" : operation.detail;
    return end(std::move(operation), OperationState::kFailed, std::move(why));
  }
  if (left->range->is_locked()) return;
  const MergeRecord merge = *left->range->merge;
  const GroupRecord& right = *view_->group(merge.right);
  if (places_of(*left) != places_of(right) || !has_mergeable_members(*view_, *left) ||
      right.takeover) {
    return end_merge(merge, OperationState::kFailed, "the members of the ranges have changed");
  }
  if (has_mergeable_members(*view_, right)) set_merge_phase(merge, Phase::kDeciding);
}

RegistryOutcome Registry::run(const MergeDecided& c) {
  const GroupRecord* found = live_range(*view_, c.left);
  if (!found || found->range->version != c.version || !found->range->merge ||
      found->range->merge->left != c.left || found->range->merge->phase != Phase::kDeciding) {
    return nothing_to_do();  // Already reported.
  }
  if (found->takeover) return stale("the range is being recovered");
  const MergeRecord merge = *found->range->merge;
  if (!c.absorbed) {
    set_merge_phase(merge, Phase::kCancelled);
    if (const auto* running = view_->operations().of_group(OperationKind::kMergeRanges, c.left)) {
      OperationRecord next = *running;
      next.detail = c.why;
      put_operation(std::move(next));
    }
    return done();
  }
  end_merge(merge, OperationState::kDone, {});
  GroupRecord left = *view_->group(merge.left);
  const GroupRecord right = *view_->group(merge.right);
  left.range->end = right.range->end;
  left.agreement = std::max(left.agreement, right.agreement);
  inherit_copies(right, left);
  inherit_suspects(right, left);
  left.range->version = merged_version(c.version, right.range->version);
  // In this order no key ever belongs to two ranges.
  edit().erase_group(right.id);
  edit().put_group(std::move(left));
  finish_departures(right.members);
  return done();
}

RegistryOutcome Registry::run(const RangeThawed& c) {
  const GroupRecord* found = live_range(*view_, c.right);
  if (!found || found->range->version != c.version || !found->range->merge ||
      found->range->merge->right != c.right || found->range->merge->phase != Phase::kCancelled) {
    return nothing_to_do();  // Already reported.
  }
  const MergeRecord merge = *found->range->merge;
  const auto* operation = view_->operations().of_group(OperationKind::kMergeRanges, merge.left);
  end_merge(merge, OperationState::kFailed, operation ? operation->detail : std::string());
  GroupRecord left = *view_->group(merge.left);
  GroupRecord right = *view_->group(merge.right);
  left.range->version = cancelled_version(left.range->version);
  right.range->version = thawed_version(right.range->version);
  edit().put_group(std::move(left));
  edit().put_group(std::move(right));
  return done();
}

RegistryOutcome Registry::run(const ResumeMerge& c) {
  const GroupRecord* found_left = live_range(*view_, c.left);
  const GroupRecord* found_right = live_range(*view_, c.right);
  // Either leader may have corrected its own record already.
  const auto is_as_named = [](const GroupRecord* range, uint64_t before, uint64_t after) {
    return range && !range->range->is_locked() && !range->range->offspring && before > 0 &&
           (range->range->version == before || range->range->version == after);
  };
  if (!is_as_named(found_left, c.left_version, cancelled_version(c.left_version)) ||
      !is_as_named(found_right, c.right_version, frozen_version(c.right_version)) ||
      right_neighbour(*view_, *found_left) != found_right) {
    return stale("the boundaries of the ranges have changed");
  }
  for (const auto& [id, version] :
       {std::pair(c.left, c.left_version), std::pair(c.right, c.right_version)}) {
    if (const std::optional<MergeRecord> other = view_->group(id)->range->merge) {
      end_merge(*other, OperationState::kFailed, "an earlier merge has not ended");
    }
    GroupRecord range = *view_->group(id);
    range.range->version = version;
    edit().put_group(std::move(range));
  }
  set_merge_phase({c.left, c.right}, Phase::kDeciding);
  return done();
}

RegistryOutcome Registry::run(const KeepBorders& c) {
  const bool pins = c.action == KeepBorders::Action::kPin;
  std::vector<GroupId> ranges;
  for (const std::string& key : c.keys) {
    const RangeEntry* entry = view_->ranges().find(key);
    if (!entry || entry->start != key) continue;
    const GroupRecord& range = *view_->group(entry->group);
    if (pins && !range.range->has_automatic_start()) continue;
    if (pins && is_being_absorbed(range) && range.range->is_locked()) return merging(range.id);
    ranges.push_back(range.id);
  }
  for (const GroupId id : ranges) {
    if (const GroupRecord& right = *view_->group(id); pins && is_being_absorbed(right)) {
      end_merge(*right.range->merge, OperationState::kFailed, "an operator has set the boundary");
    }
    GroupRecord range = *view_->group(id);
    range.range->sticky_until_ms = sticky_until_ms_after(c);
    edit().put_group(std::move(range));
  }
  return ranges.empty() ? nothing_to_do() : done();
}

void Registry::set_merge_phase(MergeRecord merge, std::optional<Phase> phase) {
  for (const GroupId id : {merge.left, merge.right}) {
    GroupRecord range = *view_->group(id);
    range.range->merge.reset();
    if (phase) range.range->merge = MergeRecord{merge.left, merge.right, *phase};
    edit().put_group(std::move(range));
  }
}

void Registry::end_merge(const MergeRecord& merge, OperationState state, std::string why) {
  const MergeRecord ended = merge;  // It may lie in a record that is replaced.
  if (const auto* running = view_->operations().of_group(OperationKind::kMergeRanges, ended.left)) {
    OperationRecord operation = *running;
    if (operation.left.empty()) {
      end(std::move(operation), state, std::move(why));
    } else {
      // A move without an operation would not wait for its new voter, nor could it be cancelled.
      operation.detail = std::move(why);
      put_operation(std::move(operation));
    }
  }
  set_merge_phase(ended, std::nullopt);
}

void Registry::drop_broken_merges() {
  std::vector<GroupRecord> broken;
  view_->for_each_group([&](const GroupRecord& group) {
    if (!group.range || !group.range->merge) return;
    const bool is_led_on =
        group.range->is_locked() ||
        view_->operations().of_group(OperationKind::kMergeRanges, group.range->merge->left);
    if (!is_led_on || !has_whole_merge(*view_, group)) broken.push_back(group);
  });
  for (GroupRecord& range : broken) {
    range.range->merge.reset();
    edit().put_group(std::move(range));
  }
}

}  // namespace multiraft::registry
