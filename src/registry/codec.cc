#include "registry/codec.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/bytes.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

/// Used while some nodes of the cluster may not know a newer one.
constexpr uint32_t kOldestVersion = 3;
/// From cluster version 2 on: adds ranges, draining nodes, operations, rests of deleted groups,
/// placement.
constexpr uint32_t kRangesSnapshotVersion = 4;
/// From cluster version 3 on: adds the results of comparisons, users, and stores.
constexpr uint32_t kSnapshotVersion = 5;

uint32_t version_to_write(const RegistryView& view, RegistryWriter::Purpose purpose) {
  if (view.cluster_version() < 2) return kOldestVersion;
  if (purpose == RegistryWriter::Purpose::kBackup && view.users()->users().empty() &&
      view.stores()->empty()) {
    return kRangesSnapshotVersion;
  }
  return view.cluster_version() < kComparisonsVersion ? kRangesSnapshotVersion : kSnapshotVersion;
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
constexpr uint8_t kStoreFlag = 16;  ///< From version 5 on.

// Flags of a node (since version 4).
constexpr uint8_t kDrainingFlag = 1;
constexpr uint8_t kEtcdHostFlag = 2;  ///< From version 5 on.

void encode(const NodeRecord& node, uint32_t version, ByteWriter& out) {
  out.u64(node.id.value);
  out.u64(node.uuid.high);
  out.u64(node.uuid.low);
  out.u8(static_cast<uint8_t>(node.state));
  out.u32(node.serial_floor);
  out.sized(node.raft_address);
  out.sized(node.api_address);
  out.u32(node.versions.min);
  out.u32(node.versions.max);
  if (version < 4) return;
  const bool has_host = version >= 5 && !node.etcd_host.empty();
  out.u8(
      static_cast<uint8_t>((node.draining ? kDrainingFlag : 0) | (has_host ? kEtcdHostFlag : 0)));
  if (has_host) out.sized(node.etcd_host);
}

void encode(const GroupRecord& group, uint32_t version, ByteWriter& out) {
  out.u64(group.id.value);
  out.u32(static_cast<uint32_t>(group.members.size()));
  for (const MemberRecord& m : group.members) {
    out.u64(m.replica.value);
    out.u8(static_cast<uint8_t>((m.voter ? kVoterFlag : 0) | (m.leaving ? kLeavingFlag : 0) |
                                (m.confirmed ? kConfirmedFlag : 0) |
                                (m.node_stays ? kNodeStaysFlag : 0) |
                                (m.differs && version >= 5 ? kDiffersFlag : 0) |
                                (m.is_copy && version >= 5 ? kCopyFlag : 0)));
  }
  out.u32(static_cast<uint32_t>(group.founders.size()));
  for (ReplicaId founder : group.founders) out.u64(founder.value);
  if (version < 4) return;
  if (version >= 5) FieldEncoder{out}(group.agreement);
  const bool merges = group.range && group.range->merge;
  const bool is_sticky = group.range && group.range->sticky_until_ms > 0;
  out.u8(static_cast<uint8_t>((group.range ? kRangeFlag : 0) |
                              (group.takeover ? kTakeoverFlag : 0) | (merges ? kMergeFlag : 0) |
                              (is_sticky ? kStickyFlag : 0) | (group.store ? kStoreFlag : 0)));
  if (group.takeover) {
    out.u64(group.takeover->from.value);
    out.u64(group.takeover->to.value);
  }
  if (group.store) {
    FieldEncoder io{out};
    fields(io, *group.store);
  }
  if (!group.range) return;
  out.u64(group.range->version);
  out.sized(group.range->start);
  out.sized(group.range->end);
  out.u64(group.range->offspring.value);
  out.u64(group.range->offspring_term.value);
  if (merges) {
    out.u64(group.range->merge->left.value);
    out.u64(group.range->merge->right.value);
    FieldEncoder{out}(group.range->merge->phase);
  }
  if (is_sticky) out.u64(group.range->sticky_until_ms);
}

bool decode(ByteReader& in, uint32_t version, NodeRecord& node) {
  node.id.value = in.u64();
  node.uuid.high = in.u64();
  node.uuid.low = in.u64();
  const uint8_t state = in.u8();
  node.serial_floor = in.u32();
  node.raft_address = in.sized();
  node.api_address = in.sized();
  node.versions.min = in.u32();
  node.versions.max = in.u32();
  const uint8_t flags = version >= 4 ? in.u8() : 0;
  if (flags >= 2 * (version >= 5 ? kEtcdHostFlag : kDrainingFlag)) in.fail();
  node.draining = flags & kDrainingFlag;
  if (flags & kEtcdHostFlag) {
    node.etcd_host = in.sized();
    if (node.etcd_host.empty()) in.fail();
  }
  node.state = static_cast<NodeState>(state);
  return !in.failed() && node.id.value >= 1 && node.id.value <= limits::kNodeIdMax &&
         node.versions.is_valid() &&
         (state == static_cast<uint8_t>(NodeState::kMember) ||
          state == static_cast<uint8_t>(NodeState::kLeaving));
}

/// Reads a number of items of at least `bytes_each` bytes. Fails if so many cannot follow.
uint32_t decode_count(ByteReader& in, size_t bytes_each) {
  const uint32_t count = in.u32();
  if (count > in.remaining() / bytes_each) in.fail();
  return in.failed() ? 0 : count;
}

void decode_store(ByteReader& in, GroupRecord& group) {
  FieldDecoder io{in};
  fields(io, group.store.emplace());
  const bool is_explicit = group.id != kRegistryGroup && !is_range_group(group.id);
  if (!is_explicit || group.store->id == 0 || !fault_of(group.store->settings).empty()) in.fail();
}

bool decode_kind(ByteReader& in, uint32_t version, GroupRecord& group) {
  const uint8_t flags = in.u8();
  const int allowed =
      flags & kRangeFlag ? 2 * kStickyFlag - 1 : kTakeoverFlag | (version >= 5 ? kStoreFlag : 0);
  if (flags & ~allowed) in.fail();
  if (flags & kTakeoverFlag) {
    const Takeover takeover{ReplicaId(in.u64()), ReplicaId(in.u64())};
    // The one that takes over is a member, on the node of the one that it replaces.
    if (!group.member(takeover.to) || takeover.from.node() != takeover.to.node()) in.fail();
    group.takeover = takeover;
  }
  if (flags & kStoreFlag) decode_store(in, group);
  if (in.failed() || !(flags & kRangeFlag)) return !in.failed();
  RangeRecord& range = group.range.emplace();
  range.version = in.u64();
  range.start = in.sized();
  range.end = in.sized();
  range.offspring.value = in.u64();
  range.offspring_term.value = in.u64();
  if (flags & kMergeFlag) {
    range.merge = MergeRecord{GroupId(in.u64()), GroupId(in.u64())};
    FieldDecoder{in}(range.merge->phase);
  }
  if (flags & kStickyFlag) {
    range.sticky_until_ms = in.u64();
    if (range.sticky_until_ms == 0) in.fail();
  }
  return !in.failed() && range.start.size() <= limits::kKeyBytesMax &&
         range.end.size() <= limits::kKeyBytesMax &&
         (range.end.empty() || range.start < range.end) && is_range_group(group.id);
}

bool decode(ByteReader& in, uint32_t version, GroupRecord& group) {
  group.id.value = in.u64();
  group.members.resize(decode_count(in, 9));
  for (MemberRecord& m : group.members) {
    m.replica.value = in.u64();
    const uint8_t flags = in.u8();
    if (flags >= 2 * highest_member_flag(version)) in.fail();
    m.voter = flags & kVoterFlag;
    m.leaving = flags & kLeavingFlag;
    m.confirmed = flags & kConfirmedFlag;
    m.node_stays = flags & kNodeStaysFlag;
    m.differs = flags & kDiffersFlag;
    m.is_copy = flags & kCopyFlag;
  }
  group.founders.resize(decode_count(in, 8));
  for (ReplicaId& founder : group.founders) founder.value = in.u64();
  if (version >= 5) FieldDecoder{in}(group.agreement);
  return !in.failed() && (version < 4 || decode_kind(in, version, group));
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
  const auto not_ascending = [](const MemberRecord& a, const MemberRecord& b) {
    return a.replica >= b.replica;
  };
  return std::adjacent_find(group.members.begin(), group.members.end(), not_ascending) ==
             group.members.end() &&
         std::adjacent_find(group.founders.begin(), group.founders.end(), std::greater_equal<>()) ==
             group.founders.end() &&
         std::all_of(group.members.begin(), group.members.end(),
                     [&](const MemberRecord& m) { return known(m.replica); }) &&
         std::all_of(group.founders.begin(), group.founders.end(), known);
}

}  // namespace

RegistryWriter::RegistryWriter(std::shared_ptr<const RegistryView> view, Purpose purpose)
    : view_(std::move(view)),
      version_(version_to_write(*view_, purpose)),
      groups_(view_->groups()) {}

RegistryWriter::~RegistryWriter() = default;

void RegistryWriter::next(size_t bytes_target, std::string& piece) {
  piece.clear();
  ByteWriter out(piece);
  if (!header_written_) {
    header_written_ = true;
    out.u32(version_);
    out.u64(view_->cluster().value);
    out.u32(view_->cluster_version());
    out.u32(view_->next_serial());
    out.u64(view_->version().value);
    out.u64(view_->version_base_);
    out.u32(static_cast<uint32_t>(view_->lost_serials_.size()));
    for (const RegistryView::SerialRange& lost : view_->lost_serials_) {
      out.u32(lost.first);
      out.u32(lost.last);
    }
    out.u32(static_cast<uint32_t>(view_->nodes().size()));
    out.u32(static_cast<uint32_t>(groups_.size()));
  }
  while (nodes_written_ < view_->nodes().size() && piece.size() < bytes_target) {
    encode(view_->nodes()[nodes_written_++], version_, out);
  }
  while (groups_written_ < groups_.size() && piece.size() < bytes_target) {
    encode(*groups_[groups_written_++], version_, out);
  }
  if (version_ < 4 || groups_written_ < groups_.size() || piece.size() >= bytes_target) return;
  const OperationTable::Records& operations = view_->operations().all();
  FieldEncoder io{out};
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
    io(view_->placement_paused());
    io(view_->rules());
    if (version_ >= 5) out.u32(static_cast<uint32_t>(users.size()));
  }
  while (users_written_ < users.size() && piece.size() < bytes_target) {
    fields(io, *users[users_written_++]);
  }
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

bool RegistryReader::read_placement(ByteReader& in, RegistryView& view) {
  FieldDecoder io{in};
  std::vector<placement::Rule> rules;
  io(view.placement_paused_);
  io(rules);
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
  if (std::adjacent_find(remaining.begin(), remaining.end(), std::greater_equal<>()) !=
      remaining.end()) {
    return false;
  }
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
  if (version > kSnapshotVersion) {
    return Status(StatusCode::kUnsupported,
                  "registry snapshot of version " + std::to_string(version) +
                      ", and this program knows " + std::to_string(kSnapshotVersion) +
                      ": a newer version of multiraft has written it, upgrade this node");
  }
  RegistryView view;
  view.cluster_.value = in.u64();
  view.cluster_version_ = in.u32();
  view.next_serial_ = in.u32();
  view.version_.value = in.u64();
  view.version_base_ = in.u64();
  view.lost_serials_.resize(decode_count(in, 8));
  uint32_t last_lost = 0;
  for (RegistryView::SerialRange& lost : view.lost_serials_) {
    lost.first = in.u32();
    lost.last = in.u32();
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
    if (!decode(in, version, node)) return corrupt("malformed node");
    if (node.id <= last_node) return corrupt("nodes do not ascend");
    last_node = node.id;
    view.put_node(std::move(node));
  }
  GroupId last_group;
  for (uint32_t i = 0; i < groups; ++i) {
    GroupRecord group;
    if (!decode(in, version, group)) return corrupt("malformed group");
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
  if (!in.complete()) return corrupt("its length is wrong");
  if (version != version_to_write(view, RegistryWriter::Purpose::kSnapshot) &&
      version != version_to_write(view, RegistryWriter::Purpose::kBackup)) {
    return corrupt("another version than its cluster has");
  }
  if (!ranges_fit(view)) return corrupt("ranges that overlap");
  // Commands rely on the existence of group 0 once there is a cluster.
  if (view.empty() ? groups != 0 : !view.group(kRegistryGroup)) return corrupt("no group 0");
  return view;
}

Result<RegistryView> RegistryReader::read_change(const RegistryView& before,
                                                 std::string_view entry) {
  const Result<RegistryView> change = read(entry.substr(kImportedChange.size()));
  if (!change || change->cluster_version_ != 1 || before.cluster_version_ > 1 ||
      !change->lost_serials_.empty() || change->next_serial_ < before.next_serial_) {
    return Status(StatusCode::kCorruption, "an imported change does not fit the registry");
  }
  RegistryView after = before;
  after.cluster_ = change->cluster_;
  after.cluster_version_ = change->cluster_version_;
  after.next_serial_ = change->next_serial_;
  after.version_ = change->version_;
  after.nodes_ = change->nodes_;
  change->for_each_group([&after](const GroupRecord& group) { after.put_group(group); });
  return after;
}

uint64_t hash_of(std::shared_ptr<const RegistryView> view) {
  // FNV-1a, 64 bits.
  uint64_t hash = 0xcbf29ce484222325ULL;
  RegistryWriter writer(std::move(view));
  std::string piece;
  for (writer.next(limits::kSnapshotChunkBytes, piece); !piece.empty();
       writer.next(limits::kSnapshotChunkBytes, piece)) {
    for (const char c : piece) {
      hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3ULL;
    }
  }
  return hash;
}

}  // namespace multiraft::registry
