#include "service/range_hints.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/small_limits.h"
#include "base/span.h"

namespace multiraft::service {

void RangeHints::add(KeyRange range, env::MonotonicTime now) {
  if (hints_.size() >= limit_of("range hints", kHintsMax)) hints_.clear();
  auto first = hints_.upper_bound(range.start);
  if (first != hints_.begin() && std::prev(first)->second.range.contains(range.start)) --first;
  const auto last = range.end.empty() ? hints_.end() : hints_.lower_bound(range.end);
  const bool is_outdated = std::any_of(first, last, [&](const auto& each) {
    return each.second.range.version > range.version && now < each.second.expires;
  });
  if (is_outdated) return;
  hints_.erase(first, last);
  std::string start = range.start;
  hints_.emplace(std::move(start), Hint{std::move(range), now + kLifeNs});
}

const KeyRange* RangeHints::before(Hints::const_iterator position, env::MonotonicTime now) const {
  if (position == hints_.begin()) return nullptr;
  const Hint& hint = std::prev(position)->second;
  return now < hint.expires ? &hint.range : nullptr;
}

const KeyRange* RangeHints::find(std::string_view key, env::MonotonicTime now) const {
  const KeyRange* const range = before(hints_.upper_bound(key), now);
  return range != nullptr && range->contains(key) ? range : nullptr;
}

const KeyRange* RangeHints::find_below(std::string_view end, env::MonotonicTime now) const {
  const KeyRange* const range = before(end.empty() ? hints_.end() : hints_.lower_bound(end), now);
  return range != nullptr && !ends_before(range->end, end) ? range : nullptr;
}

}  // namespace multiraft::service
