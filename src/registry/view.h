#pragma once
// An immutable state of the registry that any thread may use. A new state shares everything with
// the previous one except the few records that changed, so changes are cheap even with ten thousand
// groups.

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "auth/user_table.h"
#include "base/cluster_version.h"
#include "multiraft/types.h"
#include "placement/rule.h"
#include "registry/backup.h"
#include "registry/deleted_groups.h"
#include "registry/epoch.h"
#include "registry/feed.h"
#include "registry/fence.h"
#include "registry/former_ports.h"
#include "registry/key_table.h"
#include "registry/operation.h"
#include "registry/range_map.h"
#include "registry/recovery_marks.h"
#include "registry/restore.h"
#include "registry/types.h"

namespace multiraft::registry {

/// Pointers into a view are valid while the view exists.
class RegistryView {
 public:
  RegistryView();

  ClusterId cluster() const { return cluster_; }
  /// True before the first command.
  bool empty() const { return cluster_ == ClusterId{}; }
  /// The next serial number for a replica; lower ones were used.
  uint32_t next_serial() const { return next_serial_; }
  /// The version with which the cluster works; 0 while the registry is empty. It never decreases,
  /// and the programs of all registered nodes support it.
  uint32_t cluster_version() const { return cluster_version_; }
  /// Increases with every command that changes something other than backups(). It is the command's
  /// index in group 0's log, plus the last version of an earlier, lost group 0.
  LogIndex version() const { return version_; }
  /// True only if the views are equal apart from backups(). Takes constant time, and returns false
  /// for equal views that were decoded separately.
  bool equals_except_for_backups(const RegistryView& other) const {
    // Two registries can reach the same version, but only copies of one share their list of nodes.
    return version_ == other.version_ && nodes_ == other.nodes_;
  }

  /// Like version(), but also above every version that a lost group 0 can have reached.
  uint64_t lasting_version() const { return lasting(version_.value); }

  /// How often group 0 was created again after its majority was lost.
  size_t restorations() const { return lost_serials_.size(); }
  /// True if the replica belonged to a group 0 before the last restoration.
  bool precedes_restoration(ReplicaId replica) const {
    return !lost_serials_.empty() && replica.serial() <= lost_serials_.back().last;
  }

  const std::vector<NodeRecord>& nodes() const { return *nodes_; }  ///< Sorted by id.
  const NodeRecord* node(NodeId id) const;
  const GroupRecord* group(GroupId id) const;
  size_t group_count() const { return group_count_; }
  /// The number of groups for which GroupRecord::differs() is true.
  size_t differing_count() const { return differing_count_; }
  const DeletedGroups& deleted_groups() const { return *deleted_groups_; }
  /// All groups, including group 0, sorted by id.
  std::vector<const GroupRecord*> groups() const;
  /// Up to `limit` groups from the id `from` on. Takes time only for those.
  std::vector<const GroupRecord*> groups_from(GroupId from, size_t limit) const;
  /// The ranges of the sharded keyspace, by their keys.
  const RangeMap& ranges() const { return ranges_; }
  /// The groups that are stores, by their ports. Another object whenever one of their records has
  /// changed, and only then.
  using Stores = std::map<uint32_t, GroupId>;
  const std::shared_ptr<const Stores>& stores() const { return stores_; }
  const FormerPorts& former_ports() const { return former_ports_; }
  /// Null unless the group is a store.
  const StoreRecord* store(GroupId id) const;
  /// Number of explicit groups in which the node has a replica, including leaving ones.
  size_t group_count_of(NodeId node) const { return counts_of(node).groups; }
  /// The same for ranges.
  size_t range_count_of(NodeId node) const { return counts_of(node).ranges; }
  /// Groups and ranges in which the node has a replica, sorted by id. Checks all groups.
  std::vector<GroupId> groups_of(NodeId node) const;

  /// The placement rules that operators have set, sorted by id.
  const std::vector<placement::Rule>& rules() const { return rules_->given; }
  /// The same with the default rule, for finding the rule of some keys.
  const placement::RuleSet& rule_set() const { return rules_->set; }
  bool placement_paused() const { return placement_paused_; }
  /// True if an operator has paused placement, or a full restore is loading keys. Placement would
  /// merge the ranges that are still empty, and move those that are being filled.
  bool is_placement_held() const;

  const Restores& restores() const { return *restores_; }
  /// The restore that is running or was interrupted; null if there is none.
  const RestoreRecord* unfinished_restore() const {
    const bool exists = !restores_->empty() && restores_->back().state == RestoreState::kUnfinished;
    return exists ? &restores_->back() : nullptr;
  }

  /// Never null.
  const std::shared_ptr<const auth::UserTable>& users() const { return users_; }
  /// Never null. Another object whenever it has changed.
  const std::shared_ptr<const KeyTable>& keys() const { return keys_; }

  /// Never null. Another object whenever it has changed.
  const std::shared_ptr<const FeedTable>& feeds() const { return feeds_; }
  /// Never null.
  const std::shared_ptr<const BackupTable>& backups() const { return backups_; }

  const Epoch& epoch() const { return epoch_; }
  /// True if the cluster has never stored a key, and so has issued no ETag. That is unknown, and
  /// false, for a cluster that was created before version 7 or has lost its registry.
  bool is_unused() const;
  const FenceTable& fences() const { return *fences_; }

  const OperationTable& operations() const { return operations_; }
  /// Replicas of deleted groups whose nodes have not confirmed their removal yet, by group.
  const std::vector<RemainingReplica>& remaining() const { return *remaining_; }
  size_t remaining_count(GroupId group) const;

  /// True if the replica existed, or was planned, and has left its group. It remains true, and an
  /// old view is right too, since the command that uses a serial number also adds its replica.
  bool is_removed(GroupId group, ReplicaId replica) const;
  /// True if the replica is older than a recovery of its group. It may then have acknowledged
  /// writes that the group lacks, so its node must set it aside before it destroys it.
  bool is_superseded(GroupId group, ReplicaId replica) const;
  /// For a replica that leaves: true if the replicas differed, and its state may be the right one.
  /// Its node must then set it aside too.
  bool is_disputed(GroupId group, ReplicaId replica) const;
  /// True if a lost registry has added the replica to this group, and this registry can still enter
  /// it as a member.
  bool is_unlisted(const GroupRecord& group, ReplicaId replica) const;

  /// Calls visit(const GroupRecord&) for every group. The order is arbitrary but always the same.
  template <class Visit>
  void for_each_group(Visit&& visit) const {
    for (const auto& bucket : buckets_) {
      for (const auto& group : *bucket) visit(*group);
    }
  }
  /// Calls visit(GroupId) for every group that differs between the two views, or exists in only one
  /// of them. Takes time only for the differences.
  template <class Visit>
  static void for_each_change(const RegistryView& before, const RegistryView& after, Visit&& visit);

 private:
  friend class Registry;
  friend class RegistryReader;
  friend class RegistryWriter;
  friend bool has_history_section(const RegistryView& view);

  static constexpr size_t kBuckets = 256;
  using Bucket = std::vector<std::shared_ptr<const GroupRecord>>;  ///< Sorted by id.

  static size_t bucket_of(GroupId id) { return id.value % kBuckets; }
  uint64_t lasting(uint64_t version) const { return (uint64_t{restorations()} << 48) + version; }
  void put_node(NodeRecord node);
  void erase_node(NodeId id);
  void put_group(GroupRecord group);
  void erase_group(GroupId id);
  void set_rules(const std::vector<placement::Rule>& rules);
  bool has_lost_serial(ReplicaId replica) const;
  void mark_departures(const GroupRecord& before, const GroupRecord* after);
  /// Marks all replicas that these groups have had so far.
  void mark_superseded(const std::vector<GroupId>& ids);
  void count_groups(const GroupRecord* before, const GroupRecord* after);
  void index_store(const GroupRecord* before, const GroupRecord* after);
  void index_range(const GroupRecord* before, const GroupRecord& after);
  /// `leave_out` returns true for a RemainingReplica that should be left out.
  template <class Pred>
  void erase_remaining(Pred leave_out) {
    std::vector<RemainingReplica> rest = *remaining_;
    std::erase_if(rest, leave_out);
    remaining_ = std::make_shared<const std::vector<RemainingReplica>>(std::move(rest));
  }

  ClusterId cluster_;
  struct SerialRange {
    uint32_t first = 0;
    uint32_t last = 0;
  };

  uint32_t cluster_version_ = 0;
  /// Serial numbers used by a lost group 0, or never used: nothing is known about such replicas.
  std::vector<SerialRange> lost_serials_;
  std::shared_ptr<const RecoveryMarks> recovery_marks_ = std::make_shared<const RecoveryMarks>();
  uint64_t version_base_ = 0;  ///< Version of the lost registry that was restored.
  uint32_t next_serial_ = 1;
  LogIndex version_;
  std::shared_ptr<const std::vector<NodeRecord>> nodes_;
  std::array<std::shared_ptr<const Bucket>, kBuckets> buckets_;
  size_t group_count_ = 0;
  size_t differing_count_ = 0;
  std::shared_ptr<const DeletedGroups> deleted_groups_ = std::make_shared<const DeletedGroups>();
  /// Number of replicas on a node.
  struct Counts {
    size_t groups = 0;
    size_t ranges = 0;
  };
  Counts counts_of(NodeId node) const;
  using CountsByNode = std::vector<std::pair<NodeId, Counts>>;  ///< Sorted by node; without zeros.
  std::shared_ptr<const CountsByNode> counts_;
  RangeMap ranges_;
  std::shared_ptr<const Stores> stores_ = std::make_shared<const Stores>();
  FormerPorts former_ports_;
  struct Rules {
    std::vector<placement::Rule> given;
    placement::RuleSet set;
  };
  std::shared_ptr<const Rules> rules_;
  std::shared_ptr<const Restores> restores_ = std::make_shared<const Restores>();
  bool placement_paused_ = false;
  std::shared_ptr<const auth::UserTable> users_ = std::make_shared<const auth::UserTable>();
  std::shared_ptr<const KeyTable> keys_ = std::make_shared<const KeyTable>();
  std::shared_ptr<const FeedTable> feeds_ = std::make_shared<const FeedTable>();
  std::shared_ptr<const BackupTable> backups_ = std::make_shared<const BackupTable>();
  Epoch epoch_;
  bool is_written_ = false;
  std::shared_ptr<const FenceTable> fences_ = std::make_shared<const FenceTable>();

  OperationTable operations_;
  std::shared_ptr<const std::vector<RemainingReplica>> remaining_ =
      std::make_shared<const std::vector<RemainingReplica>>();
};

template <class Visit>
void RegistryView::for_each_change(const RegistryView& before, const RegistryView& after,
                                   Visit&& visit) {
  for (size_t i = 0; i < kBuckets; ++i) {
    if (before.buckets_[i] == after.buckets_[i]) continue;
    auto old_group = before.buckets_[i]->begin();
    auto new_group = after.buckets_[i]->begin();
    const auto old_end = before.buckets_[i]->end();
    const auto new_end = after.buckets_[i]->end();
    while (old_group != old_end || new_group != new_end) {
      if (new_group == new_end || (old_group != old_end && (*old_group)->id < (*new_group)->id)) {
        visit((*old_group++)->id);
      } else if (old_group == old_end || (*new_group)->id < (*old_group)->id) {
        visit((*new_group++)->id);
      } else {
        if (*old_group != *new_group) visit((*new_group)->id);
        ++old_group;
        ++new_group;
      }
    }
  }
}

/// Changes with the users, their tokens, the revoked keys and the placement rules. It covers their
/// encoding, and so any field that they gain. The registry in a backup has the same digest.
uint64_t access_digest(const RegistryView& view);

/// Where clients reach the store at this node, like "https://a:2379". Empty: the node opens no
/// ports.
std::string store_url(const NodeRecord& node, const StoreRecord& store);

/// True if this new voter may stay although its change was cancelled, in case it has taken over
/// already. The registry and the group's leader both use this rule: if they disagreed, the leader
/// would repeat its report without end.
bool may_stay_after_cancellation(const RegistryView& view, const GroupRecord& group,
                                 const MemberRecord& member);

}  // namespace multiraft::registry
