#pragma once
// Makes the clients of one backup or restore, and stops all of them at once.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "client/access.h"
#include "client/api/retry.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::backup {

/// It outlives its clients. Its methods may be called on any thread.
class Clients {
 public:
  using Connect = std::function<decltype(client::make_client)>;

  /// `env` outlives it. Only the time limits of `limits` count. A simulation replaces `connect`.
  Clients(env::Environment& env, client::Access access, client::Options limits,
          Connect connect = client::make_client)
      : env_(env),
        access_(std::move(access)),
        limits_(std::move(limits)),
        connect_(std::move(connect)) {}

  env::Environment& environment() const { return env_; }
  std::unique_ptr<client::Client> make(int64_t timeout_ms_max = INT64_MAX) const;
  /// A client with the same credentials that tries these endpoints in their order.
  std::unique_ptr<client::Client> make_for(std::vector<env::Address> endpoints) const;
  const std::vector<env::Address>& endpoints() const { return access_.endpoints; }

  /// From now on, calls and downloads end with kCancelled. A call that is waiting for its response
  /// first runs into its time limit.
  void stop() { stops_ = true; }
  /// kCancelled after stop().
  Status check_running() const;
  /// Blocks, but ends early with kCancelled after stop().
  Status pause(int64_t duration_ns) const;
  /// Retries a request for this long, and ends after stop().
  client_api::Patience patience(int64_t duration_ns = INT64_MAX) const;

 private:
  env::Environment& env_;
  const client::Access access_;
  const client::Options limits_;
  const Connect connect_;
  std::atomic<bool> stops_{false};
};

}  // namespace multiraft::backup
