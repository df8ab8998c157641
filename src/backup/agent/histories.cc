#include "backup/agent/histories.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <set>
#include <utility>

namespace multiraft::agent {
namespace {

using SegmentAt = Segments::const_iterator;

const Lineage* lineage_of(const Segment& segment) {
  return segment.start && segment.start->lineage ? &*segment.start->lineage : nullptr;
}

/// A head says nothing about other histories, or about what a copied location has inherited.
bool shares_head(const Segment& segment, const Lineage& lineage) {
  const Lineage* own = lineage_of(segment);
  return own != nullptr && own->history == lineage.history &&
         own->location_id == lineage.location_id;
}

bool has_mark(const std::vector<Mark>& marks, const RunId& id) {
  return std::ranges::any_of(marks, [&](const Mark& mark) { return mark.names(id); });
}

/// A segment without a base or a change file only repeats the point before it.
bool has_unknown_state(const Head& head, const RunId& id, const Segment& segment) {
  return (segment.start->base || !segment.changes.empty()) && !head.knows(last_point(id, segment));
}

std::string fork_name(const std::string& history, const RunId& first) {
  return absl::StrCat(history, "-fork-", absl::Hex(first.nonce, absl::kZeroPad8));
}

/// Of two segments that were written without knowledge of each other, the earlier one keeps the
/// location. Both agents come to that result, so exactly one of them stops. Returns the history of
/// the fork that the segment begins or continues, or empty text.
std::string fork_by_heads(const Segments& segments, SegmentAt at, bool is_rejected) {
  const Lineage& lineage = *lineage_of(at->second);
  const Head& known = lineage.follows;
  uint64_t lowest = known.floor;
  for (const Mark& mark : known.marks) lowest = std::min(lowest, mark.sequence);
  for (auto each = std::make_reverse_iterator(at); each != segments.rend(); ++each) {
    const auto& [id, earlier] = *each;
    if (id.sequence < lowest) break;
    if (!shares_head(earlier, lineage)) continue;
    if (earlier.is_fork && has_mark(known.marks, id)) return earlier.history;
    // After a crash, a segment can sort before one that was announced earlier.
    is_rejected |= !earlier.is_fork && has_unknown_state(known, id, earlier) &&
                   !lineage_of(earlier)->follows.knows({at->first});
  }
  return is_rejected ? fork_name(lineage.history, at->first) : "";
}

/// The time of the first change file that the writer of this segment has saved.
uint64_t first_change_ms(const Segments& segments, SegmentAt at) {
  while (at->second.changes.empty()) {
    const RunId& id = at->first;
    if (++at == segments.end() || !at->second.start) return UINT64_MAX;
    const std::optional<Point>& previous = at->second.start->previous;
    if (previous && previous->segment != id) return UINT64_MAX;
  }
  return at->second.changes.front().time_ms;
}

/// An agent of 0.5.0 takes the feed over, so its predecessor gets no later checkpoint unless it
/// follows another cluster. The margins are for the clocks of the nodes. Two agents of 0.4.0 can
/// share one cluster.
bool is_outrun(const Segments& segments, SegmentAt at, const Segment& predecessor) {
  constexpr uint64_t kSpreadMs = 10'000;
  constexpr size_t kLaterPointsMin = 3;
  const std::vector<Point>& changes = predecessor.changes;
  if (at->first.sequence == 0 || changes.size() < kLaterPointsMin) return false;
  const Point& late = changes[changes.size() - kLaterPointsMin];
  return late.number > at->second.start->previous->number && late.time_ms > kSpreadMs &&
         late.time_ms - kSpreadMs > first_change_ms(segments, at);
}

/// Like fork_by_heads(), for a segment without a lineage. `overlap_ms` is the last time of the
/// segment from which the latest fork has branched.
std::string fork_by_times(const Segments& segments, SegmentAt at, bool is_rejected,
                          uint64_t& overlap_ms) {
  const std::optional<Point>& previous = at->second.start->previous;
  const auto predecessor = previous ? segments.find(previous->segment) : segments.end();
  if (predecessor != segments.end()) {
    if (predecessor->second.is_fork) return predecessor->second.history;
    if (is_outrun(segments, at, predecessor->second)) {
      overlap_ms = predecessor->second.changes.back().time_ms;
      is_rejected = true;
    }
  } else if (!previous && at->first.time_ms < overlap_ms && std::prev(at)->second.is_fork) {
    return std::prev(at)->second.history;
  }
  return is_rejected ? fork_name(backup::kFirstEpoch, at->first) : "";
}

/// True if the cluster of `head` has not written the end of the history, in this epoch.
bool has_diverged(const Segments& segments, const std::string& location_id,
                  const std::string& epoch, const Head& head) {
  return std::ranges::any_of(segments, [&](const auto& entry) {
    const auto& [id, segment] = entry;
    const Lineage* lineage = lineage_of(segment);
    if (lineage == nullptr || lineage->location_id != location_id) return false;
    if (lineage->epoch != epoch) return false;
    return segment.is_fork ? has_mark(head.marks, id) : has_unknown_state(head, id, segment);
  });
}

/// True if the location has held `epoch` before the history `adopted`.
bool is_older_owner(const Segments& segments, const std::string& epoch,
                    const std::string& adopted) {
  for (const auto& [id, segment] : segments) {
    if (segment.history == adopted) return false;
    const Lineage* lineage = lineage_of(segment);
    if (!segment.is_fork && (lineage ? lineage->epoch : segment.history) == epoch) return true;
  }
  return false;
}

/// A cluster that replaces another one begins after the last restore point of that one. The option
/// cannot overrule this, or a copy for tests could take the backup of its original.
Succession judge_adoption(const Segments& segments, const std::string& history,
                          const Record& record, bool may_adopt) {
  constexpr uint64_t kClockSpreadMs = 1'000;
  const auto last = std::find_if(segments.rbegin(), segments.rend(), [&](const auto& each) {
    return each.second.history == history && each.second.start;
  });
  if (last == segments.rend()) return may_adopt ? Succession::kAdopt : Succession::kOtherEpoch;
  const auto& [id, segment] = *last;
  const uint64_t last_ms = last_point(id, segment).time_ms;
  if (last_ms > record.cluster_epoch_began_ms + kClockSpreadMs) return Succession::kOutlived;
  if (!may_adopt) return Succession::kOtherEpoch;
  const uint64_t due_ms = last_ms + kIdleRefreshMs + usual_pause_ms(segment.start->every_ms);
  const bool has_ended = segment.is_marked_last || record.now_ms > due_ms;
  return has_ended ? Succession::kAdopt : Succession::kUndecided;
}

}  // namespace

void assign_histories(Segments& segments, const std::string& adopted) {
  // The verdict of a later agent outlasts the segments that have led to it.
  std::set<std::pair<uint64_t, uint32_t>> rejected;
  for (auto each = segments.rbegin(); each != segments.rend(); ++each) {
    const Lineage* lineage = lineage_of(each->second);
    if (lineage == nullptr || rejected.contains({each->first.sequence, each->first.nonce}))
      continue;
    for (const Mark& rival : lineage->rivals) rejected.emplace(rival.sequence, rival.nonce);
  }
  uint64_t overlap_ms = 0;
  std::string trunk = adopted;
  for (auto at = segments.begin(); at != segments.end(); ++at) {
    auto& [id, segment] = *at;
    std::string fork;
    if (segment.start) {
      const Lineage* lineage = lineage_of(segment);
      const bool is_rejected = rejected.contains({id.sequence, id.nonce});
      trunk = lineage != nullptr ? lineage->history : backup::kFirstEpoch;
      fork = lineage != nullptr ? fork_by_heads(segments, at, is_rejected)
                                : fork_by_times(segments, at, is_rejected, overlap_ms);
    }
    segment.is_fork = !fork.empty();
    segment.history = segment.is_fork ? fork : trunk;
  }
}

/// All directories of one turn have the same nonce, if their segments have a lineage.
std::string history_of_archive(const Segments& segments, const RunId& id,
                               const std::string& epoch) {
  const Segment* of_turn = nullptr;
  std::string history = epoch.empty() ? backup::kFirstEpoch : epoch;
  bool is_in_doubt = false;
  for (const auto& [segment_id, segment] : segments) {
    if (!segment.start) continue;
    if (segment.start->base == id) return segment.history;
    const Lineage* lineage = lineage_of(segment);
    if (lineage == nullptr) {
      is_in_doubt |= segment.is_fork && segment_id < id &&
                     id.time_ms <= last_point(segment_id, segment).time_ms + kIdlePauseMs;
      continue;
    }
    if (lineage->epoch == epoch) history = lineage->history;
    if (segment_id.nonce == id.nonce && (of_turn == nullptr || segment_id < id)) of_turn = &segment;
  }
  if (of_turn != nullptr) return of_turn->history;
  return is_in_doubt ? "" : history;
}

/// A base that continues nothing settles it, because it has the state of the cluster that stayed.
bool is_disputed(const Segments& segments, const std::string& adopted) {
  uint64_t fork_ms = 0;
  for (const auto& [id, segment] : segments) {
    if (!segment.start) continue;
    const bool has_lineage = segment.start->lineage.has_value();
    if (segment.is_fork) {
      if (!has_lineage) fork_ms = std::max(fork_ms, last_point(id, segment).time_ms);
    } else if (has_lineage || (!segment.start->previous && id.time_ms > fork_ms)) {
      fork_ms = 0;
    }
  }
  return fork_ms != 0 && adopted == backup::kFirstEpoch;
}

bool has_epochs(const Segments& segments, const Identity& identity) {
  return identity.epoch != backup::kFirstEpoch ||
         std::ranges::any_of(segments,
                             [](const auto& each) { return lineage_of(each.second) != nullptr; });
}

std::string present_epoch(const Segments& segments, const Identity& identity) {
  std::string epoch = identity.epoch;
  for (const auto& [id, segment] : segments) {
    const Lineage* lineage = lineage_of(segment);
    if (lineage != nullptr && segment.history == identity.epoch) epoch = lineage->epoch;
  }
  return epoch;
}

Succession judge_succession(const Segments& segments, const Identity& identity,
                            const Record& record, const std::string& adopt_epoch) {
  const std::string& own_epoch = record.cluster_epoch;
  const std::string epoch = present_epoch(segments, identity);
  const std::optional<Head> head = Head::parse(record.head);
  const auto has_diverged_in = [&](const std::string& each) {
    return has_diverged(segments, identity.id, each, head.value_or(Head()));
  };
  const bool may_adopt = adopt_epoch == own_epoch;
  if (has_diverged_in(own_epoch)) {
    // The option cannot overrule this, because a copy inherits it together with the epoch. A record
    // with an id and no head is from before the first announcement, so it was rewound, too.
    if (head || !record.location_id.empty()) return Succession::kDiverged;
    if (!may_adopt) return Succession::kUnrecorded;
  }
  if (epoch == own_epoch) return Succession::kContinue;
  // A full restore only writes keys, and the feed has seen them like any other writes.
  if (record.is_epoch_of_restore && record.cluster_epoch_parent == epoch &&
      !has_diverged_in(epoch)) {
    return Succession::kContinue;
  }
  if (segments.empty()) return Succession::kAdopt;
  if (is_older_owner(segments, own_epoch, identity.epoch)) {
    return may_adopt ? Succession::kAdopt : Succession::kDisplaced;
  }
  return judge_adoption(segments, identity.epoch, record, may_adopt);
}

std::string refusal_text(Succession succession, const std::string& location_epoch,
                         const std::string& cluster_epoch) {
  if (succession == Succession::kOutlived) {
    return " holds epoch " + location_epoch + ", whose cluster has saved restore points after " +
           "this one began epoch " + cluster_epoch +
           " as a copy. The location stays with that cluster, so give the agent an empty location";
  }
  if (succession == Succession::kDisplaced) {
    return " has been adopted by a copy of this cluster, in epoch " + location_epoch +
           ". Give the agent an empty location. To take this one back instead, stop the agent of " +
           "the copy, and add --adopt-epoch " + cluster_epoch;
  }
  const std::string finding =
      succession == Succession::kUnrecorded
          ? " has restore points of which the cluster has no record. The backup was forgotten, the "
            "registry was lost, or the cluster is a copy from before that backup"
          : " holds epoch " + location_epoch + ", but the cluster is in epoch " + cluster_epoch +
                ", because it was copied, rewound or restored";
  return finding +
         ". Give the agent an empty location. If this cluster replaces the one that was saved "
         "there, add --adopt-epoch " +
         cluster_epoch + " instead, which keeps the older restore points";
}

Rivalry judge_rivalry(const Segments& segments, const Writer& writer) {
  const Head& head = writer.lineage.follows;
  const auto is_own = [&](const Mark& mark) { return mark.nonce == writer.nonce; };
  Rivalry rivalry;
  for (const auto& [id, segment] : segments) {
    const bool is_comparable = shares_head(segment, writer.lineage);
    bool is_rival = segment.is_fork || has_mark(writer.lineage.rivals, id);
    if (is_comparable && !is_rival && !head.knows(last_point(id, segment))) {
      is_rival = writer.is_uninterrupted && !has_mark(head.marks, id) &&
                 std::ranges::any_of(lineage_of(segment)->follows.marks, is_own);
      rivalry.has_lost |= !is_rival && has_unknown_state(head, id, segment);
    }
    if (!is_rival) continue;
    rivalry.has_lost |= is_comparable && has_mark(head.marks, id);
    rivalry.rivals.push_back({id.sequence, id.nonce, 0});
    if (rivalry.rivals.size() > Lineage::kRivalsMax) rivalry.rivals.erase(rivalry.rivals.begin());
  }
  return rivalry;
}

}  // namespace multiraft::agent
