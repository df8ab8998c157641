#pragma once
// What the replicas of one node contribute to cuts and feeds (keyspace/history/README.md). It
// follows the rules of Service for threads and callbacks.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/pins/pin.h"
#include "kv/txn/step.h"
#include "service/service.h"

namespace multiraft::service {

/// A transaction that has locks in the span of a cut, and the keys in one range that contain them.
struct Blocker {
  kv::TxnId id;
  kv::TxnPart locks;
};

/// A moment in one process of a node. The default is earlier than any.
struct CutMark {
  uint64_t incarnation = 0;
  int64_t ns = 0;
};

/// One round of a cut, for all ranges of a span that have a replica on a node.
struct CutRequest {
  /// The numbers are sent between nodes.
  enum class Stage : uint8_t {
    kSurvey,  ///< Only describes the ranges. It delays nothing and does not wait.
    /// Refuses new locks, and waits until no lock is left. Other writes continue.
    kDrain,
    kHold,  ///< Holds all writes, and waits until the earlier ones are applied.
    /// Confirms that the span has not changed after Range::since, and ends the hold, except in
    /// ranges that have elected a leader since it began.
    kCheck,
    kRelease,  ///< Ends the hold, and reports nothing.
  };
  struct Range {
    static constexpr size_t kEncodedBytesMin = 25;
    GroupId id;
    /// For kCheck: it is checked if this node leads it. Otherwise only its term is of interest.
    bool leads = false;
    uint64_t version = 0;  ///< For kCheck.
    kv::Revision since{};  ///< For kCheck. 0: earlier changes do not matter.
  };

  Stage stage = Stage::kSurvey;
  uint64_t attempt = 0;  ///< Names its holds.
  std::string start;
  std::string end;             ///< Empty: the end of the keyspace.
  std::string tenant{};        ///< Whose share of the time for holds is used.
  bool is_checkpoint = false;  ///< See WriteHolds::Payer.
  int64_t hold_ns = 0;         ///< How long a hold lasts at most, and how long a stage may wait.
  uint64_t feed = 0;           ///< For kSurvey: also describes the pins of this feed.
  std::vector<Range> ranges{};
  // -- These are for cuts that end transactions.
  bool is_backup = false;
  /// For kDrain: the transactions that still have locks after this time are ended. 0: none is.
  int64_t grace_ns = 0;
  /// For a checkpoint: the time since its first attempt. It is a tagged field. See
  /// WriteHolds::Payer.
  int64_t waited_ns = 0;
  /// If set, the round is incremental: it also concerns all other replicas that have been awake
  /// since this mark. The rest have not changed. It needs Feature::kIncrementalCuts.
  std::optional<CutMark> awake_since{};
  /// Ends such transactions. It is not sent: each node sets its own. It is called on the thread of
  /// take_part(), and gets the same transactions again for as long as they have locks.
  std::function<void(std::vector<Blocker>)> end_blockers = nullptr;
};

struct RangeReport {
  static constexpr size_t kEncodedBytesMin = 25;
  /// The numbers are sent between nodes.
  enum class State : uint8_t {
    kFollows,  ///< The replica does not lead.
    kIdle,     ///< It hibernates without locks, so it needs no hold.
    kReady,
    kLocked,       ///< Transactions are changing keys of the span.
    kStuck,        ///< An earlier cut has tried in vain to end one of them.
    kClosed,       ///< A restore has closed keys of the span.
    kNoBudget,     ///< Holds have delayed its writes for as long as they may.
    kChanged,      ///< The span or the range has changed, or the stage took too long.
    kWriteFenced,  ///< The holder of a write fence may have changed half of its keys.
  };

  GroupId range;
  ReplicaId replica;
  Term term;
  State state = State::kFollows;
  uint64_t version = 0;
  std::string start{};  ///< The part of the span that the range owns.
  std::string end{};
  kv::Revision revision{};
  // -- For kCheck. A majority of each set must confirm the term.
  std::vector<ReplicaId> voters{};
  std::vector<ReplicaId> outgoing_voters{};
  // -- For CutRequest::feed.
  kv::Revision pinned_at{};  ///< The lowest revision of its parts; 0: the feed is lost.
  bool may_release = false;  ///< An acknowledgement could free saved rows, or join parts.
  kv::Pins pins{};           ///< All pins of the range. They are not sent.
  // -- Only with kFollows.
  NodeId leader{};  ///< 0 if the replica hears from none.
  // -- Only in an incremental round. It always names the voters, and reports a missing or unusable
  // replica with the id 0.
  kv::Revision changed_at{};  ///< No later entry has changed the keys of the report.
  bool is_compact = false;    ///< All parts of CutRequest::feed are.
};

/// What one node responds to a round.
struct RoundReports {
  std::vector<RangeReport> reports{};
  /// False if the earlier reports about all other replicas still hold.
  bool replaces_earlier = true;
  CutMark mark{};  ///< For the next incremental round.
};

struct ChangesAnswer {
  kv::ChangesPage page;
  std::shared_ptr<const MemoryCharge> charge;  ///< Counts the page while it is in use.
};

/// The memory of a page.
size_t bytes_of(const kv::ChangesPage& page);

class RangeHistory {
 public:
  virtual ~RangeHistory() = default;

  /// Ranges without a usable replica here get no report.
  virtual void take_part(CutRequest request, Callback<void(RoundReports)> done) = 0;
  /// The saved rows that a snapshot needs in the ranges led here. It lags by a few seconds.
  virtual uint64_t snapshot_bytes(uint64_t number) const = 0;
  /// Reads one page of the changes that a feed has kept. kSnapshotExpired if none has.
  virtual void read_changes(const Caller& caller, GroupId range, kv::ChangesRequest request,
                            const ReadOptions& options,
                            Callback<void(Reply<ChangesAnswer>)> done) = 0;
};

}  // namespace multiraft::service
