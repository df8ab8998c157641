#include "nodes/boot_table.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/limits.h"

namespace multiraft::nodes {
namespace {

/// A node whose state directory was replaced more often is no longer recognized by its old ones.
constexpr size_t kStatesMax = 4;
/// How many starts of a node this one may have missed. A larger number must be an error.
constexpr uint64_t kUnseenStartsMax = 1 << 20;
/// With this many other nodes nobody could confirm what one of them reports about the other.
constexpr size_t kNodesWithoutWitness = 2;

}  // namespace

std::string why_older(const wire::Hello& hello, const wire::BootRecord& known) {
  if (hello.state != known.state || hello.incarnation == known.incarnation) return {};
  if (hello.boot_count < known.number) {
    return "this is its start number " + std::to_string(hello.boot_count) + ", but start number " +
           std::to_string(known.number) + " was already seen here";
  }
  if (hello.boot_count == known.number) {
    // Each start is counted durably before it is announced, so two processes cannot share a number.
    return "its start number " + std::to_string(hello.boot_count) +
           " was already used by another process";
  }
  for (size_t worker = 0; worker < known.durable.size(); ++worker) {
    if (worker > 0 && hello.recovered.size() == 1) break;  // The others were merged into the first.
    const uint64_t found = worker < hello.recovered.size() ? hello.recovered[worker] : 0;
    if (found >= known.durable[worker]) continue;
    return "its log " + std::to_string(worker) + " ends with batch " + std::to_string(found) +
           ", but batch " + std::to_string(known.durable[worker]) + " was already durable there";
  }
  return {};
}

void BootTable::Entry::note_durable(uint32_t worker, uint64_t sequence) {
  if (worker >= durable.size()) return;
  std::atomic<uint64_t>& slot = durable[worker];
  uint64_t before = slot.load(std::memory_order_relaxed);
  while (before < sequence &&
         !slot.compare_exchange_weak(before, sequence, std::memory_order_relaxed)) {
  }
  if (before < sequence) changed();
}

Status BootTable::judge(const wire::Hello& hello, wire::BootRecord& known) const {
  if (hello.state.empty()) return Status::ok();
  MutexLock lock(mutex_);
  const auto entry = find_locked(hello.node, hello.state);
  if (!entry) return Status::ok();
  wire::BootRecord boot = boot_of(hello.node, *entry);
  const std::string why = why_older(hello, boot);
  if (why.empty()) return Status::ok();
  MR_COVERAGE("older state directory refused");
  known = std::move(boot);
  return {StatusCode::kStateRollback, "the state directory of node " + to_string(hello.node) +
                                          " is an older copy or has lost writes: " + why};
}

bool BootTable::note(const wire::Hello& hello) {
  return learn({hello.node, hello.state, hello.boot_count, hello.incarnation, hello.recovered});
}

bool BootTable::learn(const wire::BootRecord& boot) {
  if (boot.state.empty() || boot.node == self_ || boot.node.value == 0) return false;
  MutexLock lock(mutex_);
  Entry* entry = find_or_add(boot.node, boot.state);
  return entry && take(*entry, boot);
}

bool BootTable::learn_from(NodeId teller, const wire::BootRecord& boot) {
  if (boot.state.empty() || boot.node == self_ || boot.node.value == 0) return false;
  MutexLock lock(mutex_);
  const auto known = find_locked(boot.node, boot.state);
  const uint64_t number_max = (known ? known->number : 0) + kUnseenStartsMax;
  if (boot.number > number_max) {
    MR_COVERAGE("hearsay of an impossible start number");
    return false;
  }
  Entry* entry = find_or_add(boot.node, boot.state);
  if (!entry) return false;
  // Nodes other than this one, the reporting one and the one the report is about.
  if (nodes_.size() <= kNodesWithoutWitness) return take(*entry, boot);
  auto& [first, second] = entry->reports;
  if (second.teller == teller) std::swap(first, second);
  if (first.teller != teller) second = std::exchange(first, {});
  first = {teller, boot};
  if (!second.teller) return false;
  // What both reports agree on. Log positions of different boots are not compared: what was durable
  // in a newer boot must not be held against the process of an older one.
  wire::BootRecord agreed = first.boot.number <= second.boot.number ? first.boot : second.boot;
  const bool same_boot = first.boot.number == second.boot.number;
  agreed.durable.resize(same_boot ? std::min(first.boot.durable.size(), second.boot.durable.size())
                                  : 0);
  for (size_t i = 0; i < agreed.durable.size(); ++i) {
    agreed.durable[i] = std::min(first.boot.durable[i], second.boot.durable[i]);
  }
  return take(*entry, agreed);
}

bool BootTable::take(Entry& entry, const wire::BootRecord& boot) {
  for (size_t i = 0; i < boot.durable.size(); ++i) {
    entry.note_durable(static_cast<uint32_t>(i), boot.durable[i]);
  }
  if (boot.number <= entry.number) return false;
  entry.number = boot.number;
  entry.incarnation = boot.incarnation;
  entry.changed();
  return true;
}

std::shared_ptr<BootTable::Entry> BootTable::find(NodeId node, const StateDirId& state) const {
  MutexLock lock(mutex_);
  return find_locked(node, state);
}

std::vector<wire::BootRecord> BootTable::all(NodeId except) const {
  MutexLock lock(mutex_);
  return changed_since(0, except);
}

std::vector<wire::BootRecord> BootTable::changes(NodeId except, uint64_t& position) {
  MutexLock lock(mutex_);
  // A change that happens right now may still get the old number, so it will be returned
  // again.
  const uint64_t since = std::exchange(position, clock_.fetch_add(1, std::memory_order_relaxed));
  return changed_since(since, except);
}

std::vector<wire::BootRecord> BootTable::changed_since(uint64_t since, NodeId except) const {
  std::vector<wire::BootRecord> boots;
  for (const auto& [node, states] : nodes_) {
    if (NodeId(node) == except) continue;
    for (const auto& entry : states) {
      // Number 0: only reported by others, and not confirmed yet.
      if (entry->number == 0) continue;
      if (entry->changed_at_.load(std::memory_order_relaxed) < since) continue;
      boots.push_back(boot_of(NodeId(node), *entry));
    }
  }
  std::sort(boots.begin(), boots.end(),
            [](const wire::BootRecord& a, const wire::BootRecord& b) { return a.node < b.node; });
  return boots;
}

void BootTable::forget(NodeId node) {
  MutexLock lock(mutex_);
  nodes_.erase(node.value);
}

std::shared_ptr<BootTable::Entry> BootTable::find_locked(NodeId node,
                                                         const StateDirId& state) const {
  const auto found = nodes_.find(node.value);
  if (found == nodes_.end()) return nullptr;
  for (const auto& entry : found->second) {
    if (entry->state == state) return entry;
  }
  return nullptr;
}

BootTable::Entry* BootTable::find_or_add(NodeId node, const StateDirId& state) {
  if (const auto entry = find_locked(node, state)) return entry.get();
  if (nodes_.size() >= limits::kNodesMax && !nodes_.contains(node.value)) return nullptr;
  States& states = nodes_[node.value];
  if (states.size() >= kStatesMax) states.erase(states.begin());
  states.push_back(std::shared_ptr<Entry>(new Entry(clock_)));
  states.back()->state = state;
  return states.back().get();
}

wire::BootRecord BootTable::boot_of(NodeId node, const Entry& entry) const {
  wire::BootRecord boot{node, entry.state, entry.number, entry.incarnation, {}};
  size_t workers = 0;
  for (size_t i = 0; i < entry.durable.size(); ++i) {
    const uint64_t sequence = entry.durable[i].load(std::memory_order_relaxed);
    boot.durable.push_back(sequence);
    if (sequence != 0) workers = i + 1;
  }
  boot.durable.resize(workers);
  return boot;
}

}  // namespace multiraft::nodes
