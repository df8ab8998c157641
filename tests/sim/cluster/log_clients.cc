#include "log_clients.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/coverage.h"
#include "base/span.h"
#include "kv/append.h"
#include "random_time.h"
#include "requests.h"

namespace multiraft::sim {
namespace {

constexpr uint64_t kLogBursts = 8;
constexpr int kAppendAttemptsMax = 4;
/// The keys that other clients put lie between these.
constexpr std::string_view kCompanionKey = "a/companion";
constexpr std::string_view kMaxKey = "a/counter/max";
constexpr std::string_view kBalanceKey = "a/counter/balance";
constexpr std::string_view kLogPrefix = "log/";
constexpr std::string_view kLogEnd = "log0";

}  // namespace

LogClients::LogClients(Machines& machines, Operators& operators)
    : machines_(machines),
      operators_(operators),
      random_(machines.settings().seed ^ 0xa99e2d),
      calls_(machines, random_) {}

void LogClients::begin() {
  const Settings& settings = machines_.settings();
  if (!settings.appends) return;
  orders_.emplace(machines_, operators_, settings);
  for (uint64_t i = 0; i < kLogBursts; ++i) {
    pause(draw_elections(random_, settings, static_cast<double>(settings.chaos_elections)),
          [this] { burst(); });
  }
}

void LogClients::pause(int64_t ns, std::function<void()> then) {
  ++open_;
  machines_.later(ns, [this, then = std::move(then)] {
    --open_;
    then();
  });
}

std::vector<std::string> LogClients::entries() const {
  std::vector<std::string> keys = truth().keys(std::string(kLogPrefix), std::string(kLogEnd));
  std::erase_if(keys, [](const std::string& key) { return !kv::is_log_key(kLogPrefix, key); });
  return keys;
}

void LogClients::burst() {
  if (random_.chance(0.25)) split();
  for (uint64_t left = random_.between(3, 7); left > 0; --left) {
    pause(draw_ns(random_, 0, 3 * env::kMillisecond), [this] {
      const uint64_t kind = random_.below(6);
      kind == 0 ? follow() : kind == 1 ? count_the_end() : append();
    });
  }
}

void LogClients::split() {
  const std::vector<std::string> keys = entries();
  if (keys.empty() || random_.chance(0.5)) {
    return orders_->split(std::string(kLogPrefix) + "00f");
  }
  orders_->split(key_after(keys[random_.below(keys.size())]));
}

void LogClients::append() {
  const std::string number = std::to_string(++numbers_);
  Append& made = appends_.emplace_back(Append{{}, "entry" + number, {}});
  const std::string tail = kv::log_tail(kLogPrefix);
  kv::Transaction transaction;
  if (random_.chance(0.7)) {
    made.companion = "companion" + number;
    transaction.then.push_back({kv::Operation::Kind::kPut, kCompanionKey, made.companion});
  }
  if (random_.chance(0.5)) {
    made.raises_to = static_cast<int64_t>(random_.between(1, 1'000));
    made.adds = random_.chance(0.5) ? 1 : -1;
    const auto change = [&](std::string_view key, int64_t by, kv::CounterRule rule) {
      transaction.then.push_back({.kind = kv::Operation::Kind::kAdd,
                                  .key = key,
                                  .by = by,
                                  .hides_sum = true,
                                  .rule = rule});
    };
    change(kMaxKey, made.raises_to, {.is_max = true});
    change(kBalanceKey, made.adds, {.deletes_at_zero = true});
  }
  transaction.then.push_back({kv::Operation::Kind::kAppend, tail, made.value});
  if (random_.chance(0.8)) transaction.token = made.value;
  made.transaction = kv::encode_transaction(transaction);
  attempt(made);
}

void LogClients::attempt(Append& append) {
  ++open_;
  const auto begin = [&append](keyspace::Router& router, auto done) {
    const keyspace::ClientCommand command(append.transaction);
    const kv::Transaction& transaction = command.view()->transaction;
    if (append.attempts++ == 0 && !transaction.token.empty()) {
      append.first_attempt_ms = router.time_for_retries_ms();
    }
    Caller caller = router.local_caller();
    caller.first_attempt_ms = append.first_attempt_ms;
    router.transact(caller, transaction, std::move(done));
  };
  calls_.call<service::WriteAnswer>(begin, [this, &append](const auto& reply) {
    --open_;
    answered(append, reply);
  });
}

void LogClients::answered(Append& append, const keyspace::Routed<service::WriteAnswer>& reply) {
  bool repeats = random_.chance(0.2);
  if (reply.is_ok()) {
    const kv::Outcome& outcome = reply.value().outcome;
    if (outcome.code != kv::ResultCode::kApplied || outcome.results.empty()) {
      return machines_.violate("WRONG: an append has no result");
    }
    MR_COVERAGE("sim: an append returns its key");
    const std::string key(outcome.results.back().value.view());
    if (append.key.value_or(key) != key) {
      return machines_.violate("TWICE: the retry of an append gets another key");
    }
    append.key = key;
  } else {
    machines_.say(0, "an append fails: " + reply.error().detail);
    repeats = leaves_doubt(reply.error());
    append.may_be_applied = append.may_be_applied || repeats;
    // WriteProbe puts a key into each range, which may be in the way.
    if (reply.error().reason == "log_blocked" &&
        entries() == truth().keys(std::string(kLogPrefix), std::string(kLogEnd))) {
      return machines_.violate("WRONG: a log that has only entries is blocked");
    }
  }
  if (repeats && append.first_attempt_ms != 0 && append.attempts < kAppendAttemptsMax) {
    pause(machines_.settings().heartbeat_ns, [this, &append] { attempt(append); });
  }
}

void LogClients::count_the_end() {
  ++open_;
  const std::vector<std::string> keys = entries();
  const auto begin = [start = keys.empty() ? std::string(kLogPrefix) : key_after(keys.back()),
                      value = "count" + std::to_string(++numbers_)](keyspace::Router& router,
                                                                    auto done) {
    const kv::Transaction transaction{{kv::count_compare(start, kLogEnd, 0)},
                                      {{kv::Operation::Kind::kPut, kCompanionKey, value}},
                                      {}};
    router.transact(router.local_caller(), transaction, std::move(done));
  };
  calls_.call<service::WriteAnswer>(begin, [this](const auto&) { --open_; });
}

void LogClients::follow() {
  ++open_;
  const service::ScanQuery query{
      seen_.empty() ? std::string(kLogPrefix) : key_after(*seen_.rbegin()), std::string(kLogEnd),
      /*items_max=*/100};
  const auto begin = [query](keyspace::Router& router, auto done) {
    router.scan(router.local_caller(), query, service::Consistency::kLinearizable, std::move(done));
  };
  calls_.call<service::ScanAnswer>(begin, [this](const auto& reply) {
    --open_;
    if (!reply.is_ok()) return;
    for (const kv::KvItem& item : reply.value().page.items) {
      if (kv::is_log_key(kLogPrefix, item.key)) seen_.emplace(item.key);
    }
  });
}

std::string LogClients::judge() const {
  std::map<std::string, std::string> key_of_value;
  uint64_t moment = 0;
  for (const std::string& key : entries()) {
    const KeySpace::Versions& versions = truth().versions(key);
    // Other clients delete spans, which trims the log.
    const bool is_trimmed = versions.size() == 2 && !versions[1].value;
    if (versions.size() != (is_trimmed ? 2 : 1) ||
        !key_of_value.emplace(*versions[0].value, key).second) {
      return "TWICE: entry " + key + " or its value was written twice";
    }
    if (versions[0].moment <= std::exchange(moment, versions[0].moment)) {
      return "ORDER: entry " + key + " has committed before a lower one";
    }
    if (!is_trimmed && !seen_.empty() && key < *seen_.rbegin() && !seen_.contains(key)) {
      return "ORDER: the reader of a log has missed entry " + key;
    }
  }
  int64_t highest = 0;
  int64_t balance = 0;
  for (const Append& append : appends_) {
    const auto found = key_of_value.find(append.value);
    const bool is_applied = found != key_of_value.end();
    if (append.key ? !is_applied || found->second != *append.key
                   : is_applied && !append.may_be_applied) {
      return "WRONG: the log does not have " + append.value + " as its client was told";
    }
    if (!append.companion.empty() && truth().is_applied(append.companion) != is_applied) {
      return "WRONG: only half of the transaction of " + append.value + " was applied";
    }
    if (!is_applied) continue;
    highest = std::max(highest, append.raises_to);
    balance += append.adds;
  }
  return judge_counters(highest, balance);
}

std::string LogClients::judge_counters(int64_t highest, int64_t balance) const {
  const auto number_in = [](const KeySpace::Version& version) {
    return version.value ? std::stoll(*version.value) : 0;
  };
  const KeySpace::Versions& maxima = truth().versions(std::string(kMaxKey));
  const KeySpace::Versions& balances = truth().versions(std::string(kBalanceKey));
  if (std::ranges::contains(balances, "0", &KeySpace::Version::value)) {
    return "WRONG: a counter with delete_at_zero has the value 0";
  }
  // Only the deletion of a span removes the max, and it removes the balance too.
  if (!std::ranges::all_of(maxima, [](const auto& version) { return version.value.has_value(); }))
    return "";
  if (maxima.empty()) return highest == 0 ? "" : "LOST: a max was never written";
  MR_COVERAGE("sim: a max and a balance are judged");
  if (!std::ranges::is_sorted(maxima, {}, number_in) || number_in(maxima.back()) != highest) {
    return "WRONG: a max has fallen, or is not the highest number of its transactions";
  }
  if (balances.empty() || number_in(balances.back()) != balance) {
    return "WRONG: a counter with delete_at_zero is not the sum of its adds";
  }
  return "";
}

}  // namespace multiraft::sim
