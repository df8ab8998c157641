#include "sharing_drill.h"

#include <algorithm>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/cluster_version.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "kv/txn/txn_rows.h"
#include "random_time.h"
#include "range_orders.h"

namespace multiraft::sim {
namespace {

/// Two runs lose without a reservation. The others are for reservations that end with a change of
/// the leader or of the range.
constexpr uint64_t kSlowRunsMax = 6;
constexpr int64_t kSlowFunctionNs = 40 * env::kMillisecond;
constexpr int64_t kContentionNs = 500 * env::kMillisecond;
/// The coordinator waits 200 ms for a home that does not respond.
constexpr int64_t kHomeWaitNs = 200 * env::kMillisecond;
constexpr int64_t kStrandedLockNsMax = kHomeWaitNs + 100 * env::kMillisecond;
constexpr int64_t kLostHomeNs = env::kSecond;
constexpr int64_t kSettlingNsMax = 10 * env::kSecond;
constexpr int64_t kSharingStepNs = 5 * env::kMillisecond;

/// Gives each item a range of its own, if the cluster accepts that.
void separate_items(Machines& machines, RangeOrders& orders, const SharingClients& clients) {
  const std::vector<std::string>& items = clients.items();
  for (size_t i = 1; i < items.size(); ++i) {
    if (orders.range_of(items[i - 1]) == orders.range_of(items[i])) {
      orders.split_and_wait(items[i].substr(0, items[i].size() - 1),
                            2 * machines.settings().election_ns());
    }
  }
}

bool has_exclusive_lock(const KeySpace& truth, const std::string& key) {
  return std::ranges::any_of(truth.ranges(), [&](GroupId range) {
    return truth.borders(range)->owns(key) &&
           truth.rows(range).stored.contains({kv::Space::kTransactions, kv::lock_row_key(key)});
  });
}

class SharingDrill : public std::enable_shared_from_this<SharingDrill> {
 public:
  SharingDrill(Machines& machines, Operators& operators, SharingClients& clients,
               RangeClients& others, int64_t limit_ns, Prng random)
      : machines_(machines),
        operators_(operators),
        clients_(clients),
        others_(others),
        limit_ns_(limit_ns),
        random_(random),
        orders_(machines, operators, machines.settings()),
        executor_(machines.scheduler(), "sharing drill", false,
                  std::make_shared<std::vector<env::SimExecutor*>>()) {}
  ~SharingDrill() { executor_.halt(); }

  void run() {
    separate_items(machines_, orders_, clients_);
    if (!come_to_rest()) return;
    contend();
    if (!come_to_rest()) return;
    if (!draw_outage()) {
      // A range has the nodes of its parent at first, so they would fail together.
      const GroupId range = orders_.range_of(clients_.items().front());
      const std::vector<uint64_t> voters = voters_of(clients_.items().front());
      std::vector<uint64_t> spare = machines_.serving();
      std::erase_if(spare, [&](uint64_t id) { return std::ranges::count(voters, id) > 0; });
      if (!spare.empty()) operators_.move_replica(range, spare[random_.below(spare.size())]);
      if (!machines_.pass(machines_.settings().election_ns()) || !come_to_rest()) return;
    }
    lose_home();
    come_to_rest();
  }

 private:
  using Result = SharingClients::Result;
  /// Sends one request after the other.
  struct Worker {
    std::string what;
    std::function<void(SharingClients::Done)> request;
    env::MonotonicTime since;  ///< Of its last response that was not an error.
    uint64_t responses = 0;
  };
  /// The failure of `lost` costs the range of `home` its majority, but not that of `other`.
  struct Outage {
    std::string home;
    std::string other;
    std::vector<uint64_t> lost{};
    std::vector<uint64_t> survivors{};  ///< Of the voters of `other`.
  };

  const KeySpace& truth() const { return machines_.agreement().key_space(); }

  bool come_to_rest() {
    std::string missing;
    const auto has_ended = [&] {
      missing = "a request is not answered";
      return clients_.idle() && others_.transactions_have_ended(missing);
    };
    if (machines_.wait(has_ended, limit_ns_) && operators_.await_settled(limit_ns_, missing)) {
      return true;
    }
    machines_.violate("STUCK: transactions on shared keys do not end: " + missing);
    return false;
  }

  // -- Contention.

  void contend() {
    const std::string counter = clients_.expiring_counter();
    clients_.add(counter, [](Result) {});
    machines_.pass(env::kSecond - kContentionNs / 2);
    slow_down_links();
    machines_.say(0, "clients contend for shared keys");
    for (int i = 0; i < 3; ++i) {
      start("an add", [this, counter](auto done) { clients_.add(counter, done); });
    }
    for (int i = 0; i < 2; ++i) {
      start("a read of several ranges", [this](auto done) { clients_.audit(done); });
    }
    start("a read of a counter", [this, counter](auto done) { clients_.read(counter, done); });
    start("an update", [this](auto done) { clients_.update(done); });
    start("a move", [this](auto done) { clients_.move(done); });
    if (random_.chance(0.3)) start("a refresh", [this](auto done) { clients_.refresh(done); });
    start("a slow transact", [this](auto done) { transact_slowly(done); });

    // Ranges still move and merge, and a request may have to wait for a new leader.
    const int64_t patience_ns = 2 * env::kSecond + 5 * machines_.settings().election_ns();
    const env::MonotonicTime began = machines_.now();
    const auto has_expired = [&] {
      return std::ranges::any_of(truth().versions(counter), [](const auto& v) { return !v.value; });
    };
    const auto has_response = [](const Worker& worker) { return worker.responses > 0; };
    while (machines_.pass(kSharingStepNs)) {
      const env::MonotonicTime now = machines_.now();
      for (const Worker& worker : workers_) {
        if (now - worker.since > patience_ns) starve(worker.what);
      }
      if (now - began < kContentionNs) continue;
      if (!has_room_to_wait()) break;
      if (now - began > patience_ns && !has_expired()) starve("the expiry of a busy counter");
      if (has_expired() && std::ranges::all_of(workers_, has_response)) break;
    }
    MR_COVERAGE("sim: all clients get on under contention");
    is_contending_ = false;
    machines_.network().set_delay({});
  }

  /// A full queue refuses requests instead of giving them a turn.
  bool has_room_to_wait() const {
    return limit_of("waiters per key", workers_.size()) == workers_.size() &&
           limit_of("waiters per range", workers_.size()) == workers_.size();
  }

  /// The passes of a read only race with commits if some ranges are farther away than others.
  void slow_down_links() {
    for (const uint64_t from : machines_.ids()) {
      for (const uint64_t to : machines_.ids()) {
        if (from == to || random_.chance(0.6)) continue;
        const int64_t ns = draw_ns(random_, env::kMillisecond, 6 * env::kMillisecond);
        machines_.network().set_delay(SimNode::host_name(NodeId(from)),
                                      SimNode::host_name(NodeId(to)), {ns / 2, ns});
      }
    }
  }

  void start(std::string what, std::function<void(SharingClients::Done)> request) {
    work(workers_.emplace_back(Worker{std::move(what), std::move(request), machines_.now()}));
  }

  void work(Worker& worker) {
    if (!is_contending_) return;
    worker.request([weak = weak_from_this(), &worker](Result result) {
      const auto self = weak.lock();
      if (!self) return;
      const bool is_error = result == Result::kError;
      if (!is_error) {
        worker.since = self->machines_.now();
        ++worker.responses;
      }
      self->machines_.later(draw_ns(self->random_, 0, (is_error ? 20 : 2) * env::kMillisecond),
                            [weak, &worker] {
                              if (const auto drill = weak.lock()) drill->work(worker);
                            });
    });
  }

  /// It pauses afterwards, because the others cannot race while it has its turn.
  void transact_slowly(const SharingClients::Done& done) {
    clients_.transact(kSlowFunctionNs, kSlowRunsMax, [this, done](Result result) {
      if (result == Result::kConflict) starve("a slow transact loses all its runs, and");
      const bool has_failed = result == Result::kError;
      machines_.later(has_failed ? 0 : kContentionNs / 2, [done, result] { done(result); });
    });
  }

  void starve(const std::string& what) {
    machines_.violate("STARVED: " + what +
                      " does not end under contention; last error: " + clients_.last_error());
  }

  // -- A home without a majority.

  std::vector<uint64_t> voters_of(const std::string& key) {
    std::vector<uint64_t> voters;
    const auto view = operators_.view();
    const registry::GroupRecord* const record = view->group(orders_.range_of(key));
    if (record == nullptr) return voters;
    for (const registry::MemberRecord& member : record->members) {
      if (member.voter) voters.push_back(member.replica.node().value);
    }
    return voters;
  }

  std::optional<Outage> draw_outage() {
    const std::vector<std::string>& items = clients_.items();
    for (int tries = 0; tries < 30; ++tries) {
      Outage outage{items[random_.below(items.size())], items[random_.below(items.size())]};
      outage.lost = voters_of(outage.home);
      for (size_t kept = (outage.lost.size() + 1) / 2; outage.lost.size() > kept;) {
        outage.lost.erase(outage.lost.begin() +
                          static_cast<ptrdiff_t>(random_.below(outage.lost.size())));
      }
      const auto is_lost = [&](uint64_t id) { return std::ranges::count(outage.lost, id) > 0; };
      outage.survivors = voters_of(outage.other);
      const size_t failed = std::erase_if(outage.survivors, is_lost);
      if (outage.survivors.size() > failed && !is_lost(orders_.leader_of(outage.other))) {
        return outage;
      }
    }
    return std::nullopt;
  }

  /// The coordinator adds three round trips to its wait, and its estimate of them falls slowly
  /// after earlier faults. If an estimate never falls, the drill goes on and judges the result.
  void await_settled_round_trips() {
    const auto is_settled = [&](uint64_t id) {
      return machines_.node(id).host().time_limit_ns(kHomeWaitNs, 3) <=
             kStrandedLockNsMax - 2 * kSharingStepNs;
    };
    const env::MonotonicTime end = machines_.now() + kSettlingNsMax;
    while (!std::ranges::all_of(machines_.serving(), is_settled) && machines_.now() < end) {
      if (!machines_.pass(kSharingStepNs)) return;
    }
  }

  void lose_home() {
    await_settled_round_trips();
    const std::optional<Outage> outage = draw_outage();
    if (!outage) return;
    const uint64_t coordinator = outage->survivors[random_.below(outage->survivors.size())];
    const auto write = [&] {
      clients_.put_both(outage->home, outage->other, coordinator, [](Result) {});
    };
    // The coordinator has then just seen the majority.
    write();
    if (!machines_.pass(kSharingStepNs) || has_exclusive_lock(truth(), outage->other)) return;
    for (const uint64_t id : outage->lost) machines_.cut_off(id, kLostHomeNs);
    const env::MonotonicTime end = machines_.now() + kLostHomeNs;
    machines_.pass(draw_ns(random_, 51 * env::kMillisecond, 150 * env::kMillisecond));
    if (has_exclusive_lock(truth(), outage->other)) return;  // The first write was too slow.
    write();
    int64_t locked_ns = 0;
    while (machines_.now() < end && machines_.pass(kSharingStepNs)) {
      if (!has_exclusive_lock(truth(), outage->other)) continue;
      locked_ns += kSharingStepNs;
      if (locked_ns >= kHomeWaitNs) excuse_futile_handover(*outage);
    }
    if (locked_ns > 0) MR_COVERAGE("sim: a key is locked for a home without a majority");
    if (locked_ns - excused_ns_ <= kStrandedLockNsMax) return;
    machines_.violate("STRANDED: key \"" + outage->other + "\" is locked for " +
                      std::to_string(locked_ns / env::kMillisecond) +
                      " ms by a transaction that began after its home had lost its majority");
  }

  /// A leader that hands over to a lost node takes no proposal until it gives up, so it cannot
  /// remove the lock, whatever the coordinator does. The present step then does not count.
  void excuse_futile_handover(const Outage& outage) {
    const uint64_t leader = orders_.leader_of(outage.other);
    if (std::ranges::count(machines_.serving(), leader) == 0) return;
    machines_.node(leader).host().status(
        orders_.range_of(outage.other), executor_,
        [this, lost = outage.lost](const multiraft::Result<host::ReplicaStatus>& status) {
          if (status && std::ranges::count(lost, status->raft.transfer_target.node().value) > 0) {
            excused_ns_ += kSharingStepNs;
          }
        });
  }

  Machines& machines_;
  Operators& operators_;
  SharingClients& clients_;
  RangeClients& others_;
  const int64_t limit_ns_;
  Prng random_;
  RangeOrders orders_;
  env::SimExecutor executor_;
  std::list<Worker> workers_;
  int64_t excused_ns_ = 0;
  bool is_contending_ = true;
};

}  // namespace

void upgrade_with_locks(Machines& machines, Operators& operators, SharingClients& clients) {
  const Settings& settings = machines.settings();
  if (!settings.upgrades) return;
  constexpr uint64_t kOldNode = 1;
  Prng random(settings.seed ^ 0x0b62ade);
  {
    RangeOrders orders(machines, operators, settings);
    separate_items(machines, orders, clients);
  }
  const auto has_locks = [&] {
    return std::ranges::any_of(clients.items(), [&](const std::string& key) {
      return has_exclusive_lock(machines.agreement().key_space(), key);
    });
  };
  // The old node coordinates transactions, and is replaced by the new binary in the middle of them.
  for (int steps = 0; steps < 100 && !has_locks(); ++steps) {
    if (steps % 25 == 0) clients.burst(kOldNode);
    machines.pass(env::kMillisecond / 5);
  }
  machines.crash(kOldNode, env::CrashMode::kKeepAll, env::kMillisecond);
  const auto is_upgraded = [&] {
    if (operators.view()->cluster_version() == kNewestClusterVersion) return true;
    if (random.chance(0.2)) clients.burst();
    return false;
  };
  if (!machines.wait(is_upgraded, 200 * settings.election_ns())) {
    return machines.violate("STUCK: the cluster version does not rise");
  }
  if (has_locks()) MR_COVERAGE("sim: the cluster version rises while keys are locked");
  clients.burst();
}

void run_sharing_drill(Machines& machines, Operators& operators, SharingClients& clients,
                       RangeClients& others, int64_t limit_ns) {
  Prng random(machines.settings().seed ^ 0x54a2d1);
  if (!machines.violation().empty() || !machines.settings().sharing || random.chance(0.5)) return;
  std::make_shared<SharingDrill>(machines, operators, clients, others, limit_ns, random)->run();
}

}  // namespace multiraft::sim
