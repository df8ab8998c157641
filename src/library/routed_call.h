#pragma once
// Passes a call of a program's thread to the router of a worker. The calling thread waits for the
// answer, so the worker may refer to its arguments.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "keyspace/router.h"
#include "library/keyspace_gate.h"

namespace multiraft::library {

using Gate = std::shared_ptr<KeyspaceGate>;  ///< Null if the node has no keyspace.

// -- The errors of calls that the node has interrupted by stopping.
inline constexpr StatusCode kReads = StatusCode::kCancelled;
inline constexpr StatusCode kWrites = StatusCode::kUnknownOutcome;

inline Status invalid(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

inline Status no_keyspace() {
  return {StatusCode::kUnsupported, "the node runs without multiraft::Options::keyspace"};
}

/// Calls `begin(router, done)` on a worker, and waits for the answer.
template <class Answer, class Begin>
Result<Answer> route(const Gate& gate, StatusCode if_interrupted, Begin begin) {
  if (!gate) return no_keyspace();
  return gate->call<Answer>(
      gate->next_worker(), if_interrupted, [&](node::KvNode& node, uint32_t worker, auto done) {
        begin(node.router(worker),
              [done = std::move(done)](keyspace::Routed<Answer> reply) mutable {
                if (!reply.is_ok()) return done(status_of_error(reply.error()));
                done(std::get<Answer>(std::move(reply.result)));
              });
      });
}

/// Turns expiry times into the seconds that are left.
class TtlClock {
 public:
  /// A callback that reads the cluster's time and then calls `done`. At any earlier time, a key
  /// that was just written would seem to have more than its whole time to live.
  template <class Done>
  auto before(const keyspace::Router& router, Done done) {
    return [this, &router, done = std::move(done)](auto reply) mutable {
      read(router.clock());
      done(std::move(reply));
    };
  }
  void read(const env::Clock& clock) {
    now_ = kv::WallTime(static_cast<uint64_t>(clock.wall_ns() / env::kMillisecond));
  }
  std::optional<uint32_t> left(kv::WallTime expires_at) const {
    if (!expires_at) return std::nullopt;
    return static_cast<uint32_t>((std::max(expires_at, now_).value - now_.value + 999) / 1'000);
  }

 private:
  kv::WallTime now_;
};

}  // namespace multiraft::library
