#include "cluster/common/merge_meter.h"

namespace multiraft::cluster {
namespace {

/// An absorb removes the record of the frozen range, and a thaw raises its version.
bool merge_has_ended(const registry::RegistryView& view, GroupId range, uint64_t version) {
  const registry::GroupRecord* record = view.group(range);
  return !record || !record->range || record->range->version > version;
}

}  // namespace

void MergeMeter::begin_pause(const registry::RegistryView& view, GroupId range, uint64_t version,
                             env::MonotonicTime since) {
  if (merge_has_ended(view, range, version)) return;
  open_.try_emplace(range, Pause{version, since});
  frozen_.set(open_.size());
}

void MergeMeter::end_pauses(const registry::RegistryView& view, env::MonotonicTime now) {
  std::erase_if(open_, [&](const auto& entry) {
    const auto& [range, pause] = entry;
    if (!merge_has_ended(view, range, pause.version)) return false;
    pauses_.record(now - pause.since);
    return true;
  });
  frozen_.set(open_.size());
}

}  // namespace multiraft::cluster
