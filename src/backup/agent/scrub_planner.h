#pragma once
// Decides when an agent verifies its location, how fast, and what it tells the cluster about it.
// The Scrubber carries these decisions out.

#include <cstdint>

#include "backup/agent/follow_options.h"
#include "backup/agent/record.h"
#include "backup/agent/scrub_progress.h"
#include "base/backoff.h"
#include "env/clock.h"

namespace multiraft::agent {

/// Each file counts as this many bytes more, so that the rate also limits the requests.
inline constexpr uint64_t kScrubbedFileBytes = uint64_t{64} << 10;

/// Has no I/O, clock or lock. It lasts for one turn. Each `now_ms` is the cluster's time.
class ScrubPlanner {
 public:
  enum class State : uint8_t {
    kStarting,  ///< The progress of earlier agents has not been read yet.
    kResting,
    kReading,
  };

  /// `options` outlive it.
  explicit ScrubPlanner(const FollowOptions& options) : options_(options) {}

  State state() const { return state_; }
  const ScrubProgress& progress() const { return progress_; }
  void describe(Report& report) const;
  /// The size of the location, as far as its listings tell it.
  void expect(uint64_t bytes) { expected_bytes_ = bytes; }

  void start(ScrubProgress stored, env::MonotonicTime now, uint64_t now_ms);
  /// The time until the next pass, or until it is worth asking again. 0 if a pass is due.
  int64_t rest_ns(uint64_t now_ms) const;
  void begin_pass(const RunId& last, env::MonotonicTime now, uint64_t now_ms);
  /// Returns how long the reader must now pause.
  int64_t note_read(uint64_t bytes, env::MonotonicTime now);
  /// So many files of `directory` are done, and all earlier directories. Returns true if the
  /// progress should be stored now.
  bool advance(const RunId& directory, uint64_t files, env::MonotonicTime now);
  /// Whether the result of the current pass is news to `record`, apart from the damage that the
  /// pass has already reported.
  bool has_news(bool has_problems, const Record& record) const;
  void end_pass(uint64_t now_ms);

 private:
  const FollowOptions& options_;
  State state_ = State::kStarting;
  ScrubProgress progress_;
  uint64_t expected_bytes_ = 0;
  env::MonotonicTime paid_until_;  ///< When the rate would have allowed all bytes so far.
  /// They are short at first, so that an agent that is often restarted still gets ahead.
  Backoff store_pauses_{env::kSecond, 60 * env::kSecond};
  env::MonotonicTime store_at_;
};

}  // namespace multiraft::agent
