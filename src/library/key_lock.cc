#include "multiraft/key_lock.h"

#include <algorithm>
#include <utility>

#include "env/posix/process.h"
#include "library/calling_thread.h"
#include "library/key_calls.h"

namespace multiraft {
namespace {

constexpr uint32_t kTtlSecondsMin = 3;
constexpr uint32_t kTtlSecondsMax = 86'400;
/// A claim that arrives after its caller has given up blocks the lock for at most this long.
constexpr uint32_t kClaimTtlSecondsMax = 15;
constexpr int64_t kPollMs = 5'000;

std::string new_holder() {
  std::string host = env::host_name();
  std::erase_if(host, [](char c) { return c < ' ' || c > '~' || c == '"' || c == '\\'; });
  return R"({"value":"","host":")" + host + R"(","pid":)" + std::to_string(env::process_id()) +
         R"(,"id":")" + library::random_id() + R"("})";
}

Status lost() { return {StatusCode::kConflict, "the lock has expired or was released"}; }

Status taken() {
  return {StatusCode::kConflict, "another client holds the lock: try again later, or wait longer"};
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
  if (options.ttl_seconds < kTtlSecondsMin || options.ttl_seconds > kTtlSecondsMax) {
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
  const auto found = keys_.get(key_);
  if (!found) return found.status();
  const std::optional<KeyValue>& holder = *found;
  if (holder && holder->value != holder_) return taken();
  may_hold_ = true;
  // If the key is ours already, the response to an earlier claim was lost.
  Result<uint64_t> revision =
      put_if(holder ? condition() : KeyCondition{KeyCondition::Kind::kAbsent, key_},
             std::min(ttl_seconds_, kClaimTtlSecondsMax));
  if (revision && ttl_seconds_ > kClaimTtlSecondsMax) revision = put_if(condition(), ttl_seconds_);
  if (!revision) return revision.status() == lost() ? taken() : revision.status();
  token_ = *revision;
  return Status::ok();
}

Result<uint64_t> KeyLock::put_if(KeyCondition expected, uint32_t ttl_seconds) {
  const auto result =
      keys_.transact({.conditions = {std::move(expected)},
                      .then = {{KeyOperation::Kind::kPut, key_, holder_, ttl_seconds}}});
  if (!result) return result.status();
  if (!result->succeeded) return lost();
  return result->results.front().revision;
}

Status KeyLock::renew() { return put_if(condition(), ttl_seconds_).status(); }

Status KeyLock::release() {
  const auto result =
      keys_.transact({.conditions = {condition()}, .then = {KeyOperation::erase(key_)}});
  if (!result) return result.status();
  may_hold_ = false;
  return result->succeeded ? Status::ok() : lost();
}

KeyCondition KeyLock::condition() const {
  return {.kind = KeyCondition::Kind::kValue, .key = key_, .value = holder_};
}

}  // namespace multiraft
