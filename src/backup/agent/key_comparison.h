#pragma once
// Decides what a rollback does with one key. A pure function.

#include <cstdint>
#include <optional>
#include <string_view>

namespace multiraft::agent {

struct KeyState {
  std::string_view value;
  uint64_t expires_ms = 0;  ///< Since 1970. 0: never.
};

struct ExpiryRules {
  uint64_t point_ms = 0;  ///< The time of the restore point; 0 if the backup does not say.
  uint64_t now_ms = 0;    ///< By the cluster's clock.
  /// If this is set, keys that have expired since the point come back, with this time to live in
  /// seconds. With 0 they never expire.
  std::optional<uint64_t> revived_ttl_seconds{};
};

enum class Difference : uint8_t {
  kMissing,  ///< Only the backup has the key, or the cluster is about to remove it.
  kChanged,  ///< It has another value now, or a time to live that is no renewal.
  kExtra,    ///< Only the cluster has it.
  // A rollback leaves the others alone.
  kEqual,
  kExpired,  ///< It existed at the point, but its time to live has passed since.
  kLock,     ///< It is a lock now, or was one that has been released since.
  kAbsent,   ///< It was absent or expired at the point, and is so now.
};

struct KeyComparison {
  Difference difference = Difference::kEqual;
  uint64_t expires_ms = 0;  ///< For writing the saved value. 0: it never expires.
};

/// At least one of `saved` and `live` is set.
KeyComparison compare_key(const std::optional<KeyState>& saved, const std::optional<KeyState>& live,
                          const ExpiryRules& rules);

}  // namespace multiraft::agent
