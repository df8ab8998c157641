#pragma once
// The commands of a store (docs/formats/store.md). The encoders return whole payloads for the log.

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "etcd/mvcc/types.h"
#include "multiraft/bytes.h"

namespace multiraft::mvcc {

/// The values are stored. Up to kRoleRevokePermission each is the call of that name.
enum class Kind : uint8_t {
  kPut = 1,
  kDeleteRange = 2,
  kTxn = 3,
  kCompact = 4,
  kLeaseGrant = 5,  ///< The proposer has replaced the id 0.
  kLeaseRevoke = 6,
  kUserAdd = 7,
  kUserDelete = 8,
  kUserChangePassword = 9,
  kUserGrantRole = 10,
  kUserRevokeRole = 11,
  kRoleAdd = 12,
  kRoleDelete = 13,
  kRoleGrantPermission = 14,
  kRoleRevokePermission = 15,
  kConfigure = 32,
  kRenew = 33,
  kExpire = 34,
  kSweep = 35,
};

/// Who waits for the answer. That node builds it when it applies the command itself.
struct Origin {
  uint64_t asker = 0;  ///< Random, and new with every start; 0: nobody.
  uint64_t call = 0;
  /// In an entry of a later term the command does nothing and is not reported. 0: any term. So it
  /// may be proposed again once such an entry was applied. Not part of Applied::origin.
  uint64_t term = 0;
  friend bool operator==(const Origin&, const Origin&) = default;
};

/// For one command that renews or expires leases.
inline constexpr size_t kLeasesAtOnce = 1'000;
inline constexpr int64_t kRevisionJump = int64_t{1} << 40;
inline constexpr int64_t kFirstRevisionMax = int64_t{1} << 62;

/// `request` has the type of the call and has passed etcd_api::validate(), if there is one for it.
/// Its unknown fields are dropped, because a later program might give them a meaning.
SharedBytes encode_request(Kind kind, Origin origin, google::protobuf::Message& request);
/// Makes a group a store at `first_revision`. If it is one, or has the rows of one, and `settings`
/// have another id or a later epoch: jumps, compacts up to the new revision and adopts them.
/// Otherwise adopts them if their version is later.
///
/// `by_clock` is the proposer's kv::store_revision_by_clock(), which rises faster than any store's
/// revision. A jump goes exactly there, so a later one, from whatever state, goes higher. Only a
/// store that is ahead of that clock jumps by kRevisionJump or more instead.
SharedBytes encode_configure(Origin origin, const Settings& settings, int64_t first_revision,
                             int64_t by_clock = 0);
/// Applied::leases gets one item for each id, in this order.
SharedBytes encode_renew(Origin origin, std::span<const int64_t> ids);
/// True for the payloads of encode_renew().
bool is_renewal(std::string_view payload);
/// Ends those leases whose `renewals` are still the same, each in a revision of its own. Stops
/// early if they have very many keys: propose again what is left.
SharedBytes encode_expire(Origin origin, std::span<const Lease> leases);
/// Takes the sweep up to 1,000 changes further.
SharedBytes encode_sweep(Origin origin);

struct CommandView {
  Kind kind = Kind::kSweep;
  Origin origin{};
  std::string_view body{};
};
/// `command` is what kv passes to StoreMachine::run(). The kind may be unknown.
std::optional<CommandView> decode_command(std::string_view command);

}  // namespace multiraft::mvcc
