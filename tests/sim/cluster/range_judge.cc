#include "range_judge.h"

#include "registry/view.h"

namespace multiraft::sim {

void RangeJudge::look() {
  for (const uint64_t id : machines_.serving()) {
    const auto view = machines_.node(id).controller().view();
    const std::string wrong = machines_.agreement().key_space().indexed(view->ranges());
    if (!wrong.empty()) machines_.violate(wrong + " (node " + std::to_string(id) + ")");
    look_at_replicas(id, *view);
  }
}

void RangeJudge::look_at_replicas(uint64_t id, const registry::RegistryView& view) {
  view.ranges().for_each([&](const registry::RangeEntry& range) {
    const registry::GroupRecord* const record = view.group(range.group);
    if (!record || !record->member_on(NodeId(id))) return;
    machines_.node(id).host().read(
        range.group, host::ReadMode::kLocal,
        [this, id, group = range.group](const host::ReadPermit& permit) {
          if (!permit.status) return;
          const auto& machine = static_cast<const kv::KvStateMachine&>(*permit.state_machine);
          const std::string wrong = machines_.agreement().key_space().owned(
              group, machine.applied_index(), machine.reader()->descriptor());
          if (!wrong.empty()) machines_.violate(wrong + " (node " + std::to_string(id) + ")");
        });
  });
}

bool RangeJudge::indexes_agree(std::string& missing) {
  for (const uint64_t id : machines_.serving()) {
    const auto view = machines_.node(id).controller().view();
    if (machines_.agreement().key_space().is_current(view->ranges())) continue;
    missing = "node " + std::to_string(id) + " has an old index of ranges";
    return false;
  }
  return true;
}

}  // namespace multiraft::sim
