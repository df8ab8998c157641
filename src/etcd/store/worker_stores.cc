#include "etcd/store/worker_stores.h"

#include <algorithm>

#include "base/assert.h"
#include "kv/reader_of.h"
#include "registry/replica_trust.h"

namespace multiraft::etcd {
namespace {

bool has_member_on(const registry::GroupRecord& group, NodeId node) {
  return std::ranges::any_of(group.members, [&](const registry::MemberRecord& member) {
    return member.replica.node() == node;
  });
}

bool is_tied(const registry::RegistryView& view, GroupId group, NodeId node) {
  return registry::trust_in(view, group, node) == registry::ReplicaTrust::kTied;
}

}  // namespace

WorkerStores::WorkerStores(uint32_t worker, Context& context)
    : worker_(worker), context_(context), look_timer_(context.executor, [this] { look(); }) {}

Store* WorkerStores::find(GroupId group) {
  const auto slot = slots_.find(group);
  return slot == slots_.end() ? nullptr : slot->second.store.get();
}

// Returns null unless the registry lists this exact replica as a member of a store that may serve.
// Otherwise the record could belong to an earlier or later group with the same number, or the
// replica could be about to be replaced by a takeover. If the replica may be wrong, the port
// relays its clients to the other members.
const registry::StoreRecord* WorkerStores::record_for(const registry::RegistryView& view,
                                                      GroupId group, ReplicaId replica) const {
  const registry::StoreRecord* const record = view.store(group);
  if (record == nullptr || record->restoring) return nullptr;
  const registry::GroupRecord& members = *view.group(group);
  if (members.takeover && members.takeover->to != replica) return nullptr;
  if (registry::trust_in(view, group, replica.node()) == registry::ReplicaTrust::kWrong) {
    return nullptr;
  }
  return members.member(replica) != nullptr ? record : nullptr;
}

void WorkerStores::follow_registry() {
  if (lifetime_.ended()) return;
  const auto view = context_.node.registry();
  absl::btree_map<GroupId, Slot> former = std::exchange(slots_, {});
  for (const auto& [port, group] : *view->stores()) {
    if (context_.host.worker_of(group) != worker_ || view->store(group)->restoring) continue;
    if (!has_member_on(*view->group(group), context_.node.id)) continue;
    auto kept = former.extract(group);
    slots_.emplace(group, kept ? std::move(kept.mapped()) : Slot());
  }
  for (auto& [group, slot] : former) {
    if (slot.store) close(*slot.store);
  }
  for (auto& [group, slot] : slots_) {
    if (slot.store) {
      const registry::StoreRecord* const record = record_for(*view, group, slot.store->replica());
      if (record == nullptr) {
        close(*std::exchange(slot.store, nullptr));
      } else if (*record != slot.store->status().record) {
        slot.store->set_record(*record);
      }
    }
    if (slot.store) slot.store->set_tied(is_tied(*view, group, context_.node.id));
    slot.store ? update_leaving(*slot.store) : open(group, slot);
  }
  if (!slots_.empty()) look_timer_.run_by(context_.now() + 2 * context_.node.election_ns);
}

void WorkerStores::open(GroupId group, Slot& slot) {
  MR_ASSERT(slot.store == nullptr);
  // Only one attempt runs at a time. A running attempt is retried if it fails.
  slot.has_news = slot.attempt != 0;
  if (slot.has_news) return;
  slot.attempt = ++attempts_;
  auto inspect = [this, group, attempt = slot.attempt](const Result<host::ReplicaStatus>& status) {
    const ReplicaId replica = status ? status->raft.id : ReplicaId();
    context_.host.inspect(
        group, if_alive(lifetime_, [this, group, attempt, replica](const host::ReadPermit& permit) {
          finish_opening(group, attempt, replica, permit);
        }));
  };
  context_.host.status(group, context_.executor, if_alive(lifetime_, inspect));
}

void WorkerStores::finish_opening(GroupId group, uint64_t attempt, ReplicaId replica,
                                  const host::ReadPermit& permit) {
  const auto found = slots_.find(group);
  if (found == slots_.end() || found->second.attempt != attempt) return;
  Slot& slot = found->second;
  MR_ASSERT(slot.store == nullptr);
  slot.attempt = 0;
  const auto view = context_.node.registry();
  const registry::StoreRecord* const record = record_for(*view, group, replica);
  if (!permit.status || record == nullptr) {
    if (slot.has_news) open(group, slot);
    return;
  }
  MR_ASSERT(permit.state_machine != nullptr);
  // The asker is new with every start, so a command that is replayed from the log cannot complete a
  // proposal of this process. It is drawn only now, so that a node without stores consumes no
  // random number.
  while (context_.asker == 0) context_.asker = context_.env.random_u64();
  slot.store = std::make_shared<Store>(context_, group, replica, *record,
                                       kv::reader_of(*permit.state_machine));
  const auto [leader, term] = slot.leadership.value_or(std::pair(permit.leader, permit.term));
  slot.store->on_leadership(leader, term);
  slot.store->set_floor(view->group(group)->floor);
  slot.store->set_stalled(is_stalled_);
  slot.store->set_tied(is_tied(*view, group, context_.node.id));
  slot.store->load();
  if (context_.options.on_service) context_.options.on_service(group, slot.store.get());
  slot.store->set_weak(permit.is_weak);
  update_leaving(*slot.store);
}

// A replica that is being removed keeps its clients until a member that stays can serve them.
void WorkerStores::update_leaving(Store& store) {
  const auto view = context_.node.registry();
  const registry::GroupRecord* const group = view->group(store.group());
  const registry::MemberRecord* const own = group ? group->member(store.replica()) : nullptr;
  if (own == nullptr) return;
  const auto can_serve = [&store](const registry::MemberRecord& member) {
    return !member.leaving && (member.confirmed || member.replica == store.leader());
  };
  const bool is_leaving =
      own->leaving && (store.is_leaving() || std::ranges::any_of(group->members, can_serve));
  if (is_leaving == store.is_leaving()) return;
  store.set_leaving(is_leaving);
  if (context_.options.on_service) context_.options.on_service(store.group(), &store);
}

void WorkerStores::close(Store& store) {
  store.close();
  if (context_.options.on_service) context_.options.on_service(store.group(), nullptr);
}

// Polls for two things that no event reports: a replica that cannot apply commands, and a new
// replica that has not heard from a leader yet.
void WorkerStores::look() {
  is_stalled_ = context_.host.disk_stalled_ns() || context_.host.engine_stalled_ns();
  for (auto& [group, slot] : slots_) {
    slot.store ? update_stalled(*slot.store) : open(group, slot);
  }
  if (!slots_.empty()) look_timer_.run_by(context_.now() + 2 * context_.node.election_ns);
}

void WorkerStores::update_stalled(Store& store) {
  auto update = [this, &store](const Result<host::ReplicaStatus>& status) {
    store.set_stalled(is_stalled_ || (status && status->is_stuck));
    store.set_weak(status && status->is_weak);
  };
  context_.host.status(store.group(), context_.executor, if_alive(store.lifetime(), update));
}

void WorkerStores::on_leadership(GroupId group, ReplicaId leader, Term term) {
  const auto found = slots_.find(group);
  if (found == slots_.end()) return;
  Slot& slot = found->second;
  slot.leadership = {leader, term};
  if (!slot.store) return open(group, slot);
  slot.store->on_leadership(leader, term);
  update_leaving(*slot.store);
}

void WorkerStores::on_applied(GroupId group) {
  const auto found = slots_.find(group);
  if (found == slots_.end()) return;
  Slot& slot = found->second;
  slot.store ? slot.store->on_applied() : open(group, slot);
}

void WorkerStores::on_weak(GroupId group) {
  Store* const store = find(group);
  if (store == nullptr) return;
  // This ends calls, which must not happen while the host is processing the replica.
  context_.executor.post(if_alive(store->lifetime(), [store] { store->set_weak(true); }));
}

void WorkerStores::on_replaced(GroupId group) {
  if (Store* const store = find(group)) store->on_replaced();
}

void WorkerStores::on_closed(GroupId group) {
  const auto found = slots_.find(group);
  if (found == slots_.end()) return;
  Slot slot = std::exchange(found->second, {});
  if (!slot.store) return;
  // The host is destroying the replica and must not be called now, so the store closes in a later
  // task.
  closing_.push_back(std::move(slot.store));
  context_.executor.post(if_alive(lifetime_, [this] {
    for (const std::shared_ptr<Store>& store : std::exchange(closing_, {})) close(*store);
  }));
}

void WorkerStores::stop() {
  lifetime_.end();
  look_timer_.stop();
  for (auto& [group, slot] : std::exchange(slots_, {})) {
    if (slot.store) closing_.push_back(std::move(slot.store));
  }
  for (const std::shared_ptr<Store>& store : std::exchange(closing_, {})) close(*store);
}

}  // namespace multiraft::etcd
