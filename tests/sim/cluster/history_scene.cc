#include "history_scene.h"

#include <algorithm>

#include "base/coverage.h"
#include "kv/command.h"
#include "kv/stored_value.h"
#include "random_time.h"

namespace multiraft::sim {
namespace {

/// Ends the keys of write_unusually(). They are in no history of the linearizability checker.
constexpr char kUnusualSuffix = '~';
constexpr int64_t kCutNs = 2 * env::kMillisecond;

}  // namespace

HistoryScene::HistoryScene(Machines& machines, RangeClients& writers)
    : machines_(machines),
      writers_(writers),
      random_(machines.settings().seed ^ 0x415707),
      calls_(machines, random_),
      judge_(truth()),
      pin_judge_(machines, writers) {}

void HistoryScene::pause(double elections_max, std::function<void()> what) {
  machines_.later(draw_elections(random_, machines_.settings(), elections_max), std::move(what));
}

HistoryScene::Span HistoryScene::draw_span() {
  const uint64_t keys = machines_.settings().range_keys;
  const auto [low, high] = std::minmax({random_.below(keys), random_.below(keys)});
  Span span;
  if (random_.chance(0.4)) span.start = "k" + std::to_string(low);
  if (random_.chance(0.4)) span.end = "k" + std::to_string(high) + "m";
  return span;
}

std::string HistoryScene::draw_key() {
  std::string key = "k" + std::to_string(random_.below(machines_.settings().range_keys));
  if (random_.chance(0.4))
    key += random_.chance(0.5) ? kUnusualSuffix : SerialJudge::kCounterSuffix;
  return key;
}

// -- Writes.

void HistoryScene::provoke_writes() { write_during(kCutNs, random_.below(5)); }

void HistoryScene::write_during(int64_t ns, uint64_t count) {
  for (; count > 0; --count) {
    machines_.later(draw_ns(random_, 0, ns), [this] {
      if (!provokes_writes_) return;
      if (random_.chance(0.02)) return load_old_row();
      random_.chance(0.25) ? write_unusually() : writers_.write_once();
    });
  }
}

std::string HistoryScene::draw_unusual_key() {
  return unusual_key(random_.below(machines_.settings().range_keys));
}

std::string HistoryScene::unusual_key(uint64_t number) {
  return "k" + std::to_string(number) + kUnusualSuffix;
}

void HistoryScene::write_much(const std::string& key) {
  if (!provokes_writes_) return;
  // A large value would fill a range that has a small limit.
  write_sized(key, machines_.settings().range_bytes_max == 0 ? 500 : 0);
}

void HistoryScene::write_sized(const std::string& key, uint64_t bytes) {
  std::string value = "u" + std::to_string(++writes_);
  if (bytes > value.size()) value.resize(bytes, '.');
  kv::Transaction transaction;
  transaction.then = {{kv::Operation::Kind::kPut, key, value, /*ttl_seconds=*/1}};
  send(transaction);
}

void HistoryScene::transact_with(const std::string& first) {
  const std::string second = draw_unusual_key();
  if (provokes_writes_ && first != second) write_at(0, {first, second});
}

void HistoryScene::write_at(uint64_t node, const std::vector<std::string>& keys,
                            std::function<void()> done) {
  std::vector<std::string> values(keys.size());
  kv::Transaction transaction;
  for (size_t i = 0; i < keys.size(); ++i) {
    values[i] = "u" + std::to_string(++writes_);
    transaction.then.push_back({kv::Operation::Kind::kPut, keys[i], values[i], /*ttl_seconds=*/1});
  }
  send(transaction, node, std::move(done));
}

void HistoryScene::write_unusually() {
  using Kind = kv::Operation::Kind;
  const std::string key = draw_unusual_key();
  const std::string value = "u" + std::to_string(++writes_);
  const std::string second_value = value + " again";
  kv::Transaction transaction;
  transaction.then.push_back({Kind::kPut, key, value, /*ttl_seconds=*/1});
  if (random_.chance(0.6)) {
    transaction.then.push_back(random_.chance(0.7) ? kv::Operation{Kind::kPut, key, second_value, 2}
                                                   : kv::Operation{Kind::kDelete, key});
  }
  send(transaction);
}

void HistoryScene::load_old_row() {
  constexpr int64_t kLifeMs = 2'000;
  const std::string value = "u" + std::to_string(++writes_);
  const std::string key = draw_unusual_key() + value + kUnusualSuffix;
  const kv::WallTime expires_at(
      static_cast<uint64_t>(machines_.scheduler().clock().wall_ns() / env::kMillisecond + kLifeMs));
  const std::string stored = std::string(kv::ValueHead(kv::Revision(1), expires_at).view()) + value;
  for (const GroupId range : truth().ranges()) {
    if (!truth().borders(range)->contains(key)) continue;
    ++open_writes_;
    calls_.call<service::WriteAnswer>(
        [range, load = kv::encode_load({kv::Revision(1), {{key, stored}}})](
            keyspace::Router& router, auto done) {
          router.service().write(
              router.local_caller(), range, load,
              [done](service::Reply<service::WriteAnswer> reply) { done({std::move(reply)}); });
        },
        [this](const auto&) { --open_writes_; }, machines_.leader(range));
  }
}

void HistoryScene::send(const kv::Transaction& transaction, uint64_t node,
                        std::function<void()> done) {
  ++open_writes_;
  calls_.call<service::WriteAnswer>(
      [bytes = kv::encode_transaction(transaction)](keyspace::Router& router, auto written) {
        const keyspace::ClientCommand command(bytes);
        router.transact(router.local_caller(), command.view()->transaction, std::move(written));
      },
      [this, then = std::move(done)](const auto&) {
        --open_writes_;
        if (then) then();
      },
      node);
}

bool HistoryScene::have_writes_ended(std::string& missing) const {
  missing = "a write is not answered";
  if (open_writes_ > 0) return false;
  return std::ranges::none_of(truth().keys("", ""), [&](const std::string& key) {
    missing = "key \"" + key + "\" does not expire";
    return key.ends_with(kUnusualSuffix) && truth().exists(key);
  });
}

// -- Snapshots.

void HistoryScene::take_snapshot(const Span& span, uint32_t ttl_seconds, SnapshotDone done) {
  provoke_writes();
  machines_.later(draw_ns(random_, 0, kCutNs / 2),
                  [=, this] { take_snapshot_at(0, span, ttl_seconds, done); });
}

void HistoryScene::take_snapshot_at(uint64_t node, const Span& span, uint32_t ttl_seconds,
                                    SnapshotDone done, bool is_backup) {
  calls_.call<keyspace::Snapshot>(
      [span, ttl_seconds, is_backup](keyspace::Router& router, auto created) {
        router.snapshots().create(router.local_caller(), span.start, span.end, ttl_seconds,
                                  std::move(created), is_backup);
      },
      [this, span, ttl_seconds, done = std::move(done),
       called = truth().moment()](const auto& reply) {
        if (!reply.is_ok()) {
          machines_.say(0, "a snapshot fails: " + reply.error().detail);
          return done(reply);
        }
        const keyspace::Snapshot& snapshot = reply.value();
        machines_.say(0, "snapshot " + std::to_string(snapshot.id.number) + " is at " +
                             position_text(snapshot.position));
        if (snapshot.position.size() > 1) MR_COVERAGE("sim: snapshot of several ranges");
        check_expiry(snapshot, ttl_seconds);
        pin_judge_.promise({/*is_feed=*/false, snapshot.id.number});
        machines_.violate(
            judge_.add({"a snapshot", span.start, span.end, snapshot.position, called}));
        done(reply);
      },
      node);
}

void HistoryScene::check_expiry(const keyspace::Snapshot& snapshot, uint32_t ttl_seconds) {
  const int64_t latest_ns = machines_.scheduler().clock().wall_ns() + ttl_seconds * env::kSecond;
  for (const kv::Pin& pin : truth().pins().parts()) {
    if (pin.kind != kv::Pin::Kind::kSnapshot || pin.id != snapshot.id.number) continue;
    if (std::cmp_greater(pin.expires_at.value, latest_ns / env::kMillisecond + 1)) {
      machines_.violate("WRONG: a snapshot lives longer than its client has asked for");
    }
  }
}

}  // namespace multiraft::sim
