#include "etcd/port/ports.h"

#include <google/protobuf/stubs/logging.h>

#include <map>
#include <utility>

#include "base/mutex.h"
#include "etcd/port/port_commons.h"
#include "etcd/port/store_port.h"

namespace multiraft::etcd {
namespace {

/// The ports of one worker's groups. Used on its thread.
class WorkerPorts {
 public:
  WorkerPorts(PortCommons& commons, env::Executor& executor)
      : commons_(commons), executor_(executor) {}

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
        port = std::make_unique<StorePort>(commons_, executor_, settings,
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

  void stop() {
    is_stopped_ = true;
    std::exchange(ports_, {}).clear();
  }

 private:
  PortCommons& commons_;
  env::Executor& executor_;
  std::map<GroupId, grpc::Service*> services_;
  std::map<GroupId, std::unique_ptr<StorePort>> ports_;
  bool is_stopped_ = false;
};

class NodePorts final : public Ports {
 public:
  NodePorts(env::Environment& env, PortOptions options) : commons_(env, std::move(options)) {
    if (commons_.mode != security::Mode::kOff) {
      commons_.gate = commons_.options.security->start_tenant_gate("etcd");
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
      env::Executor& executor = commons_.options.executor_of(store.group);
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
      ports = &ports_of(commons_.options.executor_of(group));
    }
    ports->set_service(group, service);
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
    commons_.gate.reset();
    commons_.json_thread->stop();
    MutexLock lock(mutex_);
    is_stopped_ = true;
  }

  std::vector<std::string> problems() const override {
    std::vector<std::string> problems;
    MutexLock lock(commons_.mutex);
    problems.reserve(commons_.problems.size());
    for (const auto& [group, problem] : commons_.problems) problems.push_back(problem);
    return problems;
  }

  std::string metrics() const override {
    std::string text;
    const auto add = [&text](const std::string& name, const char* help, uint64_t value) {
      const std::string full = "multiraft_etcd_" + name;
      text += "# HELP " + full + " " + help + "\n# TYPE " + full +
              (name.ends_with("_total") ? " counter\n" : " gauge\n") + full + " " +
              std::to_string(value) + "\n";
    };
    add("connections", "Connections on the ports of stores", commons_.connections);
    add("relayed_connections", "Those of them that are relayed to a member",
        commons_.relayed_connections);
    add("connections_refused_total",
        "Connections that were closed because of a limit, or with no member to relay them to",
        commons_.refused_connections);
    add("calls_rate_limited_total", "Calls that were refused because of requests_per_s",
        commons_.limited_calls);
    add("port_memory_bytes", "Memory that is counted for connections, calls and their messages",
        commons_.memory->used());
    add("port_memory_limit_bytes", "The limit for that memory; one store gets at most half",
        commons_.memory->total());
    return text;
  }

 private:
  WorkerPorts& ports_of(env::Executor& executor) MR_REQUIRES(mutex_) {
    std::unique_ptr<WorkerPorts>& ports = workers_[&executor];
    if (!ports) ports = std::make_unique<WorkerPorts>(commons_, executor);
    return *ports;
  }

  PortCommons commons_;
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
