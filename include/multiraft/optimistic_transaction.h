#pragma once
// Runs a function as a strictly serializable transaction in the sharded keyspace. Its writes are
// buffered, and are committed only if all that it has read is unchanged. Otherwise it runs again,
// and after two conflicts it first waits for its turn at the keys.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/key_lock.h"
#include "multiraft/keyspace.h"
#include "multiraft/status.h"

namespace multiraft {

struct TransactionScanOptions {
  size_t limit = SIZE_MAX;  ///< At least 1.
  bool reverse = false;
  bool keys_only = false;
};

struct TransactionPutOptions {
  uint32_t ttl_seconds = 0;  ///< See KeyWriteOptions.
  bool keep_ttl = false;     ///< See KeyWriteOptions.
};

/// One run of the function; valid until it returns, for one thread at a time. Reads see the run's
/// own writes, which have revision 0. If a read fails, return its error from the function. The
/// arguments of writes are checked by the commit.
///
/// The keys that are read, the scanned spans, the writes and the locks may total 1,024.
class OptimisticTransaction {
 public:
  virtual ~OptimisticTransaction() = default;

  Result<std::optional<KeyValue>> get(std::string_view key);
  /// One result for each key, in the same order, with a single request.
  virtual Result<std::vector<std::optional<KeyValue>>> get_many(
      const std::vector<std::string>& keys) = 0;
  /// Also protects against new keys in the span. A scan that reaches its limit protects the span
  /// only as far as the last key that it returns.
  virtual Result<std::vector<KeyValue>> scan(const KeySpan& span,
                                             const TransactionScanOptions& options) = 0;
  Result<std::vector<KeyValue>> scan(const KeySpan& span) { return scan(span, {}); }

  void put(std::string_view key, std::string_view value, const TransactionPutOptions& options = {});
  void erase(std::string_view key);
  /// See Keyspace::add(). It does not read the key, so concurrent adds do not conflict.
  void add(std::string_view key, int64_t by, uint32_t ttl_seconds = 0,
           const CounterRules& rules = {});
  /// See Keyspace::max(). It does not read the key either.
  void max(std::string_view key, int64_t to);
  /// See Keyspace::append(). The commit chooses the key, so the reads of this run do not see it.
  /// All appends of a run must have the same prefix, and their keys follow the order of the calls.
  void append(std::string_view prefix, std::string_view value, uint32_t ttl_seconds = 0);
  /// The transaction commits only while this lock is held.
  virtual void require(const KeyLock& lock) = 0;

 private:
  virtual void write(KeyOperation operation) = 0;
};

struct TransactionOptions {
  /// After this time, a conflict no longer starts another run.
  int64_t timeout_ms = 30'000;
  /// Unless null, receives a printable text for Keyspace::retry() if the outcome of the commit is
  /// unknown, and is cleared otherwise. The text contains the keys and values of the commit. There
  /// is none while Keyspace::now() returns 0.
  std::string* retry_text = nullptr;
  /// The first run gets single keys and scans with Consistency::kLocal. The transaction is still
  /// strictly serializable: these reads are always validated, and a stale one is a conflict.
  bool local = false;
};

/// `function` may run several times and may see inconsistent reads in all but its last run, so it
/// should have no other effects. If it returns an error, nothing is written, and the error is
/// returned once the reads that led to it have proved consistent. Exceptions pass through at once.
///
/// kConflict: a required lock is lost, an add would cross its bound, or another key blocks a log.
/// kUnavailable: among other causes, all runs had conflicts.
/// kInvalidArgument, kTooLarge: the message names the limit that was exceeded.
Status run_transaction(Keyspace& keys,
                       const std::function<Status(OptimisticTransaction&)>& function,
                       const TransactionOptions& options = {});

/// The same, for a program that must learn the outcome even after its own crash. `before_commit`
/// gets the text for Keyspace::retry() before each commit is sent, and should store it durably in
/// place of the previous one. If it returns an error, nothing is sent, and that error is returned.
/// kUnsupported while Keyspace::now() returns 0.
Status run_transaction(Keyspace& keys,
                       const std::function<Status(OptimisticTransaction&)>& function,
                       const std::function<Status(std::string_view retry_text)>& before_commit,
                       const TransactionOptions& options);

}  // namespace multiraft
