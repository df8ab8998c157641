#include "placement/merge.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "base/range_groups.h"
#include "placement/vacancy.h"

namespace multiraft::placement {
namespace {

/// Number of ranges that one round looks at.
constexpr size_t kMergeChecksMax = 1'000;
/// The load must have been low for this long, unless Options::merge_after_ms is shorter.
constexpr uint64_t kColdMs = 600'000;
/// A tiny range has at most one part in so many of the size at which ranges are split.
constexpr uint64_t kTinyShare = 16;
/// It also has at most this many bytes of saved values and remembered requests. That is more than
/// the requests that a busy queue leaves behind, whatever the size of its ranges.
constexpr uint64_t kTinyRetainedBytesMax = uint64_t{32} << 20;
/// Half of the rate at which the leader of a range splits it (upkeep/range_load.h).
constexpr uint64_t kManyBytesPerS = uint64_t{16} << 20;
/// The pause after a failed merge doubles with each further failure, up to this many times.
constexpr uint32_t kPauseDoublingsMax = 6;
/// After this many failed merges in a row, the left range gets new replicas.
constexpr uint32_t kFailuresBeforeRenewal = 2;
/// A node that rests takes part in at most so many merges per Options::split_pause_ms.
constexpr uint64_t kMergesPerSplitPause = 4;

/// Why a range is not merged with the next one, in words for users. Null: nothing hinders it.
using Hindrance = const char*;
constexpr Hindrance kTooMuchLoad = "their load is too high, or was recently";
constexpr Hindrance kMemberUnwell =
    "one of their members is unreachable, stalled, leaving or lagging";

/// Two neighbours. The checks are ordered so that lasting reasons are reported first.
class Pair {
 public:
  Pair(const Round& round, const RangeState& left, const RangeState& right)
      : round_(round),
        model_(round.model()),
        options_(round.options()),
        left_(left),
        right_(right) {}

  Hindrance hindrance() const {
    if (!left_.is_measured || !right_.is_measured) {
      return "the size of one of them is not known yet";
    }
    // With a quarter, and with half of the load, the result is far from being split again.
    if (left_.size_bytes + right_.size_bytes > options_.range_bytes_max / 4) {
      return "together they exceed a quarter of the size at which ranges are split";
    }
    // The leaders check this exactly during the merge. Here it saves the moves for one that fails.
    if (left_.pin_percent + right_.pin_percent > 100) {
      return "together they keep too much for snapshots and feeds";
    }
    if (right_.sticky) return "the boundary between them was requested and has not expired";
    if (has_rule_border()) return "different rules apply to their keys";
    if (!options_.merge && !right_.has_automatic_start) {
      return "the boundary between them was set by an operator, or before the upgrade to 0.4.0; "
             "to allow the merge, run `multiraftctl range release KEY` with the key of that "
             "boundary";
    }
    if (!options_.merge && !is_tiny(options_, right_)) {
      return right_.retained_bytes > kTinyRetainedBytesMax
                 ? "the next range has more than 32 MiB of saved values and remembered requests"
                 : "the next range exceeds a sixteenth of the size at which ranges are split";
    }
    if (!is_cold(options_, left_.load + right_.load)) return kTooMuchLoad;
    for (const RangeState* range : {&left_, &right_}) {
      if (const Hindrance found = of_history(*range)) return found;
      if (const Hindrance found = of_members(*range)) return found;
    }
    if (fit_of(model_, left_).zone_excess > fit_of(model_, right_).zone_excess) {
      return "the voters of this range are spread less well over the zones";
    }
    if (!has_space()) return "one of this range's nodes cannot take the data now";
    if (!may_merge()) return "it is waiting for other merges";
    return may_align() ? nullptr : "it is waiting for other replica moves";
  }

 private:
  const NodeState& node_of(const Replica& replica) const { return model_.nodes()[replica.node]; }
  /// True if the node of this replica of the left range has none of the right one.
  bool needs_copy(const Replica& replica) const {
    return right_.replica_on(replica.member.node) == nullptr;
  }
  bool is_recent(uint64_t time_ms, uint64_t span_ms) const {
    return time_ms != 0 && round_.now_ms() - time_ms < span_ms;
  }

  bool has_rule_border() const {
    return left_.rule != right_.rule ||
           !model_.rules().border_within(left_.start, right_.end).empty();
  }

  /// True if the right range has been tiny for long enough that the pair need not wait for
  /// Options::merge_after_ms. A queue leaves ranges behind faster than one in that time.
  bool may_merge_early() const {
    const uint64_t large_ms = std::max(right_.large_ms, round_.overview().started_ms);
    return options_.merge_tiny && options_.tiny_after_ms < options_.merge_after_ms &&
           right_.has_automatic_start && is_tiny(options_, right_) &&
           !is_recent(large_ms, options_.tiny_after_ms);
  }

  Hindrance of_history(const RangeState& range) const {
    const bool is_early = may_merge_early();
    if (!is_early && !options_.merge &&
        is_recent(right_.large_ms, std::min(options_.tiny_after_ms, options_.merge_after_ms))) {
      return "the next range has not been tiny for long enough";
    }
    // Right after a change of its borders, the reported size may still be the former one.
    const uint64_t stable_ms =
        std::max(is_early ? 0 : options_.merge_after_ms, options_.split_pause_ms);
    const uint64_t changed_ms = std::max(range.changed_ms, round_.overview().started_ms);
    if (is_recent(changed_ms, stable_ms)) {
      return "their boundaries have not been stable for long enough";
    }
    const uint64_t cold_ms = std::min(options_.merge_after_ms, kColdMs);
    if (is_recent(range.hot_ms, cold_ms)) return kTooMuchLoad;
    if (range.failed_merges == 0) return nullptr;
    const uint64_t pause_ms = (is_early ? options_.tiny_after_ms : cold_ms)
                              << std::min(range.failed_merges - 1, kPauseDoublingsMax);
    if (is_recent(range.merge_ended_ms, pause_ms)) {
      return "a recent merge of one of them did not succeed";
    }
    return nullptr;
  }

  /// True if the cluster has two nodes, and each has the same role in both ranges.
  bool are_on_two_nodes() const {
    const auto is_in_right = [&](const Replica& replica) {
      const Replica* other = right_.replica_on(replica.member.node);
      return other != nullptr && other->member.role == replica.member.role;
    };
    return options_.skips_two_voters && round_.overview().nodes == 2 &&
           left_.replicas.size() == 2 && right_.replicas.size() == 2 &&
           std::ranges::all_of(left_.replicas, is_in_right);
  }

  /// A merge needs an answer from every replica, and writes to the right range wait meanwhile.
  Hindrance of_members(const RangeState& range) const {
    if (!range.lagging.empty()) return kMemberUnwell;
    const bool is_pair = are_on_two_nodes();
    for (const Replica& replica : range.replicas) {
      if (replica.member.role != Role::kVoter && !is_pair) return "one of them has a learner";
      const NodeState& node = node_of(replica);
      if (node.standing.is_silent || node.facts.stalled || node.facts.leaving) {
        return kMemberUnwell;
      }
    }
    Fit fit = fit_of(model_, range);
    // A range that is on every node of a small cluster has no repair to wait for.
    if (fit.missing > 0 && range.replicas.size() == model_.lasting_labels().size()) fit.missing = 0;
    if (is_pair && wanted_by(model_, range).voters >= 3) fit.wrong_roles = 0;
    return fit.is_met() ? nullptr : "one of them does not meet its rule";
  }

  bool has_space() const {
    for (const Replica& replica : left_.replicas) {
      const NodeState& node = node_of(replica);
      if (node.facts.disk_low) return false;
      if (!needs_copy(replica)) continue;
      if (node.standing.replicas != Refusal::kNone || !node.has_room(model_.weight(right_))) {
        return false;
      }
    }
    return true;
  }

  bool may_merge() const {
    for (const RangeState* range : {&left_, &right_}) {
      for (const Replica& replica : range->replicas) {
        if (node_of(replica).merging > 0) return false;
      }
    }
    return model_.merges() < options_.merges_max;
  }

  /// Checks the limits for the moves of the right range to the nodes of the left one.
  bool may_align() const {
    uint32_t copies = 0;
    for (const Replica& replica : left_.replicas) {
      if (!needs_copy(replica)) continue;
      if (!round_.may_receive(replica.node)) return false;
      ++copies;
    }
    if (copies == 0) return true;
    const Replica* leader = right_.replica_on(right_.leader);
    const uint32_t sending = leader == nullptr ? 0 : node_of(*leader).sending;
    // An idle leader may exceed its limit; otherwise ranges with many voters could never merge.
    const bool may_send = sending == 0 || sending + copies <= options_.outgoing_per_node;
    return may_send && model_.moves() + copies <= options_.moves_max;
  }

  const Round& round_;
  const Model& model_;
  const Options& options_;
  const RangeState& left_;
  const RangeState& right_;
};

bool are_merges_on(const Options& options) {
  return (options.merge || options.merge_tiny) && !options.essentials_only;
}

/// A node refuses a merge once its replica consists of too many extents (kv::kExtentsMax), and the
/// range at the head of a queue gains one whenever its neighbour has had to move. A new replica has
/// a single extent. So a range whose merges keep failing moves each of its replicas once.
/// Returns true if the merge has to wait for that.
bool renew_a_replica(Round& round, const RangeState& range) {
  if (range.failed_merges != kFailuresBeforeRenewal) return false;
  for (const Replica& replica : range.replicas) {
    if (replica.came_ms >= range.merge_ended_ms) continue;
    const std::optional<Vacancy::Choice> choice =
        Vacancy(round.model(), range, Role::kVoter, &replica).best(round);
    if (!choice || choice->fit > fit_of(round.model(), range)) continue;
    if (choice->waits || !round.may_move() || !round.may_send(range)) return true;
    round.begin({.kind = ActionKind::kMoveReplica,
                 .range = range.id,
                 .from = replica.member.node,
                 .to = round.model().nodes()[choice->node].facts.id,
                 .reason = Reason::kSmallRanges});
    return true;
  }
  return false;
}

/// Only an operator who lets all ranges merge within seconds gets merges without a pause.
bool do_nodes_rest(const Options& options) {
  return !options.merge || options.merge_after_ms >= options.split_pause_ms;
}

/// Marks the nodes on which a merge has just ended. Each merge flushes their whole engines, so
/// merges in quick succession would fill level 0 until these nodes refuse all writes.
std::vector<bool> resting_nodes(const Round& round) {
  const uint64_t rest_ms = round.options().split_pause_ms / kMergesPerSplitPause;
  std::vector<bool> is_resting(round.model().nodes().size());
  for (const RangeState& range : round.model().ranges()) {
    if (range.merge_ended_ms == 0 || round.now_ms() - range.merge_ended_ms >= rest_ms) continue;
    for (const Replica& replica : range.replicas) is_resting[replica.node] = true;
  }
  return is_resting;
}

Hindrance hindrance_of(const Round& round, RangeIndex index) {
  const Model& model = round.model();
  const RangeState& left = model.ranges()[index];
  if (!are_merges_on(round.options())) return "automatic merges are off";
  if (!is_range_group(left.id) || left.end.empty()) return "there is none";
  const RangeIndex next = model.find_start(left.end);
  if (next == kNowhere || model.is_busy(index) || model.is_busy(next)) {
    return "a change of one of them is in progress";
  }
  return Pair(round, left, model.ranges()[next]).hindrance();
}

}  // namespace

bool is_cold(const Options& options, uint64_t load) {
  // If ranges are not split by load, no load keeps them from merging either.
  return options.split_ops_per_s == 0 || 2 * load < options.split_ops_per_s;
}

bool moves_many_bytes(const Options& options, const Load& load) {
  return options.split_ops_per_s != 0 && load.bytes_per_s >= kManyBytesPerS;
}

bool is_tiny(const Options& options, const RangeState& range) {
  return range.is_measured && range.size_bytes <= options.range_bytes_max / kTinyShare &&
         range.retained_bytes <= kTinyRetainedBytesMax;
}

void merge_ranges(Round& round, RangeIndex& cursor) {
  if (!are_merges_on(round.options())) return;
  const Model& model = round.model();
  const size_t all = model.ranges().size();
  std::vector<bool> is_resting;  // Most rounds find no pair, and do not need it.
  for (size_t i = 0; i < std::min(all, kMergeChecksMax); ++i) {
    cursor = static_cast<RangeIndex>((cursor + 1) % all);
    if (hindrance_of(round, cursor) != nullptr) continue;
    const RangeState& left = model.ranges()[cursor];
    if (do_nodes_rest(round.options())) {
      if (is_resting.empty()) is_resting = resting_nodes(round);
      const auto rests = [&](const Replica& replica) -> bool { return is_resting[replica.node]; };
      if (std::ranges::any_of(left.replicas, rests)) continue;
    }
    if (renew_a_replica(round, left)) continue;
    const GroupId right = model.ranges()[model.find_start(left.end)].id;
    round.begin({.kind = ActionKind::kMerge,
                 .range = left.id,
                 .reason = Reason::kSmallRanges,
                 .right = right});
  }
}

std::string explain_merge(const Round& round, RangeIndex index) {
  if (round.model().ranges()[index].merging) return "it is being merged";
  const Hindrance hindrance = hindrance_of(round, index);
  return std::string("not merged with the next range: ") +
         (hindrance ? hindrance : "its turn has not come yet");
}

}  // namespace multiraft::placement
