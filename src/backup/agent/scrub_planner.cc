#include "backup/agent/scrub_planner.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace multiraft::agent {
namespace {

/// The times of two nodes may differ by this much without a new pass.
constexpr uint64_t kPassLeadMsMax = 60'000;
/// The cluster's clock may jump meanwhile.
constexpr int64_t kRestNsMax = 600 * env::kSecond;
/// Shorter pauses are added up.
constexpr int64_t kScrubPauseNsMin = 100 * env::kMillisecond;

}  // namespace

/// A pass is as old as the interval, or as its own duration, when the next one begins, and that one
/// takes as long again. Only the time that the rate demands counts, so a pass that is stuck becomes
/// overdue.
void ScrubPlanner::describe(Report& report) const {
  uint64_t seconds = options_.max_age_of_copies(options_.verify_every_ns);
  if (seconds != 0 && options_.verify_bytes_per_second != 0) {
    const uint64_t bytes =
        std::max({expected_bytes_, progress_.complete.bytes, progress_.current.bytes});
    seconds += 3 * std::min<uint64_t>(bytes / options_.verify_bytes_per_second, UINT32_MAX);
  }
  report.verify_max_age_seconds = seconds;
  if (progress_.complete.began_ms != 0) report.scrubbed_ms = progress_.complete.began_ms;
}

void ScrubPlanner::start(ScrubProgress stored, env::MonotonicTime now, uint64_t now_ms) {
  MR_ASSERT(state_ == State::kStarting);
  progress_ = std::move(stored);
  if (progress_.complete.began_ms > now_ms + kPassLeadMsMax) progress_.complete.began_ms = 0;
  state_ = progress_.current.began_ms != 0 ? State::kReading : State::kResting;
  store_at_ = now + store_pauses_.next_ns();
}

int64_t ScrubPlanner::rest_ns(uint64_t now_ms) const {
  MR_ASSERT(state_ == State::kResting);
  const uint64_t began_ms = progress_.complete.began_ms;
  // A date in the future would otherwise suspend all verification until that date.
  if (began_ms == 0 || began_ms > now_ms + kPassLeadMsMax) return 0;
  const auto every_ms = static_cast<uint64_t>(options_.verify_every_ns / env::kMillisecond);
  if (began_ms + every_ms <= now_ms) return 0;
  const uint64_t left_ms = std::min(began_ms + every_ms - now_ms, every_ms);
  return std::clamp(static_cast<int64_t>(left_ms) * env::kMillisecond, env::kSecond, kRestNsMax);
}

void ScrubPlanner::begin_pass(const RunId& last, env::MonotonicTime now, uint64_t now_ms) {
  MR_ASSERT(state_ == State::kResting);
  state_ = State::kReading;
  progress_ = {.location_id = progress_.location_id,
               .complete = progress_.complete,
               .current = {.began_ms = now_ms},
               .last = last};
  store_pauses_.reset();
  store_at_ = now + store_pauses_.next_ns();
}

int64_t ScrubPlanner::note_read(uint64_t bytes, env::MonotonicTime now) {
  MR_ASSERT(state_ == State::kReading);
  MR_ASSERT(options_.verify_bytes_per_second > 0);
  progress_.current.bytes += bytes;
  const double seconds =
      static_cast<double>(bytes) / static_cast<double>(options_.verify_bytes_per_second);
  // Time in which nothing was read gives no right to a burst.
  paid_until_ = std::max(paid_until_, now) + static_cast<int64_t>(seconds * env::kSecond);
  return paid_until_ - now >= kScrubPauseNsMin ? paid_until_ - now : 0;
}

bool ScrubPlanner::advance(const RunId& directory, uint64_t files, env::MonotonicTime now) {
  MR_ASSERT(state_ == State::kReading);
  MR_ASSERT(directory >= progress_.directory);
  MR_ASSERT(directory <= progress_.last);
  progress_.directory = directory;
  progress_.files = files;
  if (now < store_at_) return false;
  store_at_ = now + store_pauses_.next_ns();
  return true;
}

/// Damaged files stay until retention removes them. Another wording of the same damage would make
/// health report it again after the operator has accepted the loss. A `verify` that has failed
/// during this pass may have read a file later than the pass did.
bool ScrubPlanner::has_news(bool has_problems, const Record& record) const {
  MR_ASSERT(state_ == State::kReading);
  if (has_problems) return record.verify_error.empty();
  return !record.verify_error.empty() && record.verified_ms < progress_.current.began_ms;
}

void ScrubPlanner::end_pass(uint64_t now_ms) {
  MR_ASSERT(state_ == State::kReading);
  state_ = State::kResting;
  progress_ = {.location_id = progress_.location_id, .complete = progress_.current};
  progress_.complete.began_ms = std::min(progress_.complete.began_ms, now_ms);
}

}  // namespace multiraft::agent
