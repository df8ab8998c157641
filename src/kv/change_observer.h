#pragma once
// How watchers learn of changes: the engines call a ChangeObserver after each commit.

#include <cstdint>
#include <span>
#include <string_view>

#include "kv/range_descriptor.h"
#include "kv/types.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// One key that was written or removed. Its views are valid during the call.
struct Change {
  Revision revision;  ///< Equal for all changes of one log entry.
  std::string_view key;
  std::string_view value{};  ///< Empty if the key was removed.
  bool removed = false;      ///< By a client, a deleted range or its expiry.
  /// Set if the value has an earlier revision than the change: a transaction across ranges gives it
  /// that of its lock.
  Revision written{};
  WallTime expires_at{};  ///< 0: never.

  Revision etag() const { return written ? written : revision; }
};

/// Receives the committed changes of groups, in log order.
///
/// All calls about a group come on its worker's thread, except replaced(). None may block. Nothing
/// is collected for groups that are not wanted, or if an engine has no feed.
class ChangeObserver {
 public:
  virtual ~ChangeObserver() = default;

  /// Called before the first command of a commit is applied. Must be cheap.
  virtual bool wants(GroupId group) = 0;
  /// All changes after `after`, up to `through`; possibly none. If `after` is not the `through` of
  /// the previous call, the changes in between are missing: the group was not wanted, or there were
  /// too many (a deleted range beyond kRangeChangesMax or kRangeChangeBytesMax).
  virtual void committed(GroupId group, Revision after, Revision through,
                         std::span<const Change> changes) = 0;
  /// A snapshot has replaced the state, so the changes up to `at` are not known here. Any thread,
  /// while nothing is applied to the group.
  virtual void replaced(GroupId group, Revision at) = 0;
  /// The next two come before the commit that makes them visible; `after` as for committed().
  /// `child`, which `born` describes, has got some of the group's keys.
  virtual void divided(GroupId group, Revision after, GroupId child,
                       const RangeDescriptor& born) = 0;
  /// The keys of `other`, which `frozen` describes, belong to the group from the revision `at` on.
  virtual void absorbed(GroupId group, Revision after, GroupId other, const RangeDescriptor& frozen,
                        Revision at) = 0;
  /// The state machine of the group no longer exists.
  virtual void closed(GroupId group) = 0;
};

/// If a deleted range has more keys, or more bytes of keys, its changes are not delivered.
inline constexpr size_t kRangeChangesMax = 100'000;
inline constexpr size_t kRangeChangeBytesMax = size_t{16} << 20;

}  // namespace multiraft::kv
