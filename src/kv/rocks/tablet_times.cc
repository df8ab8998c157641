#include "kv/rocks/tablet_times.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/span.h"

namespace multiraft::kv {

TabletTimes::~TabletTimes() {
  for (const auto& [start, range] : ranges_) budget_.spans -= range.times.size();
}

TabletTimes::Ranges::iterator TabletTimes::range_of(std::string_view key) {
  auto range = ranges_.upper_bound(key);
  if (range == ranges_.begin()) return ranges_.end();
  --range;
  return Span(range->first, range->second.end).ends_after(key) ? range : ranges_.end();
}

/// Makes `key` a border. Both parts keep all times, since it is unknown whose they are.
void TabletTimes::cut(const std::string& key) {
  const auto found = range_of(key);
  if (found == ranges_.end() || found->first == key) return;
  Range& lower = found->second;
  if (searched_ == &lower) searched_ = nullptr;
  Range upper{std::exchange(lower.end, key)};
  if (lower.times.empty() || budget_.spans + lower.times.size() <= budget_.spans_max) {
    upper.times = lower.times;
  } else {
    upper.times.emplace(lower.times.rbegin()->first, lower.times.begin()->second);
  }
  budget_.spans += upper.times.size();
  ranges_.emplace(key, std::move(upper));
}

TabletTimes::Ranges::iterator TabletTimes::erase(Ranges::iterator range) {
  if (searched_ == &range->second) searched_ = nullptr;
  budget_.spans -= range->second.times.size();
  return ranges_.erase(range);
}

void TabletTimes::own(const std::string& start, const std::string& end) {
  cut(start);
  if (!end.empty()) cut(end);
  const auto known = ranges_.find(start);
  if (known != ranges_.end() && known->second.end == end) return;
  disown(start, end);
  Range range{end};
  if (frontier_ > 0) range.times.emplace(frontier_, 0);
  budget_.spans += range.times.size();
  ranges_.emplace(start, std::move(range));
}

void TabletTimes::disown(const std::string& start, const std::string& end) {
  cut(start);
  if (!end.empty()) cut(end);
  auto range = ranges_.lower_bound(start);
  while (range != ranges_.end() && Span(start, end).ends_after(range->first)) range = erase(range);
}

void TabletTimes::add(uint64_t at, Times& times) {
  const auto later = times.upper_bound(at);
  if (later != times.end() && later->second <= at) return;
  if (times.empty() || budget_.spans < budget_.spans_max) {
    times.emplace(at + 1, at);
    ++budget_.spans;
  } else if (later != times.end()) {
    later->second = at;
  } else {
    const uint64_t from = times.rbegin()->second;
    times.erase(std::prev(times.end()));
    times.emplace(at + 1, from);
  }
}

bool TabletTimes::note(uint64_t at, std::string_view key) {
  if (at >= frontier_) {
    next_ = std::min(next_, at);
    return true;
  }
  const auto found = range_of(key);
  if (found == ranges_.end()) return false;
  Range& range = found->second;
  add(at, range.times);
  if (at == range.head.at) range.head = {};
  if (searched_ == &range) noted_ = std::min(noted_, at);
  return true;
}

std::optional<TimeSpan> TabletTimes::begin_scan(uint64_t now, uint64_t horizon) {
  if (frontier_ > now) return std::nullopt;
  frontier_ = horizon;
  if (next_ >= horizon) return std::nullopt;
  return TimeSpan{std::exchange(next_, kNever), horizon};
}

void TabletTimes::end_scan(uint64_t reached) {
  frontier_ = std::min(frontier_, reached);
  next_ = std::min(next_, reached);
}

IndexPlace TabletTimes::begin_search(const std::string& start, const std::string& end) {
  own(start, end);
  searched_ = &ranges_.at(start);
  noted_ = kNever;
  return searched_->head;
}

std::optional<TimeSpan> TabletTimes::span_from(uint64_t time) const {
  if (searched_ == nullptr) return std::nullopt;
  const auto span = searched_->times.upper_bound(time);
  if (span == searched_->times.end()) return std::nullopt;
  return TimeSpan{std::max(span->second, time), span->first};
}

uint64_t TabletTimes::end_search(IndexPlace first) {
  if (searched_ == nullptr) return 0;
  Range& range = *std::exchange(searched_, nullptr);
  if (noted_ <= first.at) first = {noted_};
  budget_.spans -= range.times.size();
  range.times.erase(range.times.begin(), range.times.upper_bound(first.at));
  budget_.spans += range.times.size();
  if (range.times.empty()) {
    range.head = {};
    return next_;
  }
  uint64_t& earliest = range.times.begin()->second;
  earliest = std::max(earliest, first.at);
  range.head = std::move(first);
  return std::min(earliest, next_);
}

}  // namespace multiraft::kv
