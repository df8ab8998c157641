// Most methods only pass a request to the worker of its group. Its answer may come in the middle of
// a replica, which a callback may destroy; so it is posted to `reply_on` even on that thread.

#include "host/node_host.h"

#include <algorithm>
#include <atomic>
#include <functional>

#include "base/coverage.h"
#include "host/request_gate.h"
#include "host/worker/worker.h"
#include "host/worker/worker_count.h"
#include "raft/entry_checksum.h"

namespace multiraft::host {
namespace {

/// For work that waits for the disk: reads from RocksDB files, and removals.
constexpr size_t kPoolThreads = 4;

class NodeHostImpl final : public NodeHost, public SharedParts {
 public:
  NodeHostImpl(HostOptions options, env::Environment& env, HostListener& listener)
      : SharedParts(std::move(options), env, listener), nursery_(options_.was_destroyed) {}
  ~NodeHostImpl() override { stop(); }

  Status open();

  // -- NodeHost
  uint32_t workers() const override { return static_cast<uint32_t>(workers_.size()); }
  uint32_t worker_of(GroupId group) const override { return worker_of_group(group, workers()); }
  env::Executor& executor(uint32_t worker) override { return *executors_[worker]; }
  transport::Transport& transport() override { return *transport_; }
  env::BlockingPool& pool() override { return *pool_; }
  std::vector<std::pair<GroupId, ReplicaId>> recovered() const override { return recovered_; }

  // As tasks of their own: they add or remove a replica, and the caller may be in the middle of
  // one.
  void create_replica(GroupId group, ReplicaId replica, const raft::Snapshot& log_start,
                      env::Executor& reply_on, Callback<void(Status)> done) override {
    post_to_owner(group, &Worker::create_replica, group, replica, log_start,
                  env::posted_to(reply_on, std::move(done)));
  }
  void destroy_replica(GroupId group, ReplicaId replica, env::Executor& reply_on,
                       Callback<void(Status)> done) override {
    post_to_owner(group, &Worker::destroy_replica, group, replica,
                  env::posted_to(reply_on, std::move(done)));
  }
  void take_over(GroupId group, ReplicaId from, ReplicaId to, env::Executor& reply_on,
                 Callback<void(Status)> done) override {
    post_to_owner(group, &Worker::take_over, group, from, to,
                  env::posted_to(reply_on, std::move(done)));
  }

  void write(GroupId group, SharedBytes command, env::Executor& reply_on,
             Callback<void(WriteResult)> done) override;
  void read(GroupId group, ReadMode mode, Callback<void(ReadPermit)> done) override;
  void inspect(GroupId group, Callback<void(ReadPermit)> done) override {
    on_owner(group, &Worker::read, group, ReadMode::kLocal, std::move(done),
             /*is_inspection=*/true);
  }
  void serve_until(env::MonotonicTime until, const std::vector<GroupId>& barred) override {
    gate_->open_until(until, barred);
  }
  void change_membership(GroupId group, Term term, raft::ConfChange change, env::Executor& reply_on,
                         Callback<void(Status)> done) override {
    on_owner(group, &Worker::change_membership, group, term, std::move(change),
             env::posted_to(reply_on, std::move(done)));
  }
  void propose_admin(GroupId group, Term term, SharedBytes command, env::Executor& reply_on,
                     Callback<void(WriteResult)> done) override;
  void barrier(GroupId group, env::Executor& reply_on, Callback<void(Status)> done) override {
    on_owner(group, &Worker::barrier, group, env::posted_to(reply_on, std::move(done)));
  }
  void transfer_leadership(GroupId group, ReplicaId to) override {
    on_owner(group, &Worker::transfer_leadership, group, to);
  }
  void status(GroupId group, env::Executor& reply_on,
              Callback<void(Result<ReplicaStatus>)> done) override {
    ask_owner(group, &Worker::status, env::posted_to(reply_on, std::move(done)));
  }
  void compact(GroupId group, int64_t timeout_ns, env::Executor& reply_on,
               Callback<void(Result<LogIndex>)> done) override {
    on_owner(group, [=, this, &reply_on, done = std::move(done)](Worker& worker) mutable {
      worker.compact(group, {}, now() + timeout_ns, env::posted_to(reply_on, std::move(done)));
    });
  }
  void persist(GroupId group, int64_t timeout_ns, env::Executor& reply_on,
               Callback<void(Status)> done) override {
    on_owner(group, [=, this, &reply_on, done = std::move(done)](Worker& worker) mutable {
      worker.persist(group, {}, now() + timeout_ns, env::posted_to(reply_on, std::move(done)));
    });
  }
  void unapplied_entries(GroupId group, env::Executor& reply_on,
                         Callback<void(Result<std::vector<raft::Entry>>)> done) override {
    ask_owner(group, &Worker::unapplied_entries, env::posted_to(reply_on, std::move(done)));
  }
  void list(env::Executor& reply_on, Callback<void(std::vector<ReplicaStatus>)> done) override;
  void stats(env::Executor& reply_on, Callback<void(HostStats)> done) override;
  void ask(NodeId node, wire::RequestKind kind, SharedBytes payload, int64_t timeout_ns,
           env::Executor& reply_on, Callback<void(Result<SharedBytes>)> done) override;
  bool is_silent(uint32_t worker, NodeId node) const override {
    return workers_[worker]->liveness()->silent_ticks(node) >=
           options_.election_ns / options_.heartbeat_ns;
  }
  void drain(int64_t timeout_ns, env::Executor& reply_on, Callback<void()> done) override;
  void stop() override;

  std::optional<int64_t> disk_stalled_ns() const override {
    return longest_stall_ns(&Worker::disk_stalled_since);
  }
  std::optional<int64_t> engine_stalled_ns() const override {
    return longest_stall_ns(&Worker::engine_stalled_since);
  }
  uint64_t replicas_to_upgrade() const override;

  // -- SharedParts, besides worker_of() and pool()
  Worker& worker(uint32_t index) override { return *workers_[index]; }
  SnapshotStore& snapshots() override { return *snapshots_; }
  StateRemover& remover() override { return *remover_; }
  Nursery& nursery() override { return nursery_; }
  const DiskGuard& disk() const override { return *disk_; }
  FlushPacer& flushes() override { return flushes_; }
  std::atomic<uint32_t>& snapshots_sending() override { return snapshots_sending_; }

 private:
  Worker& owner(GroupId group) { return *workers_[worker_of(group)]; }
  env::MonotonicTime now() const { return env_.clock().now(); }
  /// Posts task(worker, args...) to the group's worker. `task` may be a method of Worker.
  template <class F, class... Args>
  void post_to_owner(GroupId group, F task, Args... args) {
    Worker& worker = owner(group);
    worker.executor().post([&worker, task = std::move(task), ... args = std::move(args)]() mutable {
      std::invoke(task, worker, std::move(args)...);
    });
  }
  /// The same, but at once if this is the worker's thread.
  template <class F, class... Args>
  void on_owner(GroupId group, F task, Args... args) {
    Worker& worker = owner(group);
    if (worker.executor().in_executor()) return std::invoke(task, worker, std::move(args)...);
    post_to_owner(group, std::move(task), std::move(args)...);
  }
  /// Passes what a method of the group's worker returns to `done`.
  template <class Method, class Done>
  void ask_owner(GroupId group, Method method, Done done) {
    on_owner(group, [group, method, done = std::move(done)](Worker& worker) mutable {
      done((worker.*method)(group));
    });
  }
  /// Calls visit(worker, sum) on every worker's thread in turn, then done(sum).
  template <class Sum, class Visit, class Done>
  void gather(Sum sum, Visit visit, Done done, size_t index = 0) {
    if (index == workers_.size()) return done(std::move(sum));
    executors_[index]->post(
        [this, sum = std::move(sum), visit, done = std::move(done), index]() mutable {
          visit(*workers_[index], sum);
          gather(std::move(sum), visit, std::move(done), index + 1);
        });
  }
  void pass_write(GroupId group, SharedBytes command, env::Executor& reply_on,
                  Callback<void(WriteResult)> done);
  void pass_read(GroupId group, ReadMode mode, Callback<void(ReadPermit)> done);
  Status open_workers();
  std::optional<int64_t> longest_stall_ns(std::optional<env::MonotonicTime> (Worker::*since)()
                                              const) const;
  void make_disk_guard();
  void disk_changed(DiskState state, const std::string& text);
  void make_snapshot_store();
  void find_leftovers();
  Status start_transport();
  void check_drained(env::MonotonicTime deadline, std::shared_ptr<Task> done);

  std::vector<std::unique_ptr<env::Executor>> executors_;
  std::unique_ptr<env::Executor> snapshot_executor_;
  std::unique_ptr<RequestGate> gate_;
  std::unique_ptr<SnapshotStore> snapshots_;
  std::unique_ptr<DiskGuard> disk_;
  bool disk_is_ok_ = true;  ///< The last state that disk_changed() saw; the guard's thread.
  FlushPacer flushes_;
  std::atomic<uint32_t> snapshots_sending_{0};
  std::unique_ptr<env::BlockingPool> pool_;
  std::unique_ptr<StateRemover> remover_;
  Nursery nursery_;
  std::vector<std::unique_ptr<Worker>> workers_;
  std::unique_ptr<transport::Transport> transport_;
  std::vector<std::pair<GroupId, ReplicaId>> recovered_;
  std::atomic<bool> draining_{false};
  bool stopped_ = false;
};

// -- Start and stop.

Status NodeHostImpl::open() {
  auto count = fixed_worker_count(env_.file_system(), options_.state_dir, options_.workers);
  if (!count) return count.status();
  options_.workers = *count;
  for (uint32_t i = 0; i < options_.workers; ++i) {
    executors_.push_back(env_.start_executor("worker-" + std::to_string(i)));
  }
  gate_ = std::make_unique<RequestGate>(env_.clock(), *executors_[0], options_.request_timeout_ns);
  pool_ = std::make_unique<env::BlockingPool>(env_, "pool", kPoolThreads);
  remover_ = std::make_unique<StateRemover>(*pool_);
  make_snapshot_store();
  MR_RETURN_IF_ERROR(snapshots_->open());
  for (uint32_t i = 0; i < options_.workers; ++i) {
    workers_.push_back(std::make_unique<Worker>(i, *executors_[i], *this));
  }
  make_disk_guard();  // The workers use it from the start.
  MR_RETURN_IF_ERROR(open_workers());
  MR_RETURN_IF_ERROR(snapshots_->retain(
      recovered_, [this](GroupId group) { return !workers_[worker_of(group)]->recovered_any(); }));
  disk_->start();
  MR_RETURN_IF_ERROR(start_transport());
  find_leftovers();
  return Status::ok();
}

/// Runs after the start and does not delay it, because listing an engine's groups reads the disk.
void NodeHostImpl::find_leftovers() {
  pool_->post(env::BlockingPool::Lane::kBulk, [this] {
    std::vector<std::vector<GroupId>> found(workers_.size());
    for (StateMachineEngine* engine : options_.engines) {
      auto groups = engine->groups();
      if (!groups) {
        listener_.log(raft::LogLevel::kWarn, groups.status().message());
        continue;
      }
      for (const GroupId group : *groups) found[worker_of(group)].push_back(group);
    }
    for (size_t i = 0; i < found.size(); ++i) {
      if (found[i].empty()) continue;
      Worker& worker = *workers_[i];
      worker.executor().post(
          [&worker, groups = std::move(found[i])] { worker.drop_leftovers(groups); });
    }
  });
}

void NodeHostImpl::make_disk_guard() {
  DiskGuard::Hooks hooks;
  hooks.changed = [this](DiskState state, const std::string& text) { disk_changed(state, text); };
  hooks.reclaim = options_.reclaim_space;
  hooks.lost = [this](const Status& status) { listener_.on_fatal(status); };
  disk_ = std::make_unique<DiskGuard>(env_, options_.state_dir, options_.log_segment_bytes,
                                      options_.identity.node, std::move(hooks));
}

void NodeHostImpl::disk_changed(DiskState state, const std::string& text) {
  listener_.on_disk_state(state, text);
  const bool was_ok = std::exchange(disk_is_ok_, state == DiskState::kOk);
  // The disk may go from ok to critical at once, without being low in between.
  if (disk_is_ok_ || !was_ok) return;
  // Other nodes may have space. Done once: if the next leader has none either, it does the same.
  for (auto& worker : workers_) {
    worker->executor().post([&worker = *worker] { (void)worker.transfer_leadership_away(); });
  }
}

/// In parallel, since each worker reads its own log.
Status NodeHostImpl::open_workers() {
  std::vector<Status> opened(workers_.size());
  for (size_t i = 0; i < workers_.size(); ++i) {
    workers_[i]->executor().post([&, i] { opened[i] = workers_[i]->open(); });
  }
  for (auto& worker : workers_) worker->executor().run_and_wait([] {});
  for (size_t i = 0; i < workers_.size(); ++i) {
    MR_RETURN_IF_ERROR(opened[i]);
    for (const auto& replica : workers_[i]->replicas()) recovered_.push_back(replica);
  }
  return Status::ok();
}

void NodeHostImpl::make_snapshot_store() {
  snapshot_executor_ = env_.start_executor("snapshots");
  SnapshotStore::Hooks hooks;
  hooks.admit = [this](const wire::SnapshotHeader& header,
                       Callback<void(Result<SnapshotStore::Destination>)> done) {
    on_owner(header.group, [header, done = std::move(done)](Worker& worker) mutable {
      done(worker.admit_snapshot(header));
    });
  };
  hooks.arrived = [this](const wire::SnapshotHeader& header, std::unique_ptr<SnapshotWriter> writer,
                         Callback<void(Status)> taken) {
    on_owner(header.group, [header, writer = std::move(writer),
                            taken = std::move(taken)](Worker& worker) mutable {
      taken(worker.snapshot_arrived(header, std::move(writer)));
    });
  };
  hooks.check_headroom = [this] { return disk_->check_headroom(); };
  snapshots_ = std::make_unique<SnapshotStore>(env_.file_system(), options_.state_dir + "/snap",
                                               *snapshot_executor_, std::move(hooks));
}

Status NodeHostImpl::start_transport() {
  transport::TransportOptions options;
  options.identity = options_.identity;
  options.listen = options_.listen;
  for (auto& worker : workers_) {
    options.workers.push_back(&worker->executor());
    options.receivers.push_back(worker.get());
    options.recovered.push_back(worker->durable_sequence());  // The worker does not run yet.
  }
  options.boots = options_.boots;
  options.raft_address = options_.raft_address;
  options.on_boots_changed = std::bind_front(&HostListener::on_boots_changed, &listener_);
  options.on_state_rollback = std::bind_front(&HostListener::on_state_rollback, &listener_);
  options.on_address = std::bind_front(&HostListener::on_address, &listener_);
  options.on_unknown_caller = std::bind_front(&HostListener::on_unknown_caller, &listener_);
  options.connections_max = options_.connections_max;
  // Half for bulk, and as much for urgent messages.
  options.send_queue_bytes_max = options_.worker_buffer_bytes() / 2;
  options.snapshot_receiver = snapshots_.get();
  options.snapshot_executor = snapshot_executor_.get();
  options.snapshot_bytes_per_second = options_.snapshot_bytes_per_second;
  auto transport = transport::Transport::start(std::move(options), env_);
  if (!transport) return transport.status();
  transport_ = std::move(*transport);
  for (auto& worker : workers_) {
    worker->executor().run_and_wait([&] { worker->start(); });
  }
  return Status::ok();
}

void NodeHostImpl::stop() {
  if (stopped_) return;
  stopped_ = true;
  if (gate_) gate_->stop();
  if (disk_) disk_->stop();
  for (auto& worker : workers_) {
    worker->executor().run_and_wait([&] { worker->close(); });
  }
  if (transport_) transport_->stop();
  if (pool_) pool_->stop();
  if (snapshot_executor_) snapshot_executor_->stop();
  for (auto& executor : executors_) executor->stop();
  transport_.reset();
  workers_.clear();
  snapshots_.reset();
}

// -- Data.

void NodeHostImpl::write(GroupId group, SharedBytes command, env::Executor& reply_on,
                         Callback<void(WriteResult)> done) {
  auto refuse = [&](Status why) {
    env::posted_to(reply_on, std::move(done))(WriteResult::failure(std::move(why)));
  };
  if (draining_.load(std::memory_order_relaxed)) {
    return refuse({StatusCode::kUnavailable, "this node is shutting down: ask another member"});
  }
  if (command.empty() || command.size() > limits::kProposalBytesMax) {
    return refuse({StatusCode::kTooLarge, "the command is empty or larger than a proposal may be"});
  }
  if (disk_->low() && options_.increases_state_size &&
      options_.increases_state_size(group, command.view())) {
    MR_COVERAGE("write refused over a full disk");
    return refuse(disk_->no_space_status());
  }
  // The command stays in memory for long, so it must not keep a large receive buffer alive.
  command = std::move(command).trimmed();
  if (gate_->passes(group)) return pass_write(group, std::move(command), reply_on, std::move(done));
  const size_t bytes = command.size();
  gate_->wait(group, bytes,
              [this, group, command = std::move(command), &reply_on,
               done = std::move(done)](const Status& admitted) mutable {
                if (admitted)
                  return pass_write(group, std::move(command), reply_on, std::move(done));
                env::posted_to(reply_on, std::move(done))(WriteResult::failure(admitted));
              });
}

void NodeHostImpl::pass_write(GroupId group, SharedBytes command, env::Executor& reply_on,
                              Callback<void(WriteResult)> done) {
  const uint32_t checksum =
      raft::payload_checksum(raft::group_checksum_seed(group), command.view());
  Worker& worker = owner(group);
  if (&reply_on == &worker.executor() && reply_on.in_executor()) {
    worker.write(group, std::move(command), checksum, std::move(done));
    return;
  }
  worker.executor().post([&worker, group, command = std::move(command), checksum, &reply_on,
                          done = std::move(done)]() mutable {
    worker.write(group, std::move(command), checksum, env::posted_to(reply_on, std::move(done)));
  });
}

void NodeHostImpl::read(GroupId group, ReadMode mode, Callback<void(ReadPermit)> done) {
  if (gate_->passes(group)) return pass_read(group, mode, std::move(done));
  gate_->wait(group, 0,
              [this, group, mode, done = std::move(done)](const Status& admitted) mutable {
                if (admitted) return pass_read(group, mode, std::move(done));
                ReadPermit permit;
                permit.status = admitted;
                env::posted_to(owner(group).executor(), std::move(done))(std::move(permit));
              });
}

void NodeHostImpl::pass_read(GroupId group, ReadMode mode, Callback<void(ReadPermit)> done) {
  on_owner(group, [group, mode, done = std::move(done)](Worker& worker) mutable {
    worker.read(group, mode, std::move(done), /*is_inspection=*/false);
  });
}

// -- Membership, leadership, status.

void NodeHostImpl::propose_admin(GroupId group, Term term, SharedBytes command,
                                 env::Executor& reply_on, Callback<void(WriteResult)> done) {
  command = std::move(command).trimmed();
  const uint32_t checksum =
      raft::payload_checksum(raft::group_checksum_seed(group), command.view());
  on_owner(group, &Worker::propose_admin, group, term, std::move(command), checksum,
           env::posted_to(reply_on, std::move(done)));
}

void NodeHostImpl::list(env::Executor& reply_on, Callback<void(std::vector<ReplicaStatus>)> done) {
  auto sort = [done = std::move(done)](std::vector<ReplicaStatus> all) mutable {
    std::sort(all.begin(), all.end(),
              [](const ReplicaStatus& a, const ReplicaStatus& b) { return a.group < b.group; });
    done(std::move(all));
  };
  gather(std::vector<ReplicaStatus>(), std::mem_fn(&Worker::list),
         env::posted_to(reply_on, std::move(sort)));
}

void NodeHostImpl::stats(env::Executor& reply_on, Callback<void(HostStats)> done) {
  // Everything is read on the workers: when `done` runs, the host may be gone.
  const auto visit = [this](Worker& worker, HostStats& sum) {
    sum.add(worker.stats());
    if (&worker != workers_.back().get()) return;
    if (transport_) sum.transport = transport_->stats();
    sum.disk_free_bytes = disk_->free_bytes();
    sum.disk_free_files = disk_->free_files();
    sum.disk_state = disk_->state();
  };
  gather(HostStats(), visit, env::posted_to(reply_on, std::move(done)));
}

void NodeHostImpl::ask(NodeId node, wire::RequestKind kind, SharedBytes payload, int64_t timeout_ns,
                       env::Executor& reply_on, Callback<void(Result<SharedBytes>)> done) {
  if (kind == wire::RequestKind::kKeys && reply_on.in_executor()) {
    // These carry the load of clients, which must not all go through one worker.
    for (const auto& worker : workers_) {
      if (&worker->executor() != &reply_on) continue;
      return worker->ask(node, kind, std::move(payload), timeout_ns,
                         env::posted_to(reply_on, std::move(done)));
    }
  }
  on_owner(GroupId{}, &Worker::ask, node, kind, std::move(payload), timeout_ns,
           env::posted_to(reply_on, std::move(done)));
}

/// `since` is one of the workers' functions that report a stall.
std::optional<int64_t> NodeHostImpl::longest_stall_ns(
    std::optional<env::MonotonicTime> (Worker::*since)() const) const {
  std::optional<int64_t> longest;
  for (const auto& worker : workers_) {
    const auto began = ((*worker).*since)();
    if (began) longest = std::max(longest.value_or(0), now() - *began);
  }
  return longest;
}

uint64_t NodeHostImpl::replicas_to_upgrade() const {
  uint64_t sum = 0;
  for (const auto& worker : workers_) sum += worker->replicas_to_upgrade();
  return sum;
}

// -- Drain.

void NodeHostImpl::drain(int64_t timeout_ns, env::Executor& reply_on, Callback<void()> done) {
  draining_.store(true);
  gate_->stop();
  check_drained(now() + timeout_ns,
                std::make_shared<Task>(env::posted_to(reply_on, std::move(done))));
}

void NodeHostImpl::check_drained(env::MonotonicTime deadline, std::shared_ptr<Task> done) {
  auto busy = std::make_shared<std::atomic<size_t>>(0);
  auto missing = std::make_shared<std::atomic<size_t>>(workers_.size());
  for (auto& worker : workers_) {
    worker->executor().post([this, &worker = *worker, busy, missing, deadline, done] {
      busy->fetch_add(worker.transfer_leadership_away());
      if (missing->fetch_sub(1) > 1) return;
      if (busy->load() == 0 || now() >= deadline) {
        (*done)();
        return;
      }
      worker.executor().run_at(now() + options_.heartbeat_ns / 5,
                               [this, deadline, done] { check_drained(deadline, done); });
    });
  }
}

}  // namespace

Result<std::unique_ptr<NodeHost>> NodeHost::start(HostOptions options, env::Environment& env,
                                                  HostListener& listener) {
  auto host = std::make_unique<NodeHostImpl>(std::move(options), env, listener);
  MR_RETURN_IF_ERROR(host->open());
  return std::unique_ptr<NodeHost>(std::move(host));
}

}  // namespace multiraft::host
