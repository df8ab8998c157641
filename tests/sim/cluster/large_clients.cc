#include "large_clients.h"

#include <algorithm>
#include <bit>
#include <format>
#include <memory>
#include <utility>

#include "keyspace/router.h"
#include "kv/command.h"
#include "service/administration.h"

namespace multiraft::sim {
namespace {

constexpr size_t kLargeCallsAtOnce = 512;
constexpr int64_t kPreparationNsMax = 3'600 * env::kSecond;
constexpr int64_t kSettledNs = 5 * env::kSecond;
constexpr int64_t kSettlingNsMax = 600 * env::kSecond;
constexpr uint64_t kTicksPerSecond = 100;
constexpr uint64_t kTicksPerHealth = 25;
constexpr uint64_t kWriteStride = 7'919;  ///< A prime, so that all ranges get their turn.

std::string first_key_of(uint64_t range) { return std::format("k{:06}", range); }

}  // namespace

/// In turn, so that equal intervals have equal work.
uint64_t LargeClients::any_node() { return cluster_.size() - ++calls_ % (cluster_.size() / 2); }

/// Each write has an idempotency key, like those of the client libraries.
void LargeClients::put(const std::string& key, const std::string& value, Done done) {
  const std::string token = std::to_string(random_.next());
  kv::WriteOptions options;
  options.token = token;
  cluster_.on(any_node(), [this, key, command = kv::encode_put(key, value, options),
                           done = std::move(done)](keyspace::Router& router) {
    router.write(router.local_caller(), key, command, [this, key, done](const auto& reply) {
      if (reply.is_ok()) return done();
      cluster_.violate("FAILED CALL: a write of " + key + ": " + reply.error().detail);
    });
  });
}

void LargeClients::split(std::string key, Done done) {
  cluster_.on(any_node(), [this, key, done = std::move(done)](keyspace::Router& router) {
    router.split(router.local_caller(), {key}, 0, [this, key, done](const auto& reply) {
      if (reply.is_ok()) return done();
      cluster_.say("a split is retried: " + reply.error().detail);
      split(key, done);
    });
  });
}

bool LargeClients::run_all(const std::string& what, size_t count,
                           const std::function<void(size_t, Done)>& start) {
  size_t started = 0;
  const auto ended = std::make_shared<size_t>(0);
  return cluster_.wait(what + " do not end", kPreparationNsMax, [&] {
    while (started < count && started - *ended < kLargeCallsAtOnce) {
      start(started++, [ended] { ++*ended; });
    }
    return *ended == count;
  });
}

/// A range splits once at a time, so each round halves all ranges.
bool LargeClients::split_evenly(uint64_t stride) {
  for (uint64_t step = std::bit_floor(ranges_) * stride; step >= stride; step /= 2) {
    const uint64_t count = ((ranges_ - 1) / step + 1) / 2;
    const auto halve = [&](size_t i, Done done) {
      split(first_key_of((2 * i + 1) * step), std::move(done));
    };
    if (!run_all("the splits", count, halve)) return false;
  }
  return true;
}

bool LargeClients::fill() {
  return run_all("the first writes", ranges_, [this](size_t range, Done done) {
    put(first_key_of(range), std::string(kFillBytes, 'f'), std::move(done));
  });
}

std::map<NodeId, uint64_t> LargeClients::count_replicas() {
  const auto replicas = std::make_shared<std::map<NodeId, uint64_t>>();
  cluster_.on(cluster_.size(), [replicas](keyspace::Router& router) {
    for (const service::KeyRange& range : router.service().ranges().list("", SIZE_MAX)) {
      for (const service::MemberAddress& member : router.service().members_of(range.id)) {
        ++(*replicas)[member.node];
      }
    }
  });
  cluster_.wait("a node does not list the ranges", env::kSecond,
                [&] { return !replicas->empty(); });
  return *replicas;
}

bool LargeClients::settle() {
  const env::MonotonicTime end = cluster_.now() + kSettlingNsMax;
  for (auto before = count_replicas(); cluster_.pass(kSettledNs);) {
    const auto replicas = count_replicas();
    cluster_.say(std::format("{} nodes have replicas", replicas.size()));
    const bool is_spread = replicas.size() == cluster_.size();
    if (std::exchange(before, replicas) == replicas && is_spread && is_healthy_) return true;
    if (cluster_.now() > end)
      cluster_.violate("STUCK: the ranges keep moving, or health is not ok");
  }
  return false;
}

bool LargeClients::pause_placement(bool pauses) {
  const auto change = [this, pauses](size_t, Done done) {
    cluster_.on(cluster_.size(), [this, pauses, done = std::move(done)](keyspace::Router& router) {
      router.service().administration().change(
          router.local_caller(), service::PausePlacement{pauses}, {},
          [this, done](const service::Reply<service::ChangeAnswer>& reply) {
            reply.is_ok() ? done() : cluster_.violate("FAILED CALL: " + reply.error().detail);
          });
    });
  };
  return run_all("the changes of placement", 1, change) && (!pauses || cluster_.pass(kSettledNs));
}

void LargeClients::tick() {
  if (++ticks_ % kTicksPerHealth == 0) ask_health();
  if (written_ranges_ != 0 && ticks_ % (kTicksPerSecond / writes_per_second_) == 0) write();
  if (random_.chance(splits_per_second_ / kTicksPerSecond)) {
    split(std::format("{}/{}", first_key_of(random_.below(ranges_)), ticks_),
          [this] { ++splits_; });
  }
}

/// The writes of a key do not overlap, so that its last value is known.
void LargeClients::write() {
  const uint64_t range = ++writes_ * kWriteStride % written_ranges_ * ranges_ / written_ranges_;
  const std::string key = first_key_of(range) + "/w";
  if (!open_keys_.insert(key).second) return;
  values_[key] = std::to_string(ticks_);
  put(key, values_[key], [this, key, began = cluster_.now()] {
    open_keys_.erase(key);
    longest_write_ns_ = std::max(longest_write_ns_, cluster_.now() - began);
  });
}

void LargeClients::ask_health() {
  cluster_.on(cluster_.size() - 1, [this, expected = expected_](keyspace::Router& router) {
    range_count_ = router.service().ranges().count();
    router.service().administration().health([this, expected](const service::Health& health) {
      is_healthy_ = health.status() == "ok";
      if (is_healthy_) return;
      const std::string report =
          std::format("health is {}: {}", health.status(), health.problems.front().summary);
      const bool is_allowed = expected == Health::kAny || expected != expected_ ||
                              (expected == Health::kAvailable && health.status() == "degraded");
      is_allowed ? cluster_.say(report) : cluster_.violate("FALSE HEALTH: " + report);
    });
  });
}

}  // namespace multiraft::sim
