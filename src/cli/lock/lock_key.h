#pragma once
// Sends the steps of a lock (client/core/lock.h) over HTTP. A late claim would take the lock for a
// process that has exited, so a claim has an idempotency key, and is retried with it until its
// outcome is known.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/session.h"
#include "client/core/lock.h"

namespace multiraft::cli {

/// One thread at a time.
class LockKey {
 public:
  struct Attempt {
    enum class Kind { kOurs, kNotOurs, kNoAnswer, kRefused };
    Kind kind = Kind::kNoAnswer;
    bool is_in_doubt = false;  ///< For kNoAnswer: the request may be applied, now or later.
    int64_t sent_ms = 0;       ///< By boot_time_ms(). The time to live began later than this.
    std::string index;         ///< Of the answer. If the key was written, its ETag.
    std::optional<std::string> holder;  ///< For kNotOurs the value of the key, if there is one.
    Result<client::Response> response = client::Response();

    bool is_in_other_cluster() const { return response.status().code() == StatusCode::kWrongNode; }
  };

  /// `value` must be unique to this process.
  LockKey(const Session& session, std::string key, std::string value, uint32_t ttl_seconds);

  Attempt acquire();
  Attempt renew();
  Attempt release();
  /// Only reads; the answer is kNotOurs.
  Attempt look();
  /// Returns when the holder may have changed since `seen`, at the latest near `end_ms`.
  void await_change(const Attempt& seen, int64_t end_ms);

  /// True if a claim got no response, and may still be applied.
  bool has_open_claim() const { return !claim_fields_.empty() || has_unkeyed_claim_; }
  /// By boot_time_ms(): about when the key expires, if we have written it. Otherwise 0.
  int64_t expiry_ms() const { return expiry_ms_; }

  const std::string& name() const { return key_; }
  const std::string& value() const { return value_; }

 private:
  Attempt claim(const client_core::LockStep& step);
  Attempt execute(const client_core::LockStep& step, std::vector<client::Field> fields = {});
  Attempt transact(const std::string& compare, const std::string& then,
                   std::vector<client::Field> fields = {});
  Attempt send(client::Request request);
  void note_failure(Attempt& attempt);
  /// Has the node forward the request, because a redirect would lead past a proxy.
  std::unique_ptr<client::Client> client_for_next_endpoint() const;

  const Session& session_;
  const std::string key_;
  const std::string value_;
  const std::string key_field_;    ///< As JSON.
  const std::string value_field_;  ///< Likewise.
  const uint32_t ttl_seconds_;
  size_t endpoint_ = 0;  ///< Moves on after each failure, since a node may hang.
  size_t failures_ = 0;  ///< Since the last transaction that got a response.
  std::unique_ptr<client::Client> client_;
  std::vector<client::Field> claim_fields_;  ///< The idempotency key and time of a claim in doubt.
  bool has_unkeyed_claim_ = false;           ///< A claim without them is in doubt.
  int64_t expiry_ms_ = 0;
};

}  // namespace multiraft::cli
