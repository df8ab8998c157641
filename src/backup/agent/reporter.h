#pragma once
// An agent's access to the cluster's record of its backup. The record tells health what can be
// restored, and lets only one agent at a time work on a location.

#include <absl/functional/function_ref.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "backup/agent/follow_options.h"
#include "backup/agent/layout.h"
#include "backup/agent/record.h"
#include "backup/clients.h"
#include "base/mutex.h"
#include "client/api/failure.h"

namespace multiraft::agent {

/// The parts of an agent that fail independently. The record gets the error of the first one.
enum class Duty : uint8_t {
  kStream,
  kBase,
  kChain,
  kGroups,
  kLargeGroups,
  kAccess,
  kChecks,
  kRetention,
  kScrub
};

/// Reports regularly from its own thread. Its methods may be called on any thread.
///
/// An agent that makes no progress leaves its turn vacant, and takes it back with its next
/// progress unless a standby has been faster.
class Reporter {
 public:
  /// Gets the record whenever acquire() has read it, and whether the turn is about to be taken. A
  /// failure ends the wait.
  using Inspect = absl::FunctionRef<client_api::MaybeFailure(const Record&, bool is_free)>;

  /// The arguments outlive it.
  Reporter(const backup::Clients& clients, const FollowOptions& options);
  ~Reporter() { thread_->stop(); }

  // -- These block.

  /// Makes the backup and its error known without the turn. Has no effect while another agent
  /// has the turn.
  void announce(const std::string& name);
  /// Waits until no other agent has the turn. `on_lost` is called at most once, on another
  /// thread, when another agent has taken over, or the cluster has left the turn's history;
  /// never after release().
  client_api::MaybeFailure acquire(const std::string& name, std::function<void()> on_lost,
                                   Inspect inspect);
  /// From now on, the cluster accepts the reports of this turn only while it is in the epoch of
  /// `record`, and has the head that they have given it. `head` replaces that of `record`.
  void bind(const Record& record, Head head);
  /// Adds a point to the head, which has to succeed before its file is written. Returns the head
  /// before that. kCancelled if the turn has ended, or has announced a later segment.
  Result<Head> announce_point(const Point& point);
  /// Reports now, and fails unless this agent is still the active one.
  Status confirm();
  /// Lets the next agent begin at once.
  void release();

  // -- These do not block.

  /// Changes what the next reports of this turn say about the location.
  void update(absl::FunctionRef<void(Report&)> change);
  /// Returns true if the duty has not been failing in this way before.
  bool note_result(Duty duty, const Status& result);
  /// The stream is alive. This does not count while its writes fail.
  void note_activity();
  /// A request begins that is silent while it works in so many ranges. The excuse ends with the
  /// next write, or with a call with 0.
  void excuse_work_in_ranges(uint64_t count);
  /// The result of a write without which there are no restore points.
  void note_write(const Status& result);
  /// True if the writes fail, or the stream has been silent for long.
  bool is_stuck() const;
  /// It has every point of this turn whose announcement has succeeded.
  Head head() const;
  /// Rises whenever the reports have not reached the cluster for a while.
  uint64_t interruptions() const;
  /// True if another agent had the turn when acquire() last saw the record.
  bool is_standing_by() const { return is_standing_by_; }
  /// As of the last report that has succeeded.
  Record record() const;
  /// The cluster's time at that report.
  uint64_t last_time_ms() const;

 private:
  /// False while another agent has the turn of `record`, and keeps reporting.
  bool is_free(const Record& record);
  /// Nothing if it has become the active agent, or has to keep waiting.
  client_api::MaybeFailure try_to_acquire(const std::optional<Record>& record);
  /// Without `agent`, the report leaves the turn as it is.
  client_api::MaybeFailure send(std::optional<std::string> agent, const std::string& replaces);
  Status report();
  void schedule_report();
  void restart_patience() MR_REQUIRES(mutex_);

  const backup::Clients& clients_;
  env::Clock& clock_;
  const FollowOptions& options_;
  const int64_t interval_ns_;
  const std::string id_;
  std::atomic<bool> is_standing_by_{false};

  mutable Mutex mutex_;
  Report contents_ MR_GUARDED_BY(mutex_);
  Record record_ MR_GUARDED_BY(mutex_);
  Head head_ MR_GUARDED_BY(mutex_);  ///< What `contents_` propose.
  uint64_t interruptions_ MR_GUARDED_BY(mutex_) = 0;
  std::map<Duty, std::string> errors_ MR_GUARDED_BY(mutex_);
  bool has_written_ MR_GUARDED_BY(mutex_) = false;
  bool are_writes_failing_ MR_GUARDED_BY(mutex_) = false;
  env::MonotonicTime vacates_at_ MR_GUARDED_BY(mutex_);
  env::MonotonicTime excused_until_ MR_GUARDED_BY(mutex_){INT64_MIN};
  int turns_without_write_ MR_GUARDED_BY(mutex_) = 0;

  // -- Used on the thread.
  const std::unique_ptr<client::Client> client_;
  std::string name_;
  bool is_active_ = false;
  bool is_vacant_ = false;
  bool was_refused_ = false;
  std::function<void()> on_lost_;
  env::TimerId timer_ = 0;
  std::string other_agent_;
  uint64_t other_reports_ = 0;
  env::MonotonicTime other_seen_at_;
  env::MonotonicTime accepted_at_;  ///< When the last successful report was sent.
  const std::unique_ptr<env::Executor> thread_;
};

}  // namespace multiraft::agent
