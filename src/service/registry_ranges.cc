#include "service/registry_ranges.h"

#include <utility>

#include "base/coverage.h"

namespace multiraft::service {
namespace {

std::optional<KeyRange> to_range(const registry::RangeEntry* entry) {
  if (entry == nullptr) return std::nullopt;
  return KeyRange{entry->group, entry->version, entry->start, entry->end};
}

std::optional<KeyRange> newer_of(const registry::RangeEntry* entry, const KeyRange* hint) {
  if (hint == nullptr || (entry != nullptr && entry->version >= hint->version))
    return to_range(entry);
  MR_COVERAGE("request routed by a hint");
  return *hint;
}

}  // namespace

std::optional<KeyRange> RegistryRanges::find(std::string_view key) const {
  const auto view = controller_->view();
  return newer_of(view->ranges().find(key),
                  hints_.empty() ? nullptr : hints_.find(key, clock_->now()));
}

std::optional<KeyRange> RegistryRanges::find_below(std::string_view end) const {
  const auto view = controller_->view();
  return newer_of(view->ranges().find_below(end), hints_.find_below(end, clock_->now()));
}

size_t RegistryRanges::count() const { return controller_->view()->ranges().size(); }

std::vector<KeyRange> RegistryRanges::list(std::string_view start, size_t limit) const {
  const auto view = controller_->view();
  std::vector<KeyRange> ranges;
  const registry::RangeEntry* entry = view->ranges().find_from(start);
  while (entry != nullptr && ranges.size() < limit) {
    ranges.push_back(*to_range(entry));
    ranges.back().has_automatic_start = view->group(entry->group)->range->has_automatic_start();
    entry = entry->end.empty() ? nullptr : view->ranges().find_from(entry->end);
  }
  return ranges;
}

std::optional<KeyRange> RegistryRanges::get(GroupId id) const {
  const auto view = controller_->view();
  const registry::GroupRecord* group = view->group(id);
  if (!group || !group->range) return std::nullopt;
  return KeyRange{id, group->range->version, group->range->start, group->range->end};
}

}  // namespace multiraft::service
