#include "registry/view.h"

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "base/sorted_ids.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

template <class Records, class Id>
auto position(Records& records, Id id) {
  return std::lower_bound(records.begin(), records.end(), id,
                          [](const auto& record, Id wanted) { return record.id < wanted; });
}

template <class Counts>
auto count_position(Counts& counts, NodeId id) {
  return std::lower_bound(counts.begin(), counts.end(), id,
                          [](const auto& count, NodeId wanted) { return count.first < wanted; });
}

/// Sorted and without duplicates, since a leaving replica and its successor may be on one node. A
/// reserved group has no replicas yet.
std::vector<NodeId> nodes_of(const GroupRecord* group) {
  std::vector<NodeId> nodes;
  if (!group || group->is_reserved()) return nodes;
  for (const MemberRecord& m : group->members) nodes.push_back(m.replica.node());
  std::sort(nodes.begin(), nodes.end());
  nodes.erase(std::unique(nodes.begin(), nodes.end()), nodes.end());
  return nodes;
}

}  // namespace

const MemberRecord* GroupRecord::member(ReplicaId replica) const {
  for (const MemberRecord& m : members) {
    if (m.replica == replica) return &m;
  }
  return nullptr;
}

const MemberRecord* GroupRecord::member_on(NodeId node) const {
  for (const MemberRecord& m : members) {
    if (m.replica.node() == node && !m.leaving) return &m;
  }
  return nullptr;
}

bool GroupRecord::is_founder(ReplicaId replica) const { return contains(founders, replica); }

std::string store_url(const NodeRecord& node, const StoreRecord& store) {
  if (node.etcd_host.empty()) return {};
  return (store.settings.client_ca.empty() ? "http://" : "https://") +
         store_address(node.etcd_host, store.settings.port);
}

RegistryView::RegistryView()
    : nodes_(std::make_shared<const std::vector<NodeRecord>>()),
      counts_(std::make_shared<const CountsByNode>()) {
  buckets_.fill(std::make_shared<const Bucket>());
  set_rules({});
}

bool RegistryView::is_placement_held() const {
  if (placement_paused_) return true;
  const RestoreRecord* const restore = unfinished_restore();
  if (!restore || !restore->is_full() || restore->position.file == 0) return false;
  // The restore cannot continue before the cluster serves. That may need the removal of a lost
  // node, whose ranges only placement moves.
  return cluster_version_ >= kMinimumServingVersion ||
         std::ranges::count(nodes(), NodeState::kLeaving, &NodeRecord::state) == 0;
}

bool RegistryView::is_unused() const {
  return has_feature(cluster_version_, Feature::kRisingLoads) && !is_written_ &&
         restorations() == 0;
}

const NodeRecord* RegistryView::node(NodeId id) const {
  const auto at = position(*nodes_, id);
  return at != nodes_->end() && at->id == id ? &*at : nullptr;
}

const GroupRecord* RegistryView::group(GroupId id) const {
  const Bucket& bucket = *buckets_[bucket_of(id)];
  const auto at = std::lower_bound(bucket.begin(), bucket.end(), id,
                                   [](const auto& g, GroupId wanted) { return g->id < wanted; });
  return at != bucket.end() && (*at)->id == id ? at->get() : nullptr;
}

std::vector<const GroupRecord*> RegistryView::groups() const {
  std::vector<const GroupRecord*> all;
  all.reserve(group_count_);
  for_each_group([&](const GroupRecord& group) { all.push_back(&group); });
  std::sort(all.begin(), all.end(),
            [](const GroupRecord* a, const GroupRecord* b) { return a->id < b->id; });
  return all;
}

std::vector<const GroupRecord*> RegistryView::groups_from(GroupId from, size_t limit) const {
  using At = Bucket::const_iterator;
  struct Source {
    At next, end;
  };
  const auto later = [](const Source& a, const Source& b) { return (*b.next)->id < (*a.next)->id; };
  std::vector<Source> heap;
  heap.reserve(kBuckets);
  for (const auto& bucket : buckets_) {
    const At next = std::lower_bound(bucket->begin(), bucket->end(), from,
                                     [](const auto& g, GroupId wanted) { return g->id < wanted; });
    if (next != bucket->end()) heap.push_back({next, bucket->end()});
  }
  std::make_heap(heap.begin(), heap.end(), later);
  std::vector<const GroupRecord*> found;
  while (!heap.empty() && found.size() < limit) {
    std::pop_heap(heap.begin(), heap.end(), later);
    Source& source = heap.back();
    found.push_back(source.next->get());
    if (++source.next == source.end) {
      heap.pop_back();
    } else {
      std::push_heap(heap.begin(), heap.end(), later);
    }
  }
  return found;
}

RegistryView::Counts RegistryView::counts_of(NodeId node) const {
  const auto at = count_position(*counts_, node);
  return at != counts_->end() && at->first == node ? at->second : Counts{};
}

std::vector<GroupId> RegistryView::groups_of(NodeId node) const {
  std::vector<GroupId> ids;
  for_each_group([&](const GroupRecord& group) {
    if (group.id == kRegistryGroup || group.is_reserved()) return;
    if (has_replica_on(group, node)) ids.push_back(group.id);
  });
  std::sort(ids.begin(), ids.end());
  return ids;
}

size_t RegistryView::remaining_count(GroupId group) const {
  const auto [first, last] =
      std::equal_range(remaining_->begin(), remaining_->end(), RemainingReplica{group, {}},
                       [](const auto& a, const auto& b) { return a.group < b.group; });
  return static_cast<size_t>(last - first);
}

bool RegistryView::is_removed(GroupId id, ReplicaId replica) const {
  if (empty() || replica.serial() == 0 || replica.serial() >= next_serial_) return false;
  const GroupRecord* record = group(id);
  if (record && (record->member(replica) || record->takeover)) return false;
  // Also with a lost serial number: a rebuilt registry has learned of such replicas.
  if (std::binary_search(remaining_->begin(), remaining_->end(), RemainingReplica{id, replica})) {
    return true;
  }
  if (!has_lost_serial(replica)) return true;
  return has_feature(cluster_version_, Feature::kRecoveryMarks) &&
         (recovery_marks_->has_departed(replica) || is_superseded(id, replica));
}

bool RegistryView::is_superseded(GroupId id, ReplicaId replica) const {
  if (id == kRegistryGroup) return false;
  if (recovery_marks_->is_superseded(id, replica)) return true;
  // A recovery in an older cluster version has left no mark, but has given the group a new founder.
  // And a group that only a lost registry knew may have been created again under the same id.
  const GroupRecord* record = group(id);
  if (!record || record->founders.empty()) return false;
  return (record->founders.size() == 1 || has_lost_serial(replica)) &&
         replica.serial() < record->founders.front().serial();
}

bool RegistryView::is_unlisted(const GroupRecord& record, ReplicaId replica) const {
  return has_feature(cluster_version_, Feature::kRecoveryMarks) && has_lost_serial(replica) &&
         record.id != kRegistryGroup && !record.takeover && !record.is_reserved() &&
         !record.member(replica) && !is_removed(record.id, replica);
}

bool RegistryView::has_lost_serial(ReplicaId replica) const {
  return std::any_of(lost_serials_.begin(), lost_serials_.end(), [&](const SerialRange& lost) {
    return replica.serial() >= lost.first && replica.serial() <= lost.last;
  });
}

/// True while the replicas differ, unless a majority has outvoted this member.
static bool may_have_right_copy(const GroupRecord& group, const MemberRecord& member) {
  return group.agreement == Agreement::kNoMajority ||
         (group.agreement == Agreement::kMinorityDiffers && !member.differs && member.confirmed);
}

bool RegistryView::is_disputed(GroupId id, ReplicaId replica) const {
  if (const GroupRecord* record = group(id)) {
    if (record->agreement == Agreement::kNoMajority) return true;
    const MemberRecord* member = record->member(replica);
    if (member && may_have_right_copy(*record, *member)) return true;
  }
  // This holds for a node that was down until the remaining replicas were found equal.
  return !has_lost_serial(replica) && recovery_marks_->has_departed(replica);
}

/// Every change of a record passes here, so no command can drop a member without a trace.
void RegistryView::mark_departures(const GroupRecord& before, const GroupRecord* after) {
  if (!has_feature(cluster_version_, Feature::kRecoveryMarks)) return;
  for (const MemberRecord& member : before.members) {
    const bool is_disputed = after && may_have_right_copy(before, member) &&
                             has_feature(cluster_version_, Feature::kAcceptedLosses);
    if (!has_lost_serial(member.replica) && !is_disputed) continue;
    if (after && after->member(member.replica)) continue;
    if (recovery_marks_->is_superseded(before.id, member.replica)) continue;
    auto marks = std::make_shared<RecoveryMarks>(*recovery_marks_);
    marks->add_departed(member.replica);
    recovery_marks_ = std::move(marks);
  }
}

void RegistryView::mark_superseded(const std::vector<GroupId>& ids) {
  if (!has_feature(cluster_version_, Feature::kRecoveryMarks)) return;
  std::vector<GroupId> marked = ids;
  for (const GroupId id : ids) {
    // The lost members may have made a split that the registry has not heard of.
    const GroupRecord* record = group(id);
    if (record && record->range && record->range->offspring)
      marked.push_back(record->range->offspring);
  }
  auto marks = std::make_shared<RecoveryMarks>(*recovery_marks_);
  marks->supersede(marked, next_serial_);
  recovery_marks_ = std::move(marks);
}

void RegistryView::put_node(NodeRecord node) {
  std::vector<NodeRecord> nodes = *nodes_;
  const auto at = position(nodes, node.id);
  if (at != nodes.end() && at->id == node.id) {
    *at = std::move(node);
  } else {
    nodes.insert(at, std::move(node));
  }
  nodes_ = std::make_shared<const std::vector<NodeRecord>>(std::move(nodes));
}

void RegistryView::erase_node(NodeId id) {
  std::vector<NodeRecord> nodes = *nodes_;
  std::erase_if(nodes, [&](const NodeRecord& node) { return node.id == id; });
  nodes_ = std::make_shared<const std::vector<NodeRecord>>(std::move(nodes));
}

void RegistryView::count_groups(const GroupRecord* before, const GroupRecord* after) {
  const std::vector<NodeId> left = nodes_of(before);
  const std::vector<NodeId> right = nodes_of(after);
  if (left == right) return;
  const bool is_range = (after ? after : before)->range.has_value();
  size_t Counts::*const kind = is_range ? &Counts::ranges : &Counts::groups;
  CountsByNode counts = *counts_;
  for (NodeId node : right) {
    auto at = count_position(counts, node);
    if (at == counts.end() || at->first != node) at = counts.insert(at, {node, Counts{}});
    ++(at->second.*kind);
  }
  for (NodeId node : left) {
    const auto at = count_position(counts, node);
    --(at->second.*kind);
    if (at->second.groups == 0 && at->second.ranges == 0) counts.erase(at);
  }
  counts_ = std::make_shared<const CountsByNode>(std::move(counts));
}

void RegistryView::index_range(const GroupRecord* before, const GroupRecord& after) {
  if (!after.range || after.is_reserved() || (before && before->range == after.range)) return;
  const bool was_there = before && before->range && !before->is_reserved();
  if (was_there && before->range->start != after.range->start) {
    ranges_.erase(before->range->start);
  }
  ranges_.put({after.range->start, after.range->end, after.id, after.range->version});
}

const StoreRecord* RegistryView::store(GroupId id) const {
  const GroupRecord* record = stores_->empty() ? nullptr : group(id);
  return record && record->store ? &*record->store : nullptr;
}

void RegistryView::index_store(const GroupRecord* before, const GroupRecord* after) {
  const bool was_store = before && before->store;
  const bool is_store = after && after->store;
  if (!was_store && !is_store) return;
  Stores stores = *stores_;
  if (was_store) stores.erase(before->store->settings.port);
  if (is_store) stores[after->store->settings.port] = after->id;
  if (was_store && !stores.contains(before->store->settings.port) &&
      has_feature(cluster_version_, Feature::kFormerPorts)) {
    former_ports_.add({&before->store->settings.port, 1});
  }
  stores_ = std::make_shared<const Stores>(std::move(stores));
}

void RegistryView::put_group(GroupRecord group) {
  const size_t index = bucket_of(group.id);
  auto record = std::make_shared<const GroupRecord>(std::move(group));
  const GroupRecord* const before = this->group(record->id);
  if (record->id != kRegistryGroup) count_groups(before, record.get());
  if (before) mark_departures(*before, record.get());
  index_range(before, *record);
  index_store(before, record.get());
  if (before && before->differs()) --differing_count_;
  if (record->differs()) ++differing_count_;
  Bucket bucket = *buckets_[index];
  const auto at = std::lower_bound(bucket.begin(), bucket.end(), record->id,
                                   [](const auto& g, GroupId wanted) { return g->id < wanted; });
  if (at != bucket.end() && (*at)->id == record->id) {
    *at = std::move(record);
  } else {
    bucket.insert(at, std::move(record));
    ++group_count_;
  }
  buckets_[index] = std::make_shared<const Bucket>(std::move(bucket));
}

void RegistryView::erase_group(GroupId id) {
  const GroupRecord* record = group(id);
  if (!record) return;
  mark_departures(*record, nullptr);
  count_groups(record, nullptr);
  index_store(record, nullptr);
  if (record->differs()) --differing_count_;
  if (record->range && !record->is_reserved()) ranges_.erase(record->range->start);
  auto& bucket = buckets_[bucket_of(id)];
  Bucket rest = *bucket;
  std::erase_if(rest, [&](const auto& each) { return each->id == id; });
  bucket = std::make_shared<const Bucket>(std::move(rest));
  --group_count_;
}

void RegistryView::set_rules(const std::vector<placement::Rule>& rules) {
  rules_ = std::make_shared<const Rules>(Rules{rules, placement::RuleSet(rules)});
}

}  // namespace multiraft::registry
