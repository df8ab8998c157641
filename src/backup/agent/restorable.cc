#include "backup/agent/restorable.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

namespace multiraft::agent {

namespace {

/// The first points of a base that has lost its registry cannot be restored into a new cluster. If
/// no later point has a registry either, all stay, because the next set of groups needs a base.
void drop_points_without_registry(const Catalog& catalog, std::vector<Point>& points) {
  const auto lacks_registry = [&](const Point& point) {
    return catalog.plan_for(point, point.time_ms).users_ms == 0;
  };
  const auto first = std::find_if(points.rbegin(), points.rend(), [&](const Point& point) {
    if (point.number > 0) return false;
    const RunId& base = *catalog.segments().at(point.segment).start->base;
    return catalog.bases().at(base).lacks_registry && lacks_registry(point);
  });
  if (first == points.rend()) return;
  const auto whole = std::partition_point(first.base(), points.end(), lacks_registry);
  if (whole != points.end()) points.erase(points.begin(), whole);
}

}  // namespace

std::vector<Point> intact_points(const Catalog& catalog) {
  std::vector<Point> points = catalog.restore_points();
  if (points.empty()) return points;
  const auto& segments = catalog.segments();
  std::optional<RunId> oldest;
  bool is_after_damage = false;
  for (const auto& [id, segment] : segments) {
    if (id > points.back().segment) break;
    const std::optional<Point> previous = segment.start ? segment.start->previous : std::nullopt;
    is_after_damage |= previous && !segments.contains(previous->segment);
    if (is_after_damage) oldest = id;
    // The points of a chain whose first base was never finished have never been claimed.
    const bool is_unused = (!segment.start && segment.changes.empty()) ||
                           (!segment.foundation && segment.lacks_any_base);
    is_after_damage = !is_unused && !catalog.check_chain({id, segment.written});
  }
  if (oldest) std::erase_if(points, [&](const Point& point) { return point.segment < *oldest; });
  drop_points_without_registry(catalog, points);
  return points;
}

void Sampler::expect(const Catalog& catalog, const RestorePlan& plan) {
  newest_ = {{base_directory(plan.base), catalog.bases().at(plan.base).files}};
  const std::set<std::string> needed = plan.archives();
  for (const auto& [id, set] : catalog.group_sets()) {
    if (needed.contains(groups_directory(id))) {
      newest_.emplace_back(groups_directory(id), set.files);
    }
  }
  for (RunId id = plan.point.segment; !catalog.segments().at(id).has_base;) {
    id = catalog.segments().at(id).start->previous->segment;
    newest_.emplace_back(segment_directory(id), catalog.segments().at(id).files);
  }
  expect_older(catalog, plan.base);
}

/// A chain leads past any other base, so only the loss of its first one removes its points.
void Sampler::expect_older(const Catalog& catalog, const RunId& newest_base) {
  constexpr size_t kFirstBasesMax = 4;
  first_bases_.clear();
  older_.clear();
  older_segments_.clear();
  for (const auto& [id, segment] : catalog.segments()) {
    if (id >= newest_base || !segment.foundation) continue;
    older_segments_.push_back(id.text());
    older_.emplace_back(segment_directory(id), segment.files);
    if (!segment.has_base) continue;
    const SegmentStart& start = *segment.start;
    const bool is_first = !start.previous || !catalog.check_chain(*start.previous);
    (is_first ? first_bases_ : older_)
        .emplace_back(base_directory(*start.base), catalog.bases().at(*start.base).files);
    // The oldest one stays, because a bucket's lifecycle rule removes it first.
    if (first_bases_.size() <= kFirstBasesMax) continue;
    older_.push_back(first_bases_[1]);
    first_bases_.erase(first_bases_.begin() + 1);
  }
  std::ranges::sort(older_segments_);
}

Result<bool> Sampler::has_changed(storage::Storage& storage, const Point& tip) {
  const Result<storage::Listing> segment = storage.list(segment_directory(tip.segment));
  if (!segment) return segment.status();
  uint64_t files = 0;
  size_t suspects = 0;
  for (const std::string& name : segment->files) {
    const std::optional<Point> point = Point::parse(tip.segment, name);
    if (name == kStartFile || (point && point->number <= tip.number)) ++files;
    if (name.ends_with(kSuspectSuffix)) ++suspects;
  }
  if (std::exchange(suspects_, suspects) != suspects || files != tip.number + 1) return true;
  if (newest_.empty()) return false;
  ++turn_;
  std::map<std::string, size_t> chosen(first_bases_.begin(), first_bases_.end());
  chosen.insert({newest_.front(), newest_[turn_ % newest_.size()]});
  if (!older_.empty()) chosen.insert(older_[turn_ % older_.size()]);
  for (const auto& [directory, expected] : chosen) {
    const Result<storage::Listing> listing = storage.list(directory);
    if (!listing) return listing.status();
    if (listing->files.size() != expected) return true;
  }
  if (older_segments_.empty()) return false;
  const Result<storage::Listing> segments = storage.list(kChangesDirectory);
  if (!segments) return segments.status();
  return !std::ranges::includes(segments->directories, older_segments_);
}

}  // namespace multiraft::agent
