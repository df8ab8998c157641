#include "upkeep/pins/history_survey.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/sorted_ids.h"
#include "kv/pins/snapshot_limits.h"

namespace multiraft::upkeep {

void HistorySurvey::add(GroupId id, const PinnedRange& range) {
  for (const kv::Pin& pin : range.descriptor.pins.parts()) {
    if (!pin.is_feed()) snapshots_.insert(PinName::of(pin));
  }
  if (full_ranges_.size() < nodes::CutReport::kFullRangesMax &&
      kv::has_no_room_for_snapshots(range.descriptor)) {
    full_ranges_.push_back(id);
  }
  for (const auto& [number, pinnings] : range.lost) {
    std::optional<uint64_t>& lost_after = feeds_[number].lost_after;
    lost_after = std::max(lost_after.value_or(0), pinnings);
  }
  if (range.use.bytes() == 0) return;
  LedHistory history{id, {options_.node}, range.use.bytes(), {}};
  if (const registry::GroupRecord* const record = view_.group(id)) {
    for (const auto& member : record->members) {
      if (!member.leaving) insert_id(history.members, member.replica.node());
    }
  }
  // Several pins may fill a range together, and then the one that would go first is at risk too.
  const uint64_t half = options_.range_bytes_max / 2;
  const std::optional<PinName> first =
      range.use.bytes() > half ? first_to_go(range.use.holders()) : std::nullopt;
  for (const auto& [pin, held] : range.use.holders()) {
    const kv::WallTime since = range.times.time_of(kv::Revision(held.oldest), now_);
    history.holders[pin] = {held.bytes, since.value};
    if (!pin.is_feed) {
      snapshot_bytes_[pin.id] += held.bytes;
      continue;
    }
    nodes::HistoryReport::Feed& feed = feeds_[pin.id];
    feed.bytes += held.bytes;
    const uint64_t lag_seconds = (now_.value - since.value) / 1'000;
    if (lag_seconds >= feed.lag_seconds) note_slowest_part(pin.id, range);
    feed.lag_seconds = std::max(feed.lag_seconds, lag_seconds);
    feed.is_lagging |= held.bytes > half || pin == first;
  }
  histories_.push_back(std::move(history));
}

/// Neighboring parts share a piece of the pin until one of them acknowledges a later revision. None
/// of them is named meanwhile, because the row may belong to any.
void HistorySurvey::note_slowest_part(uint64_t number, const PinnedRange& range) {
  slowest_parts_.erase(number);
  const auto feed = std::ranges::find(*view_.feeds(), number, &registry::FeedRecord::number);
  const std::string* const key = range.use.oldest_piece(number);
  if (feed == view_.feeds()->end() || key == nullptr) return;
  const auto after =
      std::ranges::upper_bound(feed->parts, *key, {}, &registry::FeedPartRecord::start);
  const auto reaches_next_part = [&](const kv::Pin& piece) {
    return piece.is_feed() && piece.id == number && piece.contains(*key) &&
           after != feed->parts.end() && piece.contains(after->start);
  };
  if (after == feed->parts.begin() ||
      std::ranges::any_of(range.descriptor.pins.parts(), reaches_next_part)) {
    return;
  }
  slowest_parts_[number] = static_cast<uint32_t>(after - feed->parts.begin() - 1);
}

HistorySurvey::Result HistorySurvey::finish(const host::DiskGuard& disk) {
  Result result;
  result.report.node_bytes_max = node_history_bytes_max(disk);
  if (disk.is_almost_tight()) {
    result.report.short_bytes_max =
        host::disk_budget(host::DiskUse::kHistory, disk.total_bytes(), host::DiskPressure::kTight);
  }
  result.snapshots = snapshots_.size();
  result.snapshot_bytes = std::move(snapshot_bytes_);
  result.full_ranges = std::move(full_ranges_);
  std::vector<std::shared_ptr<const nodes::ReportTable::Entry>> entries;  // They own the reports.
  std::map<NodeId, const nodes::HistoryReport*> reports{{options_.node, &result.report}};
  for (const registry::NodeRecord& node : view_.nodes()) {
    if (auto entry = options_.reports->find(node.id)) {
      reports.emplace(node.id, &entry->report.history);
      entries.push_back(std::move(entry));
    }
  }
  result.space = divide_space(options_.node, histories_, reports);
  result.report.shares = result.space.shares;
  for (const PinName& pin : result.space.endangered) {
    if (pin.is_feed) feeds_[pin.id].is_lagging = true;
  }
  for (auto& [number, feed] : feeds_) {
    feed.number = number;
    result.report.feeds.push_back(feed);
  }
  for (const auto& [number, part] : slowest_parts_) {
    result.report.slowest_parts.push_back({number, part});
  }
  return result;
}

}  // namespace multiraft::upkeep
