// The part of MergedWatch that brings a slow consumer of a compact feed to a checkpoint. The
// changes in memory and a scan of the current rows both need a consumer that is faster than the
// writers. A snapshot does not move, so the keys that differ between the position and the snapshot
// take at most as long as one copy, however often they are overwritten meanwhile.

#include <iterator>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "base/small_limits.h"
#include "keyspace/history/pin_calls.h"
#include "keyspace/watch/merged_watch.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

/// A snapshot costs three entries in each range, and saves the old values.
constexpr size_t kBehindMsMax = 4'000;
/// After a snapshot has failed or was dropped, the consumer reads the present for this long.
constexpr int64_t kSnapshotPauseNs = 10 * env::kSecond;
constexpr uint32_t kFeedSnapshotSeconds = 60;
constexpr size_t kRangesPerFeedSnapshotSecond = 50;

uint32_t feed_snapshot_seconds(size_t ranges) {
  return kFeedSnapshotSeconds + static_cast<uint32_t>(ranges / kRangesPerFeedSnapshotSecond);
}

void send_to_snapshot(RangeCaller& ranges, kv::PinCommand::Action action, const SnapshotId& id,
                      kv::WallTime expires_at = {}) {
  const kv::Pin pin{
      kv::Pin::Kind::kOpenSnapshot, id.number, id.owner, {}, expires_at, id.start, id.end};
  send_pin_commands(ranges, Caller::unrestricted(ranges.accounts->background()),
                    for_each_range(ranges.service.ranges(), {action, pin}),
                    [](const Routed<kv::ResultCode>&) {});
}

}  // namespace

int64_t MergedWatch::behind_ns_max() {
  return static_cast<int64_t>(limit_of("milliseconds behind a feed", kBehindMsMax, 2)) *
         env::kMillisecond;
}

const SnapshotId* MergedWatch::target_snapshot() const {
  const Delivering* const state =
      checkpoints_ ? std::get_if<Delivering>(&checkpoints_->phase) : nullptr;
  return state != nullptr && state->snapshot ? &*state->snapshot : nullptr;
}

void MergedWatch::note_behind() {
  if (!checkpoints_->behind_since) checkpoints_->behind_since = hub_->clock.now();
}

/// A first copy that moves on keeps up with the keys behind it, unless those need a scan too.
void MergedWatch::note_scanned_page(const Part& part) {
  Checkpoints& state = *checkpoints_;
  state.has_scanned_again |= !part.is_uncopied();
  if (state.has_scanned_again) return note_behind();
  if (!is_in<Delivering>() && !is_snapshot_due(hub_->clock.now())) state.behind_since.reset();
}

bool MergedWatch::is_snapshot_due(env::MonotonicTime now) const {
  const Checkpoints& state = *checkpoints_;
  if (!state.behind_since || !feed_ || !feed_->is_compact || target_snapshot()) return false;
  // Each range adds to the cost of a snapshot, and to the time that a usual checkpoint takes.
  const int64_t ranges_ns = static_cast<int64_t>(parts_.size()) * env::kMillisecond;
  return now - *state.behind_since >= behind_ns_max() + ranges_ns && now >= state.snapshot_at &&
         state.interval_ns != kNoCheckpoints && (is_in<Waiting>() || is_in<Delivering>()) &&
         has_feature(hub_->peers.cluster_version(), Feature::kFeedSnapshots);
}

void MergedWatch::begin_snapshot() {
  MR_COVERAGE("checkpoint: a slow consumer gets a snapshot");
  if (is_in<Delivering>()) end_target();
  checkpoints_->phase = Cutting();
  auto ended = [this, hub = hub_, watch = lifetime_.watch(),
                began = hub_->clock.now()](Routed<Snapshot> reply) {
    if (hub->is_stopped) return;
    if (!watch.ended()) return end_snapshot(began, std::move(reply));
    if (reply.is_ok()) {
      send_to_snapshot(*hub->ranges, kv::PinCommand::Action::kDrop, reply.value().id);
    }
  };
  hub_->snapshots->create_for(user_, checkpoints_->plan, feed_snapshot_seconds(parts_.size()),
                              std::move(ended));
}

void MergedWatch::end_snapshot(env::MonotonicTime began, Routed<Snapshot> reply) {
  Checkpoints& state = *checkpoints_;
  if (!reply.is_ok()) {
    MR_ASSERT(is_in<Cutting>() || is_in<LastRound>());
    state.phase = Waiting();
    state.snapshot_at = hub_->clock.now() + kSnapshotPauseNs;
    state.behind_since.reset();
    return wake_soon();
  }
  Snapshot snapshot = std::get<Snapshot>(std::move(reply.result));
  end_cut(began, {{Cut{std::move(snapshot.position), snapshot.time}}});
  renew_snapshot_later(snapshot.id.number);
  delivering().snapshot = std::move(snapshot.id);
  // The other parts get there by their next step. One that is within an entry must complete it.
  std::vector<PartAt> served;
  for (const auto& [attempt, at] : attempts_) {
    if (!at->second.is_mid_entry) served.push_back(at);
  }
  for (const PartAt at : served) {
    sources_.at(at->second.node).parts->remove(at->second.attempt);
    end_attempt(at->second);
    later(0, &MergedWatch::look_up, at);
  }
}

/// A consumer that has stopped reading lets the snapshot expire.
void MergedWatch::renew_snapshot_later(uint64_t number) {
  const uint32_t seconds = feed_snapshot_seconds(parts_.size());
  const int64_t pause_ns = seconds * env::kSecond / 3;
  hub_->after(pause_ns, if_alive(lifetime_, [this, number, seconds, pause_ns] {
                const SnapshotId* const id = target_snapshot();
                if (hub_->is_stopped || id == nullptr || id->number != number) return;
                renew_snapshot_later(number);
                if (hub_->clock.now() - delivering().advanced_at > pause_ns) return;
                const auto now_ms =
                    static_cast<uint64_t>(hub_->clock.wall_ns() / env::kMillisecond);
                send_to_snapshot(*hub_->ranges, kv::PinCommand::Action::kRenew, *id,
                                 kv::WallTime(now_ms + uint64_t{seconds} * 1'000));
              }));
}

void MergedWatch::release_snapshot(const SnapshotId& id) {
  if (hub_->is_stopped) return;
  // Unless it has led to a checkpoint, the next one would probably end in the same way.
  if (checkpoints_->is_wanted) checkpoints_->snapshot_at = hub_->clock.now() + kSnapshotPauseNs;
  send_to_snapshot(*hub_->ranges, kv::PinCommand::Action::kDrop, id);
}

void MergedWatch::lead_to_snapshot(PartAt at) {
  Part& part = at->second;
  if (part.is_uncopied() || part.position < target_of(at)->highest) {
    part.continue_scan();
    return want_page(at);
  }
  part.scan = Scan::kNone;
  // Each page leaves a part. Those of one range of the snapshot have the same state, so one entry
  // of the position describes them all.
  const PartAt left = at == parts_.begin() ? at : std::prev(at);
  if (!left->second.step.is(Step::kAtTarget) || left->second.position != part.position ||
      delivering().target.position.contains(at->first) || !part.was_open) {
    return close_at_target(at);
  }
  left->second.end = std::move(part.end);
  parts_.erase(at);
}

}  // namespace multiraft::keyspace
