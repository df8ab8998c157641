#include "backup/agent/key_comparison.h"

#include "backup/lock_value.h"
#include "base/assert.h"

namespace multiraft::agent {
namespace {

/// A write gives its time to live in whole seconds, and counts it from the leader's clock.
constexpr uint64_t kExpiryToleranceMs = 10'000;

bool is_lock(const std::optional<KeyState>& key) {
  return key && key->expires_ms != 0 && backup::is_lock_value(key->value);
}

bool is_same_or_renewed(const KeyState& saved, const KeyState& live) {
  if (saved.value != live.value || (saved.expires_ms == 0) != (live.expires_ms == 0)) return false;
  return live.expires_ms + kExpiryToleranceMs >= saved.expires_ms;
}

/// For a key that existed at the point, and whose saved time to live has passed since.
KeyComparison compare_expired_key(const KeyState& saved, const std::optional<KeyState>& live,
                                  const ExpiryRules& rules) {
  // A key that has lost its time to live differs, unless that is how it is to come back.
  if (live && live->value == saved.value &&
      (live->expires_ms != 0 || rules.revived_ttl_seconds == uint64_t{0})) {
    return {Difference::kEqual};
  }
  if (const std::optional<uint64_t> ttl_seconds = rules.revived_ttl_seconds) {
    return {live ? Difference::kChanged : Difference::kMissing,
            *ttl_seconds == 0 ? 0 : rules.now_ms + *ttl_seconds * 1'000};
  }
  // A session may get a new value with each renewal. But a key that was overwritten without a time
  // to live would have been gone by now, had that write not happened.
  return {live && live->expires_ms == 0 ? Difference::kExtra : Difference::kExpired};
}

}  // namespace

KeyComparison compare_key(const std::optional<KeyState>& saved, const std::optional<KeyState>& live,
                          const ExpiryRules& rules) {
  MR_ASSERT(saved || live);
  // Any change of a held lock stops its holder, and lets a rival in before the holder knows.
  if (is_lock(live)) return {Difference::kLock};
  // The cluster removes a key a moment after its expiry, also one that a restore has just loaded.
  if (live && live->expires_ms != 0 && live->expires_ms <= rules.now_ms) {
    return saved ? compare_key(saved, std::nullopt, rules) : KeyComparison{Difference::kAbsent};
  }
  if (saved && live && is_same_or_renewed(*saved, *live)) return {Difference::kEqual};
  const auto has_expired_by = [&](uint64_t time_ms) {
    return saved->expires_ms != 0 && saved->expires_ms <= time_ms;
  };
  if (!saved || has_expired_by(rules.point_ms)) {
    return {live ? Difference::kExtra : Difference::kAbsent};
  }
  // Nobody would release a lock that came back.
  if (is_lock(saved)) return {live ? Difference::kExtra : Difference::kLock};
  if (has_expired_by(rules.now_ms)) return compare_expired_key(*saved, live, rules);
  return {live ? Difference::kChanged : Difference::kMissing, saved->expires_ms};
}

}  // namespace multiraft::agent
