#pragma once
// One watch of a span of keys. The span is divided into parts that each lie in one range, and each
// part goes through these steps on its own:
//
//   look_up() --> ask() one member --> open: changes move its position --> ended, or node lost
//      ^             |        ^                                                  |
//      |          refused ----+ next member                                      |
//      +------ after a pause: no member is left <--------------------------------+
//
// A part is always opened at its position, so no change is lost or repeated on the way.
//
// The other files merged_*.cc have what only a watch with checkpoints does.

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/checked_state.h"
#include "base/lifetime.h"
#include "keyspace/history/cuts.h"
#include "keyspace/history/snapshots.h"
#include "keyspace/member_choice.h"
#include "keyspace/retry.h"
#include "keyspace/watch/position_span.h"
#include "keyspace/watch/watch_hub.h"
#include "keyspace/watch/watches.h"

namespace multiraft::keyspace {

/// Owned by the hub until `done` gets it.
class MergedWatch final : public ChangeStream {
 public:
  MergedWatch(std::shared_ptr<WatchHub> hub, const Caller& caller, Task wake, Watches::Done done);
  ~MergedWatch() override;

  void start(WatchSpec spec);
  std::optional<service::Error> next(size_t bytes_max, ChangeBatch& batch) override;
  WatchPosition position() const override;
  void report_position() override;

  // -- For the hub.
  uint64_t number() const { return number_; }
  const Caller& caller() const { return caller_; }
  /// A source may have updates.
  void wake_soon();
  void stop();

 private:
  enum class Stage : uint8_t {
    kOpening,  ///< `done_` waits until every part has a position.
    kOpen,
    kDrained,  ///< It has failed, and has taken the last positions from this node.
  };
  /// What a part waits for. Each wait begins and ends in kIdle.
  enum class Step : uint8_t {
    kIdle,    ///< Only while the next step is being chosen, or after the watch has failed.
    kPaused,  ///< A timer refers to it.
    // -- It has an attempt.
    kAsked,
    kOpen,
    kCaughtUp,  ///< Open, and its position is all that the member has applied.
    // -- It reads saved or current rows.
    kWantsPage,   ///< It is in `catch_ups_`.
    kAwaitsPage,  ///< The page was requested, or is in `pages_`.
    kAtTarget,    ///< It is in Delivering::closed.
  };
  /// Whether the changes of a part come from pages of current rows.
  enum class Scan : uint8_t {
    kNone,
    kChangedKeys,  ///< A compact feed catches up.
    kAllKeys,      ///< The consumer has none of its keys; see kUncopied.
  };
  /// A part is reading saved rows. Its keys before `key` have been delivered up to `through`.
  struct Progress {
    std::string key;
    kv::Revision key_through;  ///< For `key` itself, unless it is 0.
    kv::Revision through;
  };
  struct Part {
    std::string end;
    std::optional<kv::Revision> position;  ///< nullopt: from now on, and it was never open.
    bool was_open = false;
    bool is_mid_entry = false;  ///< Some changes of the entry after `position` were delivered.
    CheckedState<Step> step{Step::kIdle};
    Scan scan = Scan::kNone;
    bool reads_snapshot = false;       ///< Its last page was requested at Delivering::snapshot.
    std::optional<Progress> progress;  ///< Never during a scan.
    std::shared_ptr<const MemoryCharge> charge;
    // -- The current round over the members of its range.
    GroupId range;
    MemberChoice choice;
    size_t members = 0;  ///< 0: the registry on this node does not know them yet.
    size_t without_history = 0;
    Retry retry;
    int outages = 0;  ///< How often `retry` has run out since the part was last open.
    // -- The current attempt.
    PartId attempt = 0;  ///< 0: there is none.
    NodeId node;

    bool is_open() const { return step.is({Step::kOpen, Step::kCaughtUp}); }
    bool is_caught_up() const { return step.is(Step::kCaughtUp); }
    bool is_scanning() const { return scan != Scan::kNone; }
    bool is_uncopied() const { return scan == Scan::kAllKeys; }
    void continue_scan() {
      if (scan == Scan::kNone) scan = Scan::kChangedKeys;
    }
    /// As it appears in a WatchPosition.
    std::optional<kv::Revision> marked_position() const {
      return is_uncopied() ? kv::Revision(position->value | kUncopied) : position;
    }
  };
  using Parts = std::map<std::string, Part>;  ///< By their first keys.
  using PartAt = Parts::iterator;
  struct Source {
    std::unique_ptr<PartSource> parts;
    size_t attempts = 0;
  };

  // The phases of a watch with checkpoints:
  //
  //   CheckingReach --> Waiting --> Cutting --> LastRound --> Delivering
  //                        ^           |            |             |
  //                        +-- failed -+------------+-------------+ reached, or given up
  struct CheckingReach {};  ///< The watch does not open meanwhile.
  struct Waiting {};
  struct Cutting {};
  struct LastRound {};  ///< Nothing is read until the attempt at a cut ends.
  /// The parts are delivered up to a cut.
  struct Delivering {
    Cut target;
    std::string reached_until;  ///< The parts before the one with this key have reached it.
    env::MonotonicTime advanced_at;
    env::MonotonicTime nudge_at;
    int64_t nudge_ns = 0;
    std::vector<PartAt> closed = {};  ///< Their next changes are beyond it.
    /// If set, the target is its position, and the parts read their changed keys there.
    std::optional<SnapshotId> snapshot = {};
    env::MonotonicTime began_at = advanced_at;
    /// The first keys of the parts that the first nudge has found behind.
    std::optional<std::vector<std::string>> nudged = {};
  };
  struct Checkpoints {
    std::variant<CheckingReach, Waiting, Cutting, LastRound, Delivering> phase;
    int64_t interval_ns = 0;
    bool reports_idle = false;
    std::shared_ptr<CutPlan> plan;
    /// Since when every cut has failed with CutPlan::needs_other_node.
    std::optional<env::MonotonicTime> out_of_reach_since;
    bool is_wanted = true;     ///< There was none yet, or changes have followed the last one.
    bool had_changes = false;  ///< In the previous batch, which the client may have read slowly.
    env::MonotonicTime cut_at{INT64_MIN};
    env::MonotonicTime cut_began_at{INT64_MIN};  ///< Of the last one that has succeeded.
    std::optional<env::MonotonicTime> alarm;
    /// Since when the consumer has read without coming closer to a checkpoint.
    std::optional<env::MonotonicTime> behind_since;
    bool has_scanned_again = false;             ///< Since the last checkpoint.
    env::MonotonicTime snapshot_at{INT64_MIN};  ///< None is taken earlier.
    env::MonotonicTime silent_since;            ///< In the last round.
    std::shared_ptr<const void> reader;         ///< See CheckpointAges::open().
  };

  /// What has been delivered from the backlog of one range.
  struct Backlog {
    size_t bytes = 0;
    env::MonotonicTime extend_at{INT64_MIN};
  };

  static service::Error history_is_gone();

  // -- Finding a member.
  /// Returns parts_.end() if the watch has failed.
  PartAt add_part(const std::string& start, std::string end, std::optional<kv::Revision> position,
                  bool was_open);
  void later(int64_t pause_ns, void (MergedWatch::*step)(PartAt), PartAt at);
  void run_due_steps();
  void look_up(PartAt at);
  void begin_round(PartAt at);
  void ask_next(PartAt at);
  void ask(PartAt at, const service::MemberAddress& member);
  void pause(PartAt at);
  void check_leader(const std::string& key);
  void end_attempt(Part& part);
  /// The attempt is over, although the part is not.
  void interrupted(PartAt at);
  void fail(service::Error error);

  // -- Reading.
  void read_sources(size_t bytes_max, ChangeBatch& batch);
  /// Returns the size of the changes.
  size_t take(PartUpdate& update, ChangeBatch& batch);
  void mark_open(Part& part);
  void leave(NodeId node);
  void join_with_next(PartAt left);
  void take_last_positions();
  bool is_progress_due();
  void answer_if_open();

  // -- Checkpoints.
  /// False for a watch without checkpoints.
  template <class Phase>
  bool is_in() const {
    return checkpoints_ && std::holds_alternative<Phase>(checkpoints_->phase);
  }
  /// Only in that phase.
  Delivering& delivering();
  void make_checkpoints(const WatchSpec& spec);
  void advance_checkpoint(ChangeBatch& batch);
  void begin_cut_if_due(env::MonotonicTime now);
  void begin_cut();
  void end_cut(env::MonotonicTime began, Routed<Cut> reply);
  void reach_checkpoint(ChangeBatch& batch);
  /// True if the client needs a sign of life, although nothing may be read.
  bool has_long_last_round();
  void cut_failed(const service::Error& error);
  void wake_at(env::MonotonicTime time);
  /// nullopt unless the parts are being delivered up to a cut.
  std::optional<RevisionRange> target_of(PartAt at) const;
  bool has_reached_target();
  void nudge_parts(env::MonotonicTime now);
  /// Removes the changes beyond the target from the update. Returns true if there were any.
  bool stop_at_target(PartAt at, PartUpdate& update);
  void close_at_target(PartAt at);
  void end_target();

  // -- Reading saved rows.
  void want_page(PartAt at);
  void ask_for_pages(bool with_changes);
  void ask_for_page(PartAt at, size_t bytes_max);
  /// Returns the size of the changes.
  size_t take_page(ChangeBatch& batch);
  void send_page_request(PartAt at, RangeRequest request);
  void keep_page(PartAt at, RangeReply reply);
  void page_failed(PartAt at, const service::Error& error);
  static void add_position(const std::string& start, const Part& part, WatchPosition& position);

  // -- Scanning current rows.
  bool scans(const Part& part) const { return part.is_uncopied() || (feed_ && feed_->is_compact); }
  /// True while the parts that earlier pages have left behind are too many.
  bool must_scan_wait(PartAt at);
  /// The spans that the consumer must delete before it applies the page.
  std::vector<DeletedSpan> spans_deleted_by(PartAt at, const kv::ChangesPage& page) const;
  void move_past_scanned_keys(PartAt at, const kv::ChangesPage& page);

  // -- Catching up to a snapshot.
  /// Null unless the parts are being delivered up to one.
  const SnapshotId* target_snapshot() const;
  /// A consumer that is behind for longer gets a snapshot.
  static int64_t behind_ns_max();
  void note_behind();
  void note_scanned_page(const Part& part);
  bool is_snapshot_due(env::MonotonicTime now) const;
  void begin_snapshot();
  void end_snapshot(env::MonotonicTime began, Routed<Snapshot> reply);
  void renew_snapshot_later(uint64_t number);
  void release_snapshot(const SnapshotId& id);
  /// Scans the part at the snapshot, or closes it if it is there.
  void lead_to_snapshot(PartAt at);

  // -- The feeds.
  /// Those whose saved rows it may read for these keys.
  std::vector<uint64_t> readable_feeds(PartAt at) const;
  void follow_feed();
  void note_backlog(PartAt at, size_t bytes);

  const std::shared_ptr<WatchHub> hub_;
  const uint64_t number_;
  const Caller user_;  ///< As it has asked.
  const Caller caller_;
  Task wake_;
  Watches::Done done_;
  CheckedState<Stage> stage_{Stage::kOpening};
  GroupId group_;
  std::string history_;  ///< Of that explicit group, once it is known.
  size_t ranges_max_ = 0;
  Parts parts_;
  std::map<PartId, PartAt> attempts_;
  std::map<NodeId, Source> sources_;
  PartId last_attempt_ = 0;
  NodeId last_read_;       ///< Sources take turns, so that a busy one cannot starve the others.
  size_t never_open_ = 0;  ///< Number of parts.
  size_t mid_entry_ = 0;   ///< Likewise.
  bool has_unreported_updates_ = true;
  env::MonotonicTime next_report_{INT64_MIN};
  bool will_report_ = false;
  /// The steps whose pause has ended. Unless this is empty, run_due_steps() is running or will run.
  std::deque<std::pair<void (MergedWatch::*)(PartAt), PartAt>> due_steps_;
  bool will_wake_ = false;
  bool is_checking_leader_ = false;
  std::optional<Checkpoints> checkpoints_;
  std::optional<WatchedFeed> feed_;
  bool is_resumed_ = false;  ///< An earlier stream may have delivered keys beyond the position.
  std::map<GroupId, Backlog> backlogs_;
  env::MonotonicTime scan_nudge_at_{INT64_MIN};
  std::deque<PartAt> catch_ups_;  ///< They want their next page.
  std::deque<std::pair<PartAt, RangeReply>> pages_;
  size_t open_pages_ = 0;  ///< Requested, or in `pages_`.
  std::optional<service::Error> error_;
  service::KeyRange failed_range_;
  Lifetime lifetime_;
};

}  // namespace multiraft::keyspace
