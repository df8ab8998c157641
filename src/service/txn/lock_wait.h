#pragma once
// A read must not return the value under a lock whose transaction may have been acknowledged
// already. It waits for the locks that it finds once it has its permit, and ignores newer ones:
// their transactions commit after the read has begun. So it waits for one transaction per key.
//
// Shared adds are the exception, because they finish in another order than they commit. A counter
// is only read in a state in which none of them is locked, which may need a turn at the leader.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admission/account.h"
#include "base/task.h"
#include "host/results.h"
#include "kv/kv_engine.h"
#include "multiraft/types.h"

namespace multiraft::service {

struct NodeServiceContext;
struct ReadOptions;
struct ScanQuery;

/// Plain local reads promise nothing about recent writes, so they need not wait for any.
bool heeds_locks(GroupId group, const ReadOptions& options);
/// True for the reads among those that must be linearizable.
bool heeds_adds(GroupId group, const ReadOptions& options);
/// The keys whose locks a scan waits for. A page ends before all other locks.
std::optional<std::pair<std::string, std::string>> awaited_by(const ScanQuery& query);

std::shared_ptr<const std::vector<kv::Selector>> selectors_of(const std::vector<kv::Claim>& claims);

/// A page that ends at each lock costs a scan one wait and one request per locked key. So if a lock
/// cuts off most of a page, the scan takes one turn for all keys of that page, and reads it again.
class WholePage {
 public:
  /// `page` is the result of `request`. It does nothing once take_keys() has returned a span.
  Status measure(const kv::KvReader& reader, kv::ScanRequest request, const kv::ScanPage& page);
  /// The span for the turn; null if the page is long enough.
  std::shared_ptr<const std::vector<kv::Selector>> take_keys();

 private:
  std::shared_ptr<const std::vector<kv::Selector>> keys_;
  bool is_taken_ = false;
};

/// The other functions are for ranges, and run on the thread of the range's worker. `permit` is ok.

/// True if the key may be read at once.
bool is_free(const host::ReadPermit& permit, std::string_view key);
bool has_adds(const host::ReadPermit& permit, std::string_view key);

/// Calls `done` on this thread with a permit for a state in which the present locks of [start, end)
/// are gone; at once if there are none. Its status is kConflict if the range does not own the span,
/// whose locks are then elsewhere.
void await_locks(const NodeServiceContext& context, admission::Account account, GroupId range,
                 const host::ReadPermit& permit, std::string start, std::string end,
                 Callback<void(host::ReadPermit)> done);

}  // namespace multiraft::service
