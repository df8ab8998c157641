#include "registry/codec.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/cluster_version.h"
#include "base/feature.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "base/sorted_ids.h"
#include "registry/rules.h"
#include "registry/saved_history.h"

namespace multiraft::registry {
namespace {

/// Used while some nodes of the cluster may not know a newer one.
constexpr uint32_t kOldestVersion = 3;
/// From cluster version 2 on: adds ranges, draining nodes, operations, rests of deleted groups,
/// placement.
constexpr uint32_t kRangesSnapshotVersion = 4;
/// From cluster version 3 on: adds the results of comparisons, users, and stores.
constexpr uint32_t kSnapshotVersion = 5;
/// From cluster version 4 on: adds the sections that follow the users.
constexpr uint32_t kSectionsVersion = 6;
/// From cluster version 5 on: adds the labels of nodes, marks an automatic group, and ends with the
/// feeds and the records of backups if there are any.
constexpr uint32_t kZonesVersion = 7;

bool has_labels(const NodeRecord& node) { return !node.labels.all().empty(); }

bool has_backup_users(const RegistryView& view) {
  return std::ranges::any_of(view.users()->users(),
                             [](const auto& user) { return auth::has_backup_role(user->grants); });
}

/// True if this field is not zero in some group.
template <class Field>
bool any_group_has(const RegistryView& view, Field GroupRecord::*field) {
  bool found = false;
  view.for_each_group([&](const GroupRecord& group) { found |= group.*field != Field(); });
  return found;
}

uint32_t version_to_write(const RegistryView& view, const RecoveryMarks& marks,
                          RegistryWriter::Purpose purpose) {
  if (!has_feature(view.cluster_version(), Feature::kRanges)) return kOldestVersion;
  if (has_feature(view.cluster_version(), Feature::kZones) &&
      (purpose == RegistryWriter::Purpose::kSnapshot ||
       std::ranges::any_of(view.nodes(), has_labels) || has_backup_users(view) ||
       has_history_to_save(view) || any_group_has(view, &GroupRecord::is_managed))) {
    return kZonesVersion;
  }
  if (has_feature(view.cluster_version(), Feature::kRegistrySections) &&
      (purpose == RegistryWriter::Purpose::kSnapshot ||
       any_group_has(view, &GroupRecord::voters_to_regain) || !view.keys()->revoked.empty() ||
       !view.keys()->pending.empty() || needs_marks(view, marks) || needs_former_ports(view))) {
    return kSectionsVersion;
  }
  if (purpose == RegistryWriter::Purpose::kBackup && view.users()->users().empty() &&
      view.stores()->empty()) {
    return kRangesSnapshotVersion;
  }
  return has_feature(view.cluster_version(), Feature::kComparisons) ? kSnapshotVersion
                                                                    : kRangesSnapshotVersion;
}
constexpr uint8_t kVoterFlag = 1;
constexpr uint8_t kLeavingFlag = 2;
constexpr uint8_t kConfirmedFlag = 4;
constexpr uint8_t kNodeStaysFlag = 8;  ///< From version 4 on.
constexpr uint8_t kDiffersFlag = 16;   ///< This and the next one from version 5 on.
constexpr uint8_t kCopyFlag = 32;

uint8_t highest_member_flag(uint32_t version) {
  if (version < 4) return kConfirmedFlag;
  return version < 5 ? kNodeStaysFlag : kCopyFlag;
}

// Flags of a group that say which parts follow (since version 4).
constexpr uint8_t kRangeFlag = 1;
constexpr uint8_t kTakeoverFlag = 2;
constexpr uint8_t kMergeFlag = 4;
constexpr uint8_t kStickyFlag = 8;
constexpr uint8_t kStoreFlag = 16;          ///< From version 5 on.
constexpr uint8_t kEtcdSnapshotsFlag = 32;  ///< From version 6 on, and only for a store.
constexpr uint8_t kAutomaticFlag = 64;      ///< From version 7 on, and only for group 1.
constexpr uint8_t kManagedFlag = 128;       ///< From version 7 on, and only for an explicit group.

// Flags of a node (since version 4).
constexpr uint8_t kDrainingFlag = 1;
constexpr uint8_t kEtcdHostFlag = 2;  ///< From version 5 on.
constexpr uint8_t kLabelsFlag = 4;    ///< From version 7 on.

uint8_t highest_node_flag(uint32_t version) {
  if (version < 5) return kDrainingFlag;
  return version < kZonesVersion ? kEtcdHostFlag : kLabelsFlag;
}

/// The fields that a node has in every version.
template <class Io, MaybeConst<NodeRecord> T>
void node_fields(Io& io, T& node) {
  io(node.id, node.uuid, node.state, node.serial_floor, node.raft_address, node.api_address,
     node.versions);
  io.require(node.id.value >= 1 && node.id.value <= limits::kNodeIdMax);
  io.require(node.state >= NodeState::kMember);
}

/// The fields that every range has.
template <class Io, MaybeConst<RangeRecord> T>
void range_fields(Io& io, T& range) {
  io(range.version, range.start, range.end, range.offspring, range.offspring_term);
  io.require(range.start.size() <= limits::kKeyBytesMax);
  io.require(range.end.size() <= limits::kKeyBytesMax);
  io.require(!span_of(range).is_empty());
}

void encode(const NodeRecord& node, uint32_t version, FieldEncoder& io) {
  node_fields(io, node);
  if (version < 4) return;
  const bool has_host = version >= 5 && !node.etcd_host.empty();
  io(static_cast<uint8_t>((node.draining ? kDrainingFlag : 0) | (has_host ? kEtcdHostFlag : 0) |
                          (has_labels(node) ? kLabelsFlag : 0)));
  if (has_host) io(node.etcd_host);
  if (has_labels(node)) io(node.labels.to_string());
}

void encode(const GroupRecord& group, uint32_t version, FieldEncoder& io) {
  io(group.id, static_cast<uint32_t>(group.members.size()));
  for (const MemberRecord& m : group.members) {
    io(m.replica);
    io(static_cast<uint8_t>((m.voter ? kVoterFlag : 0) | (m.leaving ? kLeavingFlag : 0) |
                            (m.confirmed ? kConfirmedFlag : 0) |
                            (m.node_stays ? kNodeStaysFlag : 0) |
                            (m.differs && version >= 5 ? kDiffersFlag : 0) |
                            (m.is_copy && version >= 5 ? kCopyFlag : 0)));
  }
  io(group.founders);
  if (version < 4) return;
  if (version >= 5) io(group.agreement);
  const bool merges = group.range && group.range->merge;
  const bool is_sticky = group.range && group.range->sticky_until_ms > 0;
  const bool has_etcd_snapshots = version >= kSectionsVersion && group.store &&
                                  group.store->snapshot_format == SnapshotFormat::kEtcd;
  io(static_cast<uint8_t>((group.range ? kRangeFlag : 0) | (group.takeover ? kTakeoverFlag : 0) |
                          (merges ? kMergeFlag : 0) | (is_sticky ? kStickyFlag : 0) |
                          (group.store ? kStoreFlag : 0) |
                          (has_etcd_snapshots ? kEtcdSnapshotsFlag : 0) |
                          (group.is_automatic && version >= kZonesVersion ? kAutomaticFlag : 0) |
                          (group.is_managed && version >= kZonesVersion ? kManagedFlag : 0)));
  if (group.takeover) io(group.takeover->from, group.takeover->to);
  if (group.store) io(*group.store);
  if (!group.range) return;
  const RangeRecord& range = *group.range;
  range_fields(io, range);
  if (merges) io(range.merge->left, range.merge->right, range.merge->phase);
  if (is_sticky) io(range.sticky_until_ms);
}

bool decode(FieldDecoder& io, uint32_t version, NodeRecord& node) {
  node_fields(io, node);
  const uint8_t flags = version >= 4 ? io.in.u8() : 0;
  io.require(flags < 2 * highest_node_flag(version));
  node.draining = flags & kDrainingFlag;
  if (flags & kEtcdHostFlag) {
    io(node.etcd_host);
    io.require(!node.etcd_host.empty());
  }
  if (flags & kLabelsFlag) {
    std::string text;
    io(text);
    if (text.size() > NodeRecord::kLabelsBytesMax) return false;
    Result<placement::Labels> labels = placement::Labels::parse(text);
    if (!labels || text.empty() || labels->to_string() != text) return false;
    node.labels = std::move(*labels);
  }
  return !io.in.failed();
}

/// Reads a number of items of at least `bytes_each` bytes. Fails if so many cannot follow.
uint32_t decode_count(ByteReader& in, size_t bytes_each) {
  const uint32_t count = in.u32();
  if (count > in.remaining() / bytes_each) in.fail();
  return in.failed() ? 0 : count;
}

void decode_kind(FieldDecoder& io, uint32_t version, GroupRecord& group) {
  const uint8_t flags = io.in.u8();
  int allowed =
      flags & kRangeFlag ? 2 * kStickyFlag - 1 : kTakeoverFlag | (version >= 5 ? kStoreFlag : 0);
  if ((flags & kStoreFlag) && version >= kSectionsVersion) allowed |= kEtcdSnapshotsFlag;
  if (group.id == kDefaultGroup && version >= kZonesVersion) allowed |= kAutomaticFlag;
  const bool is_explicit = group.id != kRegistryGroup && !(flags & kRangeFlag);
  if (is_explicit && !(flags & kAutomaticFlag) && version >= kZonesVersion) allowed |= kManagedFlag;
  io.require((flags & ~allowed) == 0);
  group.is_automatic = flags & kAutomaticFlag;
  group.is_managed = flags & kManagedFlag;
  if (flags & kTakeoverFlag) {
    Takeover& takeover = group.takeover.emplace();
    io(takeover.from, takeover.to);
    // The one that takes over is a member, on the node of the one that it replaces.
    io.require(group.member(takeover.to) && takeover.from.node() == takeover.to.node());
  }
  if (flags & kStoreFlag) {
    io(group.store.emplace());
    if (flags & kEtcdSnapshotsFlag) group.store->snapshot_format = SnapshotFormat::kEtcd;
    io.require(group.id != kRegistryGroup && !is_range_group(group.id));
    io.require(group.store->id != 0 && fault_of(group.store->settings).empty());
  }
  if (!(flags & kRangeFlag)) return;
  io.require(is_range_group(group.id));
  RangeRecord& range = group.range.emplace();
  range_fields(io, range);
  if (flags & kMergeFlag) {
    MergeRecord& merge = range.merge.emplace();
    io(merge.left, merge.right, merge.phase);
  }
  if (flags & kStickyFlag) {
    io(range.sticky_until_ms);
    io.require(range.sticky_until_ms != 0);
  }
}

bool decode(FieldDecoder& io, uint32_t version, GroupRecord& group) {
  io(group.id);
  group.members.resize(decode_count(io.in, 9));
  for (MemberRecord& m : group.members) {
    uint8_t flags = 0;
    io(m.replica, flags);
    io.require(flags < 2 * highest_member_flag(version));
    m.voter = flags & kVoterFlag;
    m.leaving = flags & kLeavingFlag;
    m.confirmed = flags & kConfirmedFlag;
    m.node_stays = flags & kNodeStaysFlag;
    m.differs = flags & kDiffersFlag;
    m.is_copy = flags & kCopyFlag;
  }
  io(group.founders);
  if (version >= 5) io(group.agreement);
  if (version >= 4) decode_kind(io, version, group);
  return !io.in.failed();
}

/// True if each record has its entry in the index and no two ranges overlap.
bool ranges_fit(const RegistryView& view) {
  size_t records = 0;
  bool fit = true;
  view.for_each_group([&](const GroupRecord& group) {
    if (!group.range) return;
    if (!group.is_reserved()) ++records;
    // Commands rely on the existence of the reserved group.
    const GroupId id = group.range->offspring;
    const GroupRecord* offspring = view.group(id);
    if (id) fit = fit && offspring && offspring->is_reserved() && !group.is_reserved();
    if (group.range->merge) fit = fit && has_whole_merge(view, group);
  });
  return fit && records == view.ranges().size() && view.ranges().is_disjoint();
}

bool sensible(const GroupRecord& group, uint32_t next_serial) {
  const auto known = [&](ReplicaId r) { return r.serial() >= 1 && r.serial() < next_serial; };
  std::vector<ReplicaId> members;
  for (const MemberRecord& m : group.members) members.push_back(m.replica);
  return is_id_set(members) && std::ranges::all_of(members, known) && is_id_set(group.founders) &&
         std::ranges::all_of(group.founders, known);
}

}  // namespace

RegistryWriter::RegistryWriter(std::shared_ptr<const RegistryView> view, Purpose purpose)
    : view_(std::move(view)),
      version_(version_to_write(*view_, *view_->recovery_marks_, purpose)),
      groups_(view_->groups()),
      lacks_bare_epoch_(purpose == Purpose::kBackup && has_history_to_save(*view_)),
      lacks_feed_parts_(purpose == Purpose::kSnapshot &&
                        std::ranges::any_of(*view_->feeds(), &FeedRecord::has_sharing_fields)),
      lacks_group_marks_(lacks_feed_parts_ ||
                         (purpose == Purpose::kSnapshot && has_group_marks(*view_))),
      lacks_history_(lacks_group_marks_ ||
                     (purpose == Purpose::kSnapshot && has_history_section(*view_))),
      lacks_details_(lacks_history_ ||
                     (purpose == Purpose::kSnapshot &&
                      std::ranges::any_of(*view_->backups(), &BackupRecord::has_details))),
      lacks_consumers_(lacks_details_ ||
                       (purpose == Purpose::kSnapshot &&
                        std::ranges::any_of(*view_->feeds(), &FeedRecord::has_later_fields))),
      lacks_backups_(lacks_consumers_ ||
                     (purpose == Purpose::kSnapshot && !view_->backups()->empty())),
      lacks_feeds_(lacks_backups_ || (purpose == Purpose::kSnapshot && !view_->feeds()->empty())) {}

void RegistryWriter::next(size_t bytes_target, std::string& piece) {
  piece.clear();
  ByteWriter out(piece);
  FieldEncoder io{out};
  if (!std::exchange(header_written_, true)) {
    io(version_, view_->cluster_, view_->cluster_version_, view_->next_serial_, view_->version_,
       view_->version_base_);
    out.u32(static_cast<uint32_t>(view_->lost_serials_.size()));
    for (const RegistryView::SerialRange& lost : view_->lost_serials_) io(lost.first, lost.last);
    out.u32(static_cast<uint32_t>(view_->nodes().size()));
    out.u32(static_cast<uint32_t>(groups_.size()));
  }
  while (nodes_written_ < view_->nodes().size() && piece.size() < bytes_target) {
    encode(view_->nodes()[nodes_written_++], version_, io);
  }
  while (groups_written_ < groups_.size() && piece.size() < bytes_target) {
    encode(*groups_[groups_written_++], version_, io);
  }
  if (version_ < 4 || groups_written_ < groups_.size() || piece.size() >= bytes_target) return;
  const OperationTable::Records& operations = view_->operations().all();
  if (!std::exchange(remaining_written_, true)) {
    io(view_->remaining());
    out.u32(static_cast<uint32_t>(operations.size()));
  }
  while (operations_written_ < operations.size() && piece.size() < bytes_target) {
    fields(io, *operations[operations_written_++]);
  }
  if (operations_written_ < operations.size()) return;
  const auth::UserTable::Users& users = view_->users()->users();
  if (!std::exchange(placement_written_, true)) {
    io(view_->placement_paused(), view_->rules());
    if (version_ >= 5) out.u32(static_cast<uint32_t>(users.size()));
  }
  while (users_written_ < users.size() && piece.size() < bytes_target) {
    fields(io, *users[users_written_++]);
  }
  if (version_ < kSectionsVersion || users_written_ < users.size()) return;
  if (!std::exchange(targets_written_, true)) write_targets(out);
  if (!std::exchange(keys_written_, true)) io(*view_->keys());
  if (!std::exchange(restores_written_, true)) io(view_->restores());
  if (!std::exchange(ports_written_, true)) view_->former_ports().encode(out);
  if (!std::exchange(marks_written_, true)) view_->recovery_marks_->write(out);
  if (std::exchange(lacks_bare_epoch_, false)) {
    io(FeedTable(), BackupTable(), view_->epoch(), /*is_written=*/false, losses_of(*view_));
  }
  if (std::exchange(lacks_feeds_, false)) io(*view_->feeds());
  if (std::exchange(lacks_backups_, false)) io(*view_->backups());
  if (!std::exchange(lacks_consumers_, false)) return;
  for (const FeedRecord& feed : *view_->feeds()) io(feed.is_compact, feed.consumer);
  if (!std::exchange(lacks_details_, false)) return;
  for (const BackupRecord& backup : *view_->backups()) io(backup.details);
  if (!std::exchange(lacks_history_, false)) return;
  io(view_->epoch(), view_->is_written_, view_->fences());
  for (const BackupRecord& backup : *view_->backups()) io(backup.checks);
  for (const FeedRecord& feed : *view_->feeds()) io(feed.open_restart);
  if (std::exchange(lacks_group_marks_, false)) write_group_marks(out);
  if (!std::exchange(lacks_feed_parts_, false)) return;
  for (const FeedRecord& feed : *view_->feeds()) io(feed.parts, feed.is_created_by_user);
}

bool RegistryReader::read_users(ByteReader& in, RegistryView& view) {
  FieldDecoder io{in};
  auth::UserTable users;
  for (uint32_t left = decode_count(in, auth::User::kEncodedBytesMin); left > 0; --left) {
    auth::User user;
    fields(io, user);
    const bool ascends = users.users().empty() || users.users().back()->name < user.name;
    if (in.failed() || !ascends || !users.put(std::move(user))) return false;
  }
  view.users_ = std::make_shared<const auth::UserTable>(std::move(users));
  return !in.failed();
}

bool RegistryReader::read_keys(ByteReader& in, RegistryView& view) {
  KeyTable table;
  FieldDecoder{in}(table);
  view.keys_ = std::make_shared<const KeyTable>(std::move(table));
  return !in.failed();
}

bool RegistryReader::read_restores(ByteReader& in, RegistryView& view) {
  Restores restores;
  FieldDecoder{in}(restores);
  view.restores_ = std::make_shared<const Restores>(std::move(restores));
  return !in.failed() && are_valid(view.restores());
}

bool RegistryReader::read_placement(ByteReader& in, RegistryView& view) {
  FieldDecoder io{in};
  std::vector<placement::Rule> rules;
  io(view.placement_paused_, rules);
  if (in.failed() || rules.size() > placement::RuleSet::kRulesMax) return false;
  for (size_t i = 0; i < rules.size(); ++i) {
    if (!placement::validate(rules[i]) || (i > 0 && rules[i].id <= rules[i - 1].id)) return false;
  }
  view.set_rules(rules);
  return true;
}

bool RegistryReader::read_operations(ByteReader& in, RegistryView& view) {
  FieldDecoder io{in};
  std::vector<RemainingReplica> remaining;
  io(remaining);
  if (!is_id_set(remaining)) return false;
  view.remaining_ = std::make_shared<const std::vector<RemainingReplica>>(std::move(remaining));
  const uint32_t count = decode_count(in, OperationRecord::kEncodedBytesMin);
  OperationId last;
  for (uint32_t i = 0; i < count; ++i) {
    OperationRecord operation;
    fields(io, operation);
    if (in.failed() || operation.id <= last || !is_in_order(operation.left)) return false;
    last = operation.id;
    view.operations_.put(std::move(operation));
  }
  return !in.failed();
}

Result<RegistryView> RegistryReader::read(std::string_view bytes) {
  const auto corrupt = [](const char* why) {
    return Status(StatusCode::kCorruption, std::string("registry snapshot: ") + why);
  };
  ByteReader in(bytes);
  const uint32_t version = in.u32();
  if (in.failed() || version < kOldestVersion) return corrupt("unknown version");
  if (version > kZonesVersion) {
    return Status(StatusCode::kUnsupported,
                  "registry snapshot of version " + std::to_string(version) +
                      ", and this binary supports " + std::to_string(kZonesVersion) +
                      ": a newer version of multiraft has written it, upgrade this node");
  }
  RegistryView view;
  FieldDecoder io{in};
  io(view.cluster_, view.cluster_version_, view.next_serial_, view.version_, view.version_base_);
  view.lost_serials_.resize(decode_count(in, 8));
  uint32_t last_lost = 0;
  for (RegistryView::SerialRange& lost : view.lost_serials_) {
    io(lost.first, lost.last);
    if (lost.first <= last_lost || lost.last < lost.first || lost.last >= view.next_serial_) {
      return corrupt("lost serials that do not fit");
    }
    last_lost = lost.last;
  }
  const uint32_t nodes = in.u32();
  const uint32_t groups = in.u32();
  if (view.empty() != (view.cluster_version_ == 0)) return corrupt("no cluster version");
  if (view.next_serial_ == 0) return corrupt("no next replica serial");
  NodeId last_node;
  for (uint32_t i = 0; i < nodes; ++i) {
    NodeRecord node;
    if (!decode(io, version, node)) return corrupt("malformed node");
    if (node.id <= last_node) return corrupt("nodes do not ascend");
    last_node = node.id;
    view.put_node(std::move(node));
  }
  GroupId last_group;
  for (uint32_t i = 0; i < groups; ++i) {
    GroupRecord group;
    if (!decode(io, version, group)) return corrupt("malformed group");
    if (!sensible(group, view.next_serial_)) return corrupt("replica ids that do not fit");
    if (i > 0 && group.id <= last_group) return corrupt("groups do not ascend");
    if (group.store && view.stores()->contains(group.store->settings.port)) {
      return corrupt("two stores have one port");
    }
    last_group = group.id;
    view.put_group(std::move(group));
  }
  if (version >= 4 && !read_operations(in, view)) return corrupt("malformed operations");
  if (version >= 4 && !read_placement(in, view)) return corrupt("malformed placement rules");
  if (version >= 5 && !read_users(in, view)) return corrupt("malformed users");
  if (version >= kSectionsVersion && !read_targets(in, view)) return corrupt("malformed targets");
  if (version >= kSectionsVersion && !read_keys(in, view)) return corrupt("malformed revocations");
  if (version >= kSectionsVersion && !read_restores(in, view)) return corrupt("malformed restores");
  if (version >= kSectionsVersion && !view.former_ports_.decode(in)) {
    return corrupt("malformed former ports");
  }
  if (version >= kSectionsVersion) {
    auto marks = std::make_shared<RecoveryMarks>();
    if (!marks->read(in)) return corrupt("malformed marks of recoveries");
    view.recovery_marks_ = std::move(marks);
  }
  if (version >= kZonesVersion && in.remaining() > 0 && !read_feeds(in, view)) {
    return corrupt("malformed feeds");
  }
  if (version >= kZonesVersion && in.remaining() > 0 && !read_backups(in, view)) {
    return corrupt("malformed records of backups");
  }
  if (version >= kZonesVersion && in.remaining() > 0 && !read_consumers(in, view)) {
    return corrupt("malformed consumers of feeds");
  }
  if (version >= kZonesVersion && in.remaining() > 0 && !read_backup_details(in, view)) {
    return corrupt("malformed details of backups");
  }
  if (version >= kZonesVersion && in.remaining() > 0 && !read_history(in, view)) {
    return corrupt("malformed epoch, fences or checks of backups");
  }
  if (version >= kZonesVersion && in.remaining() > 0 && !read_group_marks(in, view)) {
    return corrupt("malformed deleted groups, floors or suspect replicas");
  }
  if (version >= kZonesVersion && in.remaining() > 0 && !read_feed_parts(in, view)) {
    return corrupt("malformed parts of feeds");
  }
  if (!in.complete()) return corrupt("its length is wrong");
  if (version !=
          version_to_write(view, *view.recovery_marks_, RegistryWriter::Purpose::kSnapshot) &&
      version != version_to_write(view, *view.recovery_marks_, RegistryWriter::Purpose::kBackup)) {
    return corrupt("another version than its cluster has");
  }
  if (!ranges_fit(view)) return corrupt("ranges that overlap");
  // Commands rely on the existence of group 0 once there is a cluster.
  if (view.empty() ? groups != 0 : !view.group(kRegistryGroup)) return corrupt("no group 0");
  return view;
}

}  // namespace multiraft::registry
