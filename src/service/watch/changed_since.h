#pragma once
// Which keys of a range have changed between two of its states.

#include <absl/functional/function_ref.h>

#include <optional>
#include <string_view>

#include "base/span.h"
#include "kv/pins/history_reads.h"
#include "service/watch/change_history.h"
#include "service/watch/watch_dispatcher.h"

namespace multiraft::service {

/// For the changes in (since, through]. A gap in the history counts as a change.
inline bool has_changed(const ChangeHistory& history, kv::Revision since, kv::Revision through,
                        absl::FunctionRef<bool(std::string_view key)> is_inside) {
  const ChangeHistory::End end = history.end();
  std::optional<ChangeHistory::Offset> at = history.find(since);
  if (!at || end.applied < through || through < since) return true;
  while (*at < end.offset) {
    const std::optional<ChangeHistory::Slice> slice = history.read(*at);
    if (!slice) return true;
    *at += slice->bytes.size();
    std::string_view rest = slice->bytes;
    for (kv::Change change; ChangeHistory::next(rest, change);) {
      if (change.revision > since && change.revision <= through && is_inside(change.key))
        return true;
    }
  }
  return false;
}

/// Like has_changed(), also across the splits and merges that have brought the keys to the range.
bool have_keys_changed(const WatchDispatcher& feeds, GroupId range, Span keys, kv::Revision since,
                       kv::Revision through);
/// No entry after the result and up to `through` has changed or brought any key.
kv::Revision last_change_of(GroupFeed& feed, kv::Revision through);
/// See kv::ChangesRequest::list_keys. Any thread.
std::optional<kv::ChangedKeys> list_changed_keys(const WatchDispatcher& feeds, GroupId range,
                                                 Span keys, kv::Revision after,
                                                 kv::Revision through);

}  // namespace multiraft::service
