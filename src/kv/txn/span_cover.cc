#include "kv/txn/span_cover.h"

#include <iterator>

#include "base/assert.h"
#include "base/span.h"

namespace multiraft::kv {

int64_t SpanCover::depth_before(Depths::const_iterator boundary) const {
  return boundary == depths_.begin() ? 0 : std::prev(boundary)->second;
}

bool SpanCover::contains(std::string_view key) const {
  return depth_before(depths_.upper_bound(key)) > 0;
}

std::optional<std::string> SpanCover::first_in(std::string_view start, std::string_view end) const {
  if (Span(start, end).is_empty()) return std::nullopt;
  const auto next = depths_.upper_bound(start);
  if (depth_before(next) > 0) return std::string(start);
  if (next == depths_.end() || !Span(start, end).ends_after(next->first)) return std::nullopt;
  return next->first;
}

void SpanCover::change(std::string_view start, std::string_view end, int64_t by) {
  if (start >= end) return;
  const auto boundary_at = [this](std::string_view key) {
    return depths_.try_emplace(std::string(key), depth_before(depths_.upper_bound(key))).first;
  };
  const auto first = boundary_at(start);
  const auto last = boundary_at(end);
  for (auto at = first; at != last; ++at) {
    at->second += by;
    MR_ASSERT(at->second >= 0);
  }
  for (const auto& boundary : {last, first}) {
    if (boundary->second == depth_before(boundary)) depths_.erase(boundary);
  }
}

}  // namespace multiraft::kv
