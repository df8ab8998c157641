#include "rest/rest_server.h"

#include <cstdio>

#include "base/assert.h"
#include "http/server.h"
#include "http/uri.h"
#include "keyspace/watch/watches.h"
#include "rest/forwarder.h"
#include "rest/rest_handler.h"
#include "rest/snapshot_cuts.h"

namespace multiraft::rest {
namespace {

/// Load balancers and kubelets may probe any node, without TLS and from any machine.
bool is_public_probe(const http::RequestHead& head) {
  const std::optional<http::Target> target = http::split_target(head.target);
  if (!target || !http::is_safe(head.method)) return false;
  if (http::has_parameter(target->query, "verbose")) return false;
  return target->path == "/livez" || target->path == "/readyz";
}

bool strict_needs_tls(const http::RequestHead& head) { return !is_public_probe(head); }

template <class T>
std::vector<const T*> pointers_to(const std::vector<std::unique_ptr<T>>& owned) {
  std::vector<const T*> pointers;
  for (const auto& each : owned) pointers.push_back(each.get());
  return pointers;
}

class RestServerImpl final : public RestServer {
 public:
  RestServerImpl(const RestOptions& options, env::Environment& env,
                 std::vector<keyspace::Router*> routers)
      : options_(options),
        routers_(std::move(routers)),
        insecure_(routers_.size()),
        connections_(admission::DividedLimit::with_reserve_within(options.limits.connections_max),
                     admission::Resource::kConnections) {
    for (size_t i = 0; i < routers_.size(); ++i) {
      stats_.push_back(std::make_unique<http::AccessStats>(kRouteClassNames));
    }
    traffic_ = std::make_unique<TrafficHistory>(pointers_to(stats_));
    for (keyspace::Router* router : routers_) {
      forwarders_.push_back(std::make_unique<Forwarder>(env, router->executor(), router->peers(),
                                                        options.forward_connections_max));
    }
    for (size_t i = 0; i < routers_.size(); ++i) {
      const auto metrics = [this] { return render_metrics(); };
      handlers_.push_back(std::make_unique<RestHandler>(
          Context{options_, env, *routers_[i], *forwarders_[i], *traffic_, cuts_, metrics},
          insecure_[i], connections_));
    }
  }

  ~RestServerImpl() override { stop(); }

  Status listen(const RestOptions& options, env::Environment& env, NodeId node) {
    const uint64_t run = env.random_u64();
    std::vector<http::Server::WorkerParts> parts;
    for (size_t i = 0; i < routers_.size(); ++i) {
      http::ConnectionSet::Config config;
      config.limits = options.limits;
      if (options.security != nullptr && options.security->mode() == security::Mode::kStrict) {
        config.needs_tls = strict_needs_tls;
      }
      config.is_public = is_public_probe;
      config.budget = routers_[i]->budget();
      config.request_id_prefix = request_id_prefix(node, run, i);
      config.common_headers = "Multiraft-Served-By: " + to_string(node) + "\r\n";
      parts.push_back(
          {&routers_[i]->executor(), handlers_[i].get(), stats_[i].get(), std::move(config)});
    }
    auto server = http::Server::start(options.listen, env, std::move(parts));
    if (!server) return server.status();
    server_ = std::move(*server);
    routers_.front()->executor().post([this] { sample_traffic(); });
    return Status::ok();
  }

  uint16_t port() const override { return server_->port(); }

  http::ConnectionLoad load() const override {
    http::ConnectionLoad sum;
    for (const auto& stats : stats_) stats->add_to(sum);
    return sum;
  }

  void begin_drain() override {
    for (size_t i = 0; i < routers_.size(); ++i) {
      routers_[i]->executor().post([handler = handlers_[i].get()] { handler->begin_drain(); });
    }
    server_->begin_drain();
  }

  void stop() override {
    if (server_) server_->stop(options_.stop_grace_ns);
    for (size_t i = 0; i < routers_.size(); ++i) {
      routers_[i]->executor().run_and_wait([this, i] {
        // Watches that are still opening hold requests of this server.
        routers_[i]->watches().stop();
        forwarders_[i]->stop();
      });
    }
  }

  void abandon() override {
    server_->abandon();
    for (keyspace::Router* router : routers_) router->watches().stop();
    for (const auto& forwarder : forwarders_) forwarder->stop();
  }

 private:
  std::string render_metrics() const {
    uint64_t insecure = options_.insecure_store_calls ? options_.insecure_store_calls() : 0;
    for (const Counter& each : insecure_) insecure += each.value();
    return http::AccessStats::render(pointers_to(stats_)) +
           forwarding_metrics(routers_, pointers_to(forwarders_)) +
           http::metric_text(
               "multiraft_insecure_requests_total", "counter",
               "Requests without TLS or without credentials that the permissive mode has accepted",
               insecure);
  }

  void sample_traffic() {
    forwarders_.front()->after(TrafficHistory::kIntervalSeconds * env::kSecond, [this] {
      traffic_->sample();
      sample_traffic();
    });
  }

  /// Unique among all nodes, processes and workers.
  static std::string request_id_prefix(NodeId node, uint64_t run, size_t worker) {
    char text[64];
    const int n = std::snprintf(text, sizeof text, "%llu-%08x-%zu-",
                                static_cast<unsigned long long>(node.value),
                                static_cast<unsigned>(run), worker);
    return {text, static_cast<size_t>(n)};
  }

  const RestOptions options_;
  const std::vector<keyspace::Router*> routers_;
  std::vector<Counter> insecure_;
  admission::Quota connections_;
  SnapshotCuts cuts_;
  std::vector<std::unique_ptr<http::AccessStats>> stats_;
  std::unique_ptr<TrafficHistory> traffic_;
  std::vector<std::unique_ptr<Forwarder>> forwarders_;
  std::vector<std::unique_ptr<RestHandler>> handlers_;
  std::unique_ptr<http::Server> server_;  ///< The last member: stops first.
};

}  // namespace

Result<std::unique_ptr<RestServer>> RestServer::start(RestOptions options, env::Environment& env,
                                                      std::vector<keyspace::Router*> routers) {
  MR_ASSERT(!routers.empty());
  const NodeId node = routers.front()->service().node();
  auto server = std::make_unique<RestServerImpl>(options, env, std::move(routers));
  MR_RETURN_IF_ERROR(server->listen(options, env, node));
  return std::unique_ptr<RestServer>(std::move(server));
}

}  // namespace multiraft::rest
