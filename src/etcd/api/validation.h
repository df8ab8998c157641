#pragma once
// What can be said about a request without the state of a store. Replicas repeat these checks when
// they apply a command, so the constants are part of its format.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "etcd/api/errors.h"
#include "etcd/api/rpc.pb.h"

namespace multiraft::etcd_api {

inline constexpr size_t kKeyBytesMax = 4'000;
inline constexpr size_t kRequestBytesMax = (size_t{8} << 20) - 1'024;
inline constexpr int kTxnOperationsMax = 100'000;
/// A shorter time to live is raised to this.
inline constexpr int64_t kLeaseSecondsMin = 2;
inline constexpr int64_t kLeaseSecondsMax = 9'000'000'000;

/// Only the node that receives a request checks the limits of its store. Replicas learn of a new
/// setting at different places in the store's log, so they check the highest possible limits.
struct Limits {
  int txn_operations = kTxnOperationsMax;
  size_t request_bytes = kRequestBytesMax;  ///< For requests that write.
};

/// The keys that the fields `key` and `range_end` of a request mean.
struct RequestedKeys {
  std::string_view key;
  std::string_view range_end;  ///< Empty: only `key`. One zero byte: all from `key` on.

  template <class Request>
  static RequestedKeys of(const Request& request) {
    return {request.key(), request.range_end()};
  }
  bool is_single() const { return range_end.empty(); }
  bool is_open() const { return range_end == std::string_view("\0", 1); }
  bool contains(std::string_view other) const {
    return is_single() ? other == key : other >= key && (is_open() || other < range_end);
  }
};

Error validate(const etcdserverpb::RangeRequest& request, const Limits& limits = {});
Error validate(const etcdserverpb::PutRequest& request, const Limits& limits = {});
Error validate(const etcdserverpb::DeleteRangeRequest& request, const Limits& limits = {});
Error validate(const etcdserverpb::TxnRequest& request, const Limits& limits = {});
Error validate(const etcdserverpb::LeaseGrantRequest& request);

/// True if any branch puts or deletes. If not, the request needs no log entry.
bool writes(const etcdserverpb::TxnRequest& request);
/// True if any branch puts.
bool puts(const etcdserverpb::TxnRequest& request);
/// True if all operations are serializable ranges, so that any replica may answer at once.
bool is_serializable(const etcdserverpb::TxnRequest& request);

}  // namespace multiraft::etcd_api
