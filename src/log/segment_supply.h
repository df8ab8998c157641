#pragma once
// Provides new segments before they are needed, and removes old ones.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "env/env.h"
#include "log/segment_maker.h"
#include "log/segment_table.h"
#include "multiraft/status.h"

namespace multiraft::log {

/// Creates the next segment in advance on its own thread, because filling a file with zeros takes
/// as long as hundreds of writes. Also deletes or recycles segments. Called, and calling back, on
/// the owner's thread.
///
/// If the disk has no space for another segment, the log continues with what it has, and the next
/// attempt follows after a second, or as soon as an old segment can be used again.
class SegmentSupply {
 public:
  struct Callbacks {
    std::function<void()> ready;                ///< A missing segment now exists.
    std::function<void(const Status&)> failed;  ///< The disk failed, or the directory is gone.
  };

  SegmentSupply(env::Environment& env, env::Executor& owner, const std::string& thread_name,
                std::unique_ptr<SegmentMaker> maker, SegmentTable& segments, Callbacks callbacks);

  /// Creates the next segments, as many as are to be kept in advance.
  void request();
  /// A batch waits for its segment, so the log fills segments faster than they are created. From
  /// now on one more is kept in advance.
  void hurry();
  /// Nothing needs the segment any more, and a durable batch says so.
  void retire(uint64_t id);
  /// Like retire(), for a segment found at start. If it cannot be deleted now, the next start tries
  /// again.
  void retire_leftover(uint64_t id);
  /// Runs `task` on the thread, after earlier tasks.
  void post(Task task) { thread_->post(std::move(task)); }

  /// True if the disk had no space for a segment when the log needed it.
  bool no_space() const { return no_space_; }

  /// Creates no more segments, because the log has failed.
  void cancel() { lifetime_.end(); }
  /// Ends the thread and takes the segment it has made. Afterwards only call make_now().
  void stop();
  /// Creates the segment and blocks until it exists.
  Status make_now(uint64_t id);

 private:
  struct Preparation {
    uint64_t id = 0;
    SegmentMaker::Need need = SegmentMaker::Need::kNow;
    std::optional<Result<std::shared_ptr<SegmentFile>>> result;
  };

  void prepare_next();
  void try_again();
  void on_prepared();
  void on_not_retired(uint64_t id, const Status& why);

  env::Clock& clock_;
  env::Executor& owner_;
  const std::unique_ptr<SegmentMaker> maker_;  ///< Used by the thread, after stop() by the owner.
  const std::unique_ptr<env::Executor> thread_;
  SegmentTable& segments_;
  const Callbacks callbacks_;
  uint64_t ahead_ = 1;
  std::shared_ptr<Preparation> preparing_;  ///< Null if none is under way.
  /// The attempt that failed last, until it is worth repeating.
  std::optional<SegmentMaker::Need> failed_;
  bool retry_scheduled_ = false;
  bool no_space_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::log
