#pragma once
// A read must not return the value under a lock whose transaction may have been acknowledged
// already. It waits for the locks that it finds once it has its permit, and ignores newer ones:
// their transactions commit after the read has begun. So it waits for one transaction per key.

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "admission/account.h"
#include "base/task.h"
#include "host/results.h"
#include "multiraft/types.h"

namespace multiraft::service {

struct NodeServiceContext;
struct ReadOptions;
struct ScanQuery;

/// Plain local reads promise nothing about recent writes, so they need not wait for any.
bool heeds_locks(GroupId group, const ReadOptions& options);
/// The keys whose locks a scan waits for. A page ends before all other locks.
std::optional<std::pair<std::string, std::string>> awaited_by(const ScanQuery& query);

/// Both functions are for ranges, and run on the thread of the range's worker. `permit` is ok.

/// True if the key may be read at once.
bool is_free(const host::ReadPermit& permit, std::string_view key);

/// Calls `done` on this thread with a permit for a state in which the present locks of [start, end)
/// are gone; at once if there are none. Its status is kConflict if the range does not own the span,
/// whose locks are then elsewhere.
void await_locks(const NodeServiceContext& context, admission::Account account, GroupId range,
                 const host::ReadPermit& permit, std::string start, std::string end,
                 Callback<void(host::ReadPermit)> done);

}  // namespace multiraft::service
