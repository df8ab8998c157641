#include "write_probe.h"

#include <algorithm>
#include <memory>

#include "kv/command.h"

namespace multiraft::sim {
namespace {

bool needs(const registry::GroupRecord& group, uint64_t node) {
  const auto voters = std::ranges::count_if(group.members, &registry::MemberRecord::voter);
  return voters < 3 && group.member_on(NodeId(node)) != nullptr;
}

}  // namespace

bool commit_in(Machines& machines, Operators& operators, const std::set<GroupId>& groups,
               const std::vector<uint64_t>& nodes, int64_t limit_ns, std::string& missing) {
  const auto waiting = std::make_shared<std::set<GroupId>>(groups);
  const env::MonotonicTime end = machines.now() + limit_ns;
  while (machines.now() < end && machines.violation().empty()) {
    const auto view = operators.view();
    std::erase_if(*waiting, [&](GroupId group) { return !view->group(group); });  // Merged.
    for (const GroupId group : *waiting) {
      missing = "group " + to_string(group) + " commits nothing";
      for (const uint64_t id : nodes) {
        if (!machines.node(id).serves()) continue;
        host::NodeHost& host = machines.node(id).host();
        host.barrier(group, host.executor(0), [waiting, group](const Status& status) {
          if (status) waiting->erase(group);
        });
      }
    }
    if (machines.wait([&] { return waiting->empty(); }, machines.settings().election_ns())) {
      return true;
    }
  }
  return false;
}

bool WriteProbe::write_everywhere(int64_t limit_ns, std::string& missing, uint64_t spared) {
  writes_.clear();
  // A write may split its range, and a write to the offspring may do so again, without an end.
  new_groups_until_ = machines_.now() + limit_ns / 2;
  return machines_.wait([&] { return all_written(missing, spared); }, limit_ns);
}

bool WriteProbe::all_written(std::string& missing, uint64_t spared) {
  bool all = true;
  const auto registry = operators_.view();
  for (const registry::GroupRecord* group : registry->groups()) {
    if (group->id == registry::kRegistryGroup || group->is_reserved()) continue;
    if (machines_.now() > new_groups_until_ && !writes_.contains(group->id)) continue;
    const Write& last = writes_[group->id];
    if (last.done || needs(*group, spared)) continue;
    all = false;
    missing = "group " + to_string(group->id) + ": " + last.answer;
    if (last.number == 0) write(*group, spared);
  }
  return all;
}

void WriteProbe::write(const registry::GroupRecord& group, uint64_t spared) {
  Write& last = writes_[group.id];
  last.node = group.members[last.attempts++ % group.members.size()].replica.node().value;
  SimNode& node = machines_.node(last.node);
  if (last.node == spared || !node.serves()) return;
  last.number = ++last_number_;
  // "!" sorts before every character with which the keys of clients continue.
  const std::string key = group.range ? group.range->start + "!" : "probe";
  const std::string value = "probe " + std::to_string(last.number);
  node.host().write(group.id, kv::encode_put(key, value), node.host().executor(0),
                    [this, id = group.id, number = last.number](const host::WriteResult& result) {
                      Write& answered = writes_[id];
                      if (answered.number != number) return;
                      answered.number = 0;
                      answered.done = result.status.is_ok();
                      answered.answer = result.status.to_string();
                    });
}

void WriteProbe::process_ended(uint64_t node) {
  for (auto& [group, write] : writes_) {
    if (write.node == node) write.number = 0;
  }
}

}  // namespace multiraft::sim
