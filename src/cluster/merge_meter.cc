#include "cluster/merge_meter.h"

namespace multiraft::cluster {

void MergeMeter::begin_pause(GroupId range, uint64_t version, env::MonotonicTime since) {
  open_.try_emplace(range, Pause{version, since});
  frozen_.set(open_.size());
}

void MergeMeter::end_pauses(const registry::RegistryView& view, env::MonotonicTime now) {
  std::erase_if(open_, [&](const auto& entry) {
    const auto& [range, pause] = entry;
    const registry::GroupRecord* record = view.group(range);
    // An absorb removes the record, and a thaw raises its version.
    if (record && record->range && record->range->version <= pause.version) return false;
    pauses_.record(now - pause.since);
    return true;
  });
  frozen_.set(open_.size());
}

}  // namespace multiraft::cluster
