#pragma once
// Judges the calls of applications while one node is weak: none may fail, and each must end within
// a bound. README.md derives these times from the defaults of the server and the client.

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "machines.h"

namespace multiraft::sim {

inline constexpr int64_t kCallBoundNs = 2 * env::kSecond;
/// After a node has stalled or crashed, its groups have this long to get new leaders.
inline constexpr int64_t kFailoverNs = 3 * env::kSecond;
/// A client waits this long for a node that passes probes, before it sends another attempt.
inline constexpr int64_t kHedgeNs = 5 * env::kSecond;
/// A client gives up a silent stream after this time. A node sends progress every ten seconds.
inline constexpr int64_t kStreamSilenceNs = 11 * env::kSecond;

/// The nodes that a client was given.
enum class Endpoints : uint8_t {
  kAll,       ///< It asks the weak node first.
  kWeakOnly,  ///< The weak node must get its results from the others.
  kHealthy,   ///< It never connects to the weak node.
};

class WeakJudge {
 public:
  using CallId = uint64_t;

  explicit WeakJudge(Machines& machines) : machines_(machines) {}

  // -- What the drill does.
  /// Says in violations what is wrong with the weak node.
  void describe(std::string situation) { situation_ = std::move(situation); }
  /// The weak node has stalled or crashed just now, without a warning to its groups.
  void begin_failover() { failover_at_ = machines_.now(); }
  /// A worker of the weak node stands still from now on, with the connections that it owns.
  void stall_connections(int64_t ns);

  // -- What applications see. A call includes all the retries of its client.
  /// `is_on_weak_stream`: it waits for an event on a connection to the weak node.
  CallId begin(std::string what, Endpoints endpoints, bool is_on_weak_stream = false);
  void succeed(CallId id);
  void fail(CallId id, const std::string& why);

  /// Reports the open calls that have exceeded their bound.
  void look();
  bool is_idle() const { return open_.empty(); }
  bool has_open_call(Endpoints endpoints) const;
  uint64_t successes() const { return successes_; }

 private:
  struct Call {
    std::string what;
    Endpoints endpoints = Endpoints::kAll;
    bool is_on_weak_stream = false;
    env::MonotonicTime began;
  };

  int64_t bound_ns(const Call& call) const;
  void judge_time(const Call& call);
  void violate(const std::string& kind, const Call& call, const std::string& what);

  Machines& machines_;
  std::string situation_ = "no node is weak";
  std::optional<env::MonotonicTime> failover_at_;
  env::MonotonicTime stalled_until_;
  std::map<CallId, Call> open_;
  CallId last_id_ = 0;
  uint64_t successes_ = 0;
};

}  // namespace multiraft::sim
