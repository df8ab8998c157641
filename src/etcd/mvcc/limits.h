#pragma once
// The limits of a store's state. Commands enforce them on every replica, so they are part of the
// format. An import from etcd checks the same limits.

#include <cstddef>
#include <cstdint>

namespace multiraft::mvcc {

/// The keys that one command may change, which is also the limit for the keys of one lease.
inline constexpr uint32_t kChangedKeysMax = 1'000'000;
/// Together with kChangedKeysMax, this ensures that one command can delete all keys of a lease.
/// Otherwise a lease could grow so large that it could never be revoked or expire.
inline constexpr size_t kLeaseKeyBytesMax = size_t{64} << 20;
inline constexpr uint64_t kLeasesMax = 100'000;
/// The number of users, and the number of roles.
inline constexpr size_t kNamesMax = 1'000;
/// The size of the row of a user or role.
inline constexpr size_t kListBytesMax = size_t{64} << 10;

}  // namespace multiraft::mvcc
