#include "large_backup.h"

#include <algorithm>
#include <utility>

#include "keyspace/history/feeds.h"

namespace multiraft::sim {
namespace {

constexpr const char* kLargeFeed = "backup-large";
constexpr int64_t kBackupCallNsMax = 120 * env::kSecond;

}  // namespace

template <class T, class Start>
std::optional<T> LargeBackup::call(const std::string& what, Start start) {
  const auto result = std::make_shared<std::optional<T>>();
  cluster_.on(node_, [this, what, start, result](keyspace::Router& router) {
    start(router, [this, what, result](keyspace::Routed<T> reply) {
      if (!reply.is_ok()) {
        return cluster_.violate("FAILED CALL: " + what + ": " + reply.error().detail);
      }
      *result = std::get<0>(std::move(reply.result));
    });
  });
  cluster_.wait(what + " does not end", kBackupCallNsMax, [&] { return result->has_value(); });
  return std::move(*result);
}

bool LargeBackup::begin() {
  using keyspace::Router;
  const auto create = [](Router& router, Router::Done<keyspace::FeedStatus> done) {
    router.feeds().create(router.local_caller(), {kLargeFeed, "", "", "", true}, std::move(done));
  };
  if (!call<keyspace::FeedStatus>("the creation of the feed", create)) return false;

  const env::MonotonicTime began = cluster_.now();
  const auto take = [](Router& router, Router::Done<keyspace::Snapshot> done) {
    router.snapshots().create(router.local_caller(), "", "", keyspace::kSnapshotTtlSecondsDefault,
                              std::move(done), /*claims_backup=*/true);
  };
  const auto snapshot = call<keyspace::Snapshot>("the snapshot of the base", take);
  if (!snapshot) return false;
  last_point_ = cluster_.now();
  snapshot_ns_ = last_point_ - began;

  const auto open = [from = snapshot->position](Router& router,
                                                Router::Done<keyspace::FeedStream> done) {
    router.feeds().read(
        router.local_caller(), kLargeFeed,
        {.from = from, .checkpoint_ns = kRestorePointNs, .reports_idle = true}, [] {},
        std::move(done));
  };
  auto opened = call<keyspace::FeedStream>("the opening of the feed", open);
  if (!opened) return false;
  stream_ = std::move(opened->changes);

  const auto release = [id = snapshot->id](Router& router, Router::Done<service::Done> done) {
    router.snapshots().release(router.local_caller(), id, std::move(done));
  };
  return call<service::Done>("the release of the snapshot", release).has_value();
}

void LargeBackup::tick() {
  if (!stream_ || std::exchange(is_reading_, true)) return;
  cluster_.on(node_, [this](keyspace::Router& router) { read(router); });
}

void LargeBackup::read(keyspace::Router& router) {
  is_reading_ = false;
  for (bool has_more = true; has_more;) {
    keyspace::ChangeBatch batch;
    if (const std::optional<service::Error> error = stream_->next(SIZE_MAX, batch)) {
      return cluster_.violate("FAILED CALL: the stream of the feed: " + error->detail);
    }
    for (const kv::Change& change : batch.changes) {
      later_values_[std::string(change.key)] = change.value;
    }
    has_more = !batch.changes.empty() || batch.progress;
    if (!batch.checkpoint) continue;
    for (auto& [key, value] : std::exchange(later_values_, {})) values_[key] = std::move(value);
    longest_gap_ns_ = std::max(longest_gap_ns_, cluster_.now() - last_point_);
    last_point_ = cluster_.now();
    cluster_.say("the backup has a restore point");
    if (!batch.is_idle) acknowledge(router);
  }
}

/// As in the agent, the next acknowledgement replaces one that has failed.
void LargeBackup::acknowledge(keyspace::Router& router) {
  if (std::exchange(is_acknowledging_, true)) return;
  router.feeds().acknowledge(router.local_caller(), kLargeFeed, stream_->position(),
                             [this](const keyspace::Routed<service::Done>& reply) {
                               is_acknowledging_ = false;
                               if (!reply.is_ok()) cluster_.say(reply.error().detail);
                             });
}

int64_t LargeBackup::take_longest_gap_ns() {
  return std::max(std::exchange(longest_gap_ns_, 0), cluster_.now() - last_point_);
}

}  // namespace multiraft::sim
