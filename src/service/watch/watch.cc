#include "service/watch/watch.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "kv/kv_engine.h"
#include "service/watch/audience.h"
#include "service/watch/lineage_reader.h"

namespace multiraft::service {
namespace {

/// Decides where a batch ends.
class BatchFiller {
 public:
  BatchFiller(size_t bytes_max, Watch::Batch& batch) : bytes_max_(bytes_max), batch_(batch) {}

  /// True if no further entry may begin in this batch.
  bool has_enough_bytes() const { return bytes_ >= bytes_max_; }
  /// Adds the change, unless the batch is full. `is_same_entry` compares it with the previous one.
  bool add(const kv::Change& change, bool is_same_entry) {
    if (has_enough_bytes() && !is_same_entry) return false;
    // A stream has no position within an entry, and cannot move to another member there. So the
    // entry of a transaction is completed, and none begins unless there is room for that.
    const bool is_full =
        is_same_entry
            ? entry_changes_ >= std::max(enough_changes_, limits::kTransactionItemsMax)
            : batch_.changes.size() >= std::min(enough_changes_, limits::kTransactionItemsMax);
    if (is_full || batch_.changes.size() >= changes_max_) {
      batch_.ends_within_entry = is_same_entry;
      return false;
    }
    entry_changes_ = is_same_entry ? entry_changes_ + 1 : 1;
    bytes_ += change.key.size() + change.value.size();
    batch_.changes.push_back(change);
    return true;
  }

 private:
  /// The list of changes takes memory too, however short their keys are.
  static constexpr size_t kBytesPerListedChange = 128;
  static constexpr size_t kBatchChangesMin = 128;

  const size_t bytes_max_;
  Watch::Batch& batch_;
  const size_t changes_max_ = limit_of("changes per batch", Watch::kBatchChangesMax);
  const size_t enough_changes_ = std::max(kBatchChangesMin, bytes_max_ / kBytesPerListedChange);
  size_t entry_changes_ = 0;
  size_t bytes_ = 0;
};

}  // namespace

std::string WatchRequest::keys_end() const {
  if (end) return *end;
  return prefix ? prefix_end(key) : key + '\0';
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
  std::vector<HistoryPiece> pieces = std::move(request.lineage.pieces);
  std::unique_ptr<Watch> watch(
      new Watch(std::move(feed), std::move(request), executor, clock, std::move(wake)));
  const ChangeHistory& history = watch->feed_->history();
  const ChangeHistory::End end = history.end();
  watch->from_ = watch->request_.from.value_or(end.applied);
  if (!watch->request_.from) {
    // A merge may be visible before its commit. An earlier position would promise the changes that
    // the keys have had in the other range.
    const auto annex =
        watch->feed_->last_annex(end.applied, kv::Revision(UINT64_MAX), watch->keys_end_);
    if (annex) watch->from_ = annex->at;
  }
  watch->after_ = watch->from_;
  if (watch->request_.lineage.through) {
    watch->lineage_ = LineageReader::open(std::move(pieces));
    if (!watch->lineage_) return nullptr;
  } else {
    const std::optional<ChangeHistory::Offset> begin = history.find(watch->from_);
    if (!begin) return nullptr;
    watch->at_ = *begin;
  }
  watch->seen_ = end.offset;
  watch->arm_progress();
  return watch;
}

Watch::~Watch() {
  if (timer_ != 0) executor_.cancel(timer_);
  feed_->remove(executor_, *this);
}

void Watch::arm_progress() {
  timer_ = executor_.run_at(clock_.now() + kProgressNs * request_.progress_slowdown, [this] {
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
  State state = lineage_ ? read_lineage(bytes_max, batch) : read_next(bytes_max, batch);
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
  BatchFiller filler(bytes_max, batch);
  bool full = false;
  while (!full && at_ < end.offset) {
    const std::optional<ChangeHistory::Slice> slice = feed_->history().read(at_);
    if (!slice) return end_at_gap(batch);
    const size_t changes_before = batch.changes.size();
    std::string_view rest = slice->bytes;
    for (kv::Change change; !rest.empty();) {
      const size_t left = rest.size();
      ChangeHistory::next(rest, change);
      const bool is_same_entry = change.revision == after_;
      const bool is_wanted = change.revision > from_ && matches(change.key);
      full = is_wanted ? !filler.add(change, is_same_entry)
                       : filler.has_enough_bytes() && !is_same_entry;
      if (full) break;
      at_ += left - rest.size();
      if (is_wanted) after_ = change.revision;
    }
    if (batch.changes.size() > changes_before) batch.owners.push_back(slice->owner);
  }
  busy_ = !batch.changes.empty();
  confirm(batch);
  if (full) return State::kOpen;
  after_ = std::max(after_, end.applied);
  if (after_ <= end.applied) batch.reached = after_;
  // The history of a replica that replaces this one may begin after the last sign of life.
  if (std::exchange(progress_due_, false) || closed) {
    batch.progress = true;
    if (batch.reached) batch.through = after_;
  }
  return closed ? State::kGone : State::kOpen;
}

Watch::State Watch::read_lineage(size_t bytes_max, Batch& batch) {
  BatchFiller filler(bytes_max, batch);
  const kv::Change* change = lineage_->peek();
  for (; change && filler.add(*change, change->revision == after_); change = lineage_->peek()) {
    after_ = change->revision;
    if (batch.owners.empty() || batch.owners.back() != lineage_->owner()) {
      batch.owners.push_back(lineage_->owner());
    }
    lineage_->pop();
  }
  const bool is_full = change != nullptr;
  lineage_->pause();
  if (lineage_->has_lost_changes()) return end_at_gap(batch);
  confirm(batch);
  if (is_full) return State::kOpen;
  batch.progress = true;
  batch.through = request_.lineage.through;
  return State::kLagging;
}

Watch::State Watch::end_at_gap(Batch& batch) const {
  std::erase_if(batch.changes,
                [this](const kv::Change& change) { return change.revision == after_; });
  return State::kLagging;
}

void Watch::confirm(Batch& batch) const {
  if (!request_.confirm || batch.changes.empty()) return;
  batch.progress = true;
  batch.through = kv::Revision(after_.value - (batch.ends_within_entry ? 1 : 0));
}

}  // namespace multiraft::service
