#include "continuous/restorable.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <optional>
#include <set>

namespace multiraft::continuous {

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

void mark_named_file(storage::Storage& storage, const std::string& message) {
  const std::vector<std::string> words = absl::StrSplit(message, absl::ByAnyChar("/: "));
  for (size_t i = 2; i < words.size(); ++i) {
    const std::string& kind = words[i - 2];
    const bool is_ours =
        kind == kChangesDirectory || kind == kBasesDirectory || kind == kGroupsDirectory;
    if (!is_ours || !RunId::parse(words[i - 1])) continue;
    const std::string directory = kind + "/" + words[i - 1];
    const Result<storage::Listing> listing = storage.list(directory);
    if (listing && std::ranges::binary_search(listing->files, words[i]) &&
        !std::ranges::binary_search(listing->files, words[i] + kSuspectSuffix)) {
      mark_suspect(storage, directory + "/" + words[i]);
    }
    return;
  }
}

void Sampler::expect(const Catalog& catalog, const RestorePlan& plan) {
  directories_ = {{base_directory(plan.base), catalog.bases().at(plan.base).files}};
  const std::set<std::string> needed = plan.archives();
  for (const auto& [id, set] : catalog.group_sets()) {
    if (needed.contains(groups_directory(id))) {
      directories_.emplace_back(groups_directory(id), set.files);
    }
  }
  for (RunId id = plan.point.segment; !catalog.segments().at(id).has_base;) {
    id = catalog.segments().at(id).start->previous->segment;
    directories_.emplace_back(segment_directory(id), catalog.segments().at(id).files);
  }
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
  if (directories_.empty()) return false;
  for (const size_t index : std::set<size_t>{0, ++turn_ % directories_.size()}) {
    const Result<storage::Listing> listing = storage.list(directories_[index].first);
    if (!listing) return listing.status();
    if (listing->files.size() != directories_[index].second) return true;
  }
  return false;
}

}  // namespace multiraft::continuous
