#pragma once
// Snapshots: the state of a span of the sharded keyspace at one instant (history/README.md).
//
// Each Router has one Snapshots, with the router's rules for threads, callbacks and callers.

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "admission/quota.h"
#include "keyspace/router.h"
#include "keyspace/watch/watches.h"

namespace multiraft::keyspace {

struct CutPlan;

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
  WatchPosition position;    ///< A watch of the same span from here gets exactly the later changes.
  kv::WallTime time;         ///< The instant, by the clock of the node that has taken it.
  uint32_t ttl_seconds = 0;  ///< As requested at its creation.
};

/// An item of the list for operators.
struct SnapshotStatus {
  SnapshotId id;     ///< If some ranges have lost the snapshot, its span may be narrower.
  std::string user;  ///< Empty: the built-in administrator, or a cluster without users.
  bool is_backup = false;
  std::optional<uint64_t> age_seconds;  ///< Unknown if it is older than Feature::kListedSnapshots.
  kv::WallTime expires_at;
  uint64_t history_bytes = 0;  ///< The saved rows that it needs, in one replica of each range.
};

struct SnapshotPage {
  std::vector<SnapshotStatus> snapshots;  ///< Sorted by number.
  uint64_t next = 0;                      ///< Where the next page begins; 0: there is none.
  bool is_complete = true;                ///< False if the leader of a range has not responded.
};

class Snapshots {
 public:
  Snapshots(RangeCaller& ranges, Cuts& cuts) : ranges_(ranges), cuts_(cuts) {}

  /// The snapshot contains every write that was acknowledged before the call. `start` must be below
  /// `end`. kOverloaded with service::kTooManyPins or service::kTooManyHolds. kUnavailable: a range
  /// has no majority, or its keys stay locked. For `claims_backup`, see service::acts_as_backup().
  void create(const Caller& caller, std::string start, std::string end, uint32_t ttl_seconds,
              Router::Done<Snapshot> done, bool claims_backup = false);
  /// The same for a watch, which has authorized its caller. `plan` is that of its checkpoints, and
  /// must not be used until `done` comes.
  void create_for(const Caller& caller, std::shared_ptr<CutPlan> plan, uint32_t ttl_seconds,
                  Router::Done<Snapshot> done);

  /// For any reader of its span. kNotFound with service::kSnapshotExpired. The time of a snapshot
  /// from before that feature is 0.
  void find(const Caller& caller, const SnapshotId& id, Router::Done<Snapshot> done);
  /// For a monitor: a page of the snapshots with numbers from `from` on. `limit` is not 0.
  void list(const Caller& caller, uint64_t from, size_t limit, Router::Done<SnapshotPage> done);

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
  /// True once all nodes accept a page token that says that it belongs to a snapshot.
  bool marks_page_tokens() const;

 private:
  /// An owner, whether it is a backup, and the start and end of a span.
  using Subject = std::tuple<uint64_t, bool, std::string, std::string>;

  void begin_next(const Subject& subject);

  RangeCaller& ranges_;
  Cuts& cuts_;
  /// Snapshots of one subject are made in turn. Otherwise each of many could get the last pin of
  /// another range, and all would fail. A subject is listed while one of its snapshots is made.
  std::map<Subject, std::deque<Task>> turns_;
  /// Each list may hold a page from every node.
  static constexpr size_t kListsMax = 4;
  admission::Quota lists_{kListsMax, admission::Resource::kRequests};
};

}  // namespace multiraft::keyspace
