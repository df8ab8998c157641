#include "backup/key_cover.h"

#include <iterator>
#include <utility>

namespace multiraft::backup {

std::vector<SavedSpan> KeyCover::add(SavedSpan span) {
  auto at = spans_.upper_bound(span.keys.start);
  if (at != spans_.begin() && std::prev(at)->second.keys.contains(span.keys.start)) --at;
  std::vector<SavedSpan> removed;
  for (; at != spans_.end() && Span(span.keys).ends_after(at->first); at = spans_.erase(at)) {
    removed.push_back(std::move(at->second));
  }
  std::string start = span.keys.start;
  spans_.emplace(std::move(start), std::move(span));
  return removed;
}

bool KeyCover::covers(const KeySpan& keys) const {
  auto at = spans_.upper_bound(keys.start);
  if (at == spans_.begin() || !(--at)->second.keys.contains(keys.start)) return false;
  for (;;) {
    const std::string& end = at->second.keys.end;
    if (!ends_before(end, keys.end)) return true;
    if (++at == spans_.end() || at->first != end) return false;
  }
}

}  // namespace multiraft::backup
