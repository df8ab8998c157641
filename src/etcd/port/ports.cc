#include "etcd/port/ports.h"

#include <google/protobuf/stubs/logging.h>

#include <future>
#include <map>
#include <utility>

#include "base/mutex.h"
#include "etcd/port/shared_port_state.h"
#include "etcd/port/store_port.h"

namespace multiraft::etcd {
namespace {

constexpr int64_t kRefusalReportedNs = 60 * env::kSecond;

/// The ports of one worker's groups. Used on its thread.
class WorkerPorts {
 public:
  WorkerPorts(SharedPortState& shared_state, env::Executor& executor)
      : shared_state_(shared_state), executor_(executor) {}

  void set_stores(const std::map<GroupId, PortSettings>& stores) {
    if (is_stopped_) return;
    // A port may have gone from one store to another, so all are closed first. A new authority
    // also closes the connections, which the former one has admitted.
    std::erase_if(ports_, [&stores](const auto& open) {
      const auto found = stores.find(open.first);
      return found == stores.end() || found->second.port != open.second->settings().port ||
             found->second.client_ca != open.second->settings().client_ca;
    });
    for (const auto& [group, settings] : stores) {
      std::unique_ptr<StorePort>& port = ports_[group];
      if (port) {
        port->set_rate(settings.requests_per_s);
      } else {
        const auto service = services_.find(group);
        port = std::make_unique<StorePort>(shared_state_, executor_, settings,
                                           service == services_.end() ? nullptr : service->second);
      }
    }
  }

  void set_service(GroupId group, grpc::Service* service) {
    services_.erase(group);
    if (service != nullptr) services_.emplace(group, service);
    if (const auto port = ports_.find(group); port != ports_.end()) {
      port->second->set_service(service);
    }
  }

  void drain(const std::shared_ptr<void>& token) {
    is_stopped_ = true;
    for (const auto& [group, port] : ports_) port->drain(token);
  }

  void stop() {
    is_stopped_ = true;
    std::exchange(ports_, {}).clear();
  }

 private:
  SharedPortState& shared_state_;
  env::Executor& executor_;
  std::map<GroupId, grpc::Service*> services_;
  std::map<GroupId, std::unique_ptr<StorePort>> ports_;
  bool is_stopped_ = false;
};

class NodePorts final : public Ports {
 public:
  NodePorts(env::Environment& env, PortOptions options) : shared_state_(env, std::move(options)) {
    if (shared_state_.mode != security::Mode::kOff) {
      shared_state_.gate = shared_state_.options.security->start_tenant_gate("etcd");
    }
  }
  ~NodePorts() override { NodePorts::stop(); }

  void set_stores(std::vector<PortSettings> stores) override {
    // Held while posting, so that the workers get the changes in their order.
    MutexLock lock(mutex_);
    if (is_stopping_ || stores == stores_) return;
    stores_ = std::move(stores);
    std::map<env::Executor*, std::map<GroupId, PortSettings>> of_worker;
    for (const PortSettings& store : stores_) {
      env::Executor& executor = shared_state_.options.executor_of(store.group);
      ports_of(executor);
      of_worker[&executor].emplace(store.group, store);
    }
    for (const auto& [executor, worker] : workers_) {
      executor->post(
          [ports = worker.get(), own = std::move(of_worker[executor])] { ports->set_stores(own); });
    }
  }

  void set_service(GroupId group, grpc::Service* service) override {
    WorkerPorts* ports = nullptr;
    {
      MutexLock lock(mutex_);
      if (is_stopped_) return;
      // Also while stopping: this worker's connections may still use the former service.
      ports = &ports_of(shared_state_.options.executor_of(group));
    }
    ports->set_service(group, service);
  }

  void drain() override {
    // The future becomes ready when the last port drops the promise.
    auto token = std::make_shared<std::promise<void>>();
    const std::future<void> drained = token->get_future();
    std::vector<std::pair<env::Executor*, WorkerPorts*>> workers;
    {
      MutexLock lock(mutex_);
      if (is_stopping_) return;
      for (const auto& [executor, worker] : workers_) workers.emplace_back(executor, worker.get());
    }
    for (const auto& worker : workers) {
      worker.first->run_and_wait([&token, ports = worker.second] { ports->drain(token); });
    }
    token.reset();
    drained.wait();
  }

  void stop() override {
    std::vector<std::pair<env::Executor*, WorkerPorts*>> workers;
    {
      MutexLock lock(mutex_);
      if (std::exchange(is_stopping_, true)) return;
      for (const auto& [executor, worker] : workers_) workers.emplace_back(executor, worker.get());
    }
    for (const auto& worker : workers) {
      worker.first->run_and_wait([ports = worker.second] { ports->stop(); });
    }
    shared_state_.gate.reset();
    shared_state_.json_thread->stop();
    MutexLock lock(mutex_);
    is_stopped_ = true;
  }

  std::vector<std::string> problems() const override {
    std::vector<std::string> problems;
    MutexLock lock(shared_state_.mutex);
    problems.reserve(shared_state_.problems.size());
    for (const auto& [group, problem] : shared_state_.problems) problems.push_back(problem);
    return problems;
  }

  std::vector<GroupId> refusing() const override {
    const env::MonotonicTime now = shared_state_.env.clock().now();
    std::vector<GroupId> groups;
    MutexLock lock(shared_state_.mutex);
    for (const auto& [group, at] : shared_state_.refused_at) {
      if (now - at < kRefusalReportedNs) groups.push_back(group);
    }
    return groups;
  }

  uint64_t insecure_calls() const override { return shared_state_.insecure_calls; }
  uint64_t memory_bytes() const override { return shared_state_.memory->used(); }

  std::string metrics() const override {
    std::string text;
    const auto add = [&text](const std::string& name, const char* help, uint64_t value) {
      const std::string full = "multiraft_etcd_" + name;
      text += "# HELP " + full + " " + help + "\n# TYPE " + full +
              (name.ends_with("_total") ? " counter\n" : " gauge\n") + full + " " +
              std::to_string(value) + "\n";
    };
    add("connections", "Connections on the ports of stores", shared_state_.connections);
    add("relayed_connections", "Connections on the ports of stores that are relayed to a member",
        shared_state_.relayed_connections);
    add("connections_refused_total",
        "Connections that were closed because of a limit, or with no member to relay them to",
        shared_state_.refused_connections);
    add("calls_rate_limited_total", "Calls that were refused because of requests_per_s",
        shared_state_.limited_calls);
    add("port_memory_bytes", "Memory that is counted for connections, calls and their messages",
        shared_state_.memory->used());
    add("port_memory_limit_bytes", "The limit for that memory; one store gets at most half",
        shared_state_.memory->total());
    return text;
  }

 private:
  WorkerPorts& ports_of(env::Executor& executor) MR_REQUIRES(mutex_) {
    std::unique_ptr<WorkerPorts>& ports = workers_[&executor];
    if (!ports) ports = std::make_unique<WorkerPorts>(shared_state_, executor);
    return *ports;
  }

  SharedPortState shared_state_;
  Mutex mutex_;
  std::vector<PortSettings> stores_ MR_GUARDED_BY(mutex_);
  std::map<env::Executor*, std::unique_ptr<WorkerPorts>> workers_ MR_GUARDED_BY(mutex_);
  bool is_stopping_ MR_GUARDED_BY(mutex_) = false;
  bool is_stopped_ MR_GUARDED_BY(mutex_) = false;
};

}  // namespace

std::unique_ptr<Ports> Ports::create(env::Environment& env, PortOptions options) {
  // Otherwise any client could fill standard error, by strings that are not UTF-8.
  google::protobuf::SetLogHandler(nullptr);
  return std::make_unique<NodePorts>(env, std::move(options));
}

}  // namespace multiraft::etcd
