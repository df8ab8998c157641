#include <algorithm>
#include <utility>

#include "base/small_limits.h"
#include "registry/operation.h"

namespace multiraft::registry {
namespace {

auto operation_position(const OperationTable::Records& records, OperationId id) {
  return std::lower_bound(
      records.begin(), records.end(), id,
      [](const auto& record, OperationId wanted) { return record->id < wanted; });
}

template <class Matches>
const OperationRecord* find_running(const OperationTable& table, Matches matches) {
  if (table.running() == 0) return nullptr;
  for (const auto& record : table.all()) {
    if (record->is_running() && matches(*record)) return record.get();
  }
  return nullptr;
}

}  // namespace

bool is_in_order(const std::vector<OperationTarget>& targets) {
  return std::adjacent_find(targets.begin(), targets.end(),
                            [](const OperationTarget& a, const OperationTarget& b) {
                              return std::pair(a.group, a.node) >= std::pair(b.group, b.node);
                            }) == targets.end();
}

const OperationTarget* OperationRecord::target(GroupId in_group, NodeId of_node) const {
  const auto at = std::lower_bound(left.begin(), left.end(), std::pair(in_group, of_node),
                                   [](const OperationTarget& each, const auto& wanted) {
                                     return std::pair(each.group, each.node) < wanted;
                                   });
  return at != left.end() && at->group == in_group && at->node == of_node ? &*at : nullptr;
}

const OperationRecord* OperationTable::find(OperationId id) const {
  const auto at = operation_position(*records_, id);
  return at != records_->end() && (*at)->id == id ? at->get() : nullptr;
}

size_t OperationTable::running(OperationKind kind) const {
  if (running_ == 0) return 0;
  return static_cast<size_t>(std::count_if(
      records_->begin(), records_->end(),
      [kind](const auto& record) { return record->is_running() && record->kind == kind; }));
}

const OperationRecord* OperationTable::about(GroupId group, NodeId node) const {
  return find_running(
      *this, [&](const OperationRecord& record) { return record.target(group, node) != nullptr; });
}

const OperationRecord* OperationTable::of_node(OperationKind kind, NodeId node) const {
  return find_running(*this, [&](const OperationRecord& record) {
    return record.kind == kind && record.node == node;
  });
}

const OperationRecord* OperationTable::of_group(OperationKind kind, GroupId group) const {
  return find_running(*this, [&](const OperationRecord& record) {
    return record.kind == kind && record.group == group;
  });
}

bool OperationTable::brings_voters_together(GroupId group) const {
  return find_running(*this, [&](const OperationRecord& record) {
           const bool moves_it =
               record.kind == OperationKind::kMergeRanges
                   ? !record.left.empty() && record.left.front().group == group
                   : record.kind == OperationKind::kChangeMembers && record.group == group;
           const auto is_coming = [](const OperationTarget& target) {
             return target.wanted == Place::kVoter && target.before != Place::kVoter;
           };
           return moves_it && std::ranges::count_if(record.left, is_coming) > 1;
         }) != nullptr;
}

void OperationTable::put(OperationRecord record, bool spares_nodes) {
  Records records = *records_;
  const OperationId id = record.id;
  auto shared = std::make_shared<const OperationRecord>(std::move(record));
  const auto known = operation_position(records, id);
  const size_t at = static_cast<size_t>(known - records.begin());
  if (at < records.size() && records[at]->id == id) {
    running_ -= records[at]->is_running() ? 1 : 0;
    records[at] = std::move(shared);
  } else {
    records.insert(records.begin() + static_cast<std::ptrdiff_t>(at), std::move(shared));
  }
  running_ += records[at]->is_running() ? 1 : 0;
  const size_t ended_max = limit_of("ended operations", kEndedMax, 2);
  if (records.size() - running_ > ended_max) {
    // A removal is older than the thousands of moves that it causes. Unless it is spared, it is
    // forgotten in the moment in which it ends.
    size_t spared_left = spares_nodes ? ended_max / 10 : 0;
    size_t oldest = 0;
    for (size_t i = records.size(); i-- > 0;) {
      if (records[i]->is_running()) continue;
      const bool is_about_node = records[i]->kind == OperationKind::kRemoveNode ||
                                 records[i]->kind == OperationKind::kDrainNode;
      if (is_about_node && spared_left > 0) {
        --spared_left;
      } else {
        oldest = i;
      }
    }
    records.erase(records.begin() + static_cast<std::ptrdiff_t>(oldest));
  }
  records_ = std::make_shared<const Records>(std::move(records));
}

}  // namespace multiraft::registry
