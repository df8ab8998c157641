#pragma once
// Snapshots: the state of a span of the sharded keyspace at one instant (history/README.md).
//
// Each Router has one Snapshots, with the router's rules for threads, callbacks and callers. Below
// Feature::kPins, every call fails with kUnsupported.

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "keyspace/router.h"
#include "keyspace/watch/watches.h"

namespace multiraft::keyspace {

inline constexpr uint32_t kSnapshotTtlSecondsDefault = 300;
inline constexpr uint32_t kSnapshotTtlSecondsMax = 24 * 60 * 60;

/// kInvalidArgument: a read names keys that the snapshot does not contain.
inline constexpr std::string_view kOutsideSnapshot = "outside_snapshot";

/// Valid on every node, and after restarts, splits, merges and moves.
struct SnapshotId {
  uint64_t number = 0;
  uint64_t owner = 0;  ///< See kv::Pin.
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  friend bool operator==(const SnapshotId&, const SnapshotId&) = default;
};

/// The text has only characters that need no escaping in a URL.
std::string snapshot_id_text(const SnapshotId& id);
std::optional<SnapshotId> parse_snapshot_id(std::string_view text);

struct Snapshot {
  SnapshotId id;
  WatchPosition position;  ///< A watch of the same span from here gets exactly the later changes.
  kv::WallTime time;       ///< The instant, by the clock of this node.
};

class Snapshots {
 public:
  Snapshots(RangeCaller& ranges, Cuts& cuts) : ranges_(ranges), cuts_(cuts) {}

  /// The snapshot contains every write that was acknowledged before the call. `start` must be below
  /// `end`. kOverloaded with service::kTooManyPins or service::kTooManyHolds. kUnavailable: a range
  /// has no majority, or its keys stay locked.
  void create(const Caller& caller, std::string start, std::string end, uint32_t ttl_seconds,
              Router::Done<Snapshot> done);
  /// For its creator or an operator. kNotFound with service::kSnapshotExpired.
  void renew(const Caller& caller, const SnapshotId& id, uint32_t ttl_seconds,
             Router::Done<service::Done> done);
  /// For its creator or an operator. Also succeeds if the snapshot is gone.
  void release(const Caller& caller, const SnapshotId& id, Router::Done<service::Done> done);

  // -- Like the calls of the router. Errors: service::kSnapshotExpired, kOutsideSnapshot.
  void read(const Caller& caller, const SnapshotId& id, std::string key,
            Router::Done<service::ReadAnswer> done);
  void scan(const Caller& caller, const SnapshotId& id, service::ScanQuery query,
            Router::Done<service::ScanAnswer> done);

 private:
  /// An owner, and the start and end of a span.
  using Subject = std::tuple<uint64_t, std::string, std::string>;

  void begin_next(const Subject& subject);

  RangeCaller& ranges_;
  Cuts& cuts_;
  /// Snapshots of one subject are made in turn. Otherwise each of many could get the last pin of
  /// another range, and all would fail. A subject is listed while one of its snapshots is made.
  std::map<Subject, std::deque<Task>> turns_;
};

}  // namespace multiraft::keyspace
