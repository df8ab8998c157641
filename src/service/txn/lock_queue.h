#pragma once
// Where requests wait for keys that transactions across ranges have locked, or that clients have
// reserved.
//
// Safety does not depend on it: the applier refuses whatever meets a lock, and so do readers. The
// queue makes waiting fair (lock_lines.h).
//
// A reservation holds its keys in the queue alone. It lets a client that keeps losing conflicts
// read and commit without interference, and ends by a timer if the commit does not come.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "admission/account.h"
#include "base/lifetime.h"
#include "base/task.h"
#include "env/clock.h"
#include "env/executor.h"
#include "host/results.h"
#include "kv/kv_engine.h"
#include "service/txn/lock_budget.h"
#include "service/txn/lock_lines.h"
#include "service/txn/lock_waiters.h"
#include "service/txn/part_reader.h"
#include "service/txn/queued_command.h"
#include "service/txn/refutation.h"
#include "service/txn/waste_shares.h"

namespace multiraft::service {

/// One per worker of the host, on its thread, for that worker's groups.
class LockQueue {
 public:
  using Reader = std::shared_ptr<const kv::KvReader>;
  using Written = Callback<void(host::WriteResult)>;
  using Selectors = std::shared_ptr<const std::vector<kv::Selector>>;
  /// Gets the id of the turn; 0 for a reservation whose tenant has wasted its share.
  /// kWrongNode: another node has become the leader meanwhile.
  using Granted = Callback<void(Result<uint64_t>)>;
  /// Calls back on this thread, and never during the call.
  using Propose = std::function<void(const admission::Account&, GroupId, SharedBytes, Written)>;
  /// Whether a coordinator has been found silent or restarted since one of its steps arrived.
  using HasFailed = std::function<bool(NodeId, env::MonotonicTime since)>;
  /// Whether another node is known to lead the group. It is called in a task of its own.
  using HasOtherLeader = std::function<bool(GroupId)>;
  /// A request has begun to wait in this group. It is called in a task of its own.
  using OnWait = std::function<void(GroupId)>;

  /// Unless null, `reservations` counts those of this queue, and must outlive it.
  LockQueue(env::Executor& executor, env::Clock& clock, std::shared_ptr<const LockBudget> locks,
            Propose propose, HasFailed has_failed, std::atomic<size_t>* reservations = nullptr,
            HasOtherLeader has_other_leader = nullptr, OnWait on_wait = nullptr)
      : executor_(executor),
        clock_(clock),
        locks_(std::move(locks)),
        propose_(std::move(propose)),
        has_failed_(std::move(has_failed)),
        has_other_leader_(std::move(has_other_leader)),
        on_wait_(std::move(on_wait)),
        reservations_(reservations) {}

  /// Proposes the command when it holds its keys. Only a step that must not wait long, or a kLock
  /// that has waited long for a reservation, gets kLocked, usually with the key as the value of a
  /// result. Only one with Step::fails_early gets kConditionFailed.
  /// At the deadline of its account it fails with kUnavailable, and was not applied. So does a
  /// waiting step whose coordinator has failed: each of those would hold the keys until it is
  /// swept. A request that needs a key with a stuck lock (kv::TxnTable) is refused at once, here
  /// and in the following functions.
  void write(admission::Account account, GroupId group, Reader reader, SharedBytes command,
             Written done, uint64_t reservation = 0);
  /// Waits until no lock of a revision up to `through` may change a key of [start, end), or until
  /// the range is frozen. It keeps nobody waiting.
  void read(admission::Account account, GroupId group, Reader reader, std::string start,
            std::string end, kv::Revision through, Callback<void(Status)> done);
  /// Waits until no lock may change the keys, and keeps it so until end_turn() or a timer. This is
  /// for a reservation, or for one read if the id of `reservation` is 0.
  void take_turn(admission::Account account, GroupId group, Reader reader, Selectors keys,
                 const Reservation& reservation, Granted done);
  /// Ends the turn at once, or restarts its timer.
  void end_turn(GroupId group, uint64_t id, uint32_t after_ms = 0);

  /// True if a request waits for a key of the range, or has its turn there.
  bool is_contended(GroupId group) const;
  bool has_reservations(GroupId group) const;
  /// False if the command would change a reserved key, and has not waited here.
  bool admits(GroupId group, std::string_view command) const;
  /// The replica here has become weak, so it may not see a release for long. Refuses all that wait
  /// in this range with host::only_here(), so that they are forwarded.
  void on_weak(GroupId group);
  /// Refuses all that wait, and all that come later.
  void stop();

 private:
  struct Entry {
    enum class State : uint8_t {
      kWaiting,
      kResting,  ///< It has met a lock that this replica may not know yet.
      kProposed,
      kGranted,
    };
    admission::Account account;
    env::MonotonicTime arrival;
    LockLines::Request place{};
    State state = State::kWaiting;
    NodeId coordinator{};
    bool has_waited = false;
    admission::Charge memory{};  ///< For this object and its places in the lines.
    // -- For a command.
    QueuedCommand command{};
    Written written{};
    std::optional<LockBudget::Grant> locks{};  ///< While it is proposed.
    // -- For a turn.
    Selectors keys{};
    Granted granted{};
    uint64_t turn = 0;
    uint32_t hold_ms = 0;
    env::MonotonicTime granted_at{};
    env::MonotonicTime since{};  ///< When its timer was started.
    env::MonotonicTime until{};

    bool is_reservation() const { return place.kind == LockLines::Request::Kind::kReservation; }
  };
  struct WaitingRead {
    admission::Account account;
    admission::Charge memory;
    Reader reader;
    std::string start;
    std::string end;
    kv::Revision through;
    env::MonotonicTime deadline;
    Callback<void(Status)> done;
  };
  struct Range {
    GroupId id;
    Reader reader;
    std::list<Entry> entries;  ///< In the order of their arrival.
    std::list<WaitingRead> reads;
    LockLines lines;
    std::map<std::string, size_t, std::less<>> reads_by_start;
    kv::SpanCover reserved;  ///< The keys that reservations read or will read.
    kv::SpanCover
        long_reserved;  ///< Those that one reservation had held for long at the last look.
    std::multiset<const char*> proposed;  ///< The first bytes of the commands that have waited.
    bool listens = false;
    bool will_look = false;
    bool has_news = false;  ///< A lock was released, or time has passed.
  };
  using Place = std::list<Entry>::iterator;

  Range& range_of(GroupId group, Reader reader);
  /// `inherited` is as in LockLines::advance().
  void enter(Range& range, Entry entry, std::span<const kv::Claim> inherited = {});
  void begin_wait(Range& range);
  bool is_orphan(const Entry& entry) const;
  /// About how long a commit takes until it has reached all of its ranges.
  int64_t commit_allowance_ns() const;

  /// Moves on all that can, in a task that follows the current one.
  void look_soon(Range& range, bool is_news);
  void look(GroupId group);
  void note_long_reservations(Range& range) const;
  /// Returns true if the entry still waits for its keys or its timer.
  bool look_at(Range& range, Place place, bool is_frozen, bool is_news,
               std::span<const kv::Claim> inherited = {});
  void look_at_reads(Range& range, bool is_frozen);
  bool waits_briefly(const Range& range, const Entry& step) const;
  /// Ends a command whose comparisons fail. Unless null, `key` is the only one that has changed.
  bool fails_early(Range& range, Place place, const std::string* key);
  void propose(Range& range, Place place);
  void proposed(Range& range, Place place, host::WriteResult result);
  /// False if a lock that was released is still visible to readers.
  bool grant(Range& range, Place place, bool is_frozen);
  void start_timer(Entry& turn, uint32_t ms) const;
  void end_unused(Range& range, Place place);
  void refuse(Range& range, Place place, Status why);
  void answer(Range& range, Place place, host::WriteResult result);
  void cover_reserved(Range& range, const Entry& entry, bool adds);
  void remove(Range& range, Place place);
  void expect_news(Range& range);
  void tick();

  env::Executor& executor_;
  env::Clock& clock_;
  const std::shared_ptr<const LockBudget> locks_;
  const Propose propose_;
  const HasFailed has_failed_;
  const HasOtherLeader has_other_leader_;
  const OnWait on_wait_;
  std::atomic<size_t>* const reservations_;
  std::map<GroupId, Range> ranges_;
  WasteShares waste_;
  LockWaiters waiters_;
  uint64_t last_read_turn_ = Reservation::kIdMax;
  int64_t proposal_ns_ = 0;  ///< A moving average of how long proposals take.
  bool ticks_ = false;
  bool is_stopped_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::service
