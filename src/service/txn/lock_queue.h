#pragma once
// Where requests wait for keys that transactions across ranges have locked.
//
// Safety does not depend on it: the applier refuses whatever names a locked key. The queue makes
// waiting fair. Each key has a line, in which the oldest request goes first: otherwise one that
// holds a key would wait for a whole line of newer ones, and waits would multiply. A command
// takes its keys in ascending order, and joins the line of a key only when it holds those below. So
// a request only waits for a key above all that it holds, and no deadlock is possible.
//
// For a span, a request joins the line of the first key, and then those of the keys that are locked
// or have a line. It holds all keys that it has passed, so the same order applies.

#include <absl/container/inlined_vector.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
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
#include "kv/txn/step.h"
#include "service/txn/lock_budget.h"

namespace multiraft::service {

/// One per worker of the host, on its thread, for that worker's groups.
class LockQueue {
 public:
  using Reader = std::shared_ptr<const kv::KvReader>;
  using Written = Callback<void(host::WriteResult)>;
  /// Calls back on this thread, and never during the call.
  using Propose = std::function<void(const admission::Account&, GroupId, SharedBytes, Written)>;
  /// Whether a coordinator has been found silent or restarted since one of its steps arrived.
  using HasFailed = std::function<bool(NodeId, env::MonotonicTime since)>;

  // These limits apply only to requests that have to wait, so a stuck key affects no other key. A
  // range with few waiting requests is exempt from the last one.
  static constexpr size_t kWaitingPerKeyMax = 4'096;
  static constexpr size_t kWaitingPerRangeMax = 8'192;
  static constexpr size_t kWaitingMax = 12'288;

  LockQueue(env::Executor& executor, env::Clock& clock, std::shared_ptr<const LockBudget> locks,
            Propose propose, HasFailed has_failed)
      : executor_(executor),
        clock_(clock),
        locks_(std::move(locks)),
        propose_(std::move(propose)),
        has_failed_(std::move(has_failed)) {}

  /// Proposes the command when it holds its keys. Only a step that must not wait gets kLocked.
  /// At the deadline of its account it fails with kUnavailable, and was not applied. So does a
  /// waiting step whose coordinator has failed: each of those would hold the keys until it is
  /// swept.
  void write(admission::Account account, GroupId group, Reader reader, SharedBytes command,
             Written done);
  /// Waits until no lock of a revision up to `through` may change a key of [start, end), or until
  /// the range is frozen.
  void read(admission::Account account, GroupId group, Reader reader, std::string start,
            std::string end, kv::Revision through, Callback<void(Status)> done);
  /// Refuses all that wait, and all that come later.
  void stop();

 private:
  struct Writer;
  using Lines = std::map<std::string, absl::InlinedVector<const Writer*, 1>, std::less<>>;
  /// The parts of spans that requests hold, from start to end. They are disjoint.
  using Passed = std::map<std::string_view, std::string_view>;

  struct Writer {
    admission::Account account;
    SharedBytes command;
    Written done;
    env::MonotonicTime arrival;
    env::MonotonicTime asked;    ///< Earlier than its arrival if it has waited in other ranges.
    admission::Charge memory{};  ///< For this object and its places in the lines.
    admission::Charge locks{};   ///< While it is proposed.
    SharedBytes entry{};         ///< The command with a time, if only that can be decoded.
    std::vector<kv::Claim> claims{};  ///< They point into `command` or `entry`.
    std::optional<kv::TxnId> id{};    ///< Of a kLock.
    NodeId coordinator{};             ///< Of a step.
    size_t lock_bytes = 0;            ///< Of a step.
    bool may_wait = true;

    size_t begun_claims = 0;  ///< It has joined the lines of their first keys.
    std::vector<Passed::iterator> passed{};
    std::vector<Lines::iterator> joined{};  ///< The lines in which it stands.
    bool holds_joined = true;               ///< Otherwise it waits for the last of them.
    bool yields_to_spans = true;
    bool is_behind_span = false;  ///< It waits in its last line only because of span_ahead().
    bool has_waited = false;
    bool is_proposed = false;
    bool rests = false;  ///< It has met a lock that this replica may not know yet.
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
    Reader reader;
    std::list<Writer> writers;  ///< In the order of their arrival.
    std::list<WaitingRead> reads;
    Lines lines;
    std::map<std::string, size_t, std::less<>> reads_by_start;
    Passed passed;
    bool listens = false;

    void read_with(Reader newer) {
      listens = listens && newer == reader;
      reader = std::move(newer);
    }
  };
  using Place = std::list<Writer>::iterator;

  static void name_keys(Writer& writer);
  /// True if the writer holds all of its keys.
  static bool advance(Range& range, Writer& writer);
  /// Moves on within a span. True if the writer has joined another line in it.
  static bool pass_free_keys(Range& range, Writer& writer, const kv::Claim& span);
  /// The key at which the writer should wait before its next claim; null if there is none.
  static const std::string* span_ahead(const Range& range, const Writer& writer);
  static bool is_turn(const Range& range, const Writer& writer, Lines::const_iterator line);
  static void join_line(Range& range, Writer& writer, std::string key);
  static void leave_last_line(Range& range, Writer& writer);
  static void leave_lines(Range& range, Writer& writer);
  static size_t memory_of(const Writer& writer);

  /// Decides on a request that has to wait behind so many others.
  Status admit_waiting(const admission::Account& account, size_t in_range, size_t on_key) const;
  bool is_orphan(const Writer& writer) const;
  /// Moves on everybody who can. `is_news`: a lock was released, or time has passed.
  void look(GroupId group, bool is_news);
  /// Returns true if the writer still waits.
  bool look_at(GroupId group, Range& range, Place place, bool is_frozen);
  void look_at_reads(Range& range, bool is_frozen);
  void propose(GroupId group, Range& its_range, Place place);
  void answer(Range& range, Place place, host::WriteResult result);
  void forget_if_idle(GroupId group);
  void expect_news(GroupId group, Range& range);

  env::Executor& executor_;
  env::Clock& clock_;
  const std::shared_ptr<const LockBudget> locks_;
  const Propose propose_;
  const HasFailed has_failed_;
  std::map<GroupId, Range> ranges_;
  size_t waiting_ = 0;
  bool ticks_ = false;
  bool is_stopped_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::service
