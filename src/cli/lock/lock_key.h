#pragma once
// A lock as a key with a time to live, whose value names its holder (docs/use/locks.md).
//
// Every request compares that value, so any of them may be repeated or arrive late.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/session.h"

namespace multiraft::cli {

/// One thread at a time.
class LockKey {
 public:
  struct Attempt {
    enum class Kind { kOurs, kNotOurs, kNoAnswer, kRefused };
    Kind kind = Kind::kNoAnswer;
    int64_t sent_ms = 0;  ///< By boot_time_ms(). The time to live began later than this.
    std::string index;    ///< Of the answer. If the key was written, its ETag.
    std::optional<std::string> holder;  ///< For kNotOurs the value of the key, if there is one.
    Result<client::Response> response = client::Response();
  };

  /// `value` must be unique to this process.
  LockKey(const Session& session, std::string key, std::string value, uint64_t ttl_seconds);

  Attempt acquire();
  Attempt renew();
  Attempt release();
  /// Only reads; the answer is kNotOurs.
  Attempt look();
  /// Returns when the holder may have changed since `seen`, at the latest near `end_ms`.
  void await_change(const Attempt& seen, int64_t end_ms);

  const std::string& name() const { return key_; }
  const std::string& value() const { return value_; }

 private:
  Attempt transact(const std::string& compare, const std::string& then);
  /// Has the node forward the request, because a redirect would lead past a proxy.
  std::string target_of(std::string_view route, const std::string& query = "") const;
  client::Options options_for_next_endpoint(int64_t timeout_ms) const;

  const Session& session_;
  const std::string key_;
  const std::string value_;
  const std::string key_field_;    ///< As JSON.
  const std::string value_field_;  ///< Likewise.
  const uint64_t ttl_seconds_;
  size_t endpoint_ = 0;  ///< Moves on after each failure, since a node may hang.
  std::unique_ptr<client::Client> client_;
};

}  // namespace multiraft::cli
