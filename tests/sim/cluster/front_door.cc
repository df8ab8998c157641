#include "front_door.h"

#include <utility>
#include <vector>

namespace multiraft::sim {

/// The environment of the process, with the network of the clients.
class FrontDoor::ApiEnvironment final : public env::Environment, private env::Network {
 public:
  ApiEnvironment(env::Environment& process, std::unique_ptr<env::SimNetworkPort> port,
                 bool is_secure)
      : process_(process), port_(std::move(port)), is_secure_(is_secure) {}

  void kill() { port_->kill(); }

  env::Network& network() override { return *this; }
  env::Clock& clock() override { return process_.clock(); }
  env::FileSystem& file_system() override { return process_.file_system(); }
  env::EventLog& event_log() override { return process_.event_log(); }
  uint64_t random_u64() override { return process_.random_u64(); }
  std::unique_ptr<env::Executor> start_executor(const std::string& name) override {
    return process_.start_executor(name);
  }
  std::unique_ptr<env::Executor> start_blocking_executor(const std::string& name) override {
    return process_.start_blocking_executor(name);
  }
  std::unique_ptr<env::SharedThreads> start_shared_threads(
      const std::vector<std::string>& names) override {
    return process_.start_shared_threads(names);
  }
  Result<std::unique_ptr<env::DirectWriter>> make_direct_writer(
      env::Executor& owner, const std::string& directory) override {
    return process_.make_direct_writer(owner, directory);
  }

 private:
  Result<std::unique_ptr<env::Listener>> listen(
      env::Executor& executor, const env::Address& address,
      Callback<void(std::unique_ptr<env::Stream>)> on_accept) override {
    if (!is_secure_) return port_->listen(executor, address, std::move(on_accept));
    return port_->listen(
        executor, address,
        [on_accept = std::move(on_accept)](std::unique_ptr<env::Stream> stream) mutable {
          on_accept(with_identity(std::move(stream)));
        });
  }
  void connect(env::Executor& executor, const env::Address& address, int64_t timeout_ns,
               Callback<void(Result<std::unique_ptr<env::Stream>>)> done) override {
    port_->connect(executor, address, timeout_ns, std::move(done));
  }

  env::Environment& process_;
  const std::unique_ptr<env::SimNetworkPort> port_;
  const bool is_secure_;
};

FrontDoor::FrontDoor(env::Environment& env, const std::string& host,
                     const FrontDoorSettings& settings)
    : settings_(settings),
      env_(std::make_unique<ApiEnvironment>(env, settings.network->attach(host),
                                            settings.is_secure)) {
  if (settings.is_secure) security_.emplace(env, host);
}

FrontDoor::~FrontDoor() = default;

std::optional<cluster::SecurityHooks> FrontDoor::security_hooks() {
  return security_ ? std::optional(security_->hooks()) : std::nullopt;
}

Status FrontDoor::open(node::KvNode& node) {
  std::vector<keyspace::Router*> routers(node.node().host().workers());
  for (uint32_t i = 0; i < routers.size(); ++i) routers[i] = &node.router(i);
  rest::RestOptions options;
  options.listen = {"", kApiPort};
  options.limits = settings_.limits;
  if (security_) options.security = &*security_;
  auto server = rest::RestServer::start(std::move(options), *env_, std::move(routers));
  if (!server) return server.status();
  server_ = std::move(*server);
  return Status::ok();
}

void FrontDoor::stop(node::KvNode& node) {
  if (!server_) return;
  server_->begin_drain();
  server_->abandon();
  node.stop();  // The last tasks of its workers may still refer to the server.
  server_.reset();
}

void FrontDoor::crash() {
  env_->kill();
  if (server_) server_->abandon();
  server_.reset();
}

}  // namespace multiraft::sim
