#pragma once
// Real routers, a real LockQueue and a real engine under a simulated clock. In the place of Raft,
// commands are delayed, lost and repeated, and their senders die.

#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/call_payload.h"
#include "base/cluster_version.h"
#include "base/prng.h"
#include "env/sim/sim_environment.h"
#include "keyspace/local_ranges.h"
#include "keyspace/router.h"
#include "keyspace/txn/questions.h"
#include "keyspace/txn/transactions.h"
#include "kv/testing/keyspace_ranges.h"
#include "service/txn/lock_queue.h"

namespace multiraft::keyspace {

/// Node 1 leads all ranges and sweeps. Node 2 coordinates.
class FaultyRanges {
 public:
  using Written = Callback<void(service::Reply<service::WriteAnswer>)>;

  class Node final : public service::Service,
                     public Peers,
                     service::RangeDirectory,
                     service::PartReader {
   public:
    Node(FaultyRanges& world, uint64_t id, Transactions& shared)
        : world_(world),
          id_(id),
          router(*this, *this, *world.executor, world.env.clock(),
                 std::make_shared<MemoryBudget>(limits::kMiB), {.transactions = &shared}) {}

   private:
    template <class T>
    using To = Callback<void(service::Reply<T>)>;

    NodeId node() const override { return id_; }
    const service::RangeDirectory& ranges() const override { return *this; }
    void write(const Caller&, GroupId, SharedBytes command, Written done) override {
      world_.send(std::move(command), std::move(done), id_ != NodeId(1));
    }
    void read_transaction(const Caller&, GroupId, SharedBytes command, Written done) override {
      world_.send(std::move(command), std::move(done), false);
    }
    service::PartReader* part_reader() override { return this; }
    void read_part(const Caller&, GroupId range,
                   std::shared_ptr<const service::PartRequest> request,
                   To<service::PartAnswer> done) override {
      world_.after(world_.delay(), [this, range, request, done = std::move(done)]() mutable {
        world_.read_part(range, *request, std::move(done));
      });
    }
    void group_info(GroupId, To<service::GroupInfo> done) override {
      service::GroupInfo info;
      info.leader = NodeId(1);
      done({std::move(info), {}});
    }
    std::optional<service::KeyRange> find(std::string_view key) const override {
      const kv::RangeDescriptor range = world_.ranges.descriptor(key);
      return service::KeyRange{world_.ranges.id_of(key), range.version, range.start, range.end};
    }
    std::vector<service::KeyRange> list(std::string_view, size_t) const override { return {}; }
    uint32_t cluster_version() const override { return kNewestClusterVersion; }
    bool is_silent(NodeId) const override {
      return world_.suspects_coordinator || world_.random.chance(world_.faults * 5);
    }
    void ask(NodeId, CallPayload request, int64_t,
             Callback<void(Result<CallPayload>)> done) override {
      Task serve = [this, request, done = std::move(done)]() mutable {
        world_.coordinator.router.serve(id_, request, std::move(done));
      };
      world_.delays_questions ? world_.after(env::kMillisecond, std::move(serve)) : serve();
    }

    // -- Not used by transactions.
    std::string host_of(NodeId) const override { return {}; }
    std::vector<service::MemberAddress> members_of(GroupId) const override { return {}; }
    std::optional<service::KeyRange> find_below(std::string_view) const override { return {}; }
    std::optional<service::KeyRange> get(GroupId) const override { return {}; }
    service::Administration& administration() override { std::abort(); }
    void read(const Caller&, GroupId, std::string, const service::ReadOptions&,
              To<service::ReadAnswer>) override {}
    void scan(const Caller&, GroupId, service::ScanQuery, const service::ReadOptions&,
              To<service::ScanAnswer>) override {}
    void watch(const Caller&, GroupId, service::WatchRequest, Task,
               To<service::WatchAnswer>) override {}
    void list_groups(GroupId, size_t, To<service::GroupPage>) override {}
    void range_stats(GroupId, NodeId, Callback<void(Result<service::RangeStats>)>) override {}
    void list_nodes(To<std::vector<service::NodeInfo>>) override {}
    void cluster_info(To<service::ClusterInfo>) override {}
    void create_group(const Caller&, GroupId, std::vector<NodeId>, To<service::Done>) override {}
    void split_range(const Caller&, GroupId, std::string, To<service::Done>) override {}
    void transfer_leadership(const Caller&, GroupId, NodeId, To<service::GroupInfo>) override {}
    void remove_member(const Caller&, GroupId, NodeId, To<service::Done>) override {}
    std::vector<service::ReadinessCheck> readiness() override { return {}; }
    void metrics(Callback<void(std::string)>) override {}

    FaultyRanges& world_;
    const NodeId id_;

   public:
    Router router;
  };

  FaultyRanges(kv::testing::EngineKind kind, uint64_t seed, kv::ChangeObserver& feed)
      : ranges(kind, {&feed, nullptr, &swept.tables()}), random(seed) {
    executor->post([this] { leader.router.start_sweeper(); });
  }
  ~FaultyRanges() { executor->stop(); }

  void after(int64_t ns, Task task) { executor->run_at(env.clock().now() + ns, std::move(task)); }

  Transactions swept;
  Transactions coordinated;
  kv::testing::KeyspaceRanges ranges;
  Prng random;
  size_t entries = 0;
  double faults = 0;                 ///< The probability of each kind of fault, per command.
  bool coordinator_is_dead = false;  ///< It gets no answer.
  /// Commands for which it returns true are refused.
  std::function<bool(const SharedBytes&)> refuses = [](const SharedBytes&) { return false; };
  /// The next step of this kind is executed two seconds late.
  std::optional<kv::Step::Kind> held_up;
  /// The sender of the next step of this kind learns after two seconds that the answer is lost.
  std::optional<kv::Step::Kind> unanswered;
  bool suspects_coordinator = false;
  bool answers_probes = true;
  std::function<void(const service::PartRequest&)> before_part = [](const auto&) {};
  bool delays_questions = false;
  int refused_for_locks = 0;  ///< Commands that the queue has let through too early.
  env::SimEnvironment env;
  const std::unique_ptr<env::Executor> executor = env.start_executor("worker");
  Node leader{*this, 1, swept};
  Node coordinator{*this, 2, coordinated};

 private:
  static std::string key_of(const SharedBytes& command) {
    if (const auto step = kv::decode_step(command)) return std::string(step->key());
    const ClientCommand client(command);
    const kv::CommandView& view = *client.view();
    const bool is_transaction = view.kind == kv::CommandKind::kTransaction;
    return std::string(is_transaction ? kv::remembering_key(view.transaction) : view.key);
  }

  /// Sometimes longer than the sweeper waits, or than a fence stands.
  int64_t delay() {
    const int64_t most = random.chance(faults) ? 4 * env::kSecond : 2 * env::kMillisecond;
    return 1 + static_cast<int64_t>(random.below(static_cast<uint64_t>(most)));
  }

  host::WriteResult apply(const SharedBytes& command) {
    ++entries;
    kv::Outcome outcome = ranges.run(key_of(command), command, wall_time_of(env.clock()));
    if (outcome.code == kv::ResultCode::kLocked) ++refused_for_locks;
    host::WriteResult result;
    result.result = kv::encode_outcome(outcome, LogIndex());
    return result;
  }

  /// It takes no turns and has no history, so locks and missing keys fail the round.
  void read_part(GroupId range, const service::PartRequest& request,
                 Callback<void(service::Reply<service::PartAnswer>)> done) {
    if (request.selectors.empty()) {
      return after(answers_probes ? 1 : 3 * env::kSecond, [done = std::move(done)]() mutable {
        done({service::PartAnswer(), {}});
      });
    }
    before_part(request);
    const std::string& key = request.selectors.front().start;
    Result<kv::PartRows> part =
        ranges[key].reader()->read_part(request.selectors, request.bytes_max);
    if (!part || ranges.id_of(key) != range) return done({service::range_moved(), {}});
    service::confirm(request, range, nullptr, *part);
    done({service::PartAnswer{std::move(*part)}, {}});
  }

  void propose(SharedBytes command, service::LockQueue::Written done) {
    const bool is_step = kv::step_kind(command).has_value();
    if (is_step && kv::step_kind(command) == held_up) {
      held_up.reset();
      return after(2 * env::kSecond,
                   [this, command, done = std::move(done)]() mutable { done(apply(command)); });
    }
    if (is_step && kv::step_kind(command) == unanswered) {
      unanswered.reset();
      host::WriteResult lost = apply(command);
      lost.status = Status(StatusCode::kUnknownOutcome, "no answer");
      return after(2 * env::kSecond, [lost, done = std::move(done)]() mutable { done(lost); });
    }
    const bool is_lost = random.chance(faults);
    const bool is_unanswered = is_lost || random.chance(faults);
    const int64_t delay_ns = delay();
    if (is_step && (is_lost ? random.chance(0.5) : random.chance(faults))) {
      // Nodes repeat a command only if its sender is in doubt. A commit relies on that, like any
      // write without an idempotency key, so its copy does not overtake one that gets a response.
      const bool follows = !is_unanswered && kv::step_kind(command) == kv::Step::Kind::kCommit;
      const uint64_t late_ns = random.below(random.chance(0.5) ? 10'000'000 : 3'000'000'000);
      after((follows ? delay_ns + 1 : 0) + static_cast<int64_t>(late_ns),
            [this, command] { apply(command); });
    }
    after(delay_ns, [this, command, is_lost, is_unanswered, done = std::move(done)]() mutable {
      host::WriteResult result = is_lost ? host::WriteResult() : apply(command);
      if (is_unanswered) result.status = Status(StatusCode::kUnknownOutcome, "no answer");
      const int64_t wait = is_unanswered && random.chance(0.5) ? 2 * env::kSecond : delay();
      after(wait, [result, done = std::move(done)]() mutable { done(result); });
    });
  }

  void send(SharedBytes command, Written done, bool may_die) {
    const std::optional<kv::Step::Kind> step = kv::step_kind(command);
    if (refuses(command))
      return done({service::Error{StatusCode::kUnavailable, "no leader", {}}, {}});
    const bool dies = may_die && random.chance(faults / 2);
    auto answer = [this, may_die, dies,
                   done = std::move(done)](const host::WriteResult& result) mutable {
      if (dies || (may_die && coordinator_is_dead)) return;
      if (!result.status)
        return done({service::Error{result.status.code(), result.status.message(), {}}, {}});
      const kv::Outcome outcome = *kv::decode_outcome(result.result, LogIndex());
      if (outcome.code == kv::ResultCode::kNotInRange) return done({service::range_moved(), {}});
      done({service::WriteAnswer{outcome}, {}});
    };
    if (step > kv::Step::Kind::kLock) return propose(std::move(command), std::move(answer));
    const std::string key = key_of(command);
    queue_.write(leader.router.accounts().for_peer(), ranges.id_of(key), ranges[key].reader(),
                 std::move(command), std::move(answer));
  }

  service::LockQueue queue_{
      *executor, env.clock(), std::make_shared<service::LockBudget>(swept.tables(), limits::kMiB),
      [this](const admission::Account&, GroupId range, SharedBytes command,
             service::LockQueue::Written done) {
        if (ranges.id_of(key_of(command)) != range) {
          host::WriteResult moved;
          moved.result.code = static_cast<uint64_t>(kv::ResultCode::kNotInRange);
          return after(1, [moved, done = std::move(done)]() mutable { done(moved); });
        }
        propose(std::move(command), std::move(done));
      },
      std::bind_front(&Transactions::has_failed, &swept)};
};

}  // namespace multiraft::keyspace
