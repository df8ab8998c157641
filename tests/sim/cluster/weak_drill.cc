#include "weak_drill.h"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/coverage.h"
#include "random_time.h"
#include "range_orders.h"
#include "weak_application.h"
#include "weak_store_client.h"

namespace multiraft::sim {
namespace {

constexpr uint64_t kWeakApplications = 8;
constexpr uint64_t kWeakStoreClients = 2;
constexpr uint64_t kWeakRounds = 2;
/// Less than the 768 MiB below which a large disk is low, and more than those of a critical one.
constexpr uint64_t kLowFreeBytes = 500 * limits::kMiB;

class WeakDrill {
 public:
  WeakDrill(Machines& machines, Operators& operators, int64_t limit_ns)
      : machines_(machines), operators_(operators), limit_ns_(limit_ns), scene_(machines) {}

  uint64_t run() {
    if (!prepare()) return 0;
    for (uint64_t i = 0; i < kWeakApplications; ++i) applications_.emplace_back(scene_, i);
    for (uint64_t i = 0; machines_.settings().store && i < kWeakStoreClients; ++i) {
      store_clients_.emplace_back(scene_, store_calls_, i);
    }
    // Consecutive seeds have each weakness in turn.
    for (uint64_t round = 0; round < kWeakRounds && machines_.violation().empty(); ++round) {
      play(kWeaknesses[machines_.settings().seed % kWeaknesses.size()]);
    }
    scene_.has_ended = true;
    std::string missing = "a call does not end";
    const auto has_ended = [&] {
      return scene_.judge.is_idle() && operators_.equal_everywhere(missing);
    };
    if (!wait(has_ended, limit_ns_)) machines_.violate("STUCK: " + missing);
    return scene_.judge.successes();
  }

 private:
  struct Weakness {
    const char* text;
    /// Makes the weak node so. It stays weak for the given time after this has returned.
    void (WeakDrill::*begin)(uint64_t id, int64_t ns);
  };
  static const std::array<Weakness, 11> kWeaknesses;

  bool prepare() {
    if (machines_.settings().labels) {
      machines_.network().set_delay({10 * env::kMillisecond, 12 * env::kMillisecond});
    }
    RangeOrders ranges(machines_, operators_, machines_.settings());
    for (const char* prefix : kWeakPrefixes) {
      if (prefix == kWeakPrefixes.front() || ranges.split_and_wait(prefix, limit_ns_)) continue;
      machines_.violate(std::string("STUCK: the keyspace is not split at ") + prefix);
    }
    // The replies to these orders must not outlive their executor.
    return machines_.pass(machines_.settings().request_timeout_ns()) && await_health();
  }

  void play(const Weakness& weakness) {
    const uint64_t id = machines_.ids()[random_.below(machines_.ids().size())];
    const std::string node = "node " + std::to_string(id);
    scene_.weak_node = id;
    scene_.judge.describe("no node is weak");
    if (!pass(2 * env::kSecond)) return;
    // It outlasts the bounds of all calls but those on a stalled stream, so its end excuses none.
    const int64_t ns = draw_ns(random_, 11 * env::kSecond, 14 * env::kSecond);
    describe(node + " " + weakness.text);
    (this->*weakness.begin)(id, ns);
    if (!pass(ns)) return;
    describe(node + " recovers after it " + weakness.text);
    if (machines_.node(id).running()) machines_.node(id).engine().set_damaged(false);
    if (must_restart_) restart(id);
    if (!await_health()) return;
    machines_.forget_damage();
    scene_.is_weak_node_reachable = true;
  }

  void describe(const std::string& situation) {
    machines_.say(0, situation);
    scene_.judge.describe(situation);
  }

  // -- Weaknesses.

  void shorten_disk(uint64_t id, int64_t ns) { machines_.fill_disk(id, kLowFreeBytes, ns); }

  /// Another program also takes the space of the reserve, as soon as the node has released it.
  void fill_disk(uint64_t id, int64_t ns) {
    machines_.fill_disk(id, 0, ns + env::kSecond);
    scene_.judge.begin_failover();
    if (pass(env::kSecond)) machines_.fill_disk(id, 0, ns);
  }

  void fall_behind(uint64_t id, int64_t ns) {
    stop_for_a_while(id);
    machines_.start(id);
    machines_.slow_engine(id, draw_ns(random_, 50 * env::kMillisecond, 500 * env::kMillisecond),
                          ns);
    await_return(id);
  }

  void hang_disk(uint64_t id, int64_t ns) {
    machines_.hang_disk(id, ns);
    scene_.judge.begin_failover();
  }

  void stall_engine(uint64_t id, int64_t ns) {
    machines_.stall_engine(id, ns);
    scene_.judge.begin_failover();
  }

  void stall_worker(uint64_t id, int64_t ns) {
    withdraw_weak_node();
    const auto worker = static_cast<uint32_t>(random_.below(machines_.node(id).settings().workers));
    machines_.stall_worker(id, worker, ns);
    scene_.judge.begin_failover();
    scene_.judge.stall_connections(ns);
  }

  /// A comparison finds it, and the replicas that replace the damaged ones wait for snapshots.
  void damage_states(uint64_t id, int64_t ns) {
    (void)machines_.damage(id);
    machines_.node(id).engine().set_damaged(true);
    machines_.hold_snapshots(id, ns);
  }

  /// The operator repairs the node, which then returns without replicas.
  void damage_log(uint64_t id, int64_t ns) {
    (void)machines_.damage(id);
    crash_for_a_while(id);
    if (const Status repaired = machines_.node(id).give_up_replicas(); !repaired) {
      return machines_.violate("REFUSED: " + repaired.to_string());
    }
    machines_.start(id);
    await_return(id);
    machines_.hold_snapshots(id, ns);
  }

  void stop_replicas(uint64_t id, int64_t /*ns*/) {
    (void)machines_.damage(id);
    machines_.node(id).engine().reject_commands();
    scene_.judge.begin_failover();
    must_restart_ = true;
  }

  /// A real node drains for at most five seconds, but behaves the same throughout.
  void drain(uint64_t id, int64_t /*ns*/) {
    machines_.node(id).begin_drain();
    must_restart_ = true;
  }

  void await_snapshots(uint64_t id, int64_t ns) {
    random_.chance(0.5) ? crash_for_a_while(id) : stop_for_a_while(id);
    machines_.start(id);
    machines_.hold_snapshots(id, ns);
    await_return(id);
  }

  // -- Outages of the weak node. The logs of the others are cut meanwhile.

  /// Returns when no application relies on the weak node alone any more.
  void withdraw_weak_node() {
    scene_.is_weak_node_reachable = false;
    wait([this] { return !scene_.judge.has_open_call(Endpoints::kWeakOnly); }, limit_ns_);
  }

  void crash_for_a_while(uint64_t id) {
    withdraw_weak_node();
    machines_.crash(id, env::kAllCrashModes[random_.below(6)], /*down_ns=*/-1);
    scene_.judge.begin_failover();
    pass(4 * env::kSecond);
  }

  void stop(uint64_t id) {
    withdraw_weak_node();
    machines_.node(id).begin_drain();
    pass(500 * env::kMillisecond);
    machines_.restart(id, /*down_ns=*/-1);
  }

  void stop_for_a_while(uint64_t id) {
    stop(id);
    pass(4 * env::kSecond);
  }

  void restart(uint64_t id) {
    must_restart_ = false;
    stop(id);
    machines_.start(id);
    await_return(id);
  }

  /// Applications may rely on the node from the millisecond in which it reports that it is ready.
  void await_return(uint64_t id) {
    const env::MonotonicTime end = machines_.now() + 3 * env::kSecond;
    while (!machines_.node(id).ready() && machines_.now() < end) {
      if (!pass(env::kMillisecond)) return;
    }
    scene_.is_weak_node_reachable = machines_.node(id).ready();
  }

  // -- Time.

  /// Waits until all groups have their members, and all replicas have caught up.
  bool await_health() {
    std::string missing;
    const auto is_settled = [&] {
      operators_.look();
      return machines_.pass(0) && operators_.settled(missing) && has_no_weak_replica(missing);
    };
    // The state of a disk, and the result of a comparison, lag behind their cause.
    if (pass(2 * env::kSecond) && wait(is_settled, limit_ns_)) return true;
    machines_.violate("STUCK: the cluster does not recover from a weak node: " + missing);
    return false;
  }

  bool has_no_weak_replica(std::string& missing) {
    const auto replicas = std::make_shared<std::vector<host::ReplicaStatus>>();
    for (const uint64_t id : machines_.serving()) {
      machines_.node(id).host().list(*scene_.executor, [replicas](auto listed) {
        replicas->insert(replicas->end(), listed.begin(), listed.end());
      });
      if (machines_.node(id).stats().groups_differing == 0) continue;
      missing = "replicas still differ";
      return false;
    }
    if (!machines_.pass(0)) return false;
    std::map<GroupId, LogIndex> commits;
    for (const host::ReplicaStatus& replica : *replicas) {
      commits[replica.group] = std::max(commits[replica.group], replica.raft.hard_state.commit);
    }
    for (const host::ReplicaStatus& replica : *replicas) {
      if (!replica.is_installing && replica.raft.applied_index >= commits[replica.group]) continue;
      missing = "a replica of group " + to_string(replica.group) + " is behind";
      return false;
    }
    return true;
  }

  bool pass(int64_t ns) {
    const env::MonotonicTime end = machines_.now() + ns;
    while (machines_.now() < end) {
      if (!machines_.pass(std::min(end - machines_.now(), machines_.settings().heartbeat_ns)))
        break;
      scene_.judge.look();
    }
    return machines_.violation().empty();
  }

  bool wait(const std::function<bool()>& done, int64_t limit_ns) {
    return machines_.wait(
        [&] {
          scene_.judge.look();
          return done();
        },
        limit_ns);
  }

  Machines& machines_;
  Operators& operators_;
  const int64_t limit_ns_;
  Prng random_{machines_.settings().seed ^ 0x3ea6};
  WeakScene scene_;
  StoreCalls store_calls_{machines_, machines_.settings()};
  std::deque<WeakApplication> applications_;
  std::deque<WeakStoreClient> store_clients_;
  bool must_restart_ = false;  ///< Only a new process ends the current weakness.
};

const std::array<WeakDrill::Weakness, 11> WeakDrill::kWeaknesses = {{
    {"is short of disk space", &WeakDrill::shorten_disk},
    {"waits for snapshots", &WeakDrill::await_snapshots},
    {"is far behind", &WeakDrill::fall_behind},
    {"has a stalled disk", &WeakDrill::hang_disk},
    {"is stopping", &WeakDrill::drain},
    {"has damaged states", &WeakDrill::damage_states},
    {"has a stalled worker", &WeakDrill::stall_worker},
    {"has a stalled engine", &WeakDrill::stall_engine},
    {"has a full disk", &WeakDrill::fill_disk},
    {"has lost its log", &WeakDrill::damage_log},
    {"has stopped replicas", &WeakDrill::stop_replicas},
}};

}  // namespace

uint64_t run_weak_drill(Machines& machines, Operators& operators, int64_t limit_ns) {
  return WeakDrill(machines, operators, limit_ns).run();
}

}  // namespace multiraft::sim
