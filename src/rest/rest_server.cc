#include "rest/rest_server.h"

#include <algorithm>
#include <cstdio>

#include "base/assert.h"
#include "http/server.h"
#include "rest/forwarder.h"
#include "rest/rest_handler.h"

namespace multiraft::rest {
namespace {

/// The budget of each worker. The largest requests need a whole one, so workers share budgets if
/// the node cannot afford one for each.
std::vector<std::shared_ptr<MemoryBudget>> make_budgets(const RestOptions& options,
                                                        size_t workers) {
  const size_t bytes_each = options.limits.held_bytes_per_worker_max;
  const size_t affordable = std::max<size_t>(1, options.held_bytes_max / bytes_each);
  std::vector<std::shared_ptr<MemoryBudget>> budgets(workers);
  for (size_t i = 0; i < workers; ++i) {
    budgets[i] =
        i < affordable ? std::make_shared<MemoryBudget>(bytes_each) : budgets[i % affordable];
  }
  return budgets;
}

class RestServerImpl final : public RestServer {
 public:
  RestServerImpl(const RestOptions& options, env::Environment& env,
                 const std::vector<env::Executor*>& workers,
                 const std::vector<service::Service*>& services)
      : grace_ns_(options.stop_grace_ns),
        executors_(workers),
        budgets_(make_budgets(options, workers.size())) {
    RestHandler::Config config;
    config.redirect = options.redirect;
    config.reads = options.reads;
    config.version = options.version;
    config.advertised_host = options.advertised_host;
    for (size_t i = 0; i < workers.size(); ++i) {
      stats_.push_back(std::make_unique<http::AccessStats>(kRouteClassNames));
      config.all_stats.push_back(stats_.back().get());
    }
    for (env::Executor* worker : workers) {
      forwarders_.push_back(
          std::make_unique<Forwarder>(env, *worker, options.forward_connections_max));
      config.all_forwarders.push_back(forwarders_.back().get());
    }
    for (service::Service* service : services) {
      service->set_budget(budgets_[handlers_.size()]);
      handlers_.push_back(
          std::make_unique<RestHandler>(config, env, *service, *forwarders_[handlers_.size()]));
    }
  }

  ~RestServerImpl() override { stop(); }

  Status listen(const RestOptions& options, env::Environment& env, NodeId node) {
    const uint64_t run = env.random_u64();
    std::vector<http::Server::WorkerParts> parts;
    for (size_t i = 0; i < executors_.size(); ++i) {
      http::ConnectionSet::Config config;
      config.limits = options.limits;
      config.budget = budgets_[i];
      config.request_id_prefix = request_id_prefix(node, run, i);
      config.common_headers = "Multiraft-Served-By: " + to_string(node) + "\r\n";
      parts.push_back({executors_[i], handlers_[i].get(), stats_[i].get(), std::move(config)});
    }
    auto server = http::Server::start(options.listen, env, std::move(parts));
    if (!server) return server.status();
    server_ = std::move(*server);
    return Status::ok();
  }

  uint16_t port() const override { return server_->port(); }

  void begin_drain() override {
    for (size_t i = 0; i < executors_.size(); ++i) {
      executors_[i]->post([handler = handlers_[i].get()] { handler->begin_drain(); });
    }
    server_->begin_drain();
  }

  void stop() override {
    if (server_) server_->stop(grace_ns_);
    for (size_t i = 0; i < executors_.size(); ++i) {
      executors_[i]->run_and_wait([forwarder = forwarders_[i].get()] { forwarder->stop(); });
    }
  }

 private:
  /// Unique among all nodes, processes and workers.
  static std::string request_id_prefix(NodeId node, uint64_t run, size_t worker) {
    char text[64];
    const int n = std::snprintf(text, sizeof text, "%llu-%08x-%zu-",
                                static_cast<unsigned long long>(node.value),
                                static_cast<unsigned>(run), worker);
    return {text, static_cast<size_t>(n)};
  }

  const int64_t grace_ns_;
  const std::vector<env::Executor*> executors_;
  std::vector<std::unique_ptr<http::AccessStats>> stats_;
  std::vector<std::shared_ptr<MemoryBudget>> budgets_;
  std::vector<std::unique_ptr<Forwarder>> forwarders_;
  std::vector<std::unique_ptr<RestHandler>> handlers_;
  std::unique_ptr<http::Server> server_;  ///< The last member: stops first.
};

}  // namespace

Result<std::unique_ptr<RestServer>> RestServer::start(RestOptions options, env::Environment& env,
                                                      std::vector<env::Executor*> workers,
                                                      std::vector<service::Service*> services) {
  MR_ASSERT(!workers.empty() && workers.size() == services.size());
  auto server = std::make_unique<RestServerImpl>(options, env, workers, services);
  MR_RETURN_IF_ERROR(server->listen(options, env, services.front()->node()));
  return std::unique_ptr<RestServer>(std::move(server));
}

}  // namespace multiraft::rest
