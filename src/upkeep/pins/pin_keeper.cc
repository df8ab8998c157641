#include "upkeep/pins/pin_keeper.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/feature.h"
#include "base/mutex.h"
#include "base/range_groups.h"
#include "kv/command.h"
#include "kv/pins/pin_command.h"
#include "kv/reader_of.h"
#include "upkeep/pins/deletion_gate.h"
#include "upkeep/pins/history_passes.h"
#include "upkeep/pins/history_survey.h"
#include "upkeep/pins/pass_pace.h"
#include "upkeep/pins/pinned_range.h"

namespace multiraft::upkeep {
namespace {

constexpr int64_t kPinRoundNs = env::kSecond;
/// A round looks at each range that has a snapshot, so rounds become rarer among very many.
constexpr size_t kRangesPerPinRound = 8'192;
constexpr size_t kPinVisitsAtOnce = 32;
/// Any entry may have added a pin to a range that had none. Among thousands of busy ranges such a
/// pin is found later, so that a cluster without pins pays next to nothing.
constexpr size_t kGlancesPerRoundMax = 256;

struct RangeSighting {
  std::shared_ptr<const kv::KvReader> reader;  ///< Null: the replica cannot be read.
  kv::RangeDescriptor descriptor;
};

/// For a pin that has taken too much space.
std::pair<std::string, std::string> limit_and_advice(PinDrop::Reason reason) {
  if (reason == PinDrop::Reason::kEntryLimit) {
    return {"one write", "replace large values in smaller batches"};
  }
  if (reason == PinDrop::Reason::kRangeLimit) {
    return {"history_max_mb", "read it sooner, or raise -history_max_mb"};
  }
  return {"disk", "read it sooner, or free or enlarge the disks of the range's nodes"};
}

/// On the thread of the range's worker.
RangeSighting sight_range(const host::ReadPermit& permit) {
  if (!permit.status) return {};
  RangeSighting seen{kv::reader_of(*permit.state_machine), {}};
  seen.descriptor = seen.reader->descriptor();
  seen.descriptor.saved_through = seen.reader->saved_through();
  return seen;
}

}  // namespace

/// A round decides which ranges are due. A visit reads one range, and then takes one action.
class PinKeeper::Work {
 public:
  void start(PinKeeperOptions options, host::NodeHost& host) {
    executor_ = &host.executor(0);
    executor_->post([this, &host, options = std::move(options)]() mutable {
      if (is_stopped_) return;
      options_ = std::move(options);
      host_ = &host;
      passes_.emplace(host, *options_.clock);
      gate_.start(options_, host, std::bind_front(&Work::on_dropped_for_deletion, this));
      run_round();
    });
  }

  void stop() {
    if (executor_ == nullptr) return;
    const auto halt = [this] {
      is_stopped_ = true;
      gate_.stop();
      if (passes_) passes_->stop();
    };
    std::exchange(executor_, nullptr)->run_and_wait(halt);
    if (!is_stopped_) halt();  // The executor had ended already.
  }

  void on_progress(const host::ProgressChanges& changes) {
    if (is_stopped_) return;
    for (const GroupId group : changes.removed) {
      ranges_.erase(group);
      unsettled_.erase(group);
    }
    for (const host::ReplicaProgress& replica : changes.replicas) {
      if (is_range_group(replica.group) && replica.has_state) follow(replica);
    }
    visit_next();
  }

  /// The next round reports it.
  void on_dropped(GroupId group, const kv::Pin& pin) {
    const MutexLock lock(mutex_);
    dropped_by_entries_.emplace_back(group, PinName::of(pin));
  }

  KeptHistory kept_history(GroupId id) const {
    const auto found = ranges_.find(id);
    if (found == ranges_.end()) return {};
    const Range& range = *found->second;
    if (range.use.is_outdated(range.descriptor)) return {range.use.bytes()};
    return {range.use.bytes(), range.descriptor.saved_through};
  }

  DeletionGate& gate() { return gate_; }
  nodes::HistoryReport report() const {
    const MutexLock lock(mutex_);
    return report_;
  }
  PinMetrics metrics() const {
    const MutexLock lock(mutex_);
    return metrics_;
  }
  std::vector<GroupId> full_ranges() const {
    const MutexLock lock(mutex_);
    return full_ranges_;
  }
  uint64_t snapshot_bytes(uint64_t number) const {
    const MutexLock lock(mutex_);
    const auto found = snapshot_bytes_.find(number);
    return found == snapshot_bytes_.end() ? 0 : found->second;
  }

 private:
  struct Range : PinnedRange {
    LogIndex applied;
    bool leads = false;
    bool awaits_glance = false;
    bool is_visited = false;  ///< Or it waits in `due_`.
    bool has_news = false;    ///< It has changed since its last visit began, or that has failed.
    bool is_in_pass = false;
    PassPace pace;
  };
  using RangePtr = std::shared_ptr<Range>;

  kv::WallTime wall_time() const {
    return kv::WallTime(static_cast<uint64_t>(options_.clock->wall_ns() / env::kMillisecond));
  }
  /// False once the replica has been removed, even if the group has another one here by now.
  bool is_current(GroupId id, const RangePtr& range) const {
    const auto found = ranges_.find(id);
    return found != ranges_.end() && found->second == range;
  }

  // -- Finding the ranges that are due.

  void follow(const host::ReplicaProgress& replica) {
    RangePtr& range = ranges_[replica.group];
    if (!range) range = std::make_shared<Range>();
    const bool leads = replica.leading.has_value();
    const bool has_taken_over = !std::exchange(range->leads, leads) && leads;
    if (!leads && replica.has_leader) {
      range->end_leadership();
      unsettled_.erase(replica.group);
    }
    if (std::exchange(range->applied, replica.applied) == replica.applied && !has_taken_over)
      return;
    if (has_taken_over || range->has_history() || !range->lost.empty()) {
      request_visit(replica.group, *range);
    } else if (!std::exchange(range->awaits_glance, true)) {
      glances_.push_back(replica.group);
    }
  }

  void request_visit(GroupId id, Range& range) {
    range.has_news = true;
    if (range.leads) unsettled_.insert(id);
    if (!std::exchange(range.is_visited, true)) due_.emplace_back(id, ranges_.at(id));
  }

  void run_round() {
    const auto view = options_.registry();
    follow_feeds(*view);
    record_drops_by_entries();
    survey(*view);
    gate_.run_round(*view);
    for (size_t left = kGlancesPerRoundMax; left > 0 && !glances_.empty(); --left) {
      if (const auto found = ranges_.find(glances_.front()); found != ranges_.end()) {
        found->second->awaits_glance = false;
        request_visit(found->first, *found->second);
      }
      glances_.pop_front();
    }
    const kv::WallTime now = wall_time();
    pass_load_ = {};
    for (auto next = unsettled_.begin(); next != unsettled_.end();) {
      Range& range = *ranges_.at(*next);
      if (!range.has_news && !range.is_visited && range.is_settled(feeds_)) {
        next = unsettled_.erase(next);
        continue;
      }
      pass_load_.wasted_ns += range.pace.wasted_ns;
      ++pass_load_.ranges;
      if (range.leads && !range.is_visited && has_work(range, now)) request_visit(*next, range);
      ++next;
    }
    visit_next();
    const auto slowdown = static_cast<int64_t>(1 + unsettled_.size() / kRangesPerPinRound);
    host_->executor(0).run_at(options_.clock->now() + slowdown * kPinRoundNs, [this] {
      if (!is_stopped_) run_round();
    });
  }

  void record_drops_by_entries() {
    std::vector<std::pair<GroupId, PinName>> dropped;
    {
      const MutexLock lock(mutex_);
      dropped.swap(dropped_by_entries_);
    }
    for (const auto& [id, pin] : dropped) {
      const auto range = ranges_.find(id);
      const PinDrop drop{pin, PinDrop::Reason::kEntryLimit};
      // Followers log it too, because the leader may fail before it has applied the entry.
      range != ranges_.end() && range->second->leads ? record_drop(id, drop) : log_drop(id, drop);
    }
  }

  bool has_work(const Range& range, kv::WallTime now) const {
    return range.has_news ||
           (range.is_serving() && (range.next_drop(feeds_, now, options_.range_bytes_max) ||
                                   (!range.is_in_pass && range.use.is_outdated(range.descriptor))));
  }

  /// Ranges that did not change are judged by their last visit, which is repeated only if needed.
  void follow_feeds(const registry::RegistryView& view) {
    const KnownFeeds before = std::exchange(feeds_, KnownFeeds::of(view, wall_time()));
    if (before.all == feeds_.all && before.created == feeds_.created) return;
    for (const auto& [id, range] : ranges_) {
      if (!range->leads) continue;
      if (!range->is_settled(feeds_) || !feeds_.missing_in(range->descriptor).empty()) {
        request_visit(id, *range);
      }
    }
  }

  void survey(const registry::RegistryView& view) {
    HistorySurvey survey(options_, view, wall_time());
    for (const GroupId id : unsettled_) survey.add(id, *ranges_.at(id));
    HistorySurvey::Result result = survey.finish(host_->disk());
    is_space_tight_ = result.space.is_tight;
    for (const auto& [id, pin] : result.space.drops) {
      Range& range = *ranges_.at(id);
      if (!range.leads || range.condemned) continue;
      range.condemned = pin;
      range.use.remove(pin);  // The next round must not free the same excess again.
    }
    result.report.losses = losses_.report(feeds_);
    const MutexLock lock(mutex_);
    report_ = std::move(result.report);
    metrics_.saved_bytes = result.space.own_bytes;
    metrics_.snapshots = result.snapshots;
    full_ranges_ = std::move(result.full_ranges);
    snapshot_bytes_ = std::move(result.snapshot_bytes);
  }

  // -- One visit.

  void visit_next() {
    while (host_ != nullptr && !due_.empty() && visits_ < kPinVisitsAtOnce) {
      const std::pair<GroupId, RangePtr> next = std::move(due_.front());
      due_.pop_front();
      ++visits_;
      next.second->has_news = false;
      host_->inspect(next.first,
                     sighting(next.first, next.second, std::bind_front(&Work::act, this)));
    }
  }

  /// Returns the callback for a read, which updates the range and then continues the visit.
  template <class Then>
  Callback<void(host::ReadPermit)> sighting(GroupId id, const RangePtr& range, Then then) {
    auto seen = [this, id, range, then = std::move(then)](RangeSighting found) mutable {
      if (is_stopped_) return;
      range->has_news |= !found.reader;
      if (!found.reader || !is_current(id, range)) return end_visit(id, range);
      const GroupId last_child = range->descriptor.last_child;
      range->update(std::move(found.descriptor), wall_time());
      gate_.follow(id, range->descriptor.pins);
      if (const auto child = ranges_.find(range->descriptor.last_child);
          child != ranges_.end() && child->first != last_child) {
        child->second->times.inherit(range->times);
      }
      if (!range->leads || !range->is_serving()) return end_visit(id, range);
      then(id, range, std::move(found.reader));
    };
    return [then = env::posted_to(host_->executor(0), std::move(seen))](
               const host::ReadPermit& permit) mutable { then(sight_range(permit)); };
  }

  using Reader = std::shared_ptr<const kv::KvReader>;

  void act(GroupId id, const RangePtr& range, Reader reader) {
    const FeedPinnings missing = feeds_.missing_in(range->descriptor);
    if (!std::ranges::includes(range->lost, missing)) return confirm_losses(id, range);
    range->lost = missing;
    tend(id, range, std::move(reader));
  }

  /// A new leader may not have applied a pin yet, and a deposed one never will. The feeds are those
  /// from before the read, so that a restart after it outdates the finding.
  void confirm_losses(GroupId id, const RangePtr& range) {
    host_->read(
        id, host::ReadMode::kLinearizable,
        sighting(id, range,
                 [this, feeds = feeds_](GroupId group, const RangePtr& read, Reader reader) {
                   read->lost = feeds.missing_in(read->descriptor);
                   if (!read->lost.empty()) MR_COVERAGE("upkeep: a feed is found to be lost");
                   tend(group, read, std::move(reader));
                 }));
  }

  void tend(GroupId id, const RangePtr& range, Reader reader) {
    if (const auto drop = range->next_drop(feeds_, wall_time(), options_.range_bytes_max)) {
      return drop_pin(id, range, *drop);
    }
    if (lacks_saving_limit(range->descriptor)) return set_saving_limit(id, range);
    if (range->is_in_pass || !range->use.is_outdated(range->descriptor))
      return end_visit(id, range);
    const kv::Pins& pins = range->descriptor.pins;
    const PassPace::Need need = is_space_tight_                  ? PassPace::Need::kEnforce
                                : range->use.has_same_pins(pins) ? PassPace::Need::kMeasure
                                                                 : PassPace::Need::kTrim;
    const env::MonotonicTime now = options_.clock->now();
    if (pins.empty() || range->pace.has_rested(need, pass_load_, now)) {
      begin_pass(id, range, std::move(reader));
    } else if (range->pace.has_rested(PassPace::Need::kEnforce, pass_load_, now)) {
      return check_growth(id, range, std::move(reader));
    }
    end_visit(id, range);
  }

  /// The command that adds a pin sets the limit, unless the cluster version was too low for that.
  bool lacks_saving_limit(const kv::RangeDescriptor& range) const {
    return range.saving_limit_bytes == 0 && !range.pins.empty() &&
           has_feature(options_.registry()->cluster_version(), Feature::kSavingLimits);
  }

  /// It uses a trim without rows, which has no other effect.
  void set_saving_limit(GroupId id, const RangePtr& range) {
    const kv::Pin whole{.id = 1, .start = range->descriptor.start, .end = range->descriptor.end};
    host_->write(id, kv::with_saving_limit({kv::PinCommand::Action::kTrim, whole}),
                 host_->executor(0), [this, id, range](const host::WriteResult&) {
                   if (is_stopped_) return;
                   range->has_news = true;
                   end_visit(id, range);
                 });
  }

  void check_growth(GroupId id, const RangePtr& range, Reader reader) {
    auto decide = [this, id, range, reader](const Result<uint64_t>& stored) {
      if (is_stopped_) return;
      if (stored &&
          range->pace.has_outgrown(range->use.bytes(), *stored, options_.range_bytes_max)) {
        begin_pass(id, range, reader);
      }
      end_visit(id, range);
    };
    host_->pool().post(env::BlockingPool::Lane::kBulk,
                       [reader = std::move(reader),
                        then = env::posted_to(host_->executor(0), std::move(decide))]() mutable {
                         then(reader->history_bytes());
                       });
  }

  void begin_pass(GroupId id, const RangePtr& range, Reader reader) {
    range->is_in_pass = true;
    auto ended = [this, id, range,
                  version = range->descriptor.version](std::optional<PassResult> result) {
      range->is_in_pass = false;
      if (!result || !is_current(id, range) || !range->leads) return;
      if (range->descriptor.version != version) return;
      range->pace = {options_.clock->now(), result->wasted_ns, result->stored_bytes};
      range->use = std::move(result->use);
      range->use.follow(range->descriptor.pins);
      if (range->condemned) range->use.remove(*range->condemned);
      unsettled_.insert(id);
      // Any other work waits for the next round, so that passes do not follow each other at once.
      if (range->use.bytes() <= options_.range_bytes_max) return;
      request_visit(id, *range);
      visit_next();
    };
    passes_->begin(id, range->descriptor, std::move(reader), std::move(ended));
  }

  void drop_pin(GroupId id, const RangePtr& range, const PinDrop& drop) {
    const kv::WallTime expired_by =
        drop.reason == PinDrop::Reason::kExpired ? wall_time() : kv::WallTime();
    host_->write(id, encode_pin_drop(drop.pin, range->descriptor, expired_by), host_->executor(0),
                 [this, id, range, drop](const host::WriteResult& written) {
                   if (is_stopped_) return;
                   if (drop.reason == PinDrop::Reason::kNodeLimit) range->condemned.reset();
                   const bool is_applied =
                       written.status &&
                       written.result.code == static_cast<uint64_t>(kv::ResultCode::kApplied);
                   if (is_applied) {
                     range->use.remove(drop.pin);
                     record_drop(id, drop);
                   }
                   end_visit(id, range, /*repeats=*/is_applied);
                 });
  }

  void on_dropped_for_deletion(GroupId id, const PinName& pin) {
    if (const auto found = ranges_.find(id); found != ranges_.end()) {
      found->second->use.remove(pin);
      if (found->second->condemned == pin) found->second->condemned.reset();
    }
    record_drop(id, {pin, PinDrop::Reason::kNodeLimit});
  }

  void log_drop(GroupId id, const PinDrop& drop) {
    losses_.note(drop, feeds_);
    const auto feed =
        std::ranges::find(*feeds_.records, drop.pin.id, &registry::FeedRecord::number);
    const bool is_named = drop.pin.is_feed && feed != feeds_.records->end();
    const auto [limit, advice] = limit_and_advice(drop.reason);
    options_.log->warn("history dropped", {{"range", to_string(id)},
                                           {drop.pin.is_feed ? "feed" : "snapshot",
                                            is_named ? feed->name : std::to_string(drop.pin.id)},
                                           {"limit", limit},
                                           {"advice", advice}});
  }

  void record_drop(GroupId id, const PinDrop& drop) {
    using Reason = PinDrop::Reason;
    const bool is_for_space = drop.reason >= Reason::kRangeLimit;
    if (drop.reason == Reason::kExpired) MR_COVERAGE("upkeep: a snapshot expires");
    if (drop.reason == Reason::kDeleted) MR_COVERAGE("upkeep: a deleted feed is unpinned");
    if (drop.reason == Reason::kRangeLimit) MR_COVERAGE("upkeep: a range has too much history");
    if (drop.reason == Reason::kNodeLimit) MR_COVERAGE("upkeep: a node has too much history");
    if (is_for_space) log_drop(id, drop);
    const MutexLock lock(mutex_);
    ++(is_for_space                      ? metrics_.dropped_for_space
       : drop.reason == Reason::kExpired ? metrics_.dropped_expired
                                         : metrics_.dropped_deleted);
  }

  /// News that came during a visit, and a visit that has failed, wait for the next round.
  void end_visit(GroupId id, const RangePtr& range, bool repeats = false) {
    MR_ASSERT(visits_ > 0);
    --visits_;
    range->is_visited = false;
    if (repeats && is_current(id, range)) request_visit(id, *range);
    visit_next();
  }

  env::Executor* executor_ = nullptr;  ///< For the thread that starts and stops.

  // -- On the first worker.
  PinKeeperOptions options_;
  host::NodeHost* host_ = nullptr;  ///< Null until it has started.
  bool is_stopped_ = false;
  std::optional<HistoryPasses> passes_;
  DeletionGate gate_;
  KnownFeeds feeds_;
  FeedLosses losses_;
  std::map<GroupId, RangePtr> ranges_;
  /// A round looks only at these. They are led here, or were until they lost their leader.
  std::set<GroupId> unsettled_;
  std::deque<GroupId> glances_;
  std::deque<std::pair<GroupId, RangePtr>> due_;
  size_t visits_ = 0;
  PassLoad pass_load_;
  bool is_space_tight_ = false;

  mutable Mutex mutex_;
  nodes::HistoryReport report_ MR_GUARDED_BY(mutex_);
  PinMetrics metrics_ MR_GUARDED_BY(mutex_);
  std::vector<GroupId> full_ranges_ MR_GUARDED_BY(mutex_);
  std::map<uint64_t, uint64_t> snapshot_bytes_ MR_GUARDED_BY(mutex_);
  std::vector<std::pair<GroupId, PinName>> dropped_by_entries_ MR_GUARDED_BY(mutex_);
};

PinKeeper::PinKeeper() : work_(std::make_unique<Work>()) {}
PinKeeper::~PinKeeper() = default;

host::WriteGate& PinKeeper::write_gate(host::WriteGate* first) {
  work_->gate().put_behind(first);
  return work_->gate();
}
void PinKeeper::start(PinKeeperOptions options, host::NodeHost& host) {
  work_->start(std::move(options), host);
}
void PinKeeper::stop() { work_->stop(); }
void PinKeeper::on_progress(const host::ProgressChanges& changes) { work_->on_progress(changes); }
void PinKeeper::on_dropped(GroupId group, const kv::Pin& pin) { work_->on_dropped(group, pin); }
KeptHistory PinKeeper::kept_history(GroupId range) const { return work_->kept_history(range); }
nodes::HistoryReport PinKeeper::report() const { return work_->report(); }
PinMetrics PinKeeper::metrics() const { return work_->metrics(); }
std::vector<GroupId> PinKeeper::full_ranges() const { return work_->full_ranges(); }
uint64_t PinKeeper::snapshot_bytes(uint64_t number) const { return work_->snapshot_bytes(number); }

}  // namespace multiraft::upkeep
