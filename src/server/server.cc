#include "server/server.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "env/posix/process.h"
#include "host/node_host.h"
#include "kv/kv_engine.h"
#include "legacy/migration.h"
#include "node/kv_node.h"
#include "node/secure_node.h"
#include "rest/rest_server.h"
#include "server/address_wait.h"
#include "server/cpu_meter.h"
#include "server/descriptor_plan.h"
#include "server/disk_budget.h"
#include "server/logging.h"
#include "server/memory_meter.h"
#include "server/memory_plan.h"
#include "server/metric_families.h"
#include "server/metrics.h"
#include "server/node_options.h"
#include "server/node_reporter.h"
#include "server/process_watch.h"
#include "server/restore_job.h"
#include "server/restore_progress.h"
#include "server/restored_copy.h"
#include "server/security_plan.h"
#include "server/store_ports.h"
#include "state_dir/init_marker.h"
#include "state_dir/repair.h"

namespace multiraft::server {
namespace {

CpuSample sample_cpu(const env::Clock& clock) {
  const env::ProcessUsage usage = env::process_usage();
  return {clock.now(), usage.cpu_user_ns + usage.cpu_system_ns, env::processor_count()};
}

class ServerImpl final : public Server {
 public:
  ServerImpl(const ServerOptions& options, env::Environment& env, ShutdownRequest& shutdown_request,
             std::function<bool(int64_t)> pause)
      : options_(options),
        env_(env),
        shutdown_request_(shutdown_request),
        pause_(std::move(pause)),
        reporter_(env.clock(), shutdown_request),
        kv_node_(*raft_env_, reporter_, kv_node_options()) {}
  ~ServerImpl() override { stop(); }

  Status start();
  void reload() override { security_->reload(); }
  void stop() override;

 private:
  node::KvNodeOptions kv_node_options();
  bool is_secure() const { return security_->mode() != security::Mode::kOff; }
  Status open_state();
  /// At the first start, the state directory may not exist yet. 0 if its parent does not either.
  uint64_t disk_bytes() const {
    Result<env::SpaceInfo> space = env_.file_system().space(options_.state_dir);
    if (!space)
      space = env_.file_system().space(std::filesystem::path(options_.state_dir).parent_path());
    return space ? space->total_bytes : 0;
  }
  uint32_t worker_count() const;
  DescriptorPlan descriptors(uint32_t workers) const {
    return plan_for_descriptors(
        descriptors_max_, workers, options_.engine_files, !options_.etcd.empty(),
        options_.memory_bytes != 0 ? options_.memory_bytes : env::memory_bytes());
  }
  Status check_engine();
  Status wait_until_addresses_are_there();
  void open_store_ports();
  Status start_node();
  Status start_rest();
  Status prepare_restore();
  Status prepare_restored_copy();
  void end_restored_copy();
  void be_ready();
  std::string metrics(const host::HostStats& stats);
  void on_open();

  const ServerOptions options_;
  env::Environment& env_;
  ShutdownRequest& shutdown_request_;
  const std::function<bool(int64_t)> pause_;
  const uint64_t descriptors_max_ = env::raise_open_files_limit();
  const MemoryPlan memory_ = memory_plan(options_, disk_scale(disk_bytes()));
  DiskBudget disk_budget_ = disk_budget_for(UINT64_MAX, 1, memory_.memtable_bytes());
  const env::MonotonicTime started_ = env_.clock().now();
  const int64_t started_unix_ns_ = env_.clock().wall_ns();
  std::atomic<bool> caught_up_{false};  ///< With the registry, and with a backup to restore.
  const std::unique_ptr<security::NodeSecurity> security_ =
      security::NodeSecurity::create(env_, security_options(options_, descriptors_max_));
  const std::unique_ptr<env::Environment> raft_env_ = security_->environment(security::Port::kRaft);
  const std::unique_ptr<env::Environment> api_env_ = security_->environment(security::Port::kApi);
  NodeReporter reporter_;
  StorePorts store_ports_;
  node::KvNode kv_node_;
  node::Node& node_ = kv_node_.node();
  MemoryMeter memory_meter_{memory_, kv_node_, store_ports_};
  std::unique_ptr<kv::KvEngine> kv_;  ///< From open_state() until the node takes it.
  std::unique_ptr<ProcessWatch> watch_;
  std::unique_ptr<rest::RestServer> rest_;
  std::unique_ptr<RestoreJob> restore_;
  uint64_t restored_at_s_ = 0;  ///< Of the restore of a copy, unless its revisions are raised.
  size_t http_connections_max_ = 0;
  uint64_t disk_total_bytes_ = 0;
  bool stopped_ = false;
};

Status ServerImpl::start() {
  log_event(Severity::kInfo, "starting",
            {{"version", MULTIRAFT_VERSION},
             {"node", to_string(options_.id)},
             {"state_dir", options_.state_dir},
             {"raft", options_.raft.to_string()},
             {"api", options_.api.to_string()}});
  MR_RETURN_IF_ERROR(check_reach(options_, env_));
  MR_RETURN_IF_ERROR(security_->start());
  MR_RETURN_IF_ERROR(open_state());
  MR_RETURN_IF_ERROR(wait_until_addresses_are_there());
  if (!options_.etcd.empty()) open_store_ports();
  MR_RETURN_IF_ERROR(start_node());
  MR_RETURN_IF_ERROR(start_rest());
  memory_meter_.start(*rest_, is_secure());
  return Status::ok();
}

/// At least two threads, so that a long compaction does not delay flushes; and not all processors,
/// because they serve requests.
uint32_t engine_jobs_for(uint32_t processors) { return std::clamp(processors / 2 + 1, 2U, 8U); }

uint32_t ServerImpl::worker_count() const {
  if (options_.workers != 0) return options_.workers;
  const uint64_t disk_bytes = disk_total_bytes_ != 0 ? disk_total_bytes_ : UINT64_MAX;
  return std::min(
      {env::processor_count(), workers_max_for_disk(disk_bytes), memory_.workers_max()});
}

/// Each engine only finds what it has stored itself. After a change the state would be lost if the
/// log was compacted, and otherwise there would be two versions of it.
Status ServerImpl::check_engine() {
  const std::string path = options_.state_dir + "/engine";
  const std::string wanted = options_.memory_engine ? "memory" : "rocksdb";
  auto exists = env_.file_system().exists(path);
  if (!exists) return exists.status();
  if (!*exists) return env_.file_system().write_file_atomically(path, wanted + "\n");
  auto found = env_.file_system().read_file(path);
  if (!found) return found.status();
  const std::string made_with = found->substr(0, found->find('\n'));
  if (made_with == wanted) return Status::ok();
  return {StatusCode::kInvalidArgument,
          options_.state_dir + " was made with -engine=" + made_with + ", not with -engine=" +
              wanted + ". No data is lost: start the node with -engine=" + made_with};
}

Status ServerImpl::wait_until_addresses_are_there() {
  AddressWait wait;
  wait.pause = pause_;
  wait.on_waiting = [&wait](const Status& status) {
    log_event(Severity::kWarn, "waiting for an address",
              {{"reason", status.message()},
               {"at_most_s", std::to_string(wait.limit_ns / env::kSecond)}});
  };
  return wait_for_addresses(env_, {options_.raft, options_.api}, wait);
}

node::KvNodeOptions ServerImpl::kv_node_options() {
  node::KvNodeOptions options;
  options.id = options_.id;
  options.watch_history.bytes_per_node = memory_.bytes(Budget::kWatchHistory);
  options.sizer.limits = {options_.range_bytes_max, options_.split_ops_per_s};
  options.sizer.thread_busy_ns = env::thread_busy_ns;
  options.history_bytes_max =
      options_.history_bytes_max != 0 ? options_.history_bytes_max : UINT64_MAX;
  options.balance_interval_ns = options_.balance_leaders_s * env::kSecond;
  options.compare_interval_ns = options_.compare_interval_ns;
  options.held_bytes_max = memory_.bytes(Budget::kRequests);
  options.lock_bytes_max = memory_.bytes(Budget::kLocks);
  options.read_threads_max =
      options_.read_threads != 0 ? options_.read_threads : memory_.read_threads_max();
  options.held_bytes_per_worker_max = memory_.request_bytes_per_worker();
  options.stores.bytes_max = memory_.bytes(Budget::kStoreWatchers);
  options.stores.response_bytes_max = memory_.bytes(Budget::kStoreResponses);
  store_ports_.connect(options.stores);
  options.on_open = [this] { on_open(); };
  options.process.version = MULTIRAFT_VERSION;
  options.process.events = &event_history();
  options.process.leaders = [this] { return watch_->leaders(); };
  options.process.security_problems = [this] { return security_->problems(); };
  options.process.expect_backup_ns = options_.expect_backup_s * env::kSecond;
  options.process.render_metrics = [this](const host::HostStats& stats) { return metrics(stats); };
  return options;
}

Status ServerImpl::open_state() {
  MR_RETURN_IF_ERROR(legacy::migrate(
      env_, {options_.state_dir, options_.state_dir + "/kv", options_.id, options_.memory_engine}));
  if (Status status = check_initialized(options_, env_.file_system()); !status) {
    return Status(StatusCode::kConflict, status.message());
  }
  if (!options_.restore.empty()) {
    MR_RETURN_IF_ERROR(RestoreJob::check(env_, options_.state_dir, options_.restore,
                                         options_.restore_users, RestoreProgress(env_.clock())));
  }
  if (Status status = node_.open(options_.id, options_.state_dir, options_.join.empty()); !status) {
    return Status(StatusCode::kConflict, status.message());
  }
  MR_RETURN_IF_ERROR(
      state_dir::remove_used_init_marker(env_.file_system(), options_.state_dir, node_.facts()));
  MR_RETURN_IF_ERROR(prepare_restored_copy());
  if (options_.force_new_cluster) MR_RETURN_IF_ERROR(node_.separate());
  MR_RETURN_IF_ERROR(prepare_restore());
  if (node_.facts().phase == state_dir::NodePhase::kRemoved) {
    auto plan = state_dir::plan_repair(env_.file_system(), options_.state_dir);
    const bool cut_off = plan && plan->resumes;
    return Status(
        StatusCode::kConflict,
        options_.state_dir + ": node " + to_string(options_.id) +
            (cut_off ? " was stopped while it was giving up its replicas. Complete that with "
                       "multiraft-log repair -from_peers -yes -state_dir=" +
                           options_.state_dir
                     : " was removed from its cluster. Wipe the directory to join again, or read "
                       "its data by starting it with -force_new_cluster"));
  }
  if (auto space = env_.file_system().space(options_.state_dir)) {
    disk_total_bytes_ = space->total_bytes;
    disk_budget_ = disk_budget_for(space->total_bytes, worker_count(), memory_.memtable_bytes());
  }
  MR_RETURN_IF_ERROR(check_engine());
  const kv::KvListeners listeners = kv_node_.listeners();
  if (options_.memory_engine) {
    kv_ = kv::make_memory_engine(listeners);
    return Status::ok();
  }
  kv::RocksOptions rocks;
  rocks.directory = options_.state_dir + "/kv";
  rocks.listeners = listeners;
  rocks.block_cache_bytes = memory_.bytes(Budget::kBlockCache);
  rocks.idempotency_bytes = memory_.bytes(Budget::kIdempotencyTables);
  rocks.write_buffer_bytes = options_.engine_buffer_bytes != 0 ? options_.engine_buffer_bytes
                                                               : disk_budget_.write_buffer_bytes;
  rocks.write_buffers_max = kMemtablesMax;
  rocks.table_bytes_target =
      options_.engine_table_bytes != 0 ? options_.engine_table_bytes : disk_budget_.table_bytes;
  rocks.open_files_max = descriptors(worker_count()).engine_files_max;
  rocks.background_jobs_max = static_cast<int>(
      options_.engine_jobs != 0 ? options_.engine_jobs : engine_jobs_for(env::processor_count()));
  rocks.on_warning = [](std::string_view text) {
    log_event(Severity::kWarn, "rocksdb", {{"says", std::string(text)}});
  };
  auto engine = kv::make_rocksdb_engine(rocks);
  if (!engine) return engine.status();
  kv_ = std::move(*engine);
  return Status::ok();
}

Status ServerImpl::prepare_restore() {
  env::FileSystem& fs = env_.file_system();
  MR_RETURN_IF_ERROR(
      RestoreJob::begin(fs, options_.state_dir, options_.restore, node_.facts().boot_count == 1));
  auto directory = RestoreJob::pending(fs, options_.state_dir);
  if (!directory) return directory.status();
  if (directory->empty()) {
    if (!options_.restore.empty()) {
      log_event(Severity::kWarn, "-restore is ignored: this backup has been restored already",
                {{"directory", options_.restore}});
    }
    return Status::ok();
  }
  RestoreJob::Options job;
  job.state_dir = options_.state_dir;
  job.endpoint = options_.api;
  job.token = security_->admin_token();
  job.adds_users = options_.restore_users;
  job.on_progress = RestoreProgress(env_.clock());
  // The keys are closed from the start. Later the record in the registry keeps them closed.
  kv_node_.set_expects_restore(true);
  job.on_started = [this] { kv_node_.set_expects_restore(false); };
  job.on_warning = [](const std::string& text) {
    log_event(Severity::kWarn, "restore", {{"note", text}});
  };
  job.on_end = [this](const Status& status) {
    if (status) {
      kv_node_.set_expects_restore(false);
      env::notify_service_manager("STATUS=");
      return caught_up_.store(true);
    }
    log_event(Severity::kError, "backup not restored", {{"reason", status.message()}});
    shutdown_request_.request(status_of_fatal(status.code()));
  };
  log_event(Severity::kWarn, "restores a backup", {{"directory", *directory}});
  restore_ = std::make_unique<RestoreJob>(*api_env_, std::move(*directory), std::move(job));
  return Status::ok();
}

Status ServerImpl::prepare_restored_copy() {
  const auto now_s = static_cast<uint64_t>(env_.clock().wall_ns() / env::kSecond);
  const Result<uint64_t> unfinished =
      RestoredCopy::begin(env_.file_system(), options_.state_dir, options_.restored_at_s, now_s,
                          node_.facts().boot_count == 1);
  if (!unfinished) return unfinished.status();
  restored_at_s_ = *unfinished;
  if (restored_at_s_ == 0 && options_.restored_at_s != 0) {
    log_event(Severity::kWarn, "-restored_at is ignored: it has taken effect, or the node is new",
              {{"advice", "remove it; the next restore of a copy needs a new time"}});
  }
  return Status::ok();
}

void ServerImpl::end_restored_copy() {
  // If this fails, the next start finds in the node's epoch file that nothing is left to do.
  const Status saved = RestoredCopy::finish(env_.file_system(), options_.state_dir, restored_at_s_);
  if (!saved) {
    log_event(Severity::kWarn, "the end of the restore is not recorded",
              {{"reason", saved.message()}});
  }
}

void ServerImpl::open_store_ports() {
  etcd::PortOptions options;
  options.host = options_.etcd;
  options.host_names = host_names(options_);
  options.unknown_hosts = unknown_hosts(options_);
  options.reserved_ports = {options_.raft.port, options_.api.port};
  options.security = security_.get();
  options.descriptors_max = descriptors(worker_count()).etcd_descriptors_max;
  options.bytes_max = memory_.bytes(Budget::kStoreConnections);
  options.admission = [this]() -> admission::Controller& { return kv_node_.admission(); };
  store_ports_.open(env_, node_, options_.id, std::move(options));
}

Status ServerImpl::start_node() {
  node::NodeOptions options;
  options.id = options_.id;
  options.state_dir = options_.state_dir;
  options.cluster = controller_options(options_);
  options.cluster.placement.describe =
      [this, cpu = CpuMeter(sample_cpu(env_.clock()))](cluster::NodeLoad& load) mutable {
        load.cpu_percent = cpu.percent(sample_cpu(env_.clock()));
        load.labels = options_.labels;
        load.disk_total_bytes = disk_total_bytes_;
      };
  options.host = host_options(options_, disk_budget_);
  options.host.workers = worker_count();
  options.host.buffer_bytes = memory_.bytes(Budget::kWritesInProgress);
  options.host.log_cache_bytes = memory_.bytes(Budget::kLogCache);
  // A segment takes up to two descriptors, so the backlogs get a sixteenth of them.
  options.host.log_retention.segments = descriptors_max_ / 32 / worker_count();
  // This node opens as many connections to others.
  options.host.connections_max = descriptors(worker_count()).raft_connections_max / 2;
  options.gossip = gossip_options(options_, disk_total_bytes_, env_.clock());
  node::connect_security(*security_, options);
  options.describe = [this](nodes::SelfReport& report) {
    report.has_security_problems = !security_->problems().empty();
    report.full_stores = kv_node_.stores().full();
    report.port_problems = store_ports_.problems();
  };
  return kv_node_.start(std::move(options), std::move(kv_), restored_at_s_);
}

Status ServerImpl::start_rest() {
  watch_ = std::make_unique<ProcessWatch>(env_, node_.host(), caught_up_, [this] { be_ready(); });
  const DescriptorPlan plan = descriptors(node_.host().workers());
  http_connections_max_ = plan.http_connections_max;
  if (is_secure()) {
    http_connections_max_ = tls_connections_max(http_connections_max_, descriptors_max_,
                                                memory_.bytes(Budget::kTlsConnections));
  }
  std::vector<keyspace::Router*> routers;
  for (uint32_t i = 0; i < node_.host().workers(); ++i) routers.push_back(&kv_node_.router(i));
  rest::RestOptions options;
  options.listen = options_.api;
  options.redirect = options_.redirect;
  options.console = options_.console;
  options.version = MULTIRAFT_VERSION;
  options.limits.connections_max = http_connections_max_;
  options.host_names = host_names(options_);
  options.unknown_hosts = unknown_hosts(options_);
  options.limits.probe_connections_max = plan.http_probes_max;
  options.limits.backlog_bytes_per_worker_max =
      memory_.bytes(Budget::kWaitingResponses) / routers.size();
  options.requests_per_worker_max = std::min<uint64_t>(
      memory_.pending_requests_max() / routers.size(), limits::kPendingRequestsPerWorkerMax);
  options.forward_connections_max = plan.forward_connections_max;
  if (options_.lease_reads) options.reads = service::Consistency::kLease;
  if (is_secure()) options.security = security_.get();
  options.insecure_store_calls = [this] { return store_ports_.insecure_calls(); };
  auto rest = rest::RestServer::start(options, *api_env_, std::move(routers));
  if (!rest) return rest.status();
  rest_ = std::move(*rest);
  return Status::ok();
}

std::string ServerImpl::metrics(const host::HostStats& stats) {
  const MetricsInput input{.node = options_.id,
                           .uptime_ns = env_.clock().now() - started_,
                           .started_unix_ns = started_unix_ns_,
                           .http_connections_max = http_connections_max_};
  Families limits;
  limits.gauge("multiraft_history_range_limit_bytes",
               "Saved rows that one range may hold, from -history_max_mb; 0 if there is no limit",
               options_.history_bytes_max);
  return render_metrics(kv_node_, stats, input) + limits.text() + memory_meter_.metrics(stats) +
         security_->metrics() + store_ports_.metrics();
}

void ServerImpl::on_open() {
  if (restored_at_s_ != 0) {
    node_.host().pool().post(env::BlockingPool::Lane::kBulk, [this] { end_restored_copy(); });
  }
  // Stay unready until the restore ends, or clients would read partial data.
  restore_ ? restore_->start() : caught_up_.store(true);
}

void ServerImpl::be_ready() {
  kv_node_.set_ready();
  const int64_t took_ms = (env_.clock().now() - started_) / env::kMillisecond;
  log_event(Severity::kInfo, "ready",
            {{"node", to_string(options_.id)}, {"after_ms", std::to_string(took_ms)}});
  env::notify_service_manager("READY=1");
}

void ServerImpl::stop() {
  if (stopped_) return;
  stopped_ = true;
  // The calls of stores finish first, because a draining node refuses the writes that they queue.
  store_ports_.drain();
  // Then transfer leaderships, so that clients find new leaders while this node still answers.
  kv_node_.drain();
  store_ports_.stop();
  if (rest_) {
    rest_->begin_drain();
    rest_->stop();
  }
  restore_.reset();
  if (watch_) watch_->stop();
  kv_node_.stop();
  rest_.reset();
  watch_.reset();
  kv_node_.close();
}

}  // namespace

void ShutdownRequest::request_number(int status) {
  int none = kNone;
  if (status_.compare_exchange_strong(none, status)) wake_();
}

Status give_up_replicas(const ServerOptions& options, env::Environment& env) {
  auto plan = state_dir::plan_repair(env.file_system(), options.state_dir);
  if (!plan) return plan.status();
  MR_RETURN_IF_ERROR(state_dir::apply_repair(env, *plan));
  log_event(Severity::kWarn, "replicas given up",
            {{"put_aside_in", plan->aside}, {"next", "joins as new replicas"}});
  return Status::ok();
}

Result<std::unique_ptr<Server>> Server::start(const ServerOptions& options, env::Environment& env,
                                              ShutdownRequest& shutdown_request,
                                              std::function<bool(int64_t ns)> pause) {
  auto server = std::make_unique<ServerImpl>(options, env, shutdown_request, std::move(pause));
  MR_RETURN_IF_ERROR(server->start());
  return std::unique_ptr<Server>(std::move(server));
}

}  // namespace multiraft::server
