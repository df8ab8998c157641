#include "env/posix/posix_env.h"

#include "base/assert.h"
#include "env/posix/connector.h"
#include "env/posix/own_machine.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_datagrams.h"
#include "env/posix/posix_executor.h"
#include "env/posix/posix_file_system.h"
#include "env/posix/posix_listener.h"
#include "env/posix/posix_shared_threads.h"
#include "env/posix/resolver.h"
#include "env/posix/system_random.h"
#include "env/posix/uring_writer.h"

namespace multiraft::env {
namespace {

/// Sockets need an executor from start_executor(); others have no poller.
const std::shared_ptr<ExecutorCore>& core_of(Executor& executor) {
  auto* posix = dynamic_cast<PosixExecutor*>(&executor);
  MR_ASSERT_MSG(posix != nullptr, "this needs an executor with a poller");
  return posix->core();
}

class PosixNetwork final : public Network {
 public:
  explicit PosixNetwork(Reach reach) : reach_(reach) {}

  Result<std::unique_ptr<Listener>> listen(
      Executor& executor, const Address& address,
      Callback<void(std::unique_ptr<Stream>)> on_accept) override {
    return open_listener(core_of(executor), address, std::move(on_accept));
  }

  void connect(Executor& executor, const Address& address, int64_t timeout_ns,
               Callback<void(Result<std::unique_ptr<Stream>>)> done) override {
    connect_stream(core_of(executor), resolver_, address, timeout_ns, std::move(done));
  }

  Result<std::unique_ptr<DatagramSocket>> bind_datagrams(Executor& executor, const Address& address,
                                                         OnDatagram on_datagram) override {
    if (reach_ == Reach::kOwnMachine) {
      on_datagram = [receive = std::move(on_datagram)](const Address& from,
                                                       std::string_view bytes) mutable {
        if (is_own_address(from.host)) receive(from, bytes);
      };
    }
    return open_datagrams(core_of(executor), resolver_, address, std::move(on_datagram));
  }

  bool admits(const Stream& accepted) const override {
    if (reach_ == Reach::kAnyMachine) return true;
    const Result<Address> from = Address::parse(accepted.remote_address());
    return from && !from->host.empty() && is_own_address(from->host);
  }

  bool admits_host(std::string_view host) const override {
    return reach_ == Reach::kAnyMachine || is_own_address(std::string(host));
  }

 private:
  const Reach reach_;
  Resolver resolver_;
};

class PosixEnvironment final : public Environment {
 public:
  PosixEnvironment(EventLog* event_log, Reach reach)
      : network_(reach), event_log_(event_log != nullptr ? *event_log : no_event_log_) {}

  Clock& clock() override { return clock_; }
  FileSystem& file_system() override { return file_system_; }
  Network& network() override { return network_; }
  EventLog& event_log() override { return event_log_; }

  uint64_t random_u64() override { return system_random_u64(); }

  std::unique_ptr<Executor> start_executor(const std::string& name) override {
    return std::make_unique<PosixExecutor>(name);
  }
  std::unique_ptr<Executor> start_blocking_executor(const std::string& name) override {
    return std::make_unique<BlockingExecutor>(name);
  }
  std::unique_ptr<SharedThreads> start_shared_threads(
      const std::vector<std::string>& names) override {
    return std::make_unique<PosixSharedThreads>(names);
  }
  Result<std::unique_ptr<DirectWriter>> make_direct_writer(Executor& owner,
                                                           const std::string& directory) override {
    return make_uring_writer(core_of(owner), file_system_, directory);
  }

 private:
  PosixClock clock_;
  PosixFileSystem file_system_;
  PosixNetwork network_;
  NoEventLog no_event_log_;
  EventLog& event_log_;
};

}  // namespace

std::unique_ptr<Environment> make_posix_environment(EventLog* event_log, Reach reach) {
  return std::make_unique<PosixEnvironment>(event_log, reach);
}

}  // namespace multiraft::env
