#pragma once
// Whether some keys of a range have changed between two of its states.

#include <absl/functional/function_ref.h>

#include <optional>
#include <string_view>

#include "service/watch/change_history.h"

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

}  // namespace multiraft::service
