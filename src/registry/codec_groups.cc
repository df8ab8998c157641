// The section of a snapshot with the deleted groups, the floors of groups, and suspect replicas.

#include <utility>
#include <vector>

#include "base/feature.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "base/revision_clock.h"
#include "base/sorted_ids.h"
#include "registry/codec.h"
#include "registry/replica_trust.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

/// The highest bit of a stored revision is a flag, and floors grow by less than this.
constexpr uint64_t kFloorMax = uint64_t{1} << 61;

bool has_marks(const GroupRecord& group) { return group.floor != 0 || has_suspects(group); }

bool has_valid_floor(const GroupRecord& group) {
  if (group.floor == 0) return group.floor_ms == 0;
  if (group.store) return group.floor <= StoreSettings::kFirstRevisionMax;
  return !group.range && group.floor >= kFoundingFloorMin && group.floor <= kFloorMax;
}

}  // namespace

bool has_group_marks(const RegistryView& view) {
  bool found = view.deleted_groups() != DeletedGroups();
  view.for_each_group([&](const GroupRecord& group) { found |= has_marks(group); });
  return found;
}

void RegistryWriter::write_group_marks(ByteWriter& out) const {
  FieldEncoder io{out};
  io(view_->deleted_groups());
  std::vector<const GroupRecord*> marked = groups_;
  std::erase_if(marked, [](const GroupRecord* group) { return !has_marks(*group); });
  out.u32(static_cast<uint32_t>(marked.size()));
  for (const GroupRecord* group : marked) {
    std::vector<ReplicaId> suspects;
    for (const MemberRecord& member : group->members) {
      if (member.is_suspect) suspects.push_back(member.replica);
    }
    io(group->id, group->floor, group->floor_ms, suspects);
  }
}

bool RegistryReader::read_group_marks(ByteReader& in, RegistryView& view) {
  FieldDecoder io{in};
  DeletedGroups deleted;
  io(deleted);
  io.require(is_id_set(deleted.numbers) && deleted.numbers.size() <= limits::kGroupsMax);
  io.require(deleted.high_stores.size() <= DeletedGroups::kHighStoresMax);
  view.deleted_groups_ = std::make_shared<const DeletedGroups>(std::move(deleted));
  GroupId last = kRegistryGroup;
  for (uint32_t left = in.u32(); left > 0; --left) {
    GroupId id;
    io(id);
    const GroupRecord* const found = view.group(id);
    if (in.failed() || id <= last || !found) return false;
    GroupRecord group = *found;
    std::vector<ReplicaId> suspects;
    io(group.floor, group.floor_ms, suspects);
    for (const ReplicaId replica : suspects) {
      if (!group.member(replica)) return false;
      find_member(group, replica)->is_suspect = true;
    }
    if (!is_id_set(suspects) || !has_marks(group) || !has_valid_floor(group)) return false;
    view.put_group(std::move(group));
    last = id;
  }
  return !in.failed() && (has_group_marks(view) || in.remaining() > 0) &&
         has_feature(view.cluster_version(), Feature::kGroupFloors);
}

}  // namespace multiraft::registry
