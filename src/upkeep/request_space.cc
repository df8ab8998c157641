#include "upkeep/request_space.h"

#include <algorithm>
#include <utility>

#include "base/small_limits.h"

namespace multiraft::upkeep {
namespace {

/// The value of SelfReport::idempotency_ample_bytes for a node that is over its limit.
constexpr uint64_t kNoRequestSpace = 1;

}  // namespace

void RequestSpace::update(NodeId self, const kv::IdempotencyMemory& own, uint64_t disk_bytes_max,
                          const registry::RegistryView& view, const nodes::ReportTable& reports) {
  const uint64_t bytes_max =
      limit_of("surplus request bytes", std::min(own.surplus_bytes_max, disk_bytes_max), 64);
  const bool is_self_short = own.surplus_bytes > bytes_max;
  std::set<NodeId> short_nodes;
  if (is_self_short) short_nodes.insert(self);
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = node.id == self ? nullptr : reports.find(node.id);
    if (entry && entry->report.idempotency_ample_bytes == kNoRequestSpace) {
      short_nodes.insert(node.id);
    }
  }
  const MutexLock lock(mutex_);
  is_self_short_ = is_self_short;
  is_any_short_ = !short_nodes.empty();
  short_nodes_ = std::move(short_nodes);
}

void RequestSpace::describe(nodes::SelfReport& report) const {
  const MutexLock lock(mutex_);
  if (is_self_short_) report.idempotency_ample_bytes = kNoRequestSpace;
}

bool RequestSpace::has_short_member(const registry::RegistryView& view, GroupId group) const {
  const registry::GroupRecord* const record = view.group(group);
  const MutexLock lock(mutex_);
  // The registry learns of a new range a moment after its replicas have begun to serve.
  if (record == nullptr) return is_self_short_;
  for (const registry::MemberRecord& member : record->members) {
    if (!member.leaving && short_nodes_.contains(member.replica.node())) return true;
  }
  return false;
}

}  // namespace multiraft::upkeep
