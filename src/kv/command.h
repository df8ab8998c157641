#pragma once
// The commands of the key-value state machine, as payloads of log entries (docs/formats/kv.md).
// Their results are in outcome.h.
//
// Every replica checks a command when it applies it, and all must decide alike. So what
// decode_command() accepts is part of the format: the limits below never change within version 1. A
// malformed command changes nothing and gets a result code. A replica stops before a command with
// an unknown version or kind (check_known()). A kind may only be proposed when the version of the
// cluster guarantees that every node knows it (version_needed()).
//
// State machines have no clock. If a command needs the time (takes_time()), the leader that
// proposes it appends its own.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "kv/types.h"
#include "multiraft/bytes.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"

namespace multiraft::kv {

inline constexpr uint8_t kCommandVersion = 1;
/// The same commands with a Stamp. They need Feature::kStamps.
inline constexpr uint8_t kStampedCommandVersion = 2;

enum class CommandKind : uint8_t {
  kPut = 1,
  kDelete = 2,
  kDeleteRange = 5,
  kTransaction = 6,
  kExpire = 7,      ///< Removes expired keys. Proposed by leaders.
  kCheckpoint = 8,  ///< No change: replicas compare their state at this entry.
  kReport = 9,      ///< No change: reports a replica's state at a checkpoint.
  kClaim = 10,      ///< Sets the borders of a new range.
  kSplit = 11,      ///< Splits a range. See StateMachine::apply_split().
  kLoad = 12,       ///< Loads keys of a backup, with the revisions that they had.
  kFreeze = 13,     ///< The next four are the steps of a merge (range_merge.h).
  kAbsorb = 14,
  kCancelMerge = 15,
  kThaw = 16,
  kStep = 32,   ///< A step of a transaction across ranges (txn/step.h).
  kStore = 33,  ///< For a StoreMachine (store.h).
  kPin = 38,    ///< Changes the pins of a range, or removes saved rows (pins/pin_command.h).
  kFence = 48,  ///< Changes a write fence, or writes behind it (fence_command.h).
};

/// The codes in ApplyResult::code. Nodes exchange them, so the values must never change.
enum class ResultCode : uint64_t {
  kApplied = 0,
  kNotFound = 1,         ///< For a delete: there was no such key.
  kBadCommand = 2,       ///< Malformed.
  kUnknownCommand = 3,   ///< Unknown version or kind. Such commands are never applied.
  kTooLarge = 4,         ///< A key, a value or the reads of a transaction exceed base/limits.h.
  kConditionFailed = 5,  ///< For put and delete: nothing changed. Outcome::revision is the key's.
  kOtherRequest = 6,     ///< The idempotency key belongs to another request: nothing changed.
  kNotInRange = 7,       ///< A key belongs to another range: nothing changed.
  kStaleRange = 8,  ///< The range has another version than the command expects: nothing changed.
  kLocked = 9,      ///< A transaction across ranges holds one of the keys: nothing changed.
  kFenced = 10,     ///< For a step: a backup keeps new locks out for a moment.
  /// A step has no such record or fence; a store command or a load is too late; a lookup has found
  /// nothing.
  kEnded = 11,
  /// The group cannot tell whether an earlier attempt was applied: nothing changed.
  /// Outcome::revision is a time that the group would accept as Stamp::first_attempt.
  kForgotten = 12,
  kResponseDropped = 13,  ///< An earlier attempt was applied, but its results are no longer kept.
  kAddFailed = 14,        ///< Nothing changed. See operation_failure_of() in counter.h.
  kRestoring = 15,        ///< A restore has closed one of the keys: nothing changed.
  /// A write fence has closed one of the keys: nothing changed. Outcome::revision is its id.
  kWriteFenced = 16,
  kLogBlocked = 17,  ///< The log has a key that is not below its next entry: nothing changed.
  kLogDivided = 18,  ///< The next entry of the log belongs to another range: nothing changed.
};
inline constexpr ResultCode kLastResultCode = ResultCode::kLogDivided;

/// "APPLIED", "NOT_FOUND", ...; "UNKNOWN_CODE" for a number that is no ResultCode.
std::string_view result_code_name(uint64_t code);

/// A condition that a key must fulfil before it is written.
struct Condition {
  enum class Kind : uint8_t { kNone = 0, kExists = 1, kAbsent = 2, kRevision = 3 };
  Kind kind = Kind::kNone;
  Revision revision{};  ///< For kRevision: that of the last write.
  friend bool operator==(const Condition&, const Condition&) = default;
};

struct WriteOptions {
  Condition condition{};
  /// For a put: removes the key after this time, up to kTtlSecondsMax. 0: the key stays, even if
  /// its former value would have expired.
  uint32_t ttl_seconds = 0;
  /// An idempotency key of up to kIdempotencyKeyBytesMax bytes. Empty: none.
  std::string_view token{};
  friend bool operator==(const WriteOptions&, const WriteOptions&) = default;
};

/// One condition of a transaction. Its views must stay valid.
struct Compare {
  enum class Kind : uint8_t { kExists = 1, kAbsent = 2, kRevision = 3, kValue = 4, kCount = 5 };
  Kind kind = Kind::kExists;
  std::string_view key;
  Revision revision{};       ///< For kRevision.
  std::string_view value{};  ///< For kValue: the expected value.
  // -- For kCount, which holds if [key, end) has exactly `count` keys. See count_compare().
  std::string_view end{};
  uint32_t count = 0;

  bool is_count() const { return kind == Kind::kCount; }
  friend bool operator==(const Compare&, const Compare&) = default;
};

inline constexpr std::string_view kLowestKey("\0", 1);
/// A bound above all keys.
std::string_view keyspace_end();
/// The end of a span, for code that needs an upper bound.
inline std::string_view closed_end(std::string_view end) {
  return end.empty() ? keyspace_end() : end;
}
/// An empty `start` or `end` is replaced, so that the spans of transactions always have two bounds.
Compare count_compare(std::string_view start, std::string_view end, uint64_t count);

/// How an add differs from a plain one. Anything but the default needs cluster version 7.
struct CounterRule {
  int64_t at_least = INT64_MIN;  ///< An add of a negative number fails if its sum is lower.
  int64_t at_most = INT64_MAX;   ///< An add of a positive number fails if its sum is higher.
  bool deletes_at_zero = false;  ///< A sum of 0 deletes the key.
  bool is_max = false;           ///< The counter becomes the higher of its value and Operation::by.
  friend bool operator==(const CounterRule&, const CounterRule&) = default;
};

/// What follows the prefix in the entries and the tail of a log (append.h).
inline constexpr size_t kLogSuffixBytes = 20;

struct Operation {
  enum class Kind : uint8_t { kPut = 1, kDelete = 2, kGet = 3, kAdd = 4, kAppend = 8 };
  Kind kind = Kind::kGet;
  std::string_view key;      ///< For kAppend: the log_tail().
  std::string_view value{};  ///< For kPut and kAppend.
  uint32_t ttl_seconds = 0;  ///< For those, and a kAdd that creates its key; see WriteOptions.
  int64_t by = 0;            ///< For kAdd.
  /// For kPut: an existing key keeps its expiry time, and `ttl_seconds` applies only to a new one.
  bool keeps_ttl = false;
  /// For kAdd: the result has no sum, so the add commutes with others (txn/claim.h).
  bool hides_sum = false;
  /// For a put that only_keeps_ttl(): see must_find_key() in counter.h. Either all such puts of a
  /// transaction are strict or none is, because the kind of the command records it.
  bool is_strict = false;
  CounterRule rule{};  ///< For kAdd.
  /// For kPut, kDelete and kAdd: many transactions write this key. See remembering_key().
  bool is_contested = false;

  /// The operation uses a key from this one through `key`. For kAppend it is the log's prefix.
  std::string_view lowest_key() const {
    return kind == Kind::kAppend ? key.substr(0, key.size() - kLogSuffixBytes) : key;
  }
  /// True if it may use a key of [start, end). An empty `end` is the end of the keyspace.
  bool touches(std::string_view start, std::string_view end) const {
    return start <= key && (end.empty() || lowest_key() < end);
  }
  bool has_value() const { return kind == Kind::kPut || kind == Kind::kAppend; }
  bool has_rule() const { return rule != CounterRule(); }
  bool only_keeps_ttl() const { return kind == Kind::kPut && keeps_ttl && ttl_seconds == 0; }
  /// True if the operation does not need the key's row.
  bool is_blind() const {
    return kind == Kind::kAppend || (kind == Kind::kPut && ttl_seconds == 0 && !keeps_ttl);
  }
  friend bool operator==(const Operation&, const Operation&) = default;
};

/// Executes `then` if all of `compares` hold, otherwise `otherwise`. Operations run in order, and
/// each sees the effects of earlier ones. No other command runs in between.
struct Transaction {
  std::vector<Compare> compares;
  std::vector<Operation> then;
  std::vector<Operation> otherwise;
  std::string_view token{};  ///< See WriteOptions.

  /// True if any branch writes. If not, no log entry is needed; see KvReader::read().
  bool writes() const;
  /// The most keys that its counts visit.
  size_t counted_keys() const;
  void clear();
  friend bool operator==(const Transaction&, const Transaction&) = default;
};

/// A key and the time when it expires.
struct ExpiringKey {
  WallTime at;
  std::string_view key;
  friend bool operator==(const ExpiringKey&, const ExpiringKey&) = default;
};

/// The hash of a replica's state.
struct StateReport {
  LogIndex checkpoint;  ///< Index of the entry after which it was taken.
  NodeId node;
  uint64_t hash = 0;
  friend bool operator==(const StateReport&, const StateReport&) = default;
};

/// Splits a range: `child` gets the keys from `key` on.
struct SplitRange {
  uint64_t version = 0;  ///< Before the split. Both halves get the next version.
  std::string_view key;  ///< In the range, but not its first key.
  Offspring child;
  friend bool operator==(const SplitRange&, const SplitRange&) = default;
};

/// A step in the merge of two neighbours. Its kind says in whose log it is.
struct MergeStep {
  GroupId left;
  GroupId right;
  /// The versions that both had when the merge began. They tell it from all other merges.
  uint64_t left_version = 0;
  uint64_t right_version = 0;
  /// For kAbsorb: the replicas of `left` whose nodes have the frozen range, ascending.
  std::vector<ReplicaId> voters{};
  friend bool operator==(const MergeStep&, const MergeStep&) = default;
};

/// A key of a backup, with what is stored for it (stored_value.h): value, revision and time.
struct LoadedRow {
  std::string_view key;
  std::string_view stored;
  friend bool operator==(const LoadedRow&, const LoadedRow&) = default;
};

/// Part of a backup. With a Stamp it never replaces a key, and its floor is a fencing token: the
/// result is kEnded if the group has applied a stamped load with a higher floor. Without a Stamp it
/// replaces keys that have lower revisions.
struct Load {
  /// All later revisions of the group are above this one, and those of the rows are not.
  Revision floor;
  std::vector<LoadedRow> rows{};  ///< At most kTransactionItemsMax.
  // The other fields need a Stamp. See restore_mark.h.
  /// The spans [first, second) that clients cannot use until a seal with a higher floor.
  std::vector<std::pair<std::string_view, std::string_view>> closes{};
  /// For a store: a checksum of all rows of the backup. It takes the place of the fencing token:
  /// the result is kEnded if the group has applied a piece of another file.
  uint64_t file = 0;

  bool needs_stamp() const { return !closes.empty() || file != 0; }
  friend bool operator==(const Load&, const Load&) = default;
};
/// Revisions leave space for the index of the log.
inline constexpr Revision kLoadFloorMax{uint64_t{1} << 61};

/// Accompanies a command that has an idempotency key, so that the group never mistakes a request
/// that it has forgotten for a new one (idempotency_horizon.h). For kLoad, see Load and refill.h.
struct Stamp {
  /// Chosen before the first attempt, and the same in every attempt of the request.
  WallTime first_attempt;
  /// Identifies the request if this command is only a part of it, or a lookup. Otherwise 0.
  uint64_t fingerprint = 0;
  bool only_looks_up = false;  ///< Returns the stored response, and never executes the command.
  bool saves_memory = false;   ///< The group keeps no more than limits::kIdempotencyKeysMax keys.
  bool sweeps = false;         ///< See encode_sweep().
  // -- These need Feature::kLongRetention.
  bool keeps_long = false;  ///< The group keeps more keys for long_retention_ms().
  bool resumes = false;     ///< A part of a deletion skips all parts that the group has executed.
  friend bool operator==(const Stamp&, const Stamp&) = default;
};

struct Step;

/// A decoded command. Views point into the payload. Unused fields of its kind are empty.
struct CommandView {
  CommandKind kind = CommandKind::kPut;
  std::string_view key;                 ///< kPut, kDelete; first key of kDeleteRange, kClaim.
  std::string_view value;               ///< kPut; all of a kStep, kPin or kFence; a kStore's body.
  std::string_view end;                 ///< kDeleteRange, kClaim: the key after the last; or empty.
  WriteOptions options;                 ///< kPut, kDelete. All kinds have `token`.
  Transaction transaction{};            ///< kTransaction; what a kStep locks or a kFence writes.
  std::vector<ExpiringKey> expiring{};  ///< kExpire.
  StateReport report{};                 ///< kReport.
  SplitRange split{};                   ///< kSplit.
  MergeStep merge{};                    ///< The steps of a merge.
  Load load{};                          ///< kLoad.
  std::shared_ptr<const Step> step{};   ///< kStep.
  Term last_term{};                     ///< kStore.
  WallTime time;                        ///< The leader's, if the command takes the time.
  std::optional<Stamp> stamp{};
};

/// 1 .. kKeyBytesMax bytes, any values.
constexpr bool valid_key(std::string_view key) {
  return !key.empty() && key.size() <= limits::kKeyBytesMax;
}
constexpr bool valid_value(std::string_view value) {
  return value.size() <= limits::kValueBytesMax;
}
constexpr bool valid_token(std::string_view token) {
  return token.size() <= limits::kIdempotencyKeyBytesMax;
}
constexpr bool valid_ttl(uint32_t seconds) { return seconds <= limits::kTtlSecondsMax; }
/// Why the rule of this operation is not valid; empty if it is.
std::string_view fault_of_rule(const Operation& operation);
/// Checks keys, values, times to live, rules, counts, kTransactionItemsMax and
/// kTransactionBytesMax. kInvalidArgument names the first limit that is exceeded.
Status check_limits(const Transaction& transaction);

/// The encoders require input that passed the checks above. Each makes one allocation and copies
/// key and value once.
SharedBytes encode_put(std::string_view key, std::string_view value,
                       const WriteOptions& options = {});
SharedBytes encode_delete(std::string_view key, const WriteOptions& options = {});
/// Deletes the keys in [start, end). An empty `end` is the end of the keyspace. If the span
/// overlaps a pin, the command may delete only its first keys. The value of its one result is then
/// the first key of the rest.
SharedBytes encode_delete_range(std::string_view start, std::string_view end,
                                std::string_view token = {});
SharedBytes encode_transaction(const Transaction& transaction);
SharedBytes encode_expire(const std::vector<ExpiringKey>& keys);
SharedBytes encode_checkpoint();
SharedBytes encode_report(const StateReport& report);
/// For a range that owns nothing yet: gives it the keys in [start, end), with version 1. Repeating
/// the same claim returns kApplied and changes nothing; any other claim returns kStaleRange.
SharedBytes encode_claim(std::string_view start, std::string_view end);
/// kStaleRange if the range has another version by now, does not own the key, or begins with
/// it.
SharedBytes encode_split(const SplitRange& split);
SharedBytes encode_load(const Load& load);
/// `kind` is one of the steps of a merge. kStaleRange if the range has another version by now.
SharedBytes encode_merge_step(CommandKind kind, const MergeStep& step);
/// The first bytes of a command for a store; append its body. `grows`: see grows(). In an entry of
/// a term after `last_term`, unless that is 0, the command is not run and gets kEnded.
std::string begin_store_command(bool grows, Term last_term);

/// True for a checkpoint: the host must not apply it together with later entries.
bool is_checkpoint(std::string_view payload);
bool is_split(std::string_view payload);
bool is_merge_step(std::string_view payload);
bool is_load(std::string_view payload);
/// True for a transaction or a step that needs Feature::kCounts or Feature::kShortCommits.
bool is_extended(std::string_view payload);
/// True for an extended one that also needs Feature::kSharedLocks.
bool is_sharing(std::string_view payload);
/// True for a transaction or a step that needs Feature::kStrictPuts, or has a CounterRule.
bool is_strict(std::string_view payload);
/// True for one that is not extended, and contains an add.
bool has_add(std::string_view payload);
inline bool is_store_command(std::string_view payload) {
  return payload.size() > 1 && payload[0] == kCommandVersion &&
         payload[1] == static_cast<char>(CommandKind::kStore);
}

/// True if the leader appends the time when it proposes the command.
bool takes_time(std::string_view command);
/// Makes the payload of the entry for a command that takes the time.
SharedBytes with_time(std::string_view command, WallTime time);

// The next five functions take a command to which the leader has not appended its time yet.
bool has_idempotency_key(std::string_view command);
bool is_stamped(std::string_view command);
/// The command must have an idempotency key, or be a kLoad. An earlier stamp is replaced.
SharedBytes with_stamp(std::string_view command, const Stamp& stamp);
std::optional<Stamp> stamp_of(std::string_view command);
/// Identifies the content of a request. It does not depend on a stamp.
uint64_t fingerprint_of(std::string_view command);
/// A command that returns the stored response to a request whose first key is `key`.
SharedBytes encode_lookup(std::string_view key, std::string_view token, Stamp stamp);
/// Makes the range that begins at `start` forget some of the idempotency keys that are overdue, or
/// that merges have added beyond its limits. With Stamp::keeps_long, it also forgets what a burst
/// has added. The result is kApplied if more of them remain.
SharedBytes encode_sweep(std::string_view start, bool keeps_long = false);

/// How many keys a command other than a step reads or writes. nullopt if it deletes a span.
std::optional<size_t> count_named_keys(std::string_view payload);

/// True if the command may need additional disk space, because it puts something.
bool grows(std::string_view payload);

/// kUnsupported if this program does not know its version or kind.
Status check_known(std::string_view payload);

/// The oldest version of the cluster in which this kind of command may be proposed.
uint32_t version_needed(std::string_view payload);

/// Returns kApplied and sets `out`, or returns the reason why the payload is no valid command.
ResultCode decode_command(std::string_view payload, CommandView& out);

}  // namespace multiraft::kv
