#pragma once
// Watches of any keys, from any node. Each range is watched on one of its members, and the changes
// are merged into one stream. It goes on across splits, merges, moves and failures of other nodes.
// See docs/adr/0031.
//
// Each Router has one Watches. All calls, also those of its streams and their destructors, are
// made on that worker's thread, and every callback comes there, never during a call.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/call_payload.h"
#include "keyspace/router.h"
#include "kv/change_observer.h"
#include "kv/pins/history_reads.h"

namespace multiraft::keyspace {

class PollServer;
class RangeCaller;
struct WatchHub;

/// For the keys from each border up to the next one, the revision through which their changes were
/// delivered. It names no range, and revisions continue across splits and merges, so it outlasts
/// them and works on every node.
using WatchPosition = std::map<std::string, kv::Revision>;
/// Set in the revision of keys that the first copy of a feed has not reached yet. The other bits
/// are a revision at or after which they will be read, so the feed need not keep their earlier
/// changes.
inline constexpr uint64_t kUncopied = uint64_t{1} << 63;
inline bool is_uncopied(kv::Revision revision) { return (revision.value & kUncopied) != 0; }
inline kv::Revision without_mark(kv::Revision revision) {
  return kv::Revision(revision.value & ~kUncopied);
}

// -- Values of service::Error::reason.
/// kNotFound: no member has the changes after the position any more, or the position is from
/// another history. Read the keys again.
inline constexpr std::string_view kCompacted = "compacted";
/// kConflict: the keys are in more than WatchSpec::ranges_max ranges.
inline constexpr std::string_view kTooManyRanges = "too_many_ranges";

inline constexpr int64_t kCheckpointNsMin = 100 * env::kMillisecond;
/// As WatchSpec::checkpoint_ns: the watch reads what a feed has kept, but makes no cuts.
inline constexpr int64_t kNoCheckpoints = INT64_MAX;

/// The feed that a watch reads. The watch ends when the registry says something else about it.
struct WatchedFeed {
  uint64_t number = 0;
  bool is_compact = false;
  uint64_t session = 0;  ///< 0: any.
  std::optional<uint32_t> part = {};
};

struct WatchSpec {
  /// The keys in [start, end). An empty `end` is the end of the keyspace.
  std::string start;
  std::string end;
  /// Its first border must be `start`, and all must be below `end`. Empty: from now on.
  WatchPosition from;
  size_t ranges_max = SIZE_MAX;
  GroupId group;  ///< An explicit group, instead of the sharded keyspace.
  /// If set, the stream has a checkpoint soon after its start, and then at this interval if keys
  /// have changed. It also reads the changes that a feed of the caller has kept. Only for the
  /// sharded keyspace.
  int64_t checkpoint_ns = 0;
  // -- For Feeds::read().
  std::optional<WatchedFeed> feed = {};  ///< Only then may `from` have uncopied keys.
  bool reports_idle = false;
  /// The checkpoints use the share of backups. The caller must check service::acts_as_backup().
  bool is_backup = false;
};

using kv::DeletedSpan;

struct ChangeBatch {
  /// Those of one key are in order; those of different ranges are not. A very large log entry is
  /// spread over several batches.
  std::vector<kv::Change> changes;
  std::vector<std::shared_ptr<const void>> owners;  ///< Memory that `changes` points to.
  /// ChangeStream::position() covers exactly the changes so far. Follows changes within a tenth of
  /// a second, and comes at least every ten seconds.
  bool progress = false;
  /// Set, together with `progress`, if the changes so far lead to the state that the keys had at
  /// one instant. This is its time, by the clock of this node.
  std::optional<kv::WallTime> checkpoint;
  bool is_idle = false;  ///< Nothing has changed between the previous checkpoint and this one.
  std::vector<DeletedSpan> deleted_spans;  ///< Only for a compact feed. They precede `changes`.
};

/// Reads only as fast as next() is called. A slow reader costs no memory, and keeps its stream for
/// as long as a member has its next change.
class ChangeStream {
 public:
  virtual ~ChangeStream() = default;

  /// Fills an empty batch, and stops soon after `bytes_max`. Call it until the batch stays empty,
  /// and then again when woken. An error ends the stream after this batch: open a new one at the
  /// position of the last progress.
  virtual std::optional<service::Error> next(size_t bytes_max, ChangeBatch& batch) = 0;
  virtual WatchPosition position() const = 0;
  /// Lets the next batch say how far the replicas on this node are, also if none of the watched
  /// keys has changed. For the end of a stream: members that have restarted lack older history.
  virtual void report_position() {}
};

class Watches {
 public:
  /// An error names a range if that one cannot be watched now.
  using Done = Callback<void(Routed<std::unique_ptr<ChangeStream>>)>;

  /// Watched ranges and answers of other nodes are counted in the budget. `random` must differ
  /// between workers, nodes and processes. Without `ranges`, a caller cannot limit its wait for a
  /// leader. Checkpoints need all three pointers.
  Watches(const RouterContext& context, uint64_t random, RangeCaller* ranges = nullptr,
          Cuts* cuts = nullptr, Snapshots* snapshots = nullptr);
  ~Watches();

  /// `done` comes once all ranges are being watched, so that no later write is missed. Then `wake`
  /// is called whenever next() may have more. Errors: kCompacted, kTooManyRanges; kUnavailable: no
  /// member of a range answers; kOverloaded.
  void open(const Caller& caller, WatchSpec spec, Task wake, Done done);

  // -- For the node.

  /// Answers a poll that the watches of another node have sent with Peers::ask().
  void serve(NodeId from, const CallPayload& request, Callback<void(Result<CallPayload>)> done);
  /// Ends all watches, also those of other nodes, and refuses later ones. Call it before the
  /// executor is destroyed; on any thread once the executor has ended. Idempotent.
  void stop();

 private:
  const std::shared_ptr<WatchHub> hub_;  ///< Shared, because a stream may be destroyed later.
  const std::unique_ptr<PollServer> server_;
};

}  // namespace multiraft::keyspace
