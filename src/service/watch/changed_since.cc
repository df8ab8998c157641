#include "service/watch/changed_since.h"

#include <absl/container/btree_set.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <string>

#include "base/small_limits.h"

namespace multiraft::service {
namespace {

constexpr size_t kListedKeysMax = 4'096;
/// Each page goes through all changes. With more than this, a scan of the keys is cheaper than the
/// many pages that remain.
constexpr size_t kChangesPerPageMax = 256 * 1'024;

}  // namespace

bool have_keys_changed(const WatchDispatcher& feeds, GroupId range, Span keys, kv::Revision since,
                       kv::Revision through) {
  const auto pieces =
      feeds.pieces_of(range, std::string(keys.start), std::string(keys.end), since, through);
  return !pieces || std::ranges::any_of(*pieces, [](const HistoryPiece& piece) {
    return has_changed(piece.feed->history(), piece.after, piece.through,
                       [&piece](std::string_view key) { return span_of(piece).contains(key); });
  });
}

kv::Revision last_change_of(GroupFeed& feed, kv::Revision through) {
  if (feed.history().end().applied < through) return through;
  const auto annex = feed.last_annex(kv::Revision(), through, {});
  return std::min(std::max(feed.history().last_change(), annex ? annex->at : kv::Revision()),
                  through);
}

std::optional<kv::ChangedKeys> list_changed_keys(const WatchDispatcher& feeds, GroupId range,
                                                 Span keys, kv::Revision after,
                                                 kv::Revision through) {
  const auto pieces =
      feeds.pieces_of(range, std::string(keys.start), std::string(keys.end), after, through);
  if (!pieces) return std::nullopt;
  const size_t keys_max = limit_of("listed changed keys", kListedKeysMax);
  absl::btree_set<std::string, std::less<>> first;  // One more than the list takes.
  size_t changes = 0;
  for (const HistoryPiece& piece : *pieces) {
    const auto take = [&](std::string_view key) {
      ++changes;
      const bool is_beyond = first.size() > keys_max && key >= *first.rbegin();
      if (is_beyond || !span_of(piece).contains(key) || first.contains(key)) return;
      first.emplace(key);
      if (first.size() > keys_max + 1) first.erase(std::prev(first.end()));
    };
    if (!piece.feed->history().visit_keys(piece.after, piece.through, take)) return std::nullopt;
  }
  kv::ChangedKeys changed{{first.begin(), first.end()}};
  if (changed.keys.size() <= keys_max) return changed;
  if (changes > kChangesPerPageMax) return std::nullopt;
  changed.next = std::move(changed.keys.back());
  changed.keys.pop_back();
  return changed;
}

}  // namespace multiraft::service
