#include "backup/agent/catalog.h"

#include <algorithm>
#include <limits>
#include <tuple>
#include <utility>

#include "backup/agent/histories.h"
#include "backup/agent/times.h"

namespace multiraft::agent {

void Catalog::sort_into_histories(const Identity* identity) {
  adopted_ = selected_ = identity != nullptr ? identity->epoch : last_history(segments_);
  assign_histories(segments_, adopted_);
  is_disputed_ = is_disputed(segments_, adopted_);
  for (auto* archives : {&bases_, &group_sets_}) {
    for (auto& [id, saved] : *archives) {
      saved.history = history_of_archive(segments_, id, saved.epoch);
    }
  }
  std::set<std::string> names;
  for (const auto& [id, segment] : segments_) {
    if (names.insert(segment.history).second) count_eras(segment.history);
  }
}

std::vector<History> Catalog::histories() const {
  std::vector<History> histories;
  for (const Point& point : all_points()) {
    const Segment& segment = segments_.at(point.segment);
    auto history = std::ranges::find(histories, segment.history, &History::name);
    if (history == histories.end()) {
      history = histories.insert(history, {segment.history, UINT64_MAX, 0, 0, segment.is_fork});
    }
    history->first_ms = std::min(history->first_ms, point.time_ms);
    history->last_ms = std::max(history->last_ms, point.time_ms);
    ++history->points;
  }
  return histories;
}

Status Catalog::select(const std::string& epoch) {
  for (const auto& [id, segment] : segments_) {
    if (segment.history != epoch &&
        (segment.is_fork || !segment.start || epoch_of({id}) != epoch)) {
      continue;
    }
    selected_ = segment.history;
    has_explicit_selection_ = true;
    return Status::ok();
  }
  return {StatusCode::kNotFound, storage_->describe("") + " has no epoch " + epoch +
                                     ": backup inspect without --epoch lists those that it has"};
}

std::string Catalog::epoch_of(const Point& point) const {
  const Result<SegmentStart>& start = segments_.at(point.segment).start;
  return start && start->lineage ? start->lineage->epoch : backup::kFirstEpoch;
}

/// An agent that was replaced can add points to its segment after the next one has begun. So a
/// segment is compared with the point that it continues, and only without one with the last point.
void Catalog::count_eras(const std::string& history) {
  constexpr uint64_t kFirstEra = 1;
  uint64_t era = kFirstEra;
  uint64_t latest_ms = 0;
  std::map<RunId, uint64_t> eras;
  for (auto& [id, segment] : segments_) {
    if (segment.history != history) continue;
    segment.era = eras[id] = era;
    if (!segment.start && segment.changes.empty()) continue;
    const bool has_previous = segment.start && segment.start->previous;
    if (id.sequence > 0 &&
        id.time_ms <= (has_previous ? segment.start->previous->time_ms : latest_ms)) {
      segment.era = eras[id] = ++era;
      latest_ms = 0;
    }
    latest_ms = std::max(latest_ms, last_point(id, segment).time_ms);
  }
  for (auto* archives : {&bases_, &group_sets_}) {
    for (auto& [id, saved] : *archives) {
      if (saved.history != history) continue;
      const auto later = eras.upper_bound(id);
      if (later != eras.begin()) {
        saved.era = std::prev(later)->second;
      } else if (later != eras.end() && id.time_ms <= later->first.time_ms) {
        // It has outlived its segments. With a later time, it would be from before a fall.
        saved.era = later->second;
      }
    }
  }
}

/// Earlier segments are already linked.
void Catalog::link(const RunId& id, Segment& segment) {
  // An interrupted retention leaves segments that are older than all bases, with any files missing.
  const auto oldest_base =
      std::ranges::find_if(bases_, [](const auto& base) { return base.second.has_manifest; });
  segment.lacks_any_base = oldest_base != bases_.end() && id < oldest_base->first;
  if (!segment.start) {
    const bool is_missing = segment.start.status().code() == StatusCode::kNotFound;
    segment.foundation = Status(StatusCode::kCorruption,
                                is_missing ? storage_->describe(Point{id}.path()) + " is missing"
                                           : segment.start.status().message());
    return;
  }
  const SegmentStart& start = *segment.start;
  const auto earlier = start.previous ? segments_.find(start.previous->segment) : segments_.end();
  if (earlier != segments_.end()) {
    earlier->second.written = std::max(earlier->second.written, start.previous->number);
    segment.foundation = check_chain(*start.previous);
    segment.lacks_any_base = earlier->second.lacks_any_base;
  } else if (start.previous) {
    segment.foundation =
        Status(StatusCode::kCorruption,
               storage_->describe(segment_directory(start.previous->segment)) + " is missing");
  }
  if (!start.base) return;
  const auto base = bases_.find(*start.base);
  const bool has_manifest = base != bases_.end() && base->second.has_manifest;
  segment.has_base = has_manifest && base->second.state.is_ok();
  if (segment.has_base) {
    segment.foundation = Status::ok();
    segment.lacks_any_base = false;
  } else if (has_manifest && (!start.previous || !segment.foundation)) {
    segment.foundation = Status(StatusCode::kCorruption, base->second.state.message());
    segment.lacks_any_base = false;
  } else if (segment.is_marked_saved && (!start.previous || !segment.foundation)) {
    segment.foundation = missing_base(*start.base);
    segment.lacks_any_base = false;
  } else if (!start.previous) {
    segment.foundation = Status(StatusCode::kNotFound,
                                "its base " + storage_->describe(base_directory(*start.base)) +
                                    " has no MANIFEST, so it is unfinished or was deleted");
    segment.lacks_any_base = true;
  }
}

Status Catalog::missing_base(const RunId& base) const {
  const auto found = bases_.find(base);
  if (found != bases_.end() && found->second.has_manifest) return found->second.state;
  return {StatusCode::kCorruption,
          storage_->describe(base_directory(base) + "/MANIFEST") + " is missing"};
}

Status Catalog::missing_file(const RunId& segment, uint64_t number) const {
  MR_RETURN_IF_ERROR(segments_.at(segment).damage);
  return {StatusCode::kCorruption, "change file " + std::to_string(number) + " of " +
                                       storage_->describe(segment_directory(segment)) +
                                       " is missing"};
}

Status Catalog::check_chain(const Point& point) const {
  const auto found = segments_.find(point.segment);
  if (found == segments_.end()) {
    return {StatusCode::kCorruption,
            storage_->describe(segment_directory(point.segment)) + " is missing"};
  }
  const Segment& segment = found->second;
  MR_RETURN_IF_ERROR(segment.foundation);
  return point.number <= segment.unbroken ? Status::ok()
                                          : missing_file(point.segment, segment.unbroken + 1);
}

bool Catalog::is_before(const Point& a, const Point& b) const {
  return std::tie(segments_.at(a.segment).era, a.time_ms) <
         std::tie(segments_.at(b.segment).era, b.time_ms);
}

std::vector<Point> Catalog::all_points() const {
  std::vector<Point> points;
  for (const auto& [id, segment] : segments_) {
    if (!segment.foundation) continue;
    if (segment.has_base) points.push_back({id, 0, id.time_ms});
    std::copy_n(segment.changes.begin(), segment.unbroken, std::back_inserter(points));
  }
  return points;
}

std::vector<Point> Catalog::restore_points() const {
  std::vector<Point> points = all_points();
  std::erase_if(points,
                [this](const Point& each) { return !is_selected(segments_.at(each.segment)); });
  std::ranges::stable_sort(points,
                           [this](const Point& a, const Point& b) { return is_before(a, b); });
  return points;
}

bool Catalog::has_loss_between(const RunId& earlier, const RunId& later) const {
  for (auto each = segments_.find(earlier); each->first < later;) {
    const bool is_empty = !each->second.start && each->second.changes.empty();
    const bool counts = !is_empty && is_selected(each->second);
    if (counts && !check_chain({each->first, each->second.written})) return true;
    if (!is_selected((++each)->second)) continue;
    const Result<SegmentStart>& next = each->second.start;
    if (next && next->previous && !segments_.contains(next->previous->segment)) return true;
  }
  return false;
}

std::vector<Period> Catalog::periods() const {
  std::vector<Period> periods;
  RunId last_segment;
  for (const Point& point : restore_points()) {
    const Segment& segment = segments_.at(point.segment);
    const SegmentStart& start = *segment.start;
    const bool was_running = segment.is_marked_last && start.previous && start.previous->number > 0;
    // Before the first point of an agent or of a chain, nobody saw whether the keys changed.
    const bool is_first =
        start.base ? point.number == 0 && !start.previous : point.number == 1 && !was_running;
    const uint64_t pause_ms = 2 * start.every_ms + (is_first ? 0 : kIdlePauseMs);
    if (periods.empty() || point.time_ms < periods.back().last_ms ||
        point.time_ms - periods.back().last_ms > pause_ms ||
        segment.after_gaps.contains(point.number) ||
        has_loss_between(last_segment, point.segment)) {
      periods.push_back({.first_ms = point.time_ms, .first = point});
    }
    last_segment = point.segment;
    periods.back().last_ms = point.time_ms;
    periods.back().last = point;
    periods.back().next_due_ms = point.time_ms + 2 * start.every_ms + kIdlePauseMs;
    ++periods.back().points;
  }
  return periods;
}

std::optional<Point> Catalog::tip() const {
  std::optional<Point> tip;
  if (is_disputed_) return tip;
  for (const auto& [id, segment] : segments_) {
    if (!is_selected(segment) || (!segment.start && segment.changes.empty())) continue;
    const Point last = last_point(id, segment);
    if (!tip || !is_before(last, *tip)) tip = last;
  }
  return tip;
}

std::vector<Status> Catalog::problems() const {
  std::vector<Status> problems;
  const auto add = [&](const Status& problem) {
    const auto is_same = [&](const Status& other) { return other.message() == problem.message(); };
    if (!problem && std::ranges::none_of(problems, is_same)) problems.push_back(problem);
  };
  for (const auto& [id, segment] : segments_) {
    if (segment.is_marked_saved && !segment.has_base && segment.start && segment.start->base) {
      add(missing_base(*segment.start->base));
    }
    // An agent that was killed while it wrote START has left an empty directory.
    const bool is_empty = !segment.start && segment.changes.empty();
    if (is_empty || (!segment.foundation && segment.lacks_any_base)) continue;
    add(check_chain({id, segment.written}));
    // Retention removes only the oldest segments.
    const std::optional<Point> previous = segment.start ? segment.start->previous : std::nullopt;
    if (previous && previous->segment > segments_.begin()->first &&
        !segments_.contains(previous->segment)) {
      add(check_chain(*previous));
    }
  }
  for (const auto* archives : {&bases_, &group_sets_}) {
    for (const auto& [id, saved] : *archives) {
      if (saved.has_manifest) add(saved.state);
      for (const Status& loss : saved.losses) add(loss);
    }
  }
  const std::vector<Point> points = restore_points();
  if (points.empty()) return problems;
  const RestorePlan newest = plan_for(points.back(), UINT64_MAX);
  for (const auto& [group, copy] : newest.copies) {
    if (!copy.is_outdated) continue;
    add({StatusCode::kCorruption, "the newest copy of group " + to_string(group) +
                                      " is lost, so a restore takes the one of " +
                                      time_text(copy.current_ms)});
  }
  return problems;
}

}  // namespace multiraft::agent
