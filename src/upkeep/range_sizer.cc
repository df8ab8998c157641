#include "upkeep/range_sizer.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/range_size.h"
#include "kv/kv_engine.h"
#include "kv/pins/merge_limits.h"
#include "kv/reader_of.h"
#include "upkeep/worker_use.h"

namespace multiraft::upkeep {
namespace {

constexpr size_t kVisitsAtOnce = 4;
constexpr size_t kSplitsAtOnce = 32;
constexpr size_t kSlowdownMax = 10;
/// A range is quiet while it has had fewer operations since its last visit, and fewer bytes than
/// this part of its limit.
constexpr uint64_t kQuietOps = 100;
constexpr uint64_t kQuietBytesDivisor = 16;
/// A split by size waits for others for so many intervals per step of the slowdown, and only until
/// the range exceeds its limit by this part.
constexpr int64_t kGatheringIntervals = 6;
constexpr uint64_t kGatheringExcessDivisor = 4;

/// What a visit finds out about the replica on this node.
struct Reading {
  NodeId leader{};
  std::shared_ptr<const kv::KvReader> reader{};  ///< Null: it was not measured.
  uint64_t version = 0;
  Footprint footprint{};  ///< A follower measures only its data.
  kv::Revision saved_through{};
  bool lacks_leader = false;
};

/// On the pool.
Reading read_replica(std::shared_ptr<const kv::KvReader> reader, NodeId leader, bool leads) {
  // The version is read first, so that a size from before a split is never attributed to the new
  // boundaries.
  const kv::RangeDescriptor range = reader->descriptor();
  if (!leads) {
    const Result<uint64_t> bytes = reader->approximate_bytes();
    return bytes ? Reading{leader, std::move(reader), range.version, {*bytes}} : Reading();
  }
  Result<Footprint> footprint = reader->footprint();
  if (!footprint) return {};
  footprint->pin_percent = kv::merge_percent_of_pins(range.pins.parts());
  const kv::Revision saved_through = reader->saved_through();
  return {leader, std::move(reader), range.version, *footprint, saved_through};
}

/// The engine's estimate of the saved rows includes garbage, and is compressed. The count of the
/// last pass has neither fault, but it may be outdated.
Footprint footprint_with(const KeptHistory& kept, const Reading& reading,
                         uint64_t history_bytes_max) {
  Footprint footprint = reading.footprint;
  if (!reading.saved_through) return footprint;
  if (kept.counted_through == reading.saved_through) {
    footprint.history_bytes = std::min(footprint.history_bytes, kept.bytes);
  }
  const uint32_t percent = kv::merge_percent_of_history(
      std::max(footprint.history_bytes, kept.bytes), history_bytes_max);
  footprint.pin_percent = std::max(footprint.pin_percent, percent);
  return footprint;
}

}  // namespace

/// The object that callbacks keep alive. If they come after the sizer is gone they do nothing.
class RangeSizer::Work : public std::enable_shared_from_this<Work> {
 public:
  Work(RangeSizerOptions options, host::NodeHost& host, const env::Clock& clock, RangeMeter& meter,
       cluster::RangeStatsTable& stats)
      : options_(std::move(options)),
        host_(host),
        clock_(clock),
        meter_(meter),
        stats_(stats),
        executor_(host.executor(0)) {}

  void start() {
    post([this] { arm_timer(); });
  }
  void stop() {
    executor_.run_and_wait([this] {
      stopped_ = true;
      if (timer_ != 0) executor_.cancel(timer_);
    });
  }

 private:
  struct Range {
    env::MonotonicTime visited_at;
    uint64_t listed_version = 0;
    bool has_new_boundaries = true;  ///< Since the last round.
    bool is_quiet = false;           ///< At its last visit; a range that is too large is not.
    uint64_t version = 0;
    /// Null unless this node leads the range. Shared with a split in progress.
    std::shared_ptr<SplitPolicy> policy = nullptr;
    Footprint footprint = {};  ///< If it has a policy.
  };

  /// Any thread.
  void post(Task task) {
    executor_.post([self = shared_from_this(), task = std::move(task)]() mutable {
      if (!self->stopped_) task();
    });
  }
  void arm_timer() {
    timer_ = executor_.run_at(clock_.now() + options_.interval_ns, [self = shared_from_this()] {
      if (self->waiting_.empty() && self->visits_ == 0) self->begin_round();
      if (std::exchange(self->has_busy_range_, false)) self->sample_workers();
      self->arm_timer();
    });
  }
  void sample_workers() {
    for (uint32_t i = 0; options_.thread_busy_ns && i < host_.workers(); ++i) {
      host_.executor(i).post([this, self = shared_from_this(), i] {
        post([this, i, at = clock_.now(), busy_ns = options_.thread_busy_ns()] {
          worker_use_.add(i, at, busy_ns);
        });
      });
    }
  }

  void begin_round() {
    MR_ASSERT_MSG(visits_ == 0, "a range could be dropped during its visit");
    MR_ASSERT(waiting_.empty());
    const env::MonotonicTime now = clock_.now();
    follow_ranges(now);
    slowdown_ = static_cast<int64_t>(
        std::min(1 + ranges_.size() / options_.ranges_per_slowdown, kSlowdownMax));
    limits_.bytes_max = range_bytes_max_for(options_.limits.bytes_max, options_.count_ranges());
    has_seen_writes_ = false;
    const absl::flat_hash_map<GroupId, Traffic> used = meter_.peek_used();
    for (auto& [id, range] : ranges_) {
      const auto found = used.find(id);
      const Traffic traffic = found == used.end() ? Traffic() : found->second;
      has_seen_writes_ |= traffic.writes > 0;
      if (std::exchange(range.has_new_boundaries, false) || is_due(id, range, traffic, now)) {
        waiting_.push_back(id);
      }
    }
    // A simulation must visit them in the same order every time.
    std::ranges::sort(waiting_);
    visit_next();
  }
  void follow_ranges(env::MonotonicTime now) {
    for (const auto& [id, version, is_here] : options_.changed_ranges()) {
      if (is_here) {
        Range& range = ranges_.try_emplace(id, Range{now + -options_.interval_ns}).first->second;
        range.has_new_boundaries |= std::exchange(range.listed_version, version) != version;
      } else if (ranges_.erase(id) > 0) {
        stats_.erase(id);
        meter_.forget(id);
      }
    }
  }
  bool is_due(GroupId id, const Range& range, const Traffic& traffic,
              env::MonotonicTime now) const {
    const int64_t slowdown = range.is_quiet && is_light(traffic) ? slowdown_ : 1;
    const int64_t since_ns = now - range.visited_at;
    if (traffic.reads + traffic.writes > 0) {
      return slowdown == 1 || since_ns >= slowdown * options_.interval_ns;
    }
    return since_ns >= slowdown * options_.idle_interval_ns ||
           (!range.is_quiet && meter_.is_full(id));
  }
  bool is_light(const Traffic& traffic) const {
    return traffic.reads + traffic.writes < kQuietOps &&
           !limits_.is_too_large(traffic.bytes * kQuietBytesDivisor);
  }
  void visit_next() {
    while (!waiting_.empty() && visits_ < kVisitsAtOnce) {
      const GroupId id = waiting_.front();
      waiting_.pop_front();
      ++visits_;
      const Traffic traffic = meter_.peek(id);
      const bool active = traffic.reads + traffic.writes > 0 || meter_.is_full(id);
      host_.inspect(id, [self = shared_from_this(), id, active](const host::ReadPermit& permit) {
        self->inspected(id, active, permit);
      });
    }
    if (visits_ == 0) split_large_ranges();
  }
  /// Runs on the thread of the range's worker. A follower is only inspected, because a read would
  /// make it apply its log at once. A leader acts on what it finds, so it must pass the checks of a
  /// read (NodeHost::serve_until()).
  void inspected(GroupId id, bool active, const host::ReadPermit& permit) {
    if (!permit.status || permit.leader.node() != options_.node) return measure(id, active, permit);
    host_.read(id, host::ReadMode::kLocal,
               [self = shared_from_this(), id, active](const host::ReadPermit& checked) {
                 self->measure(id, active, checked);
               });
  }
  void end_visit() {
    MR_ASSERT(visits_ > 0);
    --visits_;
    visit_next();
  }

  /// On the thread of the range's worker.
  void measure(GroupId id, bool active, const host::ReadPermit& permit) {
    const NodeId leader = permit.leader.node();
    if (!permit.status || (leader != options_.node && !active)) {
      return post([this, id, has_leader = permit.status && leader] {
        measured(id, Reading{.lacks_leader = !has_leader});
      });
    }
    host_.pool().post(
        env::BlockingPool::Lane::kUrgent, [this, self = shared_from_this(), id, leader,
                                           reader = kv::reader_of(*permit.state_machine)] {
          post([this, id, reading = read_replica(reader, leader, leader == options_.node)] {
            measured(id, reading);
          });
        });
  }
  void measured(GroupId id, const Reading& reading) {
    Range& range = ranges_.at(id);
    const env::MonotonicTime now = clock_.now();
    const int64_t duration_ns = now - std::exchange(range.visited_at, now);
    Traffic traffic = meter_.take(id);
    range.is_quiet = is_light(traffic) && !reading.lacks_leader &&
                     !limits_.is_too_large(reading.footprint.data_bytes);
    if (reading.leader != options_.node) return follow(id, reading);
    if (!range.policy || range.version != reading.version) {
      range.policy = std::make_shared<SplitPolicy>(limits_);
      range.version = reading.version;
      traffic.keys.clear();  // They may belong to another range now.
    }
    range.footprint =
        footprint_with(options_.kept_history(id), reading, options_.history_bytes_max);
    range.policy->set_bytes_max(limits_.bytes_max);
    range.policy->measured(reading.footprint.data_bytes, std::move(traffic), duration_ns);
    range.policy->wants_middle() ? find_middle(id, reading) : lead(id);
  }
  void find_middle(GroupId id, const Reading& reading) {
    host_.pool().post(
        env::BlockingPool::Lane::kUrgent, [this, self = shared_from_this(), id, reading] {
          post([this, id, reading, middle = border_by_size(*reading.reader, options_.entity_of)] {
            // After a split or a merge during the search, the key is no longer the middle.
            if (reading.reader->descriptor().version != reading.version) return end_visit();
            ranges_.at(id).policy->set_middle(middle);
            lead(id);
          });
        });
  }

  void lead(GroupId id) {
    const std::shared_ptr<SplitPolicy> policy = ranges_.at(id).policy;
    MR_ASSERT(policy != nullptr);
    if (policy->wants_samples()) {
      has_busy_range_ = true;
      policy->set_has_idle_worker(worker_use_.has_idle_worker() ||
                                  (options_.has_spare_node && options_.has_spare_node(id)));
    }
    if (policy->has_middle()) {
      if (large_.empty()) gathering_since_ = clock_.now();
      if (std::ranges::find(large_, id) == large_.end() && large_.size() < kSplitsAtOnce) {
        large_.push_back(id);
      }
    }
    publish(id, /*may_split=*/!policy->has_middle());
    end_visit();
  }
  void publish(GroupId id, bool may_split) {
    const std::shared_ptr<SplitPolicy> policy = ranges_.at(id).policy;
    std::optional<SplitOrder> order;
    if (may_split && splits_ < kSplitsAtOnce) order = policy->start_split(options_.entity_of);
    cluster::RangeStats stats = policy->stats();
    stats.footprint = ranges_.at(id).footprint;
    if (stats.is_full && !meter_.is_full(id) && options_.on_full) options_.on_full(id, stats);
    stats_.put(id, stats);
    meter_.set_full(id, stats.is_full);
    meter_.set_sampling(id, policy->wants_samples());
    if (!order) return;
    ++splits_;
    options_.split(id, std::move(*order),
                   [self = shared_from_this(), policy](const Status& status) {
                     MR_ASSERT(self->splits_ > 0);
                     --self->splits_;
                     policy->split_ended(status);
                   });
  }
  /// At the end of a round. Without writes, a flush leaves no small table file, so nothing is
  /// gained by waiting.
  void split_large_ranges() {
    std::erase_if(large_, [this](GroupId id) {
      const auto found = ranges_.find(id);
      return found == ranges_.end() || !found->second.policy || !found->second.policy->has_middle();
    });
    const uint64_t limit = limits_.bytes_max;
    const auto cannot_wait = [&](GroupId id) {
      return ranges_.at(id).policy->stats().size_bytes > limit + limit / kGatheringExcessDivisor;
    };
    const int64_t patience_ns = (slowdown_ - 1) * kGatheringIntervals * options_.interval_ns;
    if (has_seen_writes_ && large_.size() < kSplitsAtOnce &&
        clock_.now() - gathering_since_ < patience_ns &&
        std::ranges::none_of(large_, cannot_wait)) {
      return;
    }
    for (const GroupId id : std::exchange(large_, {})) publish(id, /*may_split=*/true);
  }
  /// Followers accept writes too, so they must know whether the range is full. They cannot decide
  /// that themselves: their estimate may include garbage that the leader has compacted away.
  void follow(GroupId id, const Reading& reading) {
    ranges_.at(id).policy = nullptr;
    stats_.erase(id);
    meter_.set_sampling(id, false);
    if (!options_.ask_if_full || !reading.leader ||
        !limits_.is_too_large(reading.footprint.data_bytes)) {
      meter_.set_full(id, false);
      return end_visit();
    }
    options_.ask_if_full(id, reading.leader, [self = shared_from_this(), id](bool full) {
      if (self->stopped_) return;
      self->meter_.set_full(id, full);
      self->end_visit();
    });
  }

  const RangeSizerOptions options_;
  SplitLimits limits_ = options_.limits;  ///< For this round.
  host::NodeHost& host_;
  const env::Clock& clock_;
  RangeMeter& meter_;
  cluster::RangeStatsTable& stats_;
  env::Executor& executor_;
  bool stopped_ = false;
  env::TimerId timer_ = 0;
  absl::flat_hash_map<GroupId, Range> ranges_;  ///< They come and go only between two rounds.
  int64_t slowdown_ = 1;                        ///< The factor for the intervals of quiet ranges.
  bool has_seen_writes_ = false;                ///< In this round.
  std::vector<GroupId> large_;                  ///< Ranges that wait to be split together.
  env::MonotonicTime gathering_since_;
  std::deque<GroupId> waiting_;
  size_t visits_ = 0;
  size_t splits_ = 0;
  bool has_busy_range_ = false;  ///< Since the last samples of the workers.
  WorkerUse worker_use_;
};

RangeSizer::RangeSizer(RangeSizerOptions options, host::NodeHost& host, const env::Clock& clock,
                       RangeMeter& meter, cluster::RangeStatsTable& stats)
    : work_(std::make_shared<Work>(std::move(options), host, clock, meter, stats)) {
  work_->start();
}

RangeSizer::~RangeSizer() { work_->stop(); }

}  // namespace multiraft::upkeep
