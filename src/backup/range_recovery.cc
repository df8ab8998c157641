#include "backup/range_recovery.h"

#include <algorithm>

#include "base/range_groups.h"
#include "multiraft/client.h"

namespace multiraft::backup {

bool has_range_recovery(const registry::RegistryView& before, const registry::RegistryView& after) {
  // A recovery supersedes all serial numbers that were used before it, whatever their nodes.
  const uint32_t last_serial = before.next_serial() - 1;
  const auto is_recovered = [&](GroupId range) {
    const ReplicaId replica = ReplicaId::make(NodeId(1), last_serial);
    return after.is_superseded(range, replica) && !before.is_superseded(range, replica);
  };
  bool is_found = false;
  before.ranges().for_each([&](const auto& range) { is_found |= is_recovered(range.group); });
  // A range may have been split off and lost between the two states, so that neither lists it. Its
  // id is made from a serial number of that period.
  constexpr uint64_t kSerialsMax = uint64_t{1} << 22;
  const uint64_t end = std::min<uint64_t>(after.next_serial(), last_serial + kSerialsMax);
  for (uint64_t serial = last_serial; serial < end && !is_found; ++serial) {
    const GroupId range(kFirstRangeGroup.value + serial);
    is_found = after.group(range) == nullptr && is_recovered(range);
  }
  return is_found;
}

Status check_no_lost_keys(const std::string& name, const registry::RegistryView& saved,
                          const std::vector<registry::RestoreSpan>& spans) {
  std::string keys;
  for (const registry::FenceRecord& fence : saved.fences().fences) {
    const auto is_met = [&](const auto& span) { return fence.overlaps(span.start, span.end); };
    if (!fence.is_loss() || std::ranges::none_of(spans, is_met)) continue;
    if (!keys.empty()) {
      keys += ", and others";
      break;
    }
    keys = "from \"" + client::percent_encode(fence.start) + "\" to " +
           (fence.end.empty() ? "the end" : "\"" + client::percent_encode(fence.end) + "\"");
  }
  if (keys.empty()) return Status::ok();
  return {StatusCode::kConflict, name + " lacks the keys " + keys +
                                     ", because they had lost their last copy when it was saved"};
}

Status refuse_lost_keys(const std::string& name, const registry::RegistryView& saved,
                        const std::vector<registry::RestoreSpan>& spans) {
  Status checked = check_no_lost_keys(name, saved, spans);
  if (checked) return checked;
  return {checked.code(), checked.message() +
                              ". Nothing was changed. Use a backup or a time from before the loss, "
                              "or add --partial to accept that these keys are missing"};
}

}  // namespace multiraft::backup
