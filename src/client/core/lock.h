#pragma once
// A lock as a key with a time to live, whose value names its holder (docs/use/locks.md). This file
// has its transactions and their order. Its user sends them, and decides when.
//
// A renewal and a release compare the value, so they may be retried or arrive late. A late claim
// would take the lock for a process that has exited, so its short time to live limits the harm.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft::client_core {

inline constexpr uint32_t kLockTtlSecondsMin = 3;
inline constexpr uint32_t kLockTtlSecondsMax = 86'400;
/// The first renewal sets the full time to live.
inline constexpr uint32_t kClaimTtlSecondsMax = 15;

/// The value of the key. `id` must be unique to one acquisition; `value` is what an election
/// publishes. Both `value` and `host` must be valid UTF-8 for the result to be JSON.
std::string lock_holder_text(std::string_view value, std::string_view host, int64_t pid,
                             std::string_view id);

/// One transaction on the key.
struct LockStep {
  /// Compares that the key is absent. Otherwise it compares that the key has the holder's value.
  bool is_claim = false;
  /// Puts the holder's value with this time to live. Without one, it deletes the key.
  std::optional<uint32_t> ttl_seconds{};

  static LockStep renewal(uint32_t ttl_seconds) { return {false, ttl_seconds}; }
  static LockStep release() { return {}; }
};

struct LockReply {
  enum class Kind : uint8_t { kOurs, kNotOurs, kFailed };
  Kind kind = Kind::kFailed;
  std::optional<std::string> holder{};  ///< Of a claim that is kNotOurs: the value that it found.
  /// The step was a retry, so this may be the stored response to an attempt of long ago.
  bool may_be_replayed = false;
};

/// Tries once to take the lock, and returns the reply to its last step. If that is kOurs, the step
/// has set the full time to live, and its revision is the fencing token. After kFailed the key may
/// be ours, which another call with the same `holder` finds out.
LockReply acquire_lock(std::string_view holder, uint32_t ttl_seconds,
                       const std::function<LockReply(const LockStep&)>& send);

}  // namespace multiraft::client_core
