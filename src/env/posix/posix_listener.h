#pragma once
// The listening TCP sockets of one address, in an executor.

#include <memory>
#include <vector>

#include "env/network.h"
#include "env/posix/executor_core.h"
#include "env/posix/unique_fd.h"

namespace multiraft::env {

class ListenerState;

class PosixListener final : public Listener {
 public:
  /// Binds and listens, on any thread. Accepts on the executor's thread.
  static Result<std::unique_ptr<Listener>> open(const std::shared_ptr<ExecutorCore>& core,
                                                const Address& address,
                                                Callback<void(std::unique_ptr<Stream>)> on_accept);

  PosixListener(std::vector<std::shared_ptr<ListenerState>> sockets, uint16_t port);
  ~PosixListener() override;

  uint16_t port() const override { return port_; }
  void close() override;

 private:
  const std::vector<std::shared_ptr<ListenerState>> sockets_;
  const uint16_t port_;
};

}  // namespace multiraft::env
