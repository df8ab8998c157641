// The part of MergedWatch that makes checkpoints. It makes a cut, and then delivers each part up to
// exactly that position. A part that has a later change is closed, and is opened again at its
// position after the checkpoint, so nothing has to be buffered.

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "keyspace/watch/merged_watch.h"
#include "keyspace/watch/position_span.h"

namespace multiraft::keyspace {
namespace {

constexpr int64_t kFirstCutRetryNs = 10 * env::kMillisecond;
constexpr int kCutRetryDoublingsMax = 7;
constexpr int64_t kFirstNudgeNs = 2 * env::kMillisecond;
constexpr int64_t kNudgeNsMax = 250 * env::kMillisecond;
/// Closed parts do not wait longer than this for a part that delivers nothing.
constexpr int64_t kTargetPatienceNs = 3 * env::kSecond;
/// A snapshot is expensive, and outlasts an election.
constexpr int64_t kSnapshotPatienceNs = 30 * env::kSecond;
constexpr int64_t kSignOfLifeNs = 5 * env::kSecond;
/// This node may notice the failure of a leader a little earlier than its followers do.
constexpr int64_t kOutOfReachNs = env::kSecond;
constexpr int64_t kIdleCutNsMin = env::kSecond;
/// All watches that wait for a used-up share ask again at the same instants, so that the others can
/// join the longest waiter. Those of many ranges ask only every second.
constexpr int64_t kWaitingBeatNs = 250 * env::kMillisecond;
constexpr size_t kQuickBeatPartsMax = 64;
/// Longer intervals are rounded to multiples of this.
constexpr int64_t kCommonBeatNsMax = 5 * env::kSecond;

/// The instant nearest to `time` at which the wall clock shows a multiple of `beat_ns`. Watches on
/// all workers and nodes thus make their cuts together, and delay the writes of a range only once.
env::MonotonicTime on_beat(const env::Clock& clock, env::MonotonicTime time, int64_t beat_ns) {
  const int64_t past_ns = (clock.wall_ns() + (time - clock.now())) % beat_ns;
  return time + (2 * past_ns < beat_ns ? -past_ns : beat_ns - past_ns);
}

}  // namespace

void MergedWatch::make_checkpoints(const WatchSpec& spec) {
  checkpoints_ = Checkpoints();
  checkpoints_->interval_ns = std::max(spec.checkpoint_ns, kCheckpointNsMin);
  checkpoints_->reports_idle = spec.reports_idle;
  checkpoints_->plan = std::make_shared<CutPlan>(CutPlan{spec.start, spec.end, true});
  checkpoints_->plan->is_backup = spec.is_backup;
  // The position of the cut covers what was read until now, but perhaps not what is read later.
  checkpoints_->plan->on_last_round = if_alive(lifetime_, [this] {
    // A snapshot may need several attempts.
    MR_ASSERT(is_in<Cutting>() || is_in<LastRound>());
    checkpoints_->silent_since = hub_->clock.now();
    checkpoints_->phase = LastRound();
  });
  if (feed_ && spec.checkpoint_ns != kNoCheckpoints && feed_->session != 0) {
    checkpoints_->reader = hub_->cuts->ages.open({feed_->number, feed_->part}, hub_->clock.now());
  }
  // Clients resume a stream at the same node, and go to another one only after a refusal.
  hub_->cuts->check_reach(*checkpoints_->plan,
                          if_alive(lifetime_, [this](std::optional<service::Error> error) {
                            MR_ASSERT(is_in<CheckingReach>());
                            checkpoints_->phase = Waiting();
                            if (hub_->is_stopped) return;
                            error ? fail(std::move(*error)) : wake_soon();
                          }));
}

MergedWatch::Delivering& MergedWatch::delivering() {
  MR_ASSERT(is_in<Delivering>());
  return std::get<Delivering>(checkpoints_->phase);
}

void MergedWatch::wake_at(env::MonotonicTime time) {
  if (hub_->is_stopped || (checkpoints_->alarm && *checkpoints_->alarm <= time)) return;
  checkpoints_->alarm = time;
  hub_->executor.run_at(time, if_alive(lifetime_, [this, time] {
                          if (checkpoints_->alarm == time) checkpoints_->alarm.reset();
                          wake_soon();
                        }));
}

/// Only a reader gets here, so a client that does not read causes no cuts.
void MergedWatch::advance_checkpoint(ChangeBatch& batch) {
  Checkpoints& state = *checkpoints_;
  const env::MonotonicTime now = hub_->clock.now();
  const bool has_changes = !batch.changes.empty() || !batch.deleted_spans.empty();
  state.is_wanted |= has_changes;
  const bool is_reading = std::exchange(state.had_changes, has_changes) || has_changes;
  if (is_in<Delivering>()) {
    if (is_reading) delivering().advanced_at = now;
    if (has_reached_target()) {
      reach_checkpoint(batch);
    } else if (now - delivering().advanced_at >
               hub_->peers.time_limit_ns(
                   target_snapshot() ? kSnapshotPatienceNs : kTargetPatienceNs, 4)) {
      MR_COVERAGE("checkpoint: a part does not reach its target");
      end_target();
    } else if (has_changes) {
      note_behind();
    }
  }
  if (has_changes && state.reader && !batch.checkpoint) {
    hub_->cuts->ages.note_changes({feed_->number, feed_->part}, now);
  }
  if (is_snapshot_due(now)) return begin_snapshot();
  if (is_in<Delivering>()) {
    if (now >= delivering().nudge_at) nudge_parts(now);
    wake_at(delivering().nudge_at);
  } else if (is_in<Waiting>() && state.interval_ns != kNoCheckpoints &&
             (state.is_wanted || state.reports_idle)) {
    begin_cut_if_due(now);
  }
}

void MergedWatch::reach_checkpoint(ChangeBatch& batch) {
  Checkpoints& state = *checkpoints_;
  const env::MonotonicTime now = hub_->clock.now();
  batch.checkpoint = delivering().target.time;
  batch.is_idle = !std::exchange(state.is_wanted, false);
  state.has_scanned_again = false;
  // The writers have had as long to get ahead again as the consumer has needed for the snapshot.
  state.behind_since.reset();
  if (target_snapshot() && now - delivering().began_at >= behind_ns_max()) {
    state.behind_since = delivering().began_at;
  }
  if (state.reader) hub_->cuts->ages.note_checkpoint({feed_->number, feed_->part}, now);
  end_target();
}

bool MergedWatch::has_long_last_round() {
  env::MonotonicTime& since = checkpoints_->silent_since;
  const env::MonotonicTime now = hub_->clock.now();
  const bool is_due = now - since >= kSignOfLifeNs && mid_entry_ == 0;
  if (is_due) since = now;
  if (since + kSignOfLifeNs > now) wake_at(since + kSignOfLifeNs);
  return is_due;
}

void MergedWatch::begin_cut_if_due(env::MonotonicTime now) {
  const Checkpoints& state = *checkpoints_;
  const env::MonotonicTime due = state.is_wanted || state.interval_ns >= kIdleCutNsMin
                                     ? state.cut_at
                                     : std::max(state.cut_at, state.cut_began_at + kIdleCutNsMin);
  if (now < due) return wake_at(due);
  // A scan reads the present, so its next page would lie beyond the cut.
  const auto is_scanning = [](const auto& part) { return part.second.is_scanning(); };
  if (std::ranges::none_of(parts_, is_scanning)) begin_cut();
}

void MergedWatch::begin_cut() {
  MR_ASSERT(is_in<Waiting>());
  checkpoints_->phase = Cutting();
  const env::MonotonicTime began = hub_->clock.now();
  hub_->cuts->attempt(caller_, checkpoints_->plan,
                      if_alive(lifetime_, [this, began](Routed<Cut> reply) {
                        if (!hub_->is_stopped) end_cut(began, std::move(reply));
                      }));
}

void MergedWatch::end_cut(env::MonotonicTime began, Routed<Cut> reply) {
  MR_ASSERT(is_in<Cutting>() || is_in<LastRound>());
  Checkpoints& state = *checkpoints_;
  const env::MonotonicTime now = hub_->clock.now();
  if (!state.plan->needs_other_node) state.out_of_reach_since.reset();
  if (reply.is_ok()) {
    state.phase = Delivering{.target = std::get<Cut>(std::move(reply.result)),
                             .reached_until = state.plan->start,
                             .advanced_at = now,
                             .nudge_at = now,
                             .nudge_ns = kFirstNudgeNs};
    state.cut_at = began + state.interval_ns;
    if (!state.plan->is_backup) {
      state.cut_at =
          on_beat(hub_->clock, state.cut_at, std::min(state.interval_ns, kCommonBeatNsMax));
    }
    state.cut_began_at = began;
  } else {
    state.phase = Waiting();
    cut_failed(reply.error());
  }
  wake_soon();
}

void MergedWatch::cut_failed(const service::Error& error) {
  Checkpoints& state = *checkpoints_;
  const env::MonotonicTime now = hub_->clock.now();
  const int64_t pause_ns = kFirstCutRetryNs
                           << std::min(state.plan->failures - 1, kCutRetryDoublingsMax);
  state.cut_at = now + pause_ns;
  if (!state.plan->is_backup && error.reason == service::kTooManyHolds) {
    const int64_t beat_ns = parts_.size() > kQuickBeatPartsMax ? env::kSecond : kWaitingBeatNs;
    state.cut_at = on_beat(hub_->clock, now + beat_ns / 2 + env::kMillisecond, beat_ns);
  }
  if (!state.plan->needs_other_node) return;
  // Followers keep delivering the changes, so nothing else would end a stream without checkpoints.
  if (!state.out_of_reach_since) state.out_of_reach_since = now;
  if (now - *state.out_of_reach_since >= hub_->peers.time_limit_ns(kOutOfReachNs, 2)) fail(error);
}

std::optional<RevisionRange> MergedWatch::target_of(PartAt at) const {
  if (!is_in<Delivering>()) return std::nullopt;
  const Cut& target = std::get<Delivering>(checkpoints_->phase).target;
  return revisions_within(target.position, at->first, at->second.end);
}

/// Positions only grow, so each part is passed once.
bool MergedWatch::has_reached_target() {
  std::string& until = delivering().reached_until;
  for (auto at = std::prev(parts_.upper_bound(until)); at != parts_.end(); ++at) {
    const bool lacks_keys = at->second.is_uncopied();
    if (!lacks_keys && at->second.position >= target_of(at)->highest) continue;
    until = at->first;
    return false;
  }
  return true;
}

/// A part reports entries that change none of its keys only every few seconds, unless it is asked.
void MergedWatch::nudge_parts(env::MonotonicTime now) {
  Delivering& state = delivering();
  const auto nudge = [this](PartAt at) {
    const Part& part = at->second;
    if (part.position >= target_of(at)->highest) return false;
    if (!part.is_open()) return true;
    sources_.at(part.node).parts->report_position(part.attempt);
    wake_soon();
    return true;
  };
  const auto part_of = [this](const std::string& key) {
    return std::prev(parts_.upper_bound(key));
  };
  if (state.nudged) {
    // This one is also nudged if it has been split off since.
    nudge(part_of(state.reached_until));
    std::erase_if(*state.nudged, [&](const std::string& key) { return !nudge(part_of(key)); });
  } else {
    state.nudged.emplace();
    for (auto at = part_of(state.reached_until); at != parts_.end(); ++at) {
      if (nudge(at)) state.nudged->push_back(at->first);
    }
  }
  state.nudge_at = now + state.nudge_ns;
  state.nudge_ns = std::min(2 * state.nudge_ns, kNudgeNsMax);
}

bool MergedWatch::stop_at_target(PartAt at, PartUpdate& update) {
  const std::optional<RevisionRange> target = update.changes.empty() ? std::nullopt : target_of(at);
  if (!target) return false;
  for (auto change = update.changes.begin(); change != update.changes.end(); ++change) {
    if (change->revision <= target->lowest) continue;
    if (change->revision > target->highest) {
      update.changes.erase(change, update.changes.end());
      update.through = target->highest;
      update.kind = PartUpdate::Kind::kChanges;
      return true;
    }
    const std::string key(change->key);
    if (change->revision > revisions_within(delivering().target.position, key, key + '\0').lowest) {
      // The ranges of the cut have merged since, and one position cannot stop at both revisions.
      MR_COVERAGE("checkpoint: a part has two targets");
      end_target();
      return false;
    }
  }
  return false;
}

void MergedWatch::close_at_target(PartAt at) {
  at->second.step.advance({Step::kIdle, Step::kWantsPage}, Step::kAtTarget);
  delivering().closed.push_back(at);
}

void MergedWatch::end_target() {
  const std::vector<PartAt> closed = std::move(delivering().closed);
  if (const SnapshotId* const snapshot = target_snapshot()) release_snapshot(*snapshot);
  checkpoints_->phase = Waiting();
  for (const PartAt at : closed) {
    at->second.step.advance({Step::kAtTarget}, Step::kIdle);
    later(0, &MergedWatch::look_up, at);
  }
}

}  // namespace multiraft::keyspace
