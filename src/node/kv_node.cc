#include "node/kv_node.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "base/worker_budgets.h"
#include "cluster/members/leader_fitness.h"
#include "keyspace/watch/watches.h"
#include "kv/command.h"
#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"
#include "kv/reader_of.h"
#include "kv/revision_floor.h"
#include "kv/txn/step.h"
#include "nodes/node_table.h"
#include "service/admitted_write.h"
#include "service/fence_gate.h"
#include "service/history/write_holds.h"
#include "service/trust_gate.h"
#include "service/txn/lock_queue.h"
#include "service/txn/reservation_gate.h"
#include "upkeep/expiry_sweeper.h"
#include "upkeep/leader_balancer.h"
#include "upkeep/request_sweeper.h"

namespace multiraft::node {
namespace {

/// A flush before a split costs a table file and three syncs. With less data than this, it would
/// shorten the split's own flush by only a few milliseconds.
constexpr uint64_t kFlushBytesMin = 1 * limits::kMiB;
constexpr int64_t kPaceNoticeTimeoutNs = env::kSecond;

/// Other requests wait for the locks that the later steps of a transaction release. A snapshot that
/// is not renewed expires, and a feed that is not acknowledged is dropped.
bool is_vital_command(std::string_view command) {
  const std::optional<kv::Step::Kind> step = kv::step_kind(command);
  if (kv::is_fence_command(command)) return !kv::is_fence_write(command);
  if (const std::optional<kv::PinCommand> pin = kv::decode_pin_command(command)) {
    return pin->action != kv::PinCommand::Action::kTrim;
  }
  if (!step) return etcd::is_vital(command);
  return step != kv::Step::Kind::kBegin && step != kv::Step::Kind::kLock &&
         step != kv::Step::Kind::kDecide && step != kv::Step::Kind::kReject;
}

/// A group does not depend on its learners. An operator drains a node whose disk is failing, so
/// that it no longer slows the others down. It still votes, so an empty id takes its place.
/// Otherwise one slow node of three would count as a majority during every rolling restart.
std::vector<NodeId> pacing_members(const registry::RegistryView& view, GroupId group) {
  std::vector<NodeId> nodes;
  const registry::GroupRecord* const record = view.group(group);
  if (record == nullptr) return nodes;
  for (const registry::MemberRecord& member : record->members) {
    if (!member.voter || member.leaving) continue;
    const NodeId node = member.replica.node();
    nodes.push_back(cluster::is_drained(view, node) ? NodeId() : node);
  }
  return nodes;
}

uint64_t history_limit(const KvNodeOptions& options) {
  return limit_of("history bytes per range", options.history_bytes_max, 2 * limits::kKiB);
}

}  // namespace

KvNode::KvNode(env::Environment& env, NodeListener& listener, KvNodeOptions options)
    : env_(env),
      options_(std::move(options)),
      comparer_(comparer_options()),
      watch_feed_(options_.watch_history),
      ranges_(env),
      stores_(etcd::Stores::create(env, options_.stores)),
      node_(env, listener) {
  context_.started = env.clock().now();
}

KvNode::~KvNode() { destroy_host(); }

Status KvNode::start(NodeOptions options, std::unique_ptr<kv::KvEngine> engine,
                     uint64_t restored_at_s) {
  engine_ = std::move(engine);
  connect_engine(options);
  options.describe = [this, describe = std::move(options.describe)](nodes::SelfReport& report) {
    if (describe) describe(report);
    const auto now_ms = static_cast<uint64_t>(node_.cluster_clock().wall_ns() / env::kMillisecond);
    const uint64_t age_s = transactions_.stats(kv::WallTime(now_ms)).oldest_lock_ms / 1'000;
    if (age_s >= nodes::SelfReport::kOldLockSeconds) report.old_lock_s = age_s;
    report.set_aside_copies = node_.controller().set_aside().count();
    report.initial_group = usage_probe_.usage();
    report.history = pin_keeper_.report();
    request_space_.describe(report);
    report.cuts.full_ranges = pin_keeper_.full_ranges();
    watch_feed_.keep_dropped_keys(std::ranges::any_of(*node_.controller().view()->feeds(),
                                                      &registry::FeedRecord::is_compact));
    if (!serves_keys_) return;
    for (const auto& router : routers_) router->report_stalls(report.cuts);
  };
  options.cluster.history_bytes_max = history_limit(options_);
  options.serve_keys = std::bind_front(&KvNode::serve_keys, this);
  options.serve_pace = [this](NodeId from, std::string_view notice) -> Result<CallPayload> {
    if (!serves_keys_) return Status(StatusCode::kUnavailable, "it is still starting");
    return pace_exchange_->serve(from, notice);
  };
  options.replica_events = {std::bind_front(&etcd::Stores::on_leadership, stores_.get()),
                            std::bind_front(&etcd::Stores::on_applied, stores_.get()),
                            std::bind_front(&upkeep::PinKeeper::on_progress, &pin_keeper_),
                            [this](GroupId group) {
                              watch_feed_.on_weak(group);
                              stores_->on_weak(group);
                              if (!serves_keys_) return;
                              context_.lock_queues[node_.host().worker_of(group)]->on_weak(group);
                            }};
  MR_RETURN_IF_ERROR(connect_epochs(options, restored_at_s));
  const uint64_t buffer_bytes = options.host.buffer_bytes;
  const int64_t election_ns = options.host.election_ns;
  const int64_t request_timeout_ns = options.host.request_timeout_ns;
  context_.stored_cluster = node_.facts().cluster;  // The controller owns the facts afterwards.
  MR_RETURN_IF_ERROR(node_.start(std::move(options)));
  start_upkeep();
  start_services(buffer_bytes);
  start_expiry();
  stores_->start({options_.id, &node_.host(), admission_.get(),
                  [this] { return node_.controller().view(); }, election_ns, request_timeout_ns,
                  [this]() -> std::optional<std::string> {
                    if (awaits_epoch_) return "the node has started from a copy, and is not ready";
                    return services_[0]->version_wait();
                  },
                  [this] { return node_.cluster_clock().wall_ns(); }});
  epochs_.start([this] {
    set_closed(awaits_epoch_, false);
    is_open_ = true;
    if (options_.on_open) options_.on_open();
  });
  return Status::ok();
}

// -- Epochs.

Status KvNode::connect_epochs(NodeOptions& options, uint64_t restored_at_s) {
  const Result<bool> is_closed = epochs_.open(options, restored_at_s);
  if (!is_closed) return is_closed.status();
  set_closed(awaits_epoch_, *is_closed);
  options.describe_epoch = std::bind_front(&EpochKeeper::describe, &epochs_);
  options.cluster.before_ready = std::bind_front(&EpochKeeper::on_replicas_exist, &epochs_);
  auto& on_applied = options.replica_events.on_applied;
  on_applied = [this, then = std::move(on_applied)](GroupId group) {
    if (group == registry::kRegistryGroup) epochs_.on_registry_changed();
    then(group);
  };
  return Status::ok();
}

void KvNode::set_closed(std::atomic<bool>& cause, bool is_closed) {
  const MutexLock lock(closing_mutex_);
  cause = is_closed;
  context_.expects_restore = awaits_backup_ || awaits_epoch_;
}

// -- The engine.

void KvNode::connect_engine(NodeOptions& options) {
  host::HostOptions& host = options.host;
  host.engine = [this](GroupId) -> StateMachineEngine& { return *engine_; };
  host.engines = {engine_.get()};
  host.increases_state_size = [](GroupId, std::string_view command) { return kv::grows(command); };
  host.is_vital = &is_vital_command;
  context_.holds = std::make_shared<service::WriteHolds>(env_.clock());
  context_.reservation_gate = std::make_shared<service::ReservationGate>(context_, *context_.holds);
  host.write_gate = &pin_keeper_.write_gate(context_.reservation_gate.get());
  host.may_linger = [this](GroupId group, std::string_view command) {
    const std::optional<kv::Step::Kind> step = kv::step_kind(command);
    return (step == kv::Step::Kind::kFinish || step == kv::Step::Kind::kForget) && serves_keys_ &&
           !context_.lock_queues[context_.host->worker_of(group)]->is_contended(group);
  };
  host.is_awaited = [this](GroupId group, StateMachine&) {
    return watch_feed_.is_watched(group) || stores_->service_of(group) != nullptr;
  };
  // The survivor may have missed a restore, which has raised the group's revisions by the clock.
  host.takeover_index_min = [this](StateMachine& state) {
    const kv::RangeDescriptor range = kv::reader_of(state)->descriptor();
    if (range.kind == kv::RangeDescriptor::Kind::kStore) return LogIndex();
    const auto now_ms = static_cast<uint64_t>(env_.clock().wall_ns() / env::kMillisecond);
    uint64_t revision = kv::revision_by_clock(now_ms).value;
    // The new epoch raises the group to the clock. If it found the group there already, it would
    // put it a step ahead, and so above the floor of the next start from the same copy.
    if (epochs_.expects_epoch()) revision -= std::min(revision, 2 * kv::kCopyStep);
    return LogIndex(revision - std::min(revision, range.base));
  };
  host.reclaim_space = std::bind_front(&kv::KvEngine::reclaim, engine_.get());
  host.on_propose = [this](GroupId group, std::string_view payload) {
    ranges_.meter().see_command(group, payload);
    first_write_.see_command(group, payload);
  };
  options.cluster.flush_engine = std::bind_front(&KvNode::flush_in_background, this);
  engine_->allow_formats_of(node_.facts().cluster_version);
  options.cluster.on_version_saved =
      std::bind_front(&kv::KvEngine::allow_formats_of, engine_.get());
  auto& describe = options.cluster.placement.describe;
  describe = [this, of_program = std::move(describe)](cluster::NodeLoad& load) {
    load.store_bytes = engine_->stats().disk_bytes;
    load.stopping = context_.draining;
    if (of_program) of_program(load);
  };
}

void KvNode::flush_in_background(Task done) {
  node_.host().pool().post(env::BlockingPool::Lane::kBulk,
                           [this, done = std::move(done)]() mutable {
                             // After a failure the next commit reports it.
                             if (engine_->stats().memtable_bytes >= kFlushBytesMin) {
                               (void)engine_->flush();
                             }
                             done();
                           });
}

// -- Upkeep.

upkeep::StateComparerOptions KvNode::comparer_options() {
  upkeep::StateComparerOptions options;
  options.node = options_.id;
  options.interval_ns = options_.compare_interval_ns;
  options.on_difference = [this](const std::string& text) {
    env_.event_log().error("replicas differ", {{"where", text}});
  };
  options.registry = [this] { return node_.controller().view(); };
  return options;
}

void KvNode::start_upkeep() {
  host::NodeHost& host = node_.host();
  if (options_.balance_interval_ns > 0) {
    // A voter that is leaving hands the leadership back, and its removal then starts again.
    const auto may_lead = [this](GroupId id, NodeId node) {
      const auto view = node_.controller().view();
      const registry::GroupRecord* const group = view->group(id);
      const registry::MemberRecord* const member = group ? group->member_on(node) : nullptr;
      return member != nullptr && member->voter && !member->is_suspect &&
             cluster::may_lead(*view, node) && !node_.reports().has_low_disk(node);
    };
    balancer_ = std::make_unique<upkeep::LeaderBalancer>(host, env_.clock(),
                                                         options_.balance_interval_ns, may_lead);
  }
  upkeep::RangeSizerOptions sizer = options_.sizer;
  sizer.node = options_.id;
  sizer.history_bytes_max = history_limit(options_);
  sizer.kept_history = std::bind_front(&upkeep::PinKeeper::kept_history, &pin_keeper_);
  ranges_.start(std::move(sizer), host, node_.controller());
  pin_keeper_.start(
      {options_.id, history_limit(options_), [this] { return node_.controller().view(); },
       &node_.reports(), &node_.cluster_clock(), &env_.event_log()},
      host);
  request_sweeper_ = std::make_unique<upkeep::RequestSweeper>(
      host, node_.cluster_clock(), [this] { return node_.controller().view()->cluster_version(); },
      std::bind_front(&KvNode::measure_request_space, this));
  comparer_.start(host, env_.clock());
  usage_probe_.start(host, env_.clock(), watch_feed_);
  first_write_.start();
}

bool KvNode::measure_request_space() {
  request_space_.update(options_.id, engine_->idempotency_memory(),
                        node_.host().disk().budget(host::DiskUse::kRequests),
                        *node_.controller().view(), node_.reports());
  return request_space_.is_any_node_short();
}

void KvNode::start_expiry() {
  sweeper_ = std::make_unique<upkeep::ExpirySweeper>(
      options_.id, node_.host(), *engine_, node_.cluster_clock(),
      [this](GroupId range, SharedBytes command, Task done) {
        services_[0]->write_in_turn(admission_->background(), range, std::move(command),
                                    [done = std::move(done)](const auto&) mutable { done(); });
      },
      [this](GroupId range, uint64_t fence) {
        service::meet_fence(context_, node_.host().executor(0), range, fence, [](const auto&) {});
      });
}

void KvNode::stop_upkeep() {
  sweeper_.reset();
  request_sweeper_.reset();
  balancer_.reset();
  ranges_.stop();
  pin_keeper_.stop();
  comparer_.stop();
  usage_probe_.stop();
  first_write_.stop();
  epochs_.stop();
}

// -- Services.

void KvNode::start_services(uint64_t buffer_bytes) {
  host::NodeHost& host = node_.host();
  std::vector<env::Executor*> workers;
  workers.reserve(host.workers());
  for (uint32_t i = 0; i < host.workers(); ++i) workers.push_back(&host.executor(i));
  admission_ = std::make_unique<admission::Controller>(
      host.pool(), env_.clock(), workers, host::worker_share(buffer_bytes, host.workers()),
      [this](GroupId group) { return pacing_members(*node_.controller().view(), group); });
  admission_->read_pool().set_threads_max(options_.read_threads_max);
  start_pacing();
  context_.node = options_.id;
  context_.host = &host;
  context_.controller = &node_.controller();
  context_.clock = &node_.cluster_clock();
  context_.reports = &node_.reports();
  context_.admission = admission_.get();
  context_.watch_feed = &watch_feed_;
  const ProcessFacts& process = options_.process;
  context_.events = process.events != nullptr ? process.events : &no_events_;
  context_.program_version = process.version;
  context_.leaders = process.leaders;
  context_.render_metrics = process.render_metrics;
  context_.registry_silence_ns = [this] { return node_.gossip().registry_silence_ns(); };
  context_.collect_reports = std::bind_front(&Node::collect_reports, &node_);
  context_.security_problems = process.security_problems;
  context_.expect_backup_ns = process.expect_backup_ns;
  context_.replica_trust = [this](GroupId group) {
    return service::trust_in(node_.controller(), group, options_.id);
  };
  context_.on_range_read = std::bind_front(&upkeep::RangeMeter::count_read, &ranges_.meter());
  context_.on_range_transaction =
      std::bind_front(&upkeep::RangeMeter::see_transaction, &ranges_.meter());
  context_.is_range_full = std::bind_front(&upkeep::RangeMeter::is_full, &ranges_.meter());
  context_.has_request_space = [this](GroupId group) {
    return !request_space_.is_any_node_short() ||
           !request_space_.has_short_member(*node_.controller().view(), group);
  };
  context_.describe_store = [this](service::GroupInfo& group) {
    const std::optional<etcd::StoreUsage> usage = stores_->usage(group.id);
    if (!usage) return;
    group.store_revision = static_cast<uint64_t>(usage->revision);
    group.store_bytes = usage->bytes;
    group.store_calls = usage->calls;
    group.store_refusals = std::reduce(usage->refusals.begin(), usage->refusals.end());
  };
  context_.snapshot_bytes = std::bind_front(&upkeep::PinKeeper::snapshot_bytes, &pin_keeper_);
  const auto budgets = make_worker_budgets(host.workers(), options_.held_bytes_per_worker_max,
                                           options_.held_bytes_max);
  request_budgets_ = {budgets.begin(), budgets.end()};
  const auto locks =
      std::make_shared<const service::LockBudget>(transactions_.tables(), options_.lock_bytes_max);
  for (uint32_t i = 0; i < host.workers(); ++i) {
    context_.lock_queues.push_back(std::make_shared<service::LockQueue>(
        host.executor(i), env_.clock(), locks,
        [&host, &windows = admission_->windows_of(host.executor(i)), i](
            const admission::Account& account, GroupId range, SharedBytes command,
            service::LockQueue::Written done) {
          service::write_admitted(host, windows, host.executor(i), account, range,
                                  std::move(command), std::move(done));
        },
        [this, &host, i](NodeId coordinator, env::MonotonicTime since) {
          return coordinator != options_.id &&
                 (host.is_silent(i, coordinator) || transactions_.has_failed(coordinator, since));
        },
        context_.reservation_gate->reservations(),
        [&host](GroupId range) {
          const std::optional<host::ReplicaGlance> replica = host.glance(range);
          return replica && replica->leader && !replica->leads;
        },
        std::bind_front(&host::NodeHost::resume_writes, &host)));
    services_.push_back(std::make_unique<service::NodeService>(context_, host.executor(i)));
    peers_.push_back(std::make_unique<keyspace::HostPeers>(host, node_.controller(), i));
    keyspace::RouterOptions router = options_.router;
    router.random = env_.random_u64();
    router.transactions = &transactions_;
    router.tenants = admission_->tenants();
    router.scheduler = &admission_->scheduler(i);
    router.windows = &admission_->windows_of(host.executor(i));
    router.parent = &admission_->parent();
    routers_.push_back(std::make_unique<keyspace::Router>(
        *services_[i], *peers_[i], host.executor(i), node_.cluster_clock(), budgets[i], router));
  }
  serves_keys_ = true;
  host.executor(0).post([this] { routers_[0]->start_sweeper(); });
}

void KvNode::start_pacing() {
  using admission::PaceExchange;
  host::NodeHost& host = node_.host();
  PaceExchange::Hooks hooks;
  hooks.measure = [this, &host]() -> std::optional<PaceExchange::Limit> {
    const std::optional<uint64_t> limit = engine_->measure_write_limit(env_.clock().now().ns);
    // A stalled node has handed its leaderships over, and its groups continue without it.
    if (!limit || host.disk_stalled_ns() || host.engine_stalled_ns()) return std::nullopt;
    // If pacing has not kept the engine from its limit, the cause is elsewhere. For example, the
    // node catches up after a restart. Bulk loads then wait for it, but applications do not.
    return PaceExchange::Limit{*limit, /*spares_small_writes=*/!engine_->keeps_up()};
  };
  hooks.peers = [this] {
    std::vector<NodeId> peers;
    const auto view = node_.controller().view();
    for (const registry::NodeRecord& node : view->nodes()) {
      if (node.id != options_.id) peers.push_back(node.id);
    }
    return peers;
  };
  hooks.ask = [&host](NodeId node, SharedBytes notice, Callback<void(Result<CallPayload>)> done) {
    host.ask(node, wire::RequestKind::kAdmin, std::move(notice), kPaceNoticeTimeoutNs,
             host.executor(0), std::move(done));
  };
  pace_exchange_ = std::make_unique<PaceExchange>(options_.id, admission_->pacer(),
                                                  host.executor(0), env_.clock(), std::move(hooks));
  host.executor(0).post([this] { pace_exchange_->start(); });
}

void KvNode::serve_keys(NodeId from, const CallPayload& request, host::PeerPatience patience,
                        Callback<void(Result<CallPayload>)> done) {
  if (!serves_keys_) return done(Status(StatusCode::kUnavailable, "it is still starting"));
  for (const auto& router : routers_) {
    if (!router->executor().in_executor()) continue;
    return router->serve(from, request, std::move(done), patience);
  }
  MR_UNREACHABLE("requests of other nodes arrive on workers");
}

KvNodeStats KvNode::stats() const {
  KvNodeStats stats;
  stats.engine = engine_->stats();
  stats.cold_reads = admission_->read_pool().count();
  stats.tenants = admission_->tenants()->stats();
  stats.write_limit = pace_exchange_->limit();
  stats.slow_nodes = admission_->pacer().slow_nodes();
  stats.lock_bytes = transactions_.tables().memory_bytes();
  stats.watch_history_bytes = watch_feed_.history_bytes();
  stats.led_ranges = ranges_.metrics();
  stats.transactions = transactions_.stats(
      kv::WallTime(static_cast<uint64_t>(context_.clock->wall_ns() / env::kMillisecond)));
  stats.pins = pin_keeper_.metrics();
  for (const auto& router : routers_) {
    stats.cuts += router->cuts();
    stats.failed_cuts += router->failed_cuts();
  }
  stats.states_equal = comparer_.equal();
  stats.states_different = comparer_.different();
  stats.groups_differing = node_.controller().view()->differing_count();
  return stats;
}

WorkMemory KvNode::work_memory() {
  WorkMemory memory;
  for (const auto& budget : request_budgets_) memory.request_bytes += budget->used();
  for (const auto& router : routers_) memory.peer_response_bytes += router->peer_response_bytes();
  memory.waiting_write_bytes = admission_->waiting_write_bytes();
  memory.background_bytes = admission_->background().tenant().usage().memory_bytes;
  memory.write_bytes = node_.host().write_bytes_waiting();
  memory.send_queue_bytes = node_.host().transport().stats().queued_bytes;
  memory.lock_bytes = transactions_.tables().memory_bytes();
  memory.slow_reads = admission_->read_pool().running();
  return memory;
}

// -- The end.

void KvNode::drain() {
  context_.draining = true;
  node_.drain();
}

void KvNode::begin_drain() {
  context_.draining = true;
  node_.begin_drain([] {});
}

void KvNode::stop() {
  if (admission_) admission_->read_pool().stop();
  stores_->stop();
  stop_upkeep();
  for (size_t i = 0; i < routers_.size(); ++i) {
    routers_[i]->executor().run_and_wait([this, i] {
      if (i == 0) pace_exchange_->stop();
      routers_[i]->stop();
      context_.lock_queues[i]->stop();
      admission_->windows_of(routers_[i]->executor()).stop();
    });
  }
  node_.stop();
}

void KvNode::close() {
  stop();
  destroy_host();
  if (engine_) (void)engine_->flush();  // Only makes the next start shorter.
  engine_.reset();
}

void KvNode::destroy_host() {
  stores_->stop();
  stop_upkeep();
  // Its rounds use the host and the controller, which must not be destroyed during one.
  if (pace_exchange_) {
    routers_[0]->executor().run_and_wait([this] { pace_exchange_->stop(); });
  }
  // Watches have timers on the executors of the host, which may or may not have ended by now.
  for (const auto& router : routers_) {
    router->executor().run_and_wait([&router] { router->watches().stop(); });
    router->watches().stop();
  }
  // The host first: the tasks that its executors still hold refer to the services.
  node_.abandon();
  routers_.clear();
  peers_.clear();
  services_.clear();
  pace_exchange_.reset();
  // Waiting reads hold readers, which must not outlive the engine.
  admission_.reset();
  context_.lock_queues.clear();
}

}  // namespace multiraft::node
