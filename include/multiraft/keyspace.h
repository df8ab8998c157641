#pragma once
// The sharded keyspace: one sorted map for the whole cluster. It divides itself into ranges, which
// the cluster places on its nodes. Every node serves every key (examples/05_sharded_keyspace).
//
//   options.keyspace.emplace();
//   ...
//   multiraft::Keyspace keys(*host);
//   keys.put("hello", "world");

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "multiraft/key_span.h"
#include "multiraft/key_value_store.h"
#include "multiraft/node_host.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft {

namespace library {
class KeyspaceGate;
class TransactionCalls;
}  // namespace library

struct KeyWriteOptions {
  /// Writes only if the last write of the key has this revision, or, for 0, if the key does not
  /// exist. kConflict otherwise.
  std::optional<uint64_t> if_revision{};
  /// For a put, or an add that creates the key: removes the key after this time. 0: never.
  uint32_t ttl_seconds = 0;
  /// A write with the same idempotency key gets the first result and is not applied again, so it
  /// can be repeated after kUnknownOutcome. Empty: none.
  std::string idempotency_key{};
  /// With an idempotency key: what Keyspace::now() returned before the first attempt. A retry that
  /// the group may have forgotten then fails with kUnknownOutcome. With 0, it is applied again.
  uint64_t first_attempt = 0;
  /// For a put: an existing key keeps its expiry time, and `ttl_seconds` applies only to a new key.
  /// Without `ttl_seconds` or a condition on the key, a missing key gives kNotFound.
  bool keep_ttl = false;
};

struct KeyEraseOptions {
  std::string idempotency_key{};  ///< See KeyWriteOptions.
  uint64_t first_attempt = 0;     ///< See KeyWriteOptions.
};

/// For an add. kUnsupported until all nodes are upgraded.
struct CounterRules {
  /// An add of a negative number fails with kConflict if its sum would be lower.
  std::optional<int64_t> at_least{};
  /// An add of a positive number fails with kConflict if its sum would be higher.
  std::optional<int64_t> at_most{};
  bool delete_at_zero = false;  ///< A sum of 0 erases the key. It excludes `ttl_seconds`.
};

struct KeyOperation {
  enum class Kind : uint8_t { kGet, kPut, kErase, kAdd, kMax, kAppend };
  Kind kind = Kind::kGet;
  std::string key{};         ///< For kAppend: the prefix of the log.
  std::string value{};       ///< For kPut and kAppend.
  uint32_t ttl_seconds = 0;  ///< For kPut, kAppend, and a kAdd that creates the key. 0: no expiry.
  int64_t by = 0;            ///< For kAdd and kMax.
  bool keep_ttl = false;     ///< For kPut; see KeyWriteOptions.
  CounterRules rules{};      ///< For kAdd.
  bool omits_sum = false;    ///< For kAdd: its result is empty, and it waits for no other such add.

  static KeyOperation get(std::string key) { return {Kind::kGet, std::move(key)}; }
  static KeyOperation put(std::string key, std::string value) {
    return {Kind::kPut, std::move(key), std::move(value)};
  }
  static KeyOperation erase(std::string key) { return {Kind::kErase, std::move(key)}; }
  /// See Keyspace::add(). If it fails, its transaction changes nothing.
  static KeyOperation add(std::string key, int64_t by, const CounterRules& rules = {}) {
    return {Kind::kAdd, std::move(key), {}, 0, by, false, rules};
  }
  /// See Keyspace::max(). Its result is empty.
  static KeyOperation max(std::string key, int64_t to) {
    return {Kind::kMax, std::move(key), {}, 0, to};
  }
  /// See Keyspace::append(). A transaction can append to only one prefix, and a batch to none.
  static KeyOperation append(std::string prefix, std::string value) {
    return {Kind::kAppend, std::move(prefix), std::move(value)};
  }
};

struct KeyResult {
  bool found = false;  ///< For kGet and kErase: the key existed.
  std::string value;   ///< For kGet; for kAdd, the sum in decimal text; for kAppend, the new key.
  uint64_t revision = 0;  ///< Of the write, or of the value that was read.
  /// For kGet; see KeyValue.
  std::optional<uint32_t> ttl_seconds{};
};

struct KeyCondition {
  enum class Kind : uint8_t { kExists, kAbsent, kRevision, kValue, kCount };
  Kind kind = Kind::kExists;
  std::string key{};
  uint64_t revision = 0;  ///< For kRevision: that of the key's last write.
  std::string value{};    ///< For kValue.
  std::string end{};      ///< For kCount, whose span starts at `key`.
  uint64_t count = 0;     ///< For kCount.

  /// True if the span has exactly that many keys. The counts of a transaction may total 1,024, and
  /// its spans may cover 64 ranges. kUnsupported until all nodes are upgraded.
  static KeyCondition count_is(KeySpan span, uint64_t keys) {
    return {Kind::kCount, std::move(span.start), 0, {}, std::move(span.end), keys};
  }
};

/// Executes `then` if all conditions hold, and `otherwise` if not. Operations run in order, and
/// each sees the effects of earlier ones. Nothing else happens in between.
struct KeyTransaction {
  std::vector<KeyCondition> conditions{};
  std::vector<KeyOperation> then{};
  std::vector<KeyOperation> otherwise{};
  std::string idempotency_key{};  ///< See KeyWriteOptions.
  uint64_t first_attempt = 0;     ///< See KeyWriteOptions.
};

struct KeyTransactionResult {
  bool succeeded = false;          ///< All conditions held.
  std::vector<KeyResult> results;  ///< One for each operation that was executed.
};

struct KeyScanOptions {
  size_t limit = 1'000;  ///< From 1 to 10,000. A page also ends at 4 MiB.
  bool reverse = false;
  bool keys_only = false;
  Consistency consistency = Consistency::kLinearizable;
};

struct KeyPage {
  std::vector<KeyValue> items;
  /// Set if there may be more keys: the span for the next page.
  std::optional<KeySpan> rest;
};

struct KeyChange {
  std::string key;
  std::optional<std::string> value;  ///< Empty: the key was erased or has expired.
  uint64_t revision = 0;
};

/// For the keys from each border up to the next one, the revision through which a watch has
/// delivered their changes. It is valid on every node, also after splits and merges.
///
/// One further entry, "~multiraft-timeline", is not a border: its number identifies the cluster and
/// its epoch. Store it like the others. Calls return kNotFound for a position of another timeline,
/// and cannot check one that lacks this entry.
using KeyWatchPosition = std::map<std::string, uint64_t>;

/// The changes of a span of keys. Those of one key come once and in order; those of different
/// ranges come in any order. Use it from one thread at a time.
class KeyWatch {
 public:
  virtual ~KeyWatch() = default;
  /// Waits for changes, and returns none after `timeout_ms`. An error ends the watch: open another
  /// one at position(). kNotFound: the changes are no longer kept, so read the keys again.
  virtual Result<std::vector<KeyChange>> next(int64_t timeout_ms) = 0;
  /// A watch that begins here misses no change, but may repeat the last ones that next() returned.
  virtual KeyWatchPosition position() const = 0;
};

/// The state that a span of keys had at one instant. Thread-safe. It is renewed in the background,
/// and the destructor releases it, which blocks like a call. Neither applies after detach(), or to
/// a snapshot from Keyspace::open_snapshot().
///
/// kNotFound: it has expired, or the cluster has dropped it to free its space. kInvalidArgument: a
/// read names keys outside of span().
class KeySnapshot {
 public:
  virtual ~KeySnapshot() = default;

  virtual Result<std::optional<KeyValue>> get(std::string_view key) const = 0;
  /// An empty start or end is that of span(). `options.consistency` has no effect.
  virtual Result<KeyPage> scan(const KeySpan& span = {},
                               const KeyScanOptions& options = {}) const = 0;
  virtual Result<uint64_t> count(const KeySpan& span = {}) const = 0;

  virtual const KeySpan& span() const = 0;
  /// A watch or a feed of span() that begins here gets exactly the later changes.
  virtual const KeyWatchPosition& position() const = 0;
  /// The instant in milliseconds since 1970, by the clock of the node that has taken it.
  virtual uint64_t time_ms() const = 0;

  // -- These two are not pure, so that a program's own subclass, such as a mock, needs neither.
  /// For Keyspace::open_snapshot() on any node, and for the HTTP interface.
  virtual std::string id() const { return {}; }
  /// Leaves the snapshot to other processes: it now lasts until it expires or is released by its
  /// id. This object can still read it.
  virtual void detach() {}
};

struct KeySnapshotOptions {
  /// From 3 to 86,400. The snapshot expires this long after its last renewal.
  uint32_t ttl_seconds = 60;
};

struct KeyEvent {
  enum class Kind : uint8_t {
    kPut,
    kErase,  ///< The key was erased or has expired.
    /// Only in a feed: the events so far lead to the state that the keys had at `time_ms`.
    kCheckpoint,
    // -- Only in Keyspace::watch_events(), and kProgress also in some feeds (KeyFeedOptions).
    kSynced,        ///< The initial listing is complete.
    kProgress,      ///< `position` has changed.
    kConnected,     ///< All ranges are being watched.
    kDisconnected,  ///< A range cannot be watched. The stream tries again, and misses nothing.
    // -- Only in a feed.
    /// Only if it is compact: erase the keys from `key` up to `end` from your copy. Puts follow for
    /// those that exist again.
    kEraseSpan,
    /// Only with KeyFeedOptions::idle: the last checkpoint was still current at `time_ms`.
    kIdle,
  };
  Kind kind = Kind::kPut;
  std::string key{};                      ///< For kPut and kErase.
  std::string value{};                    ///< For kPut.
  uint64_t revision = 0;                  ///< For kPut and kErase.
  std::optional<uint32_t> ttl_seconds{};  ///< For kPut; see KeyValue.
  /// For kCheckpoint and kProgress. It covers exactly the changes before this event.
  KeyWatchPosition position{};
  uint64_t time_ms = 0;  ///< For kCheckpoint; see KeySnapshot::time_ms().
  std::string end{};     ///< For kEraseSpan; see KeySpan.
};

/// Delivers each change once, and those of one key in order, also after an outage of its ranges.
/// Call next() from one thread at a time.
class KeyEventStream {
 public:
  virtual ~KeyEventStream() = default;
  /// Waits for events, and returns none after `timeout_ms`; later if a range does not respond. An
  /// error ends the stream. kNotFound: the changes are no longer kept, so discard your copy of the
  /// keys and start without a position.
  virtual Result<std::vector<KeyEvent>> next(int64_t timeout_ms) = 0;
};

struct KeyWatchOptions {
  /// Where to begin: a position of the same span and cluster. Empty: now.
  KeyWatchPosition position{};
  /// Instead of a position: begins with the keys of a new snapshot, as puts, and then kSynced.
  bool initial = false;
};

/// The consumer of a feed. Its events are kPut, kErase and kCheckpoint, unless the feed is compact
/// or the options ask for others. kConflict: another consumer has taken the feed over.
class KeyFeed : public KeyEventStream {
 public:
  /// Lets the cluster forget the changes up to an event's position, so store that position first.
  /// Thread-safe. kNotFound: the feed is lost or deleted. kConflict: it has another consumer. May
  /// be retried after other errors.
  virtual Status ack(const KeyWatchPosition& position) = 0;
  /// Identifies an exclusive consumer, and is 0 otherwise. Store it with each position.
  virtual uint64_t consumer() const { return 0; }
};

/// How a KeyFeed relates to other readers of its feed.
enum class KeyFeedAccess : uint8_t {
  /// kExclusive for a compact feed or a part. Otherwise nothing keeps two such consumers apart.
  kDefault,
  /// It is the feed's one consumer, and ends an earlier KeyFeed of the same consumer. kConflict if
  /// the feed has another one.
  kExclusive,
  kTakeOver,  ///< Like kExclusive, but it replaces another consumer.
  kLook,      ///< It changes nothing, and cannot acknowledge.
};

struct KeyFeedOptions {
  /// The last one that you have stored. Empty: the feed begins with a copy of all keys, as puts,
  /// and then a checkpoint. If the feed is compact, or with `access`, `progress` or `idle`, that
  /// copy is not sorted, and is mixed with changes of the keys that it has delivered.
  KeyWatchPosition position{};
  /// From 100 to 3,600,000: the interval of checkpoints while keys change.
  int64_t checkpoint_ms = 5'000;
  /// The KeyFeed::consumer() that you have stored.
  uint64_t consumer = 0;
  // -- kUnsupported until all nodes are upgraded.
  KeyFeedAccess access = KeyFeedAccess::kDefault;
  /// Adds kProgress events. If you store their positions, a first copy or a backlog continues where
  /// it was interrupted. Acknowledge them at most about once per second.
  bool progress = false;
  /// Adds kIdle events at the interval of checkpoints, but at most one per second.
  bool idle = false;
  /// For a feed with parts: the one to consume, from 0. Each part has its own position and its own
  /// exclusive consumer. It always gets kProgress events. Only kLook can read all parts together.
  std::optional<uint32_t> part{};
  /// A part also gets kCheckpoint events, and may use `idle`.
  bool part_checkpoints = false;
};

struct KeyFeedCreateOptions {
  /// The feed saves no overwritten values, so it costs writers almost nothing. Its consumer still
  /// has the exact state at each checkpoint, but may miss values between two of them, get a put
  /// twice, and get kEraseSpan. An existing feed is converted without a gap, and stays compact.
  bool compact = false;
  /// Up to 63 ascending keys within the span. They divide the feed into parts, one more than there
  /// are keys, which different consumers can read. They cannot be changed later.
  std::vector<std::string> parts{};
};

struct KeyFeedPartStatus {
  KeySpan span;
  bool has_consumer = false;
};

struct KeyFeedStatus {
  std::string name;
  KeySpan span;
  bool is_lost = false;        ///< Changes were dropped, so its consumer must start again.
  uint64_t history_bytes = 0;  ///< The space that its changes take in one replica of each range.
  uint64_t lag_seconds = 0;    ///< The age of its oldest change that is not acknowledged.
  bool is_compact = false;
  bool has_consumer = false;               ///< An exclusive one.
  std::vector<KeyFeedPartStatus> parts{};  ///< Empty if the feed is not divided.
};

/// Keys have 1 byte to 4 KiB, values up to 8 MiB. Thread-safe. All calls block, so never make them
/// from callbacks or listeners.
///
/// If a write returns kUnknownOutcome it may have been applied; after any other error it certainly
/// was not. kUnsupported: the node runs without Options::keyspace. kCancelled: it has stopped.
class Keyspace {
 public:
  /// This object and its watches, snapshots and feeds may outlive `host`.
  explicit Keyspace(NodeHost& host);

  /// The cluster's time, for KeyWriteOptions::first_attempt. 0 until all nodes are upgraded.
  Result<uint64_t> now() const;
  /// Identifies the cluster. 0 until this node has joined it.
  Result<uint64_t> cluster_id() const;

  // -- One key.

  Result<std::optional<KeyValue>> get(std::string_view key,
                                      Consistency consistency = Consistency::kLinearizable) const;
  /// Returns the revision of the write.
  Result<uint64_t> put(std::string_view key, std::string_view value,
                       const KeyWriteOptions& options = {});
  /// Returns whether the key existed.
  Result<bool> erase(std::string_view key, const KeyWriteOptions& options = {});
  /// Adds to a counter, which is a signed 64-bit integer in decimal text, and returns the sum. A
  /// missing key counts as 0, and an existing key keeps its expiry time. kInvalidArgument: the
  /// value is not a counter, or the sum would overflow. kUnsupported until all nodes are upgraded.
  Result<int64_t> add(std::string_view key, int64_t by, const KeyWriteOptions& options = {},
                      const CounterRules& rules = {});
  /// Raises a counter to `to` unless it is higher, and creates a missing one. It fails like add().
  Status max(std::string_view key, int64_t to, const KeyWriteOptions& options = {});
  /// Writes a new key at the end of a log, and returns that key: `prefix` and 20 hexadecimal
  /// digits. Keys rise in the order of commits, so a reader that has seen one never finds a smaller
  /// one later. `options` must have neither `if_revision` nor `keep_ttl`. kConflict: another key
  /// lies where the log would continue. kUnsupported until all nodes are upgraded.
  Result<std::string> append(std::string_view prefix, std::string_view value,
                             const KeyWriteOptions& options = {});

  // -- Keys of any ranges, atomically.

  /// Strictly serializable. Until all nodes are upgraded: kConflict if its keys are in several
  /// ranges. To run a function as a transaction, see optimistic_transaction.h.
  Result<KeyTransactionResult> transact(const KeyTransaction& transaction);
  /// Reads up to 1,024 keys from one state, and returns one result for each, in the same order.
  Result<std::vector<std::optional<KeyValue>>> get_many(const std::vector<std::string>& keys) const;
  /// Resolves a commit of run_transaction() whose outcome was unknown, on any node of its cluster.
  /// Returns its first result, or executes it now if it never arrived. Without `succeeded` nothing
  /// was written. kUnknownOutcome: the cluster cannot tell yet, or has forgotten the commit.
  /// kWrongNode: the text is from another cluster.
  Result<KeyTransactionResult> retry(std::string_view retry_text);

  // -- Keys of any ranges. Each range does its part atomically; the whole is not atomic.

  /// One page, from a single state of one range. It is empty only if it is the last.
  Result<KeyPage> scan(const KeySpan& span, const KeyScanOptions& options = {}) const;
  Result<uint64_t> count(const KeySpan& span,
                         Consistency consistency = Consistency::kLinearizable) const;
  /// kUnknownOutcome: some of the keys may be left; repeat the call. With an idempotency key, the
  /// retry spares new keys in the ranges that have done their part. kInvalidArgument: the span has
  /// no bounds, as from an empty prefix. To delete all keys, start it at `std::string(1, 0)`.
  Status erase_all(const KeySpan& span, const KeyEraseOptions& options = {});
  /// Returns one result for each operation. Those of one key are executed in their order. The
  /// limits of a transaction apply to all of them together. A batch has no idempotency key: if you
  /// need to retry it safely, pass the operations to transact() instead.
  Result<std::vector<Result<KeyResult>>> batch(const std::vector<KeyOperation>& operations);
  /// Returns when all ranges are being watched, so that no later write is missed. `from` is the
  /// position of an earlier watch of the same span; empty: from now on. kNotFound: the changes
  /// since then are no longer kept.
  Result<std::unique_ptr<KeyWatch>> watch(const KeySpan& span,
                                          const KeyWatchPosition& from = {}) const;

  /// Like watch(), but the stream says where it is, and continues after an outage. A change waits
  /// for the position that covers it, which takes up to a tenth of a second.
  Result<std::unique_ptr<KeyEventStream>> watch_events(const KeySpan& span,
                                                       const KeyWatchOptions& options = {}) const;

  // -- Snapshots and feeds. kUnsupported until all nodes are upgraded.

  /// Contains every write that was acknowledged before the call, and no part of a transaction.
  /// kOverloaded: its ranges have too many snapshots, or have had too many recently.
  Result<std::unique_ptr<KeySnapshot>> snapshot(const KeySpan& span = {},
                                                const KeySnapshotOptions& options = {}) const;
  /// Reads an existing snapshot by its KeySnapshot::id(), without renewing or releasing it.
  /// kNotFound: it is gone. kInvalidArgument: the text is not an id.
  Result<std::unique_ptr<KeySnapshot>> open_snapshot(std::string_view id) const;
  /// The snapshot expires this long from now. kNotFound: it is gone.
  Status renew_snapshot(std::string_view id, uint32_t ttl_seconds) const;
  /// Also succeeds if the snapshot is gone.
  Status release_snapshot(std::string_view id) const;
  /// From now on the cluster keeps the changes of the span until they are acknowledged. The name
  /// matches [A-Za-z0-9][A-Za-z0-9._-]{0,63}. May be repeated after any error. kConflict: the name
  /// has another span or other parts, or there are too many feeds.
  Status create_feed(std::string_view name, const KeySpan& span);
  Status create_feed(std::string_view name, const KeySpan& span,
                     const KeyFeedCreateOptions& options);
  /// kNotFound: there is no such feed.
  Status delete_feed(std::string_view name);
  /// Sorted by name.
  Result<std::vector<KeyFeedStatus>> feeds() const;
  /// Consumes a feed. Each consumer needs a feed, or a part of one, of its own. kNotFound: there is
  /// no such feed, or the changes since the position are no longer kept. kConflict: it has another
  /// consumer.
  Result<std::unique_ptr<KeyFeed>> feed(std::string_view name, const KeyFeedOptions& options = {});

  // -- Ranges. The cluster splits large and busy ones by itself.

  /// Makes a range begin at `key`. May be repeated after any error.
  Status split(std::string_view key);
  /// In the order of their keys, as far as this node knows. NodeHost::group_status() and the other
  /// calls about groups accept their numbers.
  struct Range {
    GroupId group;
    KeySpan keys;
  };
  Result<std::vector<Range>> ranges() const;

 private:
  friend class library::TransactionCalls;
  std::shared_ptr<library::KeyspaceGate> gate_;
};

/// A structured binding of a KeyResult has three names, whatever fields the struct gains.
template <size_t I, class T>
requires std::is_same_v<std::remove_cvref_t<T>, KeyResult>
auto&& get(T&& item) {
  // NOLINTBEGIN(bugprone-use-after-move): each field is forwarded once.
  return std::get<I>(std::forward_as_tuple(std::forward<T>(item).found, std::forward<T>(item).value,
                                           std::forward<T>(item).revision));
  // NOLINTEND(bugprone-use-after-move)
}

/// Likewise, that of a KeyEvent has seven names, and that of a KeyFeedStatus five.
template <size_t I, class T>
requires std::is_same_v<std::remove_cvref_t<T>, KeyEvent>
auto&& get(T&& item) {
  using E = KeyEvent;
  return std::forward<T>(item).*std::get<I>(std::tuple(&E::kind, &E::key, &E::value, &E::revision,
                                                       &E::ttl_seconds, &E::position, &E::time_ms));
}

template <size_t I, class T>
requires std::is_same_v<std::remove_cvref_t<T>, KeyFeedStatus>
auto&& get(T&& item) {
  using S = KeyFeedStatus;
  return std::forward<T>(item).*std::get<I>(std::tuple(&S::name, &S::span, &S::is_lost,
                                                       &S::history_bytes, &S::lag_seconds));
}

}  // namespace multiraft

template <>
struct std::tuple_size<multiraft::KeyResult> : std::integral_constant<size_t, 3> {};
template <size_t I>
struct std::tuple_element<I, multiraft::KeyResult>
    : std::tuple_element<I, std::tuple<bool, std::string, uint64_t>> {};
template <>
struct std::tuple_size<multiraft::KeyEvent> : std::integral_constant<size_t, 7> {};
template <size_t I>
struct std::tuple_element<I, multiraft::KeyEvent>
    : std::remove_reference<decltype(multiraft::get<I>(std::declval<multiraft::KeyEvent>()))> {};
template <>
struct std::tuple_size<multiraft::KeyFeedStatus> : std::integral_constant<size_t, 5> {};
template <size_t I>
struct std::tuple_element<I, multiraft::KeyFeedStatus>
    : std::remove_reference<decltype(multiraft::get<I>(std::declval<multiraft::KeyFeedStatus>()))> {
};
