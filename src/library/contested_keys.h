#pragma once
// The keys that transactions of this node have recently found locked by others. A transaction that
// writes such a key makes it its home, where the key needs no lock.

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "env/clock.h"
#include "kv/command.h"

namespace multiraft::library {

/// Thread-safe.
class ContestedKeys {
 public:
  static constexpr size_t kKeysMax = 64;
  static constexpr int64_t kLifetimeNs = 60 * env::kSecond;

  /// At the limit, it replaces the key that was reported or marked longest ago.
  void remember(std::string_view key, env::MonotonicTime now);
  /// For a transaction that has met a lock in spite of its marks. They could keep the key of that
  /// lock from being the home.
  void forget_keys_of(const kv::Transaction& transaction);
  /// Marks the writes of remembered keys in `then`.
  ///
  /// The home stores the idempotency key, so a retry with other marks could be applied again. Call
  /// this once for all attempts of a request, and never if the program has chosen that key.
  void mark(kv::Transaction& transaction, env::MonotonicTime now);

 private:
  Mutex mutex_;
  std::map<std::string, env::MonotonicTime, std::less<>> reported_at_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::library
