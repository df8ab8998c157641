#include "multiraft/key_lock.h"

#include <algorithm>
#include <utility>

#include "client/core/lock.h"
#include "env/posix/process.h"
#include "library/calling_thread.h"
#include "library/key_calls.h"

namespace multiraft {
namespace {

using client_core::LockReply;
using client_core::LockStep;

constexpr int64_t kPollMs = 5'000;

std::string new_holder() {
  std::string host = env::host_name();
  std::erase_if(host, [](char c) { return c < ' ' || c > '~'; });
  return client_core::lock_holder_text("", host, env::process_id(), library::random_id());
}

Status lost() { return {StatusCode::kConflict, "the lock has expired or was released"}; }

Status taken() {
  return {StatusCode::kConflict, "another client holds the lock: try again later, or wait longer"};
}

/// Returns the revision of the write, or lost() if the comparison has failed.
Result<uint64_t> execute_lock_step(Keyspace& keys, const KeyCondition& is_ours,
                                   const LockStep& step) {
  const std::string& key = is_ours.key;
  const auto result = keys.transact(
      {.conditions = {step.is_claim ? KeyCondition{KeyCondition::Kind::kAbsent, key} : is_ours},
       .then = {step.ttl_seconds
                    ? KeyOperation{KeyOperation::Kind::kPut, key, is_ours.value, *step.ttl_seconds}
                    : KeyOperation::erase(key)}});
  if (!result) return result.status();
  if (!result->succeeded) return lost();
  return result->results.front().revision;
}

/// Returns when the key is absent or has changed, or after the timeout. False after an error.
bool await_change(const Keyspace& keys, const std::string& key, int64_t timeout_ms) {
  const auto watch = keys.watch({key, key + '\0'});
  if (!watch) return false;
  const auto holder = keys.get(key);
  return holder && (!*holder || (*watch)->next(timeout_ms));
}

}  // namespace

KeyLock::KeyLock(Keyspace keys, std::string_view key, uint32_t ttl_seconds)
    : keys_(std::move(keys)), key_(key), holder_(new_holder()), ttl_seconds_(ttl_seconds) {}

KeyLock::KeyLock(KeyLock&& other) noexcept
    : keys_(std::move(other.keys_)),
      key_(std::move(other.key_)),
      holder_(std::move(other.holder_)),
      ttl_seconds_(other.ttl_seconds_),
      token_(other.token_),
      may_hold_(std::exchange(other.may_hold_, false)) {}

KeyLock::~KeyLock() {
  if (may_hold_) (void)release();
}

Result<KeyLock> KeyLock::acquire(const Keyspace& keys, std::string_view key,
                                 const KeyLockOptions& options) {
  if (options.ttl_seconds < client_core::kLockTtlSecondsMin ||
      options.ttl_seconds > client_core::kLockTtlSecondsMax) {
    return Status(StatusCode::kInvalidArgument,
                  "the ttl_seconds of a lock must be from 3 to 86,400");
  }
  KeyLock lock(keys, key, options.ttl_seconds);
  for (library::RetryTimer timer(options.wait_ms);;) {
    const Status claimed = lock.claim();
    if (claimed) return lock;
    const bool is_taken = claimed.code() == StatusCode::kConflict;
    if (!(is_taken || library::is_temporary(claimed.code())) || timer.left_ms() == 0)
      return claimed;
    if (!is_taken || !await_change(keys, lock.key_, std::min(timer.left_ms(), kPollMs))) {
      timer.pause();
    }
  }
}

Status KeyLock::claim() {
  Status failure;
  const auto send = [&](const LockStep& step) -> LockReply {
    // Reading first keeps a waiter from writing to the log, and from sending a claim in an outage.
    if (step.is_claim) {
      const auto found = keys_.get(key_);
      failure = found.status();
      if (!found) return {};
      if (const std::optional<KeyValue>& holder = *found) {
        return {LockReply::Kind::kNotOurs, holder->value};
      }
    }
    may_hold_ = true;
    const Result<uint64_t> revision = execute_lock_step(keys_, condition(), step);
    failure = revision.status();
    if (!revision)
      return {failure == lost() ? LockReply::Kind::kNotOurs : LockReply::Kind::kFailed};
    token_ = *revision;
    return {LockReply::Kind::kOurs};
  };
  const LockReply reply = client_core::acquire_lock(holder_, ttl_seconds_, send);
  return reply.kind == LockReply::Kind::kNotOurs ? taken() : failure;
}

Status KeyLock::renew() {
  return execute_lock_step(keys_, condition(), LockStep::renewal(ttl_seconds_)).status();
}

Status KeyLock::release() {
  Status released = execute_lock_step(keys_, condition(), LockStep::release()).status();
  if (released || released == lost()) may_hold_ = false;
  return released;
}

KeyCondition KeyLock::condition() const {
  return {.kind = KeyCondition::Kind::kValue, .key = key_, .value = holder_};
}

}  // namespace multiraft
