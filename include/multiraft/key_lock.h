#pragma once
// A lock in the sharded keyspace. It is stored like those of `multiraftctl lock` and the client
// libraries: as a key that expires, and whose value identifies the holder.

#include <cstdint>
#include <string>
#include <string_view>

#include "multiraft/keyspace.h"
#include "multiraft/status.h"

namespace multiraft {

struct KeyLockOptions {
  uint32_t ttl_seconds = 15;  ///< From 3 to 86,400. The lock expires this long after a renewal.
  int64_t wait_ms = 0;        ///< How long to wait while another client holds the lock.
};

/// One acquisition of a lock. Nothing renews it in the background, so call renew() about five
/// times per `ttl_seconds`. A holder that pauses can lose the lock without noticing: protect its
/// writes with condition(), OptimisticTransaction::require() or token().
///
/// The calls block like those of Keyspace. One thread may renew while others use the const methods.
class KeyLock {
 public:
  /// kConflict: another client still holds the lock after `wait_ms`.
  static Result<KeyLock> acquire(const Keyspace& keys, std::string_view key,
                                 const KeyLockOptions& options = {});

  KeyLock(KeyLock&& other) noexcept;
  KeyLock& operator=(KeyLock&&) = delete;
  /// Releases the lock. If that fails, the lock expires.
  ~KeyLock();

  /// kConflict: the lock is lost. May be retried after any other error.
  Status renew();
  /// kConflict: the lock was no longer held. May be retried after any other error.
  Status release();

  /// A fencing token for other systems: it is higher than that of every earlier holder.
  uint64_t token() const { return token_; }
  /// For a KeyTransaction: true only while this acquisition holds the lock.
  KeyCondition condition() const;

 private:
  KeyLock(Keyspace keys, std::string_view key, uint32_t ttl_seconds);
  Status claim();

  Keyspace keys_;
  std::string key_;
  std::string holder_;
  uint32_t ttl_seconds_;
  uint64_t token_ = 0;
  bool may_hold_ = false;
};

}  // namespace multiraft
