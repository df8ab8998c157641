#include "service/watch/watch.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "kv/kv_engine.h"
#include "service/watch/audience.h"

namespace multiraft::service {

std::string WatchRequest::keys_end() const {
  if (end) return *end;
  return prefix ? kv::prefix_end(key) : key + '\0';
}

Watch::Watch(std::shared_ptr<GroupFeed> feed, WatchRequest request, env::Executor& executor,
             env::Clock& clock, Task wake)
    : feed_(std::move(feed)),
      request_(std::move(request)),
      keys_end_(request_.keys_end()),
      executor_(executor),
      clock_(clock),
      wake_(std::move(wake)),
      // Listen before reading the history, so that nothing in between is missed.
      audience_(feed_->add(executor_, *this)) {}

std::unique_ptr<Watch> Watch::start(std::shared_ptr<GroupFeed> feed, WatchRequest request,
                                    env::Executor& executor, env::Clock& clock, Task wake) {
  std::unique_ptr<Watch> watch(
      new Watch(std::move(feed), std::move(request), executor, clock, std::move(wake)));
  const ChangeHistory& history = watch->feed_->history();
  const ChangeHistory::End end = history.end();
  watch->from_ = watch->request_.from.value_or(end.applied);
  watch->after_ = watch->from_;
  const std::optional<ChangeHistory::Offset> begin = history.find(watch->from_);
  if (!begin) return nullptr;
  watch->at_ = *begin;
  watch->seen_ = end.offset;
  watch->arm_progress();
  return watch;
}

Watch::~Watch() {
  if (timer_ != 0) executor_.cancel(timer_);
  feed_->remove(executor_, *this);
}

void Watch::arm_progress() {
  timer_ = executor_.run_at(clock_.now() + kProgressNs, [this] {
    progress_due_ = true;
    audience_.report_skipped(*this);
    arm_progress();
    wake_();
  });
}

bool Watch::matches(std::string_view key) const {
  return Span{request_.key, keys_end_}.contains(key);
}

/// The history may already have dropped the skipped changes. The position must follow too, because
/// the client resumes there if the watch ends now.
void Watch::on_skipped(ChangeHistory::End through) {
  at_ = std::max(at_, through.offset);
  seen_ = std::max(seen_, through.offset);
  after_ = std::max(after_, through.applied);
  if (through.applied > position_) position_ = through.applied;
}

bool Watch::fell_behind(ChangeHistory::Offset end) const {
  if (end - seen_ <= kBehindBytesMax) return false;
  size_t changes = 0;
  size_t bytes = 0;
  for (ChangeHistory::Offset at = seen_; at < end;) {
    const std::optional<ChangeHistory::Slice> slice = feed_->history().read(at);
    if (!slice) return true;
    at += slice->bytes.size();
    std::string_view rest = slice->bytes;
    for (kv::Change change; ChangeHistory::next(rest, change);) {
      if (!matches(change.key)) continue;
      changes += 1;
      bytes += change.key.size() + change.value.size();
      if (bytes > kBehindBytesMax && changes > 1) return true;
    }
  }
  return false;
}

Watch::State Watch::next(size_t bytes_max, Batch& batch) {
  audience_.report_skipped(*this);
  State state = read_next(bytes_max, batch);
  if (!is_whole()) {
    // After a split both halves continue from the same revision, independently. Nothing later may
    // be sent: a client that continues after an event of one half would miss changes of the other.
    MR_COVERAGE("service: watch ends because its range has divided");
    batch = {};
    state = State::kLagging;
  } else if (batch.reached) {
    position_ = batch.reached;
    if (state == State::kOpen) audience_.sleep(*this, {request_.key, keys_end_}, {at_, after_});
  } else if (!batch.changes.empty()) {
    const uint64_t last = batch.changes.back().revision.value;
    position_ = kv::Revision(last - (batch.ends_within_entry ? 1 : 0));
  }
  // The client's last event may be much older, and no longer in any history.
  if (state != State::kOpen && position_ > batch.through) {
    batch.progress = true;
    batch.through = position_;
  }
  return state;
}

Watch::State Watch::read_next(size_t bytes_max, Batch& batch) {
  const bool closed = feed_->closed();
  const ChangeHistory::End end = feed_->history().end();
  if (busy_ && !request_.patient && fell_behind(end.offset)) {
    MR_COVERAGE("service: watcher too slow");
    return State::kLagging;
  }
  if (!busy_ || at_ >= seen_) seen_ = end.offset;
  // The list of changes takes memory too, however short their keys are.
  constexpr size_t kBytesPerListedChange = 128;
  constexpr size_t kBatchChangesMin = 128;
  const size_t changes_max = limit_of("changes per batch", kBatchChangesMax);
  const size_t enough_changes = std::max(kBatchChangesMin, bytes_max / kBytesPerListedChange);
  size_t entry_changes = 0;
  size_t bytes = 0;
  bool full = false;
  while (!full && at_ < end.offset) {
    const std::optional<ChangeHistory::Slice> slice = feed_->history().read(at_);
    if (!slice) {
      // Leave out an index that may be incomplete; the client gets it after reconnecting.
      std::erase_if(batch.changes,
                    [this](const kv::Change& change) { return change.revision == after_; });
      return State::kLagging;
    }
    const size_t changes_before = batch.changes.size();
    std::string_view rest = slice->bytes;
    for (kv::Change change; !rest.empty();) {
      const size_t left = rest.size();
      ChangeHistory::next(rest, change);
      full = bytes >= bytes_max && change.revision != after_;
      const bool is_wanted = !full && change.revision > from_ && matches(change.key);
      // A stream cannot move to another member within an entry, so a small entry is completed.
      const size_t counted = change.revision == after_ ? entry_changes : batch.changes.size();
      if (is_wanted && (counted >= enough_changes || batch.changes.size() >= changes_max)) {
        full = true;
        batch.ends_within_entry = change.revision == after_;
      }
      if (full) break;
      at_ += left - rest.size();
      if (!is_wanted) continue;
      entry_changes = change.revision == after_ ? entry_changes + 1 : 1;
      after_ = change.revision;
      bytes += change.key.size() + change.value.size();
      batch.changes.push_back(change);
    }
    if (batch.changes.size() > changes_before) batch.owners.push_back(slice->owner);
  }
  busy_ = !batch.changes.empty();
  if (request_.confirm && busy_) {
    batch.progress = true;
    batch.through = kv::Revision(after_.value - (batch.ends_within_entry ? 1 : 0));
  }
  if (full) return State::kOpen;
  if (request_.split_at) {
    batch.progress = true;
    batch.through = request_.split_at;
    return State::kLagging;
  }
  after_ = std::max(after_, end.applied);
  if (after_ <= end.applied) batch.reached = after_;
  // The history of a replica that replaces this one may begin after the last sign of life.
  if (std::exchange(progress_due_, false) || closed) {
    batch.progress = true;
    if (batch.reached) batch.through = after_;
  }
  return closed ? State::kGone : State::kOpen;
}

}  // namespace multiraft::service
