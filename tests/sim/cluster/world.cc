#include "world.h"

#include <optional>
#include <utility>

#include "access_drill.h"
#include "busy_home_drill.h"
#include "chaos.h"
#include "clients.h"
#include "cut_drill.h"
#include "history_clients.h"
#include "key_watchers.h"
#include "keyspace/watch/poll_server.h"
#include "log_clients.h"
#include "log_space_judge.h"
#include "merge_drill.h"
#include "node_judge.h"
#include "operators.h"
#include "placement/types.h"
#include "placement_drill.h"
#include "progress_drill.h"
#include "range_clients.h"
#include "range_judge.h"
#include "sharing_drill.h"
#include "shrunk_limits.h"
#include "stop_drill.h"
#include "store_clients.h"
#include "voter_judge.h"
#include "watchers.h"
#include "weak_drill.h"
#include "write_probe.h"
#include "zone_drill.h"
#include "zone_judge.h"

namespace multiraft::sim {
namespace {

/// The time in which the cluster must recover, in election timeouts. Most of it is needed for
/// retries, whose intervals grow.
constexpr int64_t kRecoveryElections = 300;
/// A request whose client has left may still wait for another node.
/// A node also keeps its part of a watch for a while after the watching node has crashed.
constexpr int64_t kReleaseNs = keyspace::Retry::kPatienceNs + keyspace::kRemoteTimeoutNs +
                               keyspace::PollServer::kWaitNs + keyspace::PollServer::kIdleNs;

class World {
 public:
  World(const Settings& settings, Trace trace)
      : settings_(settings),
        machines_(settings, std::move(trace)),
        node_judge_(machines_),
        wiretap_(
            machines_.network(), settings.seed,
            [this](const wire::GroupMessage& message) {
              node_judge_.sent(message);
              voter_judge_.sent(message);
              chaos_.sent(message);
              history_clients_.faults().sent(message);
            },
            [this](const std::string& host, const wire::Request& request) {
              history_clients_.faults().sent(host, request);
              if (cut_drill_) cut_drill_->sent(host, request);
            }),
        operators_(machines_, settings),
        voter_judge_(machines_, operators_),
        probe_(machines_, operators_),
        clients_(machines_, settings),
        range_clients_(machines_, http_clients_, settings),
        range_judge_(machines_),
        watchers_(machines_, settings.seed),
        key_watchers_(machines_, settings),
        history_clients_(machines_, operators_, range_clients_),
        store_clients_(machines_, settings),
        zone_judge_(machines_, operators_, settings),
        zone_drill_(machines_, operators_, zone_judge_, settings),
        chaos_(machines_, operators_, probe_, wiretap_, zone_drill_, settings),
        drill_(machines_, operators_, voter_judge_, settings) {
    machines_.on_process_start([this](uint64_t id) { node_judge_.process_started(id); });
    machines_.on_process_end([this](uint64_t id) {
      node_judge_.process_ended(id);
      clients_.process_ended(id);
      http_clients_.process_ended(id);
      range_clients_.process_ended(id);
      watchers_.process_ended(id);
      key_watchers_.process_ended(id);
      history_clients_.process_ended(id);
      operators_.process_ended(id);
      probe_.process_ended(id);
    });
  }

  RunResult run() {
    uint64_t weak_calls = 0;
    if (!operators_.found_cluster()) {
      machines_.violate("STUCK: the cluster is not founded");
    } else if (settings_.schedule == Schedule::kWeak) {
      weak_calls = run_weak_drill(machines_, operators_, recovery_ns());
    } else {
      upgrade_with_locks(machines_, operators_, sharing_clients_);
      user_admin_.begin();
      disturb();
      recover();
      if (settings_.history) {
        cut_drill_.emplace(history_clients_.scene(), operators_, wiretap_).run(recovery_ns());
        run_merge_drill(history_clients_.scene(), operators_, recovery_ns());
        run_progress_drill(history_clients_.scene(), operators_, recovery_ns());
      } else {
        drill();
        run_access_drill(machines_, operators_, http_clients_, user_admin_, recovery_ns());
        await_release();
        run_sharing_drill(machines_, operators_, sharing_clients_, range_clients_, recovery_ns());
        run_busy_home_drill(machines_, operators_, recovery_ns());
        log_space_judge_.run_drill(recovery_ns());
        last_drill();
      }
    }
    if (machines_.violation().empty()) machines_.violate(clients_.judge());
    if (machines_.violation().empty()) machines_.violate(sharing_clients_.judge());
    if (machines_.violation().empty()) machines_.violate(log_clients_.judge());
    if (machines_.violation().empty()) machines_.violate(range_clients_.judge());
    if (machines_.violation().empty()) machines_.violate(history_clients_.judge());
    return {.violation = machines_.violation(),
            .violation_step = machines_.violation_step(),
            .steps = steps(),
            .seconds = static_cast<double>(machines_.now().ns) / 1e9 - 1000,
            .requests = clients_.answered() + range_clients_.answered() + weak_calls,
            .trace_hash = machines_.trace_hash()};
  }

  uint64_t steps() { return machines_.scheduler().steps(); }

 private:
  /// The pause between two requests of a client, if all of them make so many during the faults.
  int64_t think_ns(uint64_t clients, uint64_t requests) const {
    const uint64_t length =
        settings_.chaos_elections * static_cast<uint64_t>(settings_.election_ns());
    return static_cast<int64_t>(clients * length / requests);
  }
  void begin_range_clients() {
    range_clients_.begin(think_ns(settings_.range_clients, settings_.range_operations));
  }
  /// Placement gives a node only two replicas at a time, and ranges split in the meantime.
  int64_t recovery_ns() {
    const auto ranges = static_cast<int64_t>(operators_.view()->ranges().size());
    return kRecoveryElections * settings_.election_ns() + 2 * ranges * env::kSecond;
  }

  void disturb() {
    clients_.begin(operators_.groups(), think_ns(settings_.clients, settings_.operations));
    begin_range_clients();
    sharing_clients_.begin();
    log_clients_.begin();
    watchers_.begin(operators_.groups());
    key_watchers_.begin();
    history_clients_.begin();
    store_clients_.begin();
    watch_deadlines();
    zone_judge_.begin();
    chaos_.run();
    history_clients_.faults().end();
  }

  void watch_deadlines() {
    clients_.check_deadlines();
    range_clients_.check_deadlines();
    http_clients_.check_deadlines();
    range_judge_.look();
    node_judge_.look();
    log_space_judge_.look();
    voter_judge_.look();
    machines_.later(settings_.election_ns(), [this] { watch_deadlines(); });
  }

  void recover() {
    if (!machines_.violation().empty()) return;
    machines_.say(0, "the disturbances end");
    machines_.heal();
    user_admin_.healed();
    operators_.end_drains();
    await_good_end();
  }

  /// It follows the checks of recover(), because its restarts could hide what the faults have left.
  void drill() {
    voter_judge_.look();
    if (!machines_.violation().empty() || !drill_.is_needed()) return;
    begin_range_clients();
    std::string missing;
    if (drill_.run(recovery_ns(), missing)) return await_good_end();
    machines_.violate("STUCK: the drill fails: " + missing);
  }

  /// The clients leave. Those that have vanished must run into the timeouts of the servers.
  void await_release() {
    if (!settings_.http || !machines_.violation().empty()) return;
    http_clients_.end();
    key_watchers_.end();  // Their watches are charged to the same budgets.
    std::string missing;
    // A timer keeps the rate that its clock had when it was set.
    const int64_t limit_ns =
        (2 * settings_.http_idle_ns() + kReleaseNs) / machines_.slowest_clock() * 1000;
    if (machines_.wait([&] { return http_clients_.are_released(missing); }, limit_ns)) return;
    machines_.violate("LEAK: without any client, " + missing);
  }

  /// Both drills leave nodes down.
  void last_drill() {
    if (!machines_.violation().empty()) return;
    if (zone_drill_.ends_the_run()) return zone_drill_.end_the_run();
    run_stop_drill(machines_, operators_, settings_, recovery_ns());
  }

  void await_good_end() {
    const int64_t limit_ns = recovery_ns();
    std::string missing = "nothing";
    const auto stuck = [&](const std::string& what) {
      operators_.describe_leaderless();
      machines_.violate("STUCK: " + what + ": " + missing);
    };
    if (!operators_.await_settled(limit_ns, missing)) return stuck("the cluster does not settle");
    user_admin_.await_service();
    missing = "--trace says why";
    // The clients continue, so background work must make progress beside theirs.
    const Clients::ExpiringKeys expiring = clients_.expiring_keys(*operators_.view());
    const env::MonotonicTime settled_at = machines_.now();
    if (!machines_.wait([&] { return range_clients_.has_no_lock_from(settled_at, missing); },
                        limit_ns)) {
      return stuck("a lock stays under load");
    }
    if (!machines_.wait(
            [&] { return clients_.have_expired(expiring, *operators_.view(), missing); },
            limit_ns)) {
      return stuck("a key does not expire under load");
    }
    if (!history_clients_.succeed_under_load(limit_ns, missing)) {
      return stuck("no snapshot succeeds under load");
    }
    clients_.end();
    range_clients_.end();
    key_watchers_.calm_down();
    store_clients_.end();
    missing = "a request is not answered";
    const auto are_idle = [&] {
      return clients_.idle() && range_clients_.idle() && sharing_clients_.idle() &&
             log_clients_.idle() && user_admin_.idle();
    };
    if (!machines_.wait(are_idle, limit_ns)) return stuck("clients wait");
    if (!machines_.wait([&] { return range_clients_.transactions_have_ended(missing); },
                        limit_ns)) {
      return stuck("a transaction does not end");
    }
    range_clients_.begin_probes();
    if (!machines_.wait([&] { return range_clients_.probes_succeeded(missing); }, limit_ns)) {
      return stuck("a router does not reach all ranges");
    }
    if (!machines_.wait([&] { return store_clients_.are_done(missing); }, limit_ns)) {
      return stuck("the store does not recover");
    }
    if (!probe_.write_everywhere(limit_ns, missing)) {
      return stuck("a group takes no writes");
    }
    if (!machines_.wait([&] { return clients_.all_expired(*operators_.view(), missing); },
                        limit_ns)) {
      return stuck("a key does not expire");
    }
    if (!history_clients_.leave_nothing(limit_ns, missing)) return stuck("history is left");
    if (!machines_.wait([&] { return operators_.equal_everywhere(missing); }, limit_ns)) {
      return stuck("replicas do not come to the same end");
    }
    if (!machines_.wait([&] { return watchers_.caught_up(*operators_.view(), missing); },
                        limit_ns)) {
      return stuck("watchers are not told of everything");
    }
    if (!machines_.wait([&] { return key_watchers_.caught_up(missing); }, limit_ns)) {
      return stuck("watchers of the keyspace are not told of everything");
    }
    const auto short_logs = [&] {
      operators_.look();
      return operators_.logs_are_short(missing);
    };
    if (!machines_.wait(short_logs, limit_ns)) return stuck("logs grow");
    if (!machines_.wait([&] { return range_judge_.indexes_agree(missing); }, limit_ns)) {
      return stuck("the registry does not come to know the ranges");
    }
    const auto empty_queues = [&] {
      node_judge_.look();
      return machines_.pass(0) && node_judge_.queues_are_empty(missing);
    };
    if (!machines_.wait(empty_queues, limit_ns)) return stuck("queues do not empty");
  }

  const Settings& settings_;
  Machines machines_;
  NodeJudge node_judge_;
  Wiretap wiretap_;
  Operators operators_;
  VoterJudge voter_judge_;
  WriteProbe probe_;
  Clients clients_;
  HttpClients http_clients_{machines_};
  UserAdmin user_admin_{machines_, operators_, http_clients_};
  RangeClients range_clients_;
  SharingClients sharing_clients_{machines_, range_clients_.serial()};
  LogClients log_clients_{machines_, operators_};
  RangeJudge range_judge_;
  Watchers watchers_;
  KeyWatchers key_watchers_;
  HistoryClients history_clients_;
  std::optional<CutDrill> cut_drill_;
  StoreClients store_clients_;
  ZoneJudge zone_judge_;
  ZoneDrill zone_drill_;
  Chaos chaos_;
  PlacementDrill drill_;
  LogSpaceJudge log_space_judge_{machines_, operators_};
};

World* running_world = nullptr;

}  // namespace

RunResult run_seed(const Settings& settings, Trace trace) {
  ShrunkLimits limits(settings);
  World world(settings, std::move(trace));
  running_world = &world;
  RunResult result = world.run();
  running_world = nullptr;
  if (const std::string shrunk = limits.describe(); !result.violation.empty() && !shrunk.empty()) {
    result.violation += " [small limits: " + shrunk + "]";
  }
  return result;
}

uint64_t current_step() { return running_world ? running_world->steps() : 0; }

}  // namespace multiraft::sim
