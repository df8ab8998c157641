#pragma once
// Which node each address leads to, and which nodes the clients have left, and why.

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "client/policy.h"
#include "env/clock.h"
#include "multiraft/client.h"

namespace multiraft::client {

/// Thread-safe, so that all clients of a program can share it. An `address` is any text that
/// identifies one IP address of an endpoint.
class NodeMemory {
 public:
  /// Learns which node is behind the address.
  void note_response(const std::string& address, const Response& response);
  /// The same text for all addresses of a node. A proxy counts as a node of its own, and so does an
  /// address that has never responded.
  std::string node_at(const std::string& address) const;

  /// Another node has served a call whose attempt at `address` has failed after `waited_ns`, or is
  /// still silent.
  void leave(const std::string& address, bool is_silent, int64_t waited_ns, env::MonotonicTime now);
  /// The node has served an attempt. That ends its pause, unless the attempt is older.
  void note_service(const std::string& address, env::MonotonicTime started_at);

  /// True during the pause after the node was left.
  bool is_avoided(const std::string& address, env::MonotonicTime now) const;
  /// True if the node was left for a stall, and has not passed its trial since.
  bool has_stalled(const std::string& address, env::MonotonicTime now) const;

 private:
  struct Departure {
    policy::Avoidance avoidance;
    env::MonotonicTime left_at;
    std::optional<env::MonotonicTime> returned_at{};

    bool is_recent(env::MonotonicTime now) const { return now - left_at < avoidance.pause_ns; }
    int64_t used_ns(env::MonotonicTime now) const { return returned_at ? now - *returned_at : 0; }
  };

  const std::string& key_of(const std::string& address) const MR_REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::map<std::string, std::string> nodes_ MR_GUARDED_BY(mutex_);     ///< By address.
  std::map<std::string, Departure> departures_ MR_GUARDED_BY(mutex_);  ///< By node.
};

}  // namespace multiraft::client
