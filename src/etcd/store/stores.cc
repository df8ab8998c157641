#include "etcd/store/stores.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/assert.h"
#include "etcd/mvcc/command.h"
#include "etcd/mvcc/machine.h"
#include "etcd/store/context.h"
#include "etcd/store/worker_stores.h"
#include "registry/view.h"

namespace multiraft::etcd {
namespace {

StoreUsage usage_of(GroupId group, const SharedStoreState::Gauges& gauges) {
  StoreUsage usage{.group = group,
                   .revision = static_cast<int64_t>(gauges.revision.value()),
                   .compacted = static_cast<int64_t>(gauges.compacted.value()),
                   .bytes = gauges.bytes.value(),
                   .quota_bytes = gauges.quota_bytes.value(),
                   .is_serving = gauges.is_serving.value() != 0,
                   .calls = gauges.calls.value()};
  std::ranges::transform(gauges.refusals, usage.refusals.begin(), &Counter::value);
  return usage;
}

/// Passes each event to the stores of its worker.
class NodeStores final : public Stores, private mvcc::Machine {
 public:
  NodeStores(env::Environment& env, StoresOptions options)
      : env_(env),
        options_(std::move(options)),
        shared_state_(std::make_shared<SharedStoreState>(options_)) {
    set_answer_memory(shared_state_->answers);
  }

  kv::StoreMachine& machine() override { return *this; }

  void start(StoresNode node) override {
    MR_ASSERT(!is_started_);
    MR_ASSERT(node.host != nullptr);
    node_ = std::move(node);
    for (uint32_t i = 0; i < node_.host->workers(); ++i) {
      workers_.push_back(std::make_unique<Worker>(*this, i));
    }
    is_started_ = true;
    is_running_ = true;
    worker_of(registry::kRegistryGroup).context.executor.post([this] { follow_registry(); });
  }

  void stop() override {
    if (!is_running_.exchange(false)) return;
    for (const std::unique_ptr<Worker>& worker : workers_) {
      bool has_run = false;
      worker->context.executor.run_and_wait([&] {
        worker->stores.stop();
        has_run = true;
      });
      if (!has_run) worker->stores.stop();
    }
  }

  void on_leadership(GroupId group, ReplicaId leader, Term term) override {
    if (WorkerStores* const stores = stores_of(group)) stores->on_leadership(group, leader, term);
  }

  void on_applied(GroupId group) override {
    if (group == registry::kRegistryGroup) return follow_registry();
    if (WorkerStores* const stores = stores_of(group)) stores->on_applied(group);
  }

  void on_weak(GroupId group) override {
    if (WorkerStores* const stores = stores_of(group)) stores->on_weak(group);
  }

  grpc::Service* service_of(GroupId group) override { return find(group); }

  StoresStats stats() const override;

  std::optional<StoreUsage> usage(GroupId group) const override {
    MutexLock lock(shared_state_->mutex);
    const auto found = shared_state_->gauges.find(group);
    if (found == shared_state_->gauges.end()) return std::nullopt;
    return usage_of(group, *found->second);
  }

  std::vector<StoreUsage> usages() const override {
    std::vector<StoreUsage> all;
    MutexLock lock(shared_state_->mutex);
    for (const auto& [group, gauges] : shared_state_->gauges)
      all.push_back(usage_of(group, *gauges));
    return all;
  }

  std::vector<GroupId> full() const override {
    std::vector<GroupId> groups;
    MutexLock lock(shared_state_->mutex);
    for (const auto& [group, gauges] : shared_state_->gauges) {
      if (gauges->is_full.value() != 0) groups.push_back(group);
    }
    return groups;
  }

 private:
  struct Worker {
    Worker(NodeStores& all, uint32_t number)
        : context{all.env_,        all.node_.host->executor(number),
                  *all.node_.host, all.node_,
                  all.options_,    all.shared_state_},
          stores(number, context) {}
    Context context;
    WorkerStores stores;
  };

  Worker& worker_of(GroupId group) { return *workers_[node_.host->worker_of(group)]; }
  /// Null while the cluster has never had a store, so that other groups pay next to nothing.
  WorkerStores* stores_of(GroupId group) {
    return has_stores_ && is_running_ ? &worker_of(group).stores : nullptr;
  }
  Store* find(GroupId group) {
    WorkerStores* const stores = stores_of(group);
    return stores != nullptr ? stores->find(group) : nullptr;
  }

  /// On the worker of group 0.
  void follow_registry() {
    if (!is_running_) return;
    const auto view = node_.registry();
    const bool is_new = std::exchange(followed_, view->stores()) != view->stores();
    if (!is_new) return;
    if (options_.on_registry) options_.on_registry(view);
    if (!has_stores_ && followed_->empty()) return;
    has_stores_ = true;
    for (const std::unique_ptr<Worker>& worker : workers_) {
      worker->context.executor.post([&stores = worker->stores] { stores.follow_registry(); });
    }
  }

  // -- kv::StoreMachine.

  kv::StoreInterest interest(GroupId group) override {
    const Store* const store = find(group);
    return store != nullptr ? store->interest() : kv::StoreInterest();
  }

  void committed(GroupId group,
                 std::span<const std::unique_ptr<kv::StoreEffect>> effects) override {
    if (Store* const store = find(group)) store->on_committed(effects);
  }

  void replaced(GroupId group) override {
    if (WorkerStores* const stores = stores_of(group)) {
      // The engine calls this on the thread that installs the snapshot, not on the worker.
      worker_of(group).context.executor.post([stores, group] { stores->on_replaced(group); });
    }
  }

  void closed(GroupId group) override {
    if (WorkerStores* const stores = stores_of(group)) stores->on_closed(group);
  }

  env::Environment& env_;
  const StoresOptions options_;
  const std::shared_ptr<SharedStoreState> shared_state_;
  StoresNode node_;
  std::vector<std::unique_ptr<Worker>> workers_;
  std::atomic<bool> is_started_{false};  ///< `workers_` may be read.
  std::atomic<bool> is_running_{false};
  std::atomic<bool> has_stores_{false};
  std::shared_ptr<const registry::RegistryView::Stores> followed_;
};

StoresStats NodeStores::stats() const {
  StoresStats stats;
  if (!is_started_) return stats;
  stats.leases = static_cast<uint64_t>(shared_state_->leases.load());
  stats.bytes_held = shared_state_->memory->used();
  stats.response_bytes = shared_state_->answers.budget->used();
  for (const std::unique_ptr<Worker>& worker : workers_) {
    const Counters& counters = worker->context.counters;
    stats.stores += counters.stores.value();
    stats.watchers += counters.watchers.value();
    stats.watchers_behind += counters.watchers_behind.value();
    stats.calls += counters.calls.value();
    stats.calls_refused += counters.calls_refused.value();
    stats.proposals += counters.proposals.value();
    stats.proposals_repeated += counters.proposals_repeated.value();
    stats.proposals_timed_out += counters.proposals_timed_out.value();
    stats.events_sent += counters.events_sent.value();
    stats.leases_expired += counters.leases_expired.value();
  }
  return stats;
}

}  // namespace

std::unique_ptr<Stores> Stores::create(env::Environment& env, StoresOptions options) {
  return std::make_unique<NodeStores>(env, std::move(options));
}

bool is_vital(std::string_view command) { return mvcc::is_renewal(command); }

}  // namespace multiraft::etcd
