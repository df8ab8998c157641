#pragma once
// The rules for spans of keys. The public KeySpan owns its bounds, and Span is a view of them.

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "multiraft/key_span.h"

namespace multiraft {

/// The first key after this one.
inline std::string key_after(std::string_view key) {
  std::string next(key.size() + 1, '\0');
  key.copy(next.data(), key.size());
  return next;
}
/// The end of the keys with this prefix. It is empty if no key follows them.
std::string prefix_end(std::string_view prefix);

/// Orders the ends of two spans: an empty end is the highest.
constexpr bool ends_before(std::string_view a, std::string_view b) {
  return !a.empty() && (b.empty() || a < b);
}
constexpr std::string_view min_end(std::string_view a, std::string_view b) {
  return ends_before(b, a) ? b : a;
}

/// The keys in [start, end). An empty `end` means no upper bound, so Span() has all keys. A span
/// whose end is not above its start has no keys.
struct Span {
  std::string_view start;
  std::string_view end;

  constexpr Span() = default;
  constexpr Span(std::string_view from, std::string_view before) : start(from), end(before) {}
  // NOLINTNEXTLINE(google-explicit-constructor): a view, as std::string_view is of std::string.
  Span(const KeySpan& keys) : start(keys.start), end(keys.end) {}
  KeySpan owned() const { return {std::string(start), std::string(end)}; }

  constexpr bool is_all() const { return start.empty() && end.empty(); }
  constexpr bool is_empty() const { return !ends_after(start); }
  constexpr bool ends_after(std::string_view key) const { return end.empty() || key < end; }
  constexpr bool contains(std::string_view key) const { return start <= key && ends_after(key); }
  /// True if neither bound of `other` reaches beyond this span, even if `other` has no keys.
  constexpr bool covers(Span other) const {
    return start <= other.start && !ends_before(end, other.end);
  }
  /// True if some key is in both spans.
  constexpr bool overlaps(Span other) const { return !intersection(other).is_empty(); }
  /// The same for spans that have keys. A span without keys meets one that has its bounds inside.
  /// The results of log entries that name such a span depend on this.
  constexpr bool meets(Span other) const {
    return ends_after(other.start) && other.ends_after(start);
  }
  /// The higher start and the lower end. If the spans are disjoint, the result is_empty().
  constexpr Span intersection(Span other) const {
    return {std::max(start, other.start), min_end(end, other.end)};
  }

  friend constexpr bool operator==(Span, Span) = default;
};

/// The span of a range, a request or anything else whose `start` and `end` mean what Span's do.
template <class Bounded>
constexpr Span span_of(const Bounded& bounded) {
  return {bounded.start, bounded.end};
}

/// The first entry of a sorted map that lies in the span, and the entry after the last.
template <class Map>
auto entries_in(Map& map, Span span) {
  const auto first = map.lower_bound(span.start);
  if (span.is_empty()) return std::pair(first, first);
  return std::pair(first, span.end.empty() ? map.end() : map.lower_bound(span.end));
}

}  // namespace multiraft
