#include "backup/key_cover.h"

#include <iterator>
#include <utility>

namespace multiraft::backup {
namespace {

bool ends_after(const KeySpan& span, const std::string& key) {
  return span.end.empty() || span.end > key;
}

}  // namespace

std::vector<SavedSpan> KeyCover::add(SavedSpan span) {
  auto at = spans_.upper_bound(span.keys.start);
  if (at != spans_.begin() && ends_after(std::prev(at)->second.keys, span.keys.start)) --at;
  std::vector<SavedSpan> removed;
  for (; at != spans_.end() && ends_after(span.keys, at->first); at = spans_.erase(at)) {
    removed.push_back(std::move(at->second));
  }
  std::string start = span.keys.start;
  spans_.emplace(std::move(start), std::move(span));
  return removed;
}

bool KeyCover::covers(const KeySpan& keys) const {
  auto at = spans_.upper_bound(keys.start);
  if (at == spans_.begin() || !ends_after((--at)->second.keys, keys.start)) return false;
  for (;;) {
    const std::string& end = at->second.keys.end;
    if (end.empty() || !ends_after(keys, end)) return true;
    if (++at == spans_.end() || at->first != end) return false;
  }
}

}  // namespace multiraft::backup
