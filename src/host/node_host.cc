// This file is long because one class implements every method of NodeHost, mostly by passing the
// call to a worker.

// Most methods only pass a request to the worker of its group. Its answer may come in the middle of
// a replica, which a callback may destroy; so it is posted to `reply_on` even on that thread.

#include "host/node_host.h"

#include <algorithm>
#include <atomic>
#include <functional>

#include "base/coverage.h"
#include "base/feature.h"
#include "host/default_tenant.h"
#include "host/request_gate.h"
#include "host/worker/log_merge.h"
#include "host/worker/spreader.h"
#include "host/worker/worker.h"
#include "nodes/node_table.h"
#include "raft/entry_checksum.h"

namespace multiraft::host {
namespace {

/// For work that waits for the disk: reads from RocksDB files, and removals.
constexpr size_t kPoolThreads = 4;

class NodeHostImpl final : public NodeHost {
 public:
  NodeHostImpl(HostOptions options, env::Environment& env, HostListener& listener)
      : node_(std::move(options), env, listener) {}
  ~NodeHostImpl() override { stop(); }

  /// `merged`: see merge_logs(). It is empty unless this start has merged them.
  Status open(const std::vector<uint64_t>& merged);

  // -- NodeHost
  uint32_t workers() const override { return static_cast<uint32_t>(node_.workers.size()); }
  uint32_t worker_of(GroupId group) const override { return node_.worker_of(group); }
  env::Executor& executor(uint32_t worker) override { return threads_->executor(worker); }
  transport::Transport& transport() override { return *node_.transport; }
  env::BlockingPool& pool() override { return *node_.pool; }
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
  void retire(GroupId group, ReplicaId replica, Callback<void(ReadPermit)> done) override {
    post_to_owner(group, &Worker::retire, group, replica, std::move(done));
  }

  void write(GroupId group, SharedBytes command, env::Executor& reply_on,
             Callback<void(WriteResult)> done) override {
    write_within({}, group, std::move(command), reply_on, std::move(done));
  }
  void read(GroupId group, ReadMode mode, Callback<void(ReadPermit)> done) override {
    read_within({}, group, mode, std::move(done));
  }
  void write_within(const Patience& patience, GroupId group, SharedBytes command,
                    env::Executor& reply_on, Callback<void(WriteResult)> done) override;
  void read_within(const Patience& patience, GroupId group, ReadMode mode,
                   Callback<void(ReadPermit)> done) override;
  void inspect(GroupId group, Callback<void(ReadPermit)> done) override {
    on_owner(group, &Worker::read, Patience(), group, ReadMode::kLocal, std::move(done),
             /*is_inspection=*/true);
  }
  std::optional<ReplicaGlance> glance(GroupId group) override {
    return gate_->is_open_for(group) ? node_.owner_of(group).glance(group) : std::nullopt;
  }
  uint64_t steady_incarnation() const override {
    return gate_->passes(GroupId(1)) ? node_.options.identity.incarnation | 1 : 0;
  }
  AwakeGroups awake_since(uint32_t worker, env::MonotonicTime since) override {
    return node_.workers[worker]->awake_since(since);
  }
  void resume_writes(GroupId group) override { node_.owner_of(group).resume_writes(group); }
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
  void take_progress(env::Executor& reply_on, Callback<void(ProgressChanges)> done) override {
    gather(ProgressChanges(), std::mem_fn(&Worker::take_progress),
           env::posted_to(reply_on, std::move(done)));
  }
  void stats(env::Executor& reply_on, Callback<void(HostStats)> done) override;
  void ask(NodeId node, wire::RequestKind kind, CallPayload payload, int64_t timeout_ns,
           env::Executor& reply_on, Callback<void(Result<CallPayload>)> done) override {
    ask_within({}, node, kind, std::move(payload), time_limit_ns(timeout_ns, 2), reply_on,
               std::move(done));
  }
  int64_t time_limit_ns(int64_t nearby_ns, int round_trips) const override {
    return node_.transport->nodes().contacts().time_limit_ns(nearby_ns, round_trips);
  }
  void ask_within(PeerPatience patience, NodeId node, wire::RequestKind kind, CallPayload payload,
                  int64_t timeout_ns, env::Executor& reply_on,
                  Callback<void(Result<CallPayload>)> done) override;
  bool is_silent(uint32_t worker, NodeId node) const override {
    return node_.workers[worker]->is_silent(node);
  }
  void drain(int64_t timeout_ns, env::Executor& reply_on, Callback<void()> done) override;
  void stop() override;

  std::optional<int64_t> disk_stalled_ns() const override {
    return longest_stall_ns(&Worker::disk_stalled_since);
  }
  std::optional<int64_t> engine_stalled_ns() const override {
    return longest_stall_ns(&Worker::engine_stalled_since);
  }
  std::optional<int64_t> worker_stalled_ns() const override {
    const int64_t ns = now() - node_.pulses.all_well_at();
    return ns >= 2 * node_.options.election_ns ? std::optional(ns) : std::nullopt;
  }
  uint64_t replicas_to_upgrade() const override { return sum_of(&Worker::replicas_to_upgrade); }
  uint64_t write_bytes_waiting() const override { return sum_of(&Worker::write_bytes_waiting); }
  const DiskGuard& disk() const override { return *node_.disk; }

 private:
  env::MonotonicTime now() const { return node_.env.clock().now(); }
  uint64_t sum_of(uint64_t (Worker::*count)() const) const {
    uint64_t sum = 0;
    for (const auto& worker : node_.workers) sum += ((*worker).*count)();
    return sum;
  }
  /// Posts task(worker, args...) to the group's worker. `task` may be a method of Worker.
  template <class F, class... Args>
  void post_to_owner(GroupId group, F task, Args... args) {
    Worker& worker = node_.owner_of(group);
    worker.executor().post([&worker, task = std::move(task), ... args = std::move(args)]() mutable {
      std::invoke(task, worker, std::move(args)...);
    });
  }
  /// The same, but at once if this is the worker's thread.
  template <class F, class... Args>
  void on_owner(GroupId group, F task, Args... args) {
    Worker& worker = node_.owner_of(group);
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
    if (index == node_.workers.size()) return done(std::move(sum));
    threads_->executor(index).post(
        [this, sum = std::move(sum), visit, done = std::move(done), index]() mutable {
          visit(*node_.workers[index], sum);
          gather(std::move(sum), visit, std::move(done), index + 1);
        });
  }
  /// A closed gate usually opens within an election timeout. After that it counts as no leader.
  env::MonotonicTime gate_deadline(const Patience& patience) const {
    return patience.ends_without_leader(node_.env.clock().now() + node_.options.election_ns);
  }
  void pass_write(const Patience& patience, GroupId group, SharedBytes command,
                  env::Executor& reply_on, Callback<void(WriteResult)> done);
  void pass_read(const Patience& patience, GroupId group, ReadMode mode,
                 Callback<void(ReadPermit)> done) {
    on_owner(group, &Worker::read, patience, group, mode, std::move(done), /*is_inspection=*/false);
  }
  Status open_workers();
  Status retire_at_start();
  std::optional<int64_t> longest_stall_ns(std::optional<env::MonotonicTime> (Worker::*since)()
                                              const) const;
  void make_disk_guard();
  void make_snapshot_store();
  void find_leftovers();
  Status start_transport(const std::vector<uint64_t>& recovered);
  void check_drained(env::MonotonicTime deadline, std::shared_ptr<Task> done);

  std::unique_ptr<env::SharedThreads> threads_;
  std::unique_ptr<env::Executor> snapshot_executor_;
  std::unique_ptr<RequestGate> gate_;
  SharedParts node_;
  std::optional<Spreader> spreader_;
  std::vector<std::pair<GroupId, ReplicaId>> recovered_;
  std::atomic<bool> draining_{false};
  bool stopped_ = false;
};

// -- Start and stop.

Status NodeHostImpl::open(const std::vector<uint64_t>& merged) {
  std::vector<std::string> names(node_.options.workers);
  for (size_t i = 0; i < names.size(); ++i) names[i] = "worker-" + std::to_string(i);
  if (node_.options.shares_log()) names.emplace_back("worker-log");
  threads_ = node_.env.start_shared_threads(names);
  gate_ = std::make_unique<RequestGate>(node_.env.clock(), executor(0),
                                        node_.options.request_timeout_ns);
  node_.pool = std::make_unique<env::BlockingPool>(node_.env, "pool", kPoolThreads);
  node_.remover = std::make_unique<StateRemover>(*node_.pool);
  make_snapshot_store();
  MR_RETURN_IF_ERROR(node_.snapshots->open());
  for (uint32_t i = 0; i < node_.options.workers; ++i) {
    node_.workers.push_back(std::make_unique<Worker>(i, executor(i), node_));
  }
  make_disk_guard();  // The workers use it from the start.
  MR_RETURN_IF_ERROR(node_.logs.open(*threads_));
  MR_RETURN_IF_ERROR(open_workers());
  MR_RETURN_IF_ERROR(retire_at_start());
  MR_RETURN_IF_ERROR(node_.snapshots->retain(
      recovered_, [this](GroupId group) { return !node_.logs.had_groups(worker_of(group)); }));
  node_.disk->start();
  MR_RETURN_IF_ERROR(start_transport(merged.empty() ? node_.logs.recovered_sequences() : merged));
  if (node_.options.shares_log() && node_.options.moves_workers) {
    spreader_.emplace(node_.env, *threads_, node_.options.workers, node_.threads_in_use);
  }
  find_leftovers();
  return Status::ok();
}

/// Runs after the start and does not delay it, because listing an engine's groups reads the disk.
void NodeHostImpl::find_leftovers() {
  node_.pool->post(env::BlockingPool::Lane::kBulk, [this] {
    std::vector<std::vector<GroupId>> found(node_.workers.size());
    for (StateMachineEngine* engine : node_.options.engines) {
      auto groups = engine->groups();
      if (!groups) {
        node_.listener.log(raft::LogLevel::kWarn, groups.status().message());
        continue;
      }
      for (const GroupId group : *groups) found[worker_of(group)].push_back(group);
    }
    for (size_t i = 0; i < found.size(); ++i) {
      if (found[i].empty()) continue;
      Worker& worker = *node_.workers[i];
      worker.executor().post(
          [&worker, groups = std::move(found[i])] { worker.drop_leftovers(groups); });
    }
  });
}

void NodeHostImpl::make_disk_guard() {
  DiskGuard::Hooks hooks;
  hooks.changed = std::bind_front(&HostListener::on_disk_state, &node_.listener);
  hooks.reclaim = node_.options.reclaim_space;
  hooks.lost = [this](const Status& status) { node_.listener.on_fatal(status); };
  node_.disk = std::make_unique<DiskGuard>(node_.env, node_.options.state_dir,
                                           node_.options.log_segment_bytes,
                                           node_.options.identity.node, std::move(hooks));
}

/// In parallel, since each worker still has a thread of its own.
Status NodeHostImpl::open_workers() {
  std::vector<Status> opened(node_.workers.size());
  for (size_t i = 0; i < node_.workers.size(); ++i) {
    node_.workers[i]->executor().post([&, i] { opened[i] = node_.workers[i]->open(); });
  }
  for (auto& worker : node_.workers) worker->executor().run_and_wait([] {});
  for (size_t i = 0; i < node_.workers.size(); ++i) {
    MR_RETURN_IF_ERROR(opened[i]);
    for (const auto& replica : node_.workers[i]->replicas()) recovered_.push_back(replica);
  }
  return Status::ok();
}

Status NodeHostImpl::retire_at_start() {
  if (!node_.options.starts_retired) return Status::ok();
  for (const auto& [group, replica] : recovered_) {
    const Result<bool> is_retired = node_.options.starts_retired(group, replica);
    if (!is_retired) return is_retired.status();
    if (!*is_retired) continue;
    retire(group, replica, [](const ReadPermit&) {});
    node_.owner_of(group).executor().run_and_wait([] {});
  }
  return Status::ok();
}

void NodeHostImpl::make_snapshot_store() {
  snapshot_executor_ = node_.env.start_executor("snapshots");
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
  hooks.check_headroom = [this] { return node_.disk->check_headroom(); };
  node_.snapshots =
      std::make_unique<SnapshotStore>(node_.env.file_system(), node_.options.state_dir + "/snap",
                                      *snapshot_executor_, std::move(hooks));
}

Status NodeHostImpl::start_transport(const std::vector<uint64_t>& recovered) {
  transport::TransportOptions options;
  options.identity = node_.options.identity;
  options.listen = node_.options.listen;
  for (auto& worker : node_.workers) {
    options.workers.push_back(&worker->executor());
    options.receivers.push_back(worker.get());
  }
  options.recovered = recovered;
  options.boots = node_.options.boots;
  options.raft_address = node_.options.raft_address;
  options.on_boots_changed = std::bind_front(&HostListener::on_boots_changed, &node_.listener);
  options.on_state_rollback = std::bind_front(&HostListener::on_state_rollback, &node_.listener);
  options.on_address = std::bind_front(&HostListener::on_address, &node_.listener);
  options.on_unknown_caller = std::bind_front(&HostListener::on_unknown_caller, &node_.listener);
  options.connections_max = node_.options.connections_max;
  // Half for bulk, and as much for urgent messages.
  options.send_queue_bytes_max = node_.options.worker_buffer_bytes() / 2;
  options.snapshot_receiver = node_.snapshots.get();
  options.snapshot_executor = snapshot_executor_.get();
  options.snapshot_bytes_per_second = node_.options.snapshot_bytes_per_second;
  auto transport = transport::Transport::start(std::move(options), node_.env);
  if (!transport) return transport.status();
  node_.transport = std::move(*transport);
  for (auto& worker : node_.workers) {
    worker->executor().run_and_wait([&] { worker->start(); });
  }
  return Status::ok();
}

void NodeHostImpl::stop() {
  if (stopped_) return;
  stopped_ = true;
  spreader_.reset();
  if (gate_) gate_->stop();
  if (node_.disk) node_.disk->stop();
  for (auto& worker : node_.workers) {
    worker->executor().run_and_wait([&] { worker->close(); });
  }
  node_.logs.close();
  if (node_.transport) node_.transport->stop();
  if (node_.pool) node_.pool->stop();
  if (snapshot_executor_) snapshot_executor_->stop();
  if (threads_) threads_->stop();
  node_.transport.reset();
  node_.workers.clear();
  node_.logs.clear();
  node_.snapshots.reset();
}

// -- Data.

void NodeHostImpl::write_within(const Patience& patience, GroupId group, SharedBytes command,
                                env::Executor& reply_on, Callback<void(WriteResult)> done) {
  auto refuse = [&](Status why) {
    env::posted_to(reply_on, std::move(done))(WriteResult::failure(std::move(why)));
  };
  if (draining_.load(std::memory_order_relaxed)) {
    const Status why(StatusCode::kUnavailable, "this node is shutting down: ask another member");
    // Behind a closed gate the node may have been removed, and then it must not act for its
    // clients.
    return refuse(gate_->is_open_for(group) ? only_here(why) : why);
  }
  if (command.empty() || command.size() > limits::kProposalBytesMax) {
    return refuse({StatusCode::kTooLarge, "the command is empty or larger than a proposal may be"});
  }
  // The command stays in memory for long, so it must not keep a large receive buffer alive.
  command = std::move(command).trimmed();
  if (gate_->passes(group)) {
    return pass_write(patience, group, std::move(command), reply_on, std::move(done));
  }
  const size_t bytes = command.size();
  gate_->wait(group, with_default_tenant(patience, group).tenant, bytes, gate_deadline(patience),
              [this, patience, group, command = std::move(command), &reply_on,
               done = std::move(done)](const Status& admitted) mutable {
                if (admitted) {
                  return pass_write(patience, group, std::move(command), reply_on, std::move(done));
                }
                env::posted_to(reply_on, std::move(done))(WriteResult::failure(admitted));
              });
}

void NodeHostImpl::pass_write(const Patience& patience, GroupId group, SharedBytes command,
                              env::Executor& reply_on, Callback<void(WriteResult)> done) {
  const uint32_t checksum =
      raft::payload_checksum(raft::group_checksum_seed(group), command.view());
  Worker& worker = node_.owner_of(group);
  if (&reply_on == &worker.executor() && reply_on.in_executor()) {
    return worker.write(patience, group, std::move(command), checksum, std::move(done));
  }
  worker.executor().post([&worker, patience, group, command = std::move(command), checksum,
                          &reply_on, done = std::move(done)]() mutable {
    worker.write(patience, group, std::move(command), checksum,
                 env::posted_to(reply_on, std::move(done)));
  });
}

void NodeHostImpl::read_within(const Patience& patience, GroupId group, ReadMode mode,
                               Callback<void(ReadPermit)> done) {
  if (gate_->passes(group)) return pass_read(patience, group, mode, std::move(done));
  gate_->wait(
      group, with_default_tenant(patience, group).tenant, 0, gate_deadline(patience),
      [this, patience, group, mode, done = std::move(done)](const Status& admitted) mutable {
        if (admitted) return pass_read(patience, group, mode, std::move(done));
        ReadPermit permit;
        permit.status = admitted;
        env::posted_to(node_.owner_of(group).executor(), std::move(done))(std::move(permit));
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
    if (&worker != node_.workers.back().get()) return;
    if (node_.transport) sum.transport = node_.transport->stats();
    sum.worker_threads = node_.threads_in_use.load(std::memory_order_relaxed);
    sum.disk_free_bytes = node_.disk->free_bytes();
    sum.disk_free_files = node_.disk->free_files();
    sum.disk_state = node_.disk->state();
  };
  gather(HostStats(), visit, env::posted_to(reply_on, std::move(done)));
}

void NodeHostImpl::ask_within(PeerPatience patience, NodeId node, wire::RequestKind kind,
                              CallPayload payload, int64_t timeout_ns, env::Executor& reply_on,
                              Callback<void(Result<CallPayload>)> done) {
  if (kind == wire::RequestKind::kKeys && reply_on.in_executor()) {
    // These carry the load of clients, which must not all go through one worker.
    for (const auto& worker : node_.workers) {
      if (&worker->executor() != &reply_on) continue;
      return worker->ask(patience, node, kind, std::move(payload), timeout_ns,
                         env::posted_to(reply_on, std::move(done)));
    }
  }
  on_owner(GroupId{}, &Worker::ask, patience, node, kind, std::move(payload), timeout_ns,
           env::posted_to(reply_on, std::move(done)));
}

/// `since` is one of the workers' functions that report a stall.
std::optional<int64_t> NodeHostImpl::longest_stall_ns(
    std::optional<env::MonotonicTime> (Worker::*since)() const) const {
  std::optional<int64_t> longest;
  for (const auto& worker : node_.workers) {
    const auto began = ((*worker).*since)();
    if (began) longest = std::max(longest.value_or(0), now() - *began);
  }
  return longest;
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
  auto missing = std::make_shared<std::atomic<size_t>>(node_.workers.size());
  for (auto& worker : node_.workers) {
    worker->executor().post([this, &worker = *worker, busy, missing, deadline, done] {
      busy->fetch_add(worker.transfer_leadership_away());
      if (missing->fetch_sub(1) > 1) return;
      if (busy->load() == 0 || now() >= deadline) {
        (*done)();
        return;
      }
      worker.executor().run_at(now() + node_.options.heartbeat_ns / 5,
                               [this, deadline, done] { check_drained(deadline, done); });
    });
  }
}

}  // namespace

SharedParts::SharedParts(HostOptions given, env::Environment& environment, HostListener& owner)
    : options(std::move(given)),
      env(environment),
      listener(owner),
      pulses(options.workers, options.identity.incarnation),
      logs(options, env, listener),
      threads_in_use(options.workers),
      nursery(options.was_destroyed) {}

Result<std::unique_ptr<NodeHost>> NodeHost::start(HostOptions options, env::Environment& env,
                                                  HostListener& listener) {
  Result<uint32_t> logs = log_count(env.file_system(), options.state_dir);
  std::vector<uint64_t> merged;
  // Until the upgrade is final, the earlier release must be able to continue with these logs.
  if (logs && *logs > 1 && has_feature(options.identity.cluster_version, Feature::kSharedLog)) {
    listener.log(raft::LogLevel::kInfo,
                 "merging the logs of " + std::to_string(*logs) + " workers");
    if (auto done = merge_logs(env, options.state_dir, *logs, options.log_segment_bytes)) {
      merged = std::move(*done);
    } else {
      listener.log(raft::LogLevel::kWarn,
                   "the logs of the workers could not be merged, so -workers has no effect until "
                   "a later start merges them: " +
                       done.status().message());
    }
    logs = log_count(env.file_system(), options.state_dir);
  }
  if (!logs) return logs.status();
  options.logs = *logs;
  options.workers = *logs > 1 ? *logs : std::clamp<uint32_t>(options.workers, 1, kWorkersMax);
  listener.log(raft::LogLevel::kInfo,
               "workers of this node: " + std::to_string(options.workers) +
                   (*logs > 1 ? "; it ignores -workers until it has merged their logs, which it "
                                "does when it starts at cluster version 7"
                              : ""));
  auto host = std::make_unique<NodeHostImpl>(std::move(options), env, listener);
  MR_RETURN_IF_ERROR(host->open(merged));
  return std::unique_ptr<NodeHost>(std::move(host));
}

}  // namespace multiraft::host
