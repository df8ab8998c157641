// The section of a snapshot that lists the groups with voters to regain.

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "registry/codec.h"

namespace multiraft::registry {

void RegistryWriter::write_targets(ByteWriter& out) const {
  const auto has_target = [](const GroupRecord* group) { return group->voters_to_regain != 0; };
  FieldEncoder io{out};
  out.u32(static_cast<uint32_t>(std::ranges::count_if(groups_, has_target)));
  for (const GroupRecord* group : groups_) {
    if (has_target(group)) io(group->id, group->voters_to_regain);
  }
}

bool RegistryReader::read_targets(ByteReader& in, RegistryView& view) {
  FieldDecoder io{in};
  GroupId last = kRegistryGroup;
  for (uint32_t left = in.u32(); left > 0; --left) {
    GroupId id;
    uint32_t voters = 0;
    io(id, voters);
    const GroupRecord* found = view.group(id);
    if (in.failed() || id <= last || !found || found->range || voters == 0) return false;
    GroupRecord group = *found;
    group.voters_to_regain = voters;
    view.put_group(std::move(group));
    last = id;
  }
  return !in.failed();
}

}  // namespace multiraft::registry
