#include "progress_drill.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "host/replica/admission.h"
#include "range_orders.h"

namespace multiraft::sim {
namespace {

constexpr size_t kQueueingClients = 16;
constexpr int kBackupCheckpoints = 3;
constexpr int64_t kBackupProgressNs = 20 * env::kSecond;
/// The earlier clients of the run may have used up the share of an application for a minute.
constexpr int64_t kOtherProgressNs = 90 * env::kSecond;
constexpr int64_t kCheckpointPollNs = 10 * env::kMillisecond;
constexpr uint32_t kDrillStickySeconds = 3'600;

using CheckpointDone = std::function<void(keyspace::Routed<service::Done>)>;

void await_checkpoint(keyspace::Router& router, std::shared_ptr<keyspace::ChangeStream> stream,
                      CheckpointDone done) {
  for (bool has_more = true; has_more;) {
    keyspace::ChangeBatch batch;
    if (std::optional<service::Error> error = stream->next(SIZE_MAX, batch))
      return done({{*error}});
    if (batch.checkpoint) return done({{service::Done()}});
    has_more = !batch.changes.empty() || batch.progress;
  }
  router.executor().run_at(router.clock().now() + kCheckpointPollNs,
                           [&router, stream, done] { await_checkpoint(router, stream, done); });
}

class ProgressDrill : public std::enable_shared_from_this<ProgressDrill> {
 public:
  ProgressDrill(HistoryScene& scene, std::string low, std::string hot)
      : scene_(scene), machines_(scene.machines()), low_(std::move(low)), hot_(std::move(hot)) {}

  void run() {
    const int64_t one_way_ns = machines_.settings().election_ns() / 20;
    machines_.network().set_delay({one_way_ns * 9 / 10, one_way_ns});
    // A group that is full refuses the commands of a backup like any other write. The drill is
    // about a queue and not about overload, so its clients take at most half of a shrunk limit.
    const size_t clients = std::min(kQueueingClients, host::AdmissionLimits().writes_of_group / 2);
    for (size_t client = 0; client < clients; ++client) write(client);
    // The queue must be older than any patience of a cut.
    machines_.pass(2 * env::kSecond);
    for (int i = 0; i < kBackupCheckpoints; ++i) {
      require("a backup gets no checkpoint", kBackupProgressNs, [this] { watch(true); });
    }
    // A range with room for a few values drops any pin under this load.
    if (!machines_.settings().saved_limits.is_range_small() && can_pin_in_time(2 * one_way_ns)) {
      require("a backup gets no snapshot", kBackupProgressNs, [this] { take_snapshot(); });
    }
    require("a watch gets no checkpoint", kOtherProgressNs, [this] { watch(false); });
    is_writing_ = false;
    machines_.network().set_delay({});
  }

 private:
  enum class Call : uint8_t { kOpen, kFailed, kSucceeded };

  /// The pins of an incomplete snapshot expire. If that time and the number of concurrent pin
  /// commands are both shrunk, it may be too short to add the pins and then to fix them.
  bool can_pin_in_time(int64_t round_trip_ns) const {
    const size_t seconds = limit_of("seconds of an open snapshot", SIZE_MAX, 2);
    const size_t at_once = limit_of("pin commands", SIZE_MAX);
    if (seconds == SIZE_MAX || at_once == SIZE_MAX) return true;
    const size_t turns = 2 * ((scene_.truth().count() + at_once - 1) / at_once);
    // A command goes to the leader, and from there to the followers.
    return static_cast<int64_t>(turns) * 2 * round_trip_ns <
           static_cast<int64_t>(seconds) * env::kSecond;
  }

  /// Like an order that is counted, it keeps the lock of its own key while it waits for the other.
  void write(size_t client) {
    if (!is_writing_) return;
    scene_.write_at(
        0, {low_ + std::to_string(client) + low_, hot_}, [self = shared_from_this(), client] {
          self->machines_.later(env::kMillisecond, [self, client] { self->write(client); });
        });
  }

  void require(const std::string& failure, int64_t limit_ns, const std::function<void()>& begin) {
    if (!machines_.violation().empty()) return;
    call_ = Call::kFailed;
    last_error_ = "its attempts fail";
    const auto has_succeeded = [&] {
      if (call_ == Call::kFailed) {
        call_ = Call::kOpen;
        begin();
      }
      return call_ == Call::kSucceeded;
    };
    if (machines_.wait(has_succeeded, limit_ns)) {
      MR_COVERAGE("sim: a cut succeeds beside a queue of transactions");
    } else {
      machines_.violate("STUCK: " + failure + " beside a queue of transactions: " + last_error_);
    }
  }

  auto on_reply() {
    return [self = shared_from_this()](const auto& reply) {
      self->call_ = reply.is_ok() ? Call::kSucceeded : Call::kFailed;
      if (!reply.is_ok()) self->last_error_ = reply.error().detail;
    };
  }

  void take_snapshot() {
    scene_.take_snapshot_at(0, {}, /*ttl_seconds=*/1, on_reply(), /*is_backup=*/true);
  }

  void watch(bool is_backup) {
    keyspace::WatchSpec spec;
    spec.checkpoint_ns = keyspace::kCheckpointNsMin;
    spec.is_backup = is_backup;
    // The queue is then outside of the span, so it does not empty when new locks are refused.
    if (!is_backup) spec.end = hot_;
    const auto open = [spec](keyspace::Router& router, const CheckpointDone& done) {
      router.watches().open(
          router.local_caller(), spec, [] {},
          [&router, done](keyspace::Routed<std::unique_ptr<keyspace::ChangeStream>> reply) {
            if (!reply.is_ok()) return done({{reply.error()}});
            await_checkpoint(router, std::get<0>(std::move(reply.result)), done);
          });
    };
    scene_.calls().call<service::Done>(open, on_reply());
  }

  HistoryScene& scene_;
  Machines& machines_;
  const std::string low_;
  const std::string hot_;
  bool is_writing_ = true;
  Call call_ = Call::kFailed;
  std::string last_error_;
};

/// Placement would merge the two small ranges within seconds. The clients would then write without
/// locks and without a queue, many times as fast, and both of their keys in one entry.
bool keep_border(HistoryScene& scene, Operators& operators, const std::string& key,
                 int64_t limit_ns) {
  Machines& machines = scene.machines();
  const auto is_kept = [&] {
    const auto view = operators.view();
    const registry::RangeEntry* const entry = view->ranges().find(key);
    if (entry == nullptr || entry->start != key) return false;
    const registry::GroupRecord* const record = view->group(entry->group);
    // A merge that has begun does not end because its border becomes sticky.
    return record != nullptr && !record->range->merge &&
           record->range->sticky_until_ms > registry::RangeRecord::kAutomaticStart;
  };
  for (const env::MonotonicTime end = machines.now() + limit_ns; machines.now() < end;) {
    scene.calls().call<std::vector<service::KeyRange>>(
        [key](keyspace::Router& router, auto done) {
          router.split(router.local_caller(), {key}, kDrillStickySeconds, done);
        },
        [](const auto&) {});
    // The whole time passes, so that a merge that was proposed just before is in the registry.
    if (!machines.pass(machines.settings().election_ns())) return false;
    if (is_kept()) return true;
  }
  machines.violate("STUCK: the border at \"" + key + "\" does not become sticky");
  return false;
}

}  // namespace

void run_progress_drill(HistoryScene& scene, Operators& operators, int64_t limit_ns) {
  Machines& machines = scene.machines();
  const Settings& settings = machines.settings();
  if (!machines.violation().empty()) return;
  // With one digit, the keys are in the order of their numbers.
  const uint64_t border = scene.random().between(1, std::min<uint64_t>(settings.range_keys - 1, 9));
  const std::string low = HistoryScene::unusual_key(border - 1);
  const std::string hot = HistoryScene::unusual_key(border);
  RangeOrders orders(machines, operators, settings);
  if (orders.range_of(low) == orders.range_of(hot) &&
      !orders.split_and_wait(hot, 3 * settings.election_ns())) {
    return;
  }
  if (settings.merges && !keep_border(scene, operators, hot, limit_ns)) return;
  std::make_shared<ProgressDrill>(scene, low, hot)->run();
  if (orders.range_of(low) == orders.range_of(hot)) {
    return machines.violate("WRONG: the sticky border at \"" + hot + "\" was removed");
  }
  std::string missing;
  if (!machines.wait([&] { return scene.have_writes_ended(missing); }, limit_ns)) {
    machines.violate("STUCK: the queue of transactions does not end: " + missing);
  }
}

}  // namespace multiraft::sim
