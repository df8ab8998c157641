#pragma once
// A follower's access to the cluster's record of its backup. The record tells health the newest
// restore point, and lets only one follower at a time work on a location.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "backup/clients.h"
#include "backup/failure.h"
#include "backup/progress.h"

namespace multiraft::continuous {

/// Reports regularly from its own thread. Its methods block, and may be called on any thread.
class Reporter {
 public:
  struct Options {
    std::string name;
    std::string location;
    int64_t interval_ns = 0;
    uint64_t max_age_seconds = 0;
  };
  /// `clients` outlives it.
  Reporter(const backup::Clients& clients, Options options, backup::Progress log);
  ~Reporter() { thread_->stop(); }

  /// Waits until no other follower reports. `on_lost` is called at most once, on another thread,
  /// when another follower has taken over; never after release().
  backup::MaybeFailure acquire(std::function<void()> on_lost);
  /// Reports now, and fails unless this follower is still the active one.
  Status confirm();
  /// Lets the next follower begin at once.
  void release();
  void set_restore_point(uint64_t time_ms);

 private:
  /// Nothing if it has become the active follower, or has to keep waiting.
  backup::MaybeFailure try_to_acquire();
  backup::MaybeFailure put(const std::string& follower, const std::string& replaces);
  Status report();
  void schedule_report();

  const backup::Clients& clients_;
  const Options options_;
  const backup::Progress log_;
  const std::string id_;
  const std::string path_;
  std::atomic<uint64_t> restore_point_ms_{0};
  // -- Used on the thread.
  const std::unique_ptr<client::Client> client_;
  bool is_active_ = false;
  bool was_refused_ = false;
  std::function<void()> on_lost_;
  env::TimerId timer_ = 0;
  std::string other_follower_;
  uint64_t other_reports_ = 0;
  env::MonotonicTime other_seen_at_;
  const std::unique_ptr<env::Executor> thread_;
};

/// Tells the cluster about a backup that no follower keeps up.
backup::MaybeFailure report_saved_backup(client::Client& client, const Reporter::Options& options,
                                         uint64_t time_ms);

}  // namespace multiraft::continuous
