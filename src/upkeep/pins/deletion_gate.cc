#include "upkeep/pins/deletion_gate.h"

#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "host/disk/disk_budgets.h"
#include "kv/command.h"
#include "kv/reader_of.h"
#include "upkeep/pins/node_space.h"

namespace multiraft::upkeep {
namespace {

/// True for a disk whose space is tight, and for a very small one. Nodes of all versions report
/// this limit.
bool is_tight_limit(uint64_t node_bytes_max) {
  return node_bytes_max != 0 && node_bytes_max <= host::kTightHistoryBytesMax;
}

}  // namespace

void DeletionGate::start(const PinKeeperOptions& options, host::NodeHost& host,
                         OnDropped on_dropped) {
  options_ = &options;
  host_ = &host;
  on_dropped_ = std::move(on_dropped);
  is_running_ = true;
}

void DeletionGate::run_round(const registry::RegistryView& view) {
  recent_.expire(options_->clock->now());
  std::map<NodeId, uint64_t> tight_peers;
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto entry = node.id == options_->node ? nullptr : options_->reports->find(node.id);
    const uint64_t bytes_max = entry ? entry->report.history.node_bytes_max : 0;
    if (is_tight_limit(bytes_max)) tight_peers.emplace(node.id, bytes_max);
  }
  has_tight_peers_ = !tight_peers.empty();
  const MutexLock lock(mutex_);
  tight_peers_ = std::move(tight_peers);
  for (auto& [group, queue] : queues_) queue.passed_before = std::exchange(queue.passed, {});
  std::erase_if(queues_, [](const auto& each) {
    return !each.second.is_examining && each.second.passed_before.empty();
  });
}

std::optional<DeletionGate::Room> DeletionGate::least_room(GroupId group) const {
  if (!is_range_group(group) || !is_running_) return std::nullopt;
  std::optional<Room> least;
  if (const uint64_t own = node_history_bytes_max(host_->disk()); is_tight_limit(own)) {
    least = {options_->node, own};
  }
  if (!has_tight_peers_) return least;
  const auto view = options_->registry();
  const registry::GroupRecord* const record = view->group(group);
  if (record == nullptr) return least;
  const MutexLock lock(mutex_);
  for (const registry::MemberRecord& member : record->members) {
    const auto peer = tight_peers_.find(member.replica.node());
    if (member.leaving || peer == tight_peers_.end()) continue;
    if (!least || peer->second < least->bytes_max) least = {peer->first, peer->second};
  }
  return least;
}

bool DeletionGate::is_guarding(GroupId group) const {
  return (first_ != nullptr && first_->is_guarding(group)) || least_room(group);
}

host::WriteGate::Verdict DeletionGate::judge(GroupId group, std::string_view command) {
  if (first_ != nullptr && first_->is_guarding(group)) {
    const Verdict verdict = first_->judge(group, command);
    if (verdict.waits || verdict.refusal != 0) return verdict;
  }
  std::optional<SharedBytes> deletion = as_deletion(command);
  if (!deletion || !least_room(group)) return {};
  const uint64_t fingerprint = kv::fingerprint_of(command);
  const MutexLock lock(mutex_);
  Queue& queue = queues_[group];
  if (queue.passed.contains(fingerprint) || queue.passed_before.contains(fingerprint)) return {};
  if (queue.waiting.insert(fingerprint).second) {
    queue.next.commands.push_back(fingerprint);
    queue.next.deletions.push_back(std::move(*deletion));
  }
  if (!std::exchange(queue.is_examining, true)) {
    host_->executor(0).post([this, group] { examine_next(group); });
  }
  return {.waits = true};
}

void DeletionGate::examine_next(GroupId group) {
  if (!is_running_) return;
  BatchPtr batch;
  {
    const MutexLock lock(mutex_);
    Queue& queue = queues_.at(group);
    queue.is_examining = !queue.next.commands.empty();
    if (!queue.is_examining) return;
    batch = std::make_shared<Batch>(std::exchange(queue.next, {}));
    const env::MonotonicTime now = options_->clock->now();
    if (queue.locked.empty() || now - queue.locked_since >= RecentCopies::kRememberedNs) {
      queue.locked.clear();
      queue.locked_since = now;
    }
    batch->locked.swap(queue.locked);
  }
  auto seen = [this, group, batch](std::shared_ptr<const kv::KvReader> reader) {
    if (is_running_) predict(group, batch, std::move(reader));
  };
  host_->inspect(group, [then = env::posted_to(host_->executor(0), std::move(seen))](
                            const host::ReadPermit& permit) mutable {
    then(permit.status ? kv::reader_of(*permit.state_machine) : nullptr);
  });
}

void DeletionGate::predict(GroupId group, const BatchPtr& batch,
                           std::shared_ptr<const kv::KvReader> reader) {
  const std::optional<Room> room = least_room(group);
  if (!room || !reader || reader->descriptor().pins.empty()) return finish(group, *batch);
  auto predicted = [this, group, batch, room = *room](const kv::RangeDescriptor& range,
                                                      const CopiesByPin& copies) {
    if (!is_running_) return;
    recent_.add(group, range, room.member, copies, options_->clock->now());
    make_room(group, batch, room);
  };
  // Until the result arrives, the worker does not touch the batch.
  auto read = [batch, bytes_max = room->bytes_max, reader = std::move(reader),
               then = env::posted_to(host_->executor(0), std::move(predicted))]() mutable {
    CopiesByPin copies = predict_copies(*reader, batch->deletions, bytes_max, batch->locked);
    then(reader->descriptor(), std::move(copies));
  };
  host_->pool().post(env::BlockingPool::Lane::kUrgent, std::move(read));
}

void DeletionGate::make_room(GroupId group, const BatchPtr& batch, const Room& room) {
  for (RecentCopies::Victim& victim : recent_.take_excess(room.member, room.bytes_max)) {
    MR_COVERAGE("upkeep: a pin is dropped before a deletion");
    // Another range may have lost its majority, so the batch waits only for its own range.
    const bool is_awaited = victim.range == group;
    if (is_awaited) ++batch->drops_pending;
    auto dropped = [this, batch, is_awaited, range = victim.range,
                    pin = victim.pin](const host::WriteResult& written) {
      if (!is_running_) return;
      const bool is_applied =
          written.status && written.result.code == static_cast<uint64_t>(kv::ResultCode::kApplied);
      if (is_applied) on_dropped_(range, pin);
      if (!is_awaited) return;
      batch->may_pass &= is_applied;
      if (--batch->drops_pending == 0) finish(range, *batch);
    };
    host_->write(victim.range, std::move(victim.drop_command), host_->executor(0),
                 std::move(dropped));
  }
  if (batch->drops_pending == 0) finish(group, *batch);
}

/// Writes that may not pass are judged again at the next tick of their replica, and start over.
void DeletionGate::finish(GroupId group, Batch& batch) {
  {
    const MutexLock lock(mutex_);
    Queue& queue = queues_.at(group);
    if (batch.may_pass) queue.locked.swap(batch.locked);
    for (const uint64_t command : batch.commands) {
      queue.waiting.erase(command);
      if (batch.may_pass) queue.passed.insert(command);
    }
  }
  if (batch.may_pass) {
    host_->executor(host_->worker_of(group)).post([this, group] { host_->resume_writes(group); });
  }
  examine_next(group);
}

}  // namespace multiraft::upkeep
