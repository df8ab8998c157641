#include "registry/recovery_marks.h"

#include <algorithm>
#include <functional>

#include "base/field_codec.h"
#include "base/limits.h"

namespace multiraft::registry {
namespace {

constexpr size_t kRecoveryMarksMax = 2 * limits::kGroupsMax;

}  // namespace

void RecoveryMarks::supersede(const std::vector<GroupId>& groups, uint32_t next_serial) {
  for (const GroupId group : groups) superseded_below_[group] = next_serial;
  while (superseded_below_.size() > kRecoveryMarksMax) {
    uint32_t oldest = next_serial;
    for (const auto& mark : superseded_below_) oldest = std::min(oldest, mark.second);
    std::erase_if(superseded_below_, [&](const auto& mark) { return mark.second == oldest; });
  }
}

bool RecoveryMarks::is_superseded(GroupId group, ReplicaId replica) const {
  const auto found = superseded_below_.find(group);
  return found != superseded_below_.end() && replica.serial() < found->second;
}

void RecoveryMarks::add_departed(ReplicaId replica) {
  if (has_departed(replica)) return;
  if (departed_.size() >= kRecoveryMarksMax) departed_.erase(departed_.begin());
  departed_.insert(std::ranges::lower_bound(departed_, replica.serial()), replica.serial());
}

bool RecoveryMarks::has_departed(ReplicaId replica) const {
  return std::ranges::binary_search(departed_, replica.serial());
}

void RecoveryMarks::write(ByteWriter& out) const {
  FieldEncoder io{out};
  io(static_cast<uint32_t>(superseded_below_.size()));
  for (const auto& [group, serial] : superseded_below_) io(group, serial);
  io(departed_);
}

bool RecoveryMarks::read(ByteReader& in) {
  FieldDecoder io{in};
  GroupId last;
  for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
    GroupId group;
    io(group);
    io.require(group > last);
    io(superseded_below_[group]);
    last = group;
  }
  io(departed_);
  io.require(std::ranges::adjacent_find(departed_, std::greater_equal()) == departed_.end());
  return !in.failed();
}

}  // namespace multiraft::registry
