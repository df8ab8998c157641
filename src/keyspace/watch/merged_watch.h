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

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "keyspace/member_choice.h"
#include "keyspace/retry.h"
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
  struct Part {
    std::string end;
    std::optional<kv::Revision> position;  ///< nullopt: from now on, and it was never open.
    bool was_open = false;
    bool is_mid_entry = false;  ///< Some changes of the entry after `position` were delivered.
    std::shared_ptr<const MemoryCharge> charge;
    // -- The current round over the members of its range.
    GroupId range;
    MemberChoice choice;
    size_t members = 0;  ///< 0: the registry on this node does not know them yet.
    size_t without_history = 0;
    Retry retry;
    // -- The current attempt.
    PartId attempt = 0;  ///< 0: there is none, and a timer will go on.
    NodeId node;
    bool is_open = false;
    bool is_caught_up = false;
  };
  using Parts = std::map<std::string, Part>;  ///< By their first keys.
  using PartAt = Parts::iterator;
  struct Source {
    std::unique_ptr<PartSource> parts;
    size_t attempts = 0;
  };

  // -- Finding a member.
  /// Returns parts_.end() if the watch has failed.
  PartAt add_part(const std::string& start, std::string end, std::optional<kv::Revision> position,
                  bool was_open);
  void later(int64_t pause_ns, void (MergedWatch::*step)(PartAt), PartAt at);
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
  size_t take(const PartUpdate& update, ChangeBatch& batch);
  void leave(NodeId node);
  void join_with_next(PartAt left);
  void take_last_positions();
  bool is_progress_due();
  void answer_if_open();

  const std::shared_ptr<WatchHub> hub_;
  const uint64_t number_;
  const Caller caller_;
  Task wake_;
  Watches::Done done_;  ///< Null once it was called.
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
  bool has_last_positions_ = false;
  bool has_unreported_updates_ = true;
  env::MonotonicTime next_report_{INT64_MIN};
  bool will_report_ = false;
  bool will_wake_ = false;
  bool is_checking_leader_ = false;
  std::optional<service::Error> error_;
  service::KeyRange failed_range_;
  Lifetime lifetime_;
};

}  // namespace multiraft::keyspace
