#include "busy_home_drill.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "range_orders.h"
#include "router_calls.h"

namespace multiraft::sim {
namespace {

constexpr uint64_t kBusyWriters = 8;
constexpr int64_t kRateWindowNs = 150 * env::kMillisecond;
/// The rate must be back within so many windows.
constexpr int kRecoveryWindows = 8;
constexpr std::string_view kBusyKey = "a/busy";

class BusyHomeDrill {
 public:
  BusyHomeDrill(Machines& machines, Prng random)
      : machines_(machines), random_(random), calls_(machines, random_) {}

  void run(int64_t limit_ns) {
    machines_.say(0, "writers share a busy home");
    machines_.network().set_delay({2 * env::kMillisecond, 3 * env::kMillisecond});
    for (uint64_t writer = 0; writer < kBusyWriters; ++writer) write(writer, /*disturbs=*/false);
    commits_in_window();
    const uint64_t undisturbed = commits_in_window();
    write(kBusyWriters, /*disturbs=*/true);
    expect_half_of(undisturbed, "after one transaction has locked a busy home");
    has_second_key_ = true;
    commits_in_window();
    expect_half_of(undisturbed, "with their own keys in two ranges beside a busy home");
    MR_COVERAGE("sim: a busy home is disturbed");
    is_writing_ = false;
    machines_.network().set_delay({});
    if (!machines_.wait([this] { return open_ == 0; }, limit_ns)) {
      machines_.violate("STUCK: the writers of a busy home get no response");
    }
  }

 private:
  void expect_half_of(uint64_t undisturbed, const std::string& when) {
    commits_in_window();
    uint64_t best = 0;
    for (int i = 0; i < kRecoveryWindows && 2 * best < undisturbed; ++i) {
      best = std::max(best, commits_in_window());
    }
    if (2 * best >= undisturbed) return;
    machines_.violate("SLOW: " + when + ", its writers fall from " + std::to_string(undisturbed) +
                      " to " + std::to_string(best) + " commits");
  }

  uint64_t commits_in_window() {
    machines_.pass(kRateWindowNs);
    return std::exchange(commits_, 0);
  }

  void write(uint64_t writer, bool disturbs) {
    ++open_;
    const auto begin = [disturbs, own = "z/" + std::to_string(writer),
                        second = has_second_key_ ? "y/" + std::to_string(writer) : "",
                        value = "busy" + std::to_string(++numbers_)](keyspace::Router& router,
                                                                     auto done) {
      const std::string own_value = value + "own";
      kv::Transaction transaction{{}, {}, {}, value};
      transaction.then = {{kv::Operation::Kind::kPut, own, own_value},
                          {.kind = kv::Operation::Kind::kPut,
                           .key = kBusyKey,
                           .value = value,
                           .is_contested = !disturbs}};
      const std::string second_value = value + "second";
      if (!second.empty()) {
        transaction.then.push_back({kv::Operation::Kind::kPut, second, second_value});
      }
      router.transact(router.local_caller(), transaction, std::move(done));
    };
    calls_.call<service::WriteAnswer>(
        begin, [this, writer, disturbs, watch = lifetime_.watch()](const auto& reply) {
          if (watch.ended()) return;
          --open_;
          commits_ += reply.is_ok() ? 1 : 0;
          if (is_writing_ && !disturbs && reply.is_ok()) write(writer, /*disturbs=*/false);
        });
  }

  Machines& machines_;
  Prng random_;
  RouterCalls calls_;
  uint64_t numbers_ = 0;
  uint64_t commits_ = 0;
  uint64_t open_ = 0;
  bool has_second_key_ = false;
  bool is_writing_ = true;
  Lifetime lifetime_;
};

/// With less room, requests are refused instead of being slow.
bool has_room_for_busy_writers() {
  return std::ranges::all_of(
      std::initializer_list<const char*>{"attempts", "waiters per key", "waiters per range",
                                         "idempotency keys"},
      [](const char* name) { return limit_of(name, SIZE_MAX) == SIZE_MAX; });
}

}  // namespace

void run_busy_home_drill(Machines& machines, Operators& operators, int64_t limit_ns) {
  Prng random(machines.settings().seed ^ 0xb051);
  if (!machines.violation().empty() || !machines.settings().appends || random.chance(0.5) ||
      !has_room_for_busy_writers()) {
    return;
  }
  RangeOrders orders(machines, operators, machines.settings());
  if (orders.range_of(std::string(kBusyKey)) == orders.range_of("z/")) return;
  // If this fails, the two keys of a writer share a range, which is the easier case.
  (void)orders.split_and_wait("z/", env::kSecond);
  BusyHomeDrill(machines, random).run(limit_ns);
  std::string missing;
  if (!operators.await_settled(limit_ns, missing)) machines.violate("STUCK: " + missing);
}

}  // namespace multiraft::sim
