#pragma once
// Reads of a store. Any thread. A Status is an error of `rows`, or kCorruption for a row that does
// not decode; what etcd would refuse is in Answer::error. Requests are validated here.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <string_view>
#include <vector>

#include "etcd/mvcc/count_memo.h"
#include "etcd/mvcc/deferral.h"
#include "etcd/mvcc/types.h"
#include "kv/store.h"

namespace multiraft::mvcc {

Result<Meta> read_meta(kv::StoreRows& rows);
/// `counts` may be null. If `deferral` receives lists, a LargeResponse must encode the response.
Result<Answer> read_range(kv::StoreRows& rows, const etcdserverpb::RangeRequest& request,
                          CountMemo* counts, const AnswerMemory& memory = {},
                          Deferral* deferral = nullptr);
/// Requires !etcd_api::writes(request).
Result<Answer> read_txn(kv::StoreRows& rows, const etcdserverpb::TxnRequest& request,
                        const AnswerMemory& memory = {}, Deferral* deferral = nullptr);
/// A HashKVResponse: of the keys at this revision (0: the current one), and of the changes between
/// the compacted revision and it. It does not depend on how far the sweep is.
Result<Answer> read_hash(kv::StoreRows& rows, int64_t revision);

/// A LeaseTimeToLiveResponse, whose TTL is the granted one, or -1 for an unknown lease.
Result<Answer> read_lease(kv::StoreRows& rows, const etcdserverpb::LeaseTimeToLiveRequest& request,
                          const AnswerMemory& memory = {}, Deferral* deferral = nullptr);
Result<std::vector<Lease>> read_leases(kv::StoreRows& rows);

/// The responses of UserGet, UserList, RoleGet and RoleList.
Result<Answer> read_user(kv::StoreRows& rows, std::string_view name);
Result<Answer> read_users(kv::StoreRows& rows);
Result<Answer> read_role(kv::StoreRows& rows, std::string_view name);
Result<Answer> read_roles(kv::StoreRows& rows);

struct HistoryRequest {
  int64_t from = 1;  ///< The first revision that is wanted.
  bool previous = false;
  /// The page ends with the revision that reaches one of these, counting all changes looked at.
  size_t changes_max = 500;
  size_t bytes_max = size_t{1} << 20;
};
struct History {
  Meta meta{};
  /// The request began before meta.compacted, and nothing was read.
  bool compacted = false;
  /// `events` has all that is wanted before this revision. Above meta.revision: there is no more.
  int64_t next = 0;
  std::vector<mvccpb::Event> events{};
  /// The wanted events of the revision `next` do not fit into one answer, and there are no others.
  bool is_too_large = false;
  Charges charges{};
};
using WantsEvent = absl::FunctionRef<bool(std::string_view key, bool is_deletion)>;
/// kOverloaded: other answers take the memory that the first revision needs.
Result<History> read_history(kv::StoreRows& rows, const HistoryRequest& request, WantsEvent wants,
                             const AnswerMemory& memory = {});

}  // namespace multiraft::mvcc
