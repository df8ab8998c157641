#include "large_drill.h"

#include <algorithm>
#include <bit>
#include <cstdio>
#include <format>
#include <print>
#include <vector>

#include "base/range_size.h"
#include "large_backup.h"
#include "large_clients.h"

namespace multiraft::sim {
namespace {

constexpr uint64_t kSizeRatio = 10;
constexpr uint64_t kSteadyRanges = 10;
/// So few that they do not hide the work of a restore point.
constexpr uint64_t kSteadyWritesPerSecond = 5;
constexpr uint64_t kBusyWritesPerSecond = 100;
constexpr double kSplitsPerSecond = 18;
constexpr uint64_t kRestartedNodes = 2;
constexpr int64_t kPhaseNs = 10 * env::kSecond;
constexpr int64_t kCalmingNs = 5 * env::kSecond;

constexpr int64_t kGapNsMax = 20 * env::kSecond;
constexpr int64_t kWriteNsMax = 5 * env::kSecond;
constexpr double kSnapshotRoundTripsMax = 20;
/// A snapshot sends two commands to each range, a window at a time.
constexpr double kRangesPerTwentyRoundTrips = 3'000;
constexpr double kSteadyWorkRatioMax = 2;
constexpr double kRestartMessagesRatioMax = 1.5;

double in_seconds(int64_t ns) { return static_cast<double>(ns) / 1e9; }

struct LargeFigures {
  double terabytes = 0;
  double snapshot_round_trips = 0;
  double work_ms_per_point = 0;
  int64_t steady_gap_ns = 0;
  int64_t split_gap_ns = 0;
  int64_t restart_gap_ns = 0;
  double restart_messages_per_range = 0;
  int64_t longest_write_ns = 0;
};

class LargeRun {
 public:
  explicit LargeRun(const LargeDrill& drill)
      : drill_(drill),
        cluster_(drill.seed, drill.nodes, range_bytes_ / kFillBytes,
                 drill.has_trace ? [](const std::string& line) { std::println("{}", line); }
                                 : LargeCluster::Trace()),
        clients_(cluster_, drill.seed, drill.ranges),
        backup_(cluster_, drill.nodes) {}

  std::string run() {
    if (prepare() && write_steadily() && split_constantly() && restart_nodes()) compare_backup();
    return cluster_.violation();
  }
  const LargeFigures& figures() const { return figures_; }

 private:
  /// A few ranges spread over all nodes first, because their offspring need not move.
  bool prepare() {
    if (!cluster_.found()) return false;
    cluster_.set_tick([this] {
      clients_.tick();
      backup_.tick();
    });
    const uint64_t stride =
        std::bit_floor(std::max<uint64_t>(drill_.ranges / (3 * drill_.nodes), 1));
    if (!clients_.split_evenly(stride) || !clients_.settle()) return false;
    if (!clients_.split_evenly(1) || !clients_.fill() || !cluster_.pass(kPhaseNs)) return false;
    // Moves would count as work of the backup, and later as messages of the restarts.
    if (!clients_.pause_placement(true)) return false;
    figures_.terabytes = static_cast<double>(range_bytes_ * drill_.ranges) / 1e12;
    clients_.expect(LargeClients::Health::kOk);
    work_at_rest_ns_ = usual_work_ns();
    clients_.write_to(kSteadyRanges, kSteadyWritesPerSecond);
    if (!backup_.begin()) return false;
    figures_.snapshot_round_trips = static_cast<double>(backup_.snapshot_ns()) / kZoneRoundTripNs;
    return cluster_.pass(kCalmingNs);
  }

  /// The median over the intervals of a phase, of which one may have no restore point.
  int64_t usual_work_ns() {
    std::vector<int64_t> works_ns(kPhaseNs / kRestorePointNs);
    for (int64_t& work_ns : works_ns) {
      const int64_t before_ns = cluster_.work_ns();
      cluster_.pass(kRestorePointNs);
      work_ns = cluster_.work_ns() - before_ns;
    }
    std::ranges::sort(works_ns);
    return works_ns[works_ns.size() / 2];
  }

  /// The same writes at both sizes.
  bool write_steadily() {
    cluster_.say("the steady phase begins");
    figures_.work_ms_per_point = 1e3 * in_seconds(usual_work_ns() - work_at_rest_ns_);
    if (figures_.work_ms_per_point <= 0) {
      cluster_.violate("WRONG: the work of the backup is lost among other work");
    }
    if (clients_.range_count() != drill_.ranges) {
      cluster_.violate(std::format("WRONG: {} ranges within their limit have become {}",
                                   drill_.ranges, clients_.range_count()));
    }
    return judge_gap("beside writes", figures_.steady_gap_ns);
  }

  bool split_constantly() {
    cluster_.say("the splits begin");
    if (!clients_.pause_placement(false)) return false;
    clients_.write_to(drill_.ranges, kBusyWritesPerSecond);
    clients_.split_per_second(kSplitsPerSecond);
    if (!cluster_.pass(kGapNsMax + kCalmingNs)) return false;
    clients_.split_per_second(0);
    if (static_cast<double>(clients_.splits()) < kSplitsPerSecond * in_seconds(kGapNsMax)) {
      cluster_.violate(std::format("STUCK: only {} splits have ended", clients_.splits()));
    }
    return judge_gap("beside splits", figures_.split_gap_ns);
  }

  /// The messages of the cluster at rest do not count.
  bool restart_nodes() {
    clients_.write_to(kSteadyRanges, kSteadyWritesPerSecond);
    if (!clients_.pause_placement(true)) return false;
    cluster_.say("the restarts begin");
    clients_.expect(LargeClients::Health::kAvailable);
    const uint64_t before_rest = cluster_.messages();
    if (!cluster_.pass(kCalmingNs)) return false;
    const uint64_t before = cluster_.messages();
    const double per_second = static_cast<double>(before - before_rest) / in_seconds(kCalmingNs);
    auto replicas = clients_.count_replicas();
    const env::MonotonicTime began = cluster_.now();
    uint64_t ranges = 0;
    for (uint64_t id = 1; id <= kRestartedNodes; ++id) {
      ranges += replicas[NodeId(id)];
      if (!cluster_.restart(id) || !cluster_.pass(kCalmingNs)) return false;
    }
    figures_.restart_messages_per_range = (static_cast<double>(cluster_.messages() - before) -
                                           per_second * in_seconds(cluster_.now() - began)) /
                                          static_cast<double>(ranges);
    return judge_gap("during restarts", figures_.restart_gap_ns);
  }

  void compare_backup() {
    clients_.write_to(0);
    cluster_.wait("a write does not end", kWriteNsMax,
                  [this] { return !clients_.has_open_writes(); });
    figures_.longest_write_ns = clients_.longest_write_ns();
    if (figures_.longest_write_ns > kWriteNsMax) {
      cluster_.violate(
          std::format("SLOW CALL: a write takes {:.1f} s", in_seconds(figures_.longest_write_ns)));
    }
    // Writes that ended before the snapshot are not in the stream, but each key had later ones.
    cluster_.wait("the last restore point lacks acknowledged writes", kGapNsMax,
                  [this] { return backup_.values() == clients_.values(); });
  }

  bool judge_gap(std::string_view when, int64_t& gap_ns) {
    gap_ns = backup_.take_longest_gap_ns();
    if (gap_ns > kGapNsMax) {
      cluster_.violate(std::format("STUCK: the backup has no restore point for {:.1f} s {}",
                                   in_seconds(gap_ns), when));
    }
    return cluster_.violation().empty();
  }

  const LargeDrill drill_;
  /// Ranges are between half of their limit and all of it.
  const uint64_t range_bytes_ = range_bytes_max_for(kUsualRangeBytes, drill_.ranges) * 3 / 4;
  LargeCluster cluster_;
  LargeClients clients_;
  LargeBackup backup_;
  LargeFigures figures_;
  int64_t work_at_rest_ns_ = 0;
};

std::string run_at_size(const LargeDrill& drill, LargeFigures& figures) {
  LargeRun run(drill);
  const std::string violation = run.run();
  figures = run.figures();
  std::println(
      "{} nodes, {} ranges, {:.2f} TB declared\n"
      "  snapshot: {:.0f} round trips\n"
      "  work per restore point: {:.1f} ms\n"
      "  longest time without a restore point: {:.1f} s, with splits {:.1f} s, with restarts "
      "{:.1f} s\n"
      "  messages per range of a restarted node: {:.1f}\n"
      "  longest write: {:.1f} s",
      drill.nodes, drill.ranges, figures.terabytes, figures.snapshot_round_trips,
      figures.work_ms_per_point, in_seconds(figures.steady_gap_ns),
      in_seconds(figures.split_gap_ns), in_seconds(figures.restart_gap_ns),
      figures.restart_messages_per_range, in_seconds(figures.longest_write_ns));
  std::fflush(stdout);
  const double windows =
      std::max(1.0, static_cast<double>(drill.ranges) / kRangesPerTwentyRoundTrips);
  if (violation.empty() && figures.snapshot_round_trips > kSnapshotRoundTripsMax * windows) {
    return "SLOW CALL: the snapshot of a base takes too many round trips";
  }
  return violation;
}

}  // namespace

std::string run_large_drill(const LargeDrill& drill) {
  LargeDrill tenth = drill;
  tenth.ranges /= kSizeRatio;
  LargeFigures small;
  LargeFigures large;
  std::string violation = run_at_size(drill, large);
  if (violation.empty()) violation = run_at_size(tenth, small);
  if (!violation.empty()) return violation;
  if (large.work_ms_per_point > kSteadyWorkRatioMax * small.work_ms_per_point) {
    return "GROWTH: the work of a restore point grows with the idle ranges";
  }
  if (large.restart_messages_per_range >
      kRestartMessagesRatioMax * small.restart_messages_per_range) {
    return "GROWTH: a restart costs more messages per range in the larger cluster";
  }
  return "";
}

}  // namespace multiraft::sim
