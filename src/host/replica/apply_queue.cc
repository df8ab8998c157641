#include "host/replica/apply_queue.h"

#include <algorithm>
#include <iterator>

#include "base/assert.h"

namespace multiraft::host {
namespace {

/// Limit for one prepare(): commands may be short, and looking at each one takes time.
constexpr size_t kEntriesAtOnce = 4'096;

}  // namespace

void ApplyQueue::clear() {
  work_.clear();
  applied_of_front_ = ready_ = 0;
  reading_.reset();
  obstacle_ = Status::ok();
}

Task ApplyQueue::prepare(StateMachine& state_machine) {
  MR_ASSERT(!empty() && !reading());
  if (ready_ > 0) return nullptr;
  size_t entries = 0;
  commands_.clear();
  commands_at_.clear();  // Which entries have commands_, from the first.
  size_t begin = applied_of_front_;
  for (const raft::StorageApply& work : work_) {
    for (size_t i = std::exchange(begin, 0); i < work.entries.size(); ++i, ++entries) {
      if (entries == kEntriesAtOnce) break;
      const raft::Entry& entry = work.entries[i];
      if (entry.type != raft::EntryType::kNormal || entry.data.empty()) continue;
      commands_.push_back({entry.index, entry.term, entry.data.view()});
      commands_at_.push_back(entries);
    }
    if (entries == kEntriesAtOnce) break;
  }
  MR_ASSERT(entries > 0);
  StateMachine::Prefetch prefetch;
  if (!commands_.empty()) {
    prefetch = state_machine.prefetch(commands_);
    MR_ASSERT(prefetch.commands <= commands_.size());
    if (prefetch.commands < commands_.size()) entries = commands_at_[prefetch.commands];
  }
  obstacle_ = std::move(prefetch.obstacle);
  if (prefetch.reads) {
    reading_ = entries;
  } else {
    ready_ = entries;
  }
  return std::move(prefetch.reads);
}

ApplyQueue::Piece ApplyQueue::next(size_t bytes_max) const {
  const std::vector<raft::Entry>& entries = work_.front().entries;
  const size_t last = std::min(entries.size(), applied_of_front_ + ready_);
  size_t end = applied_of_front_;
  size_t bytes = 0;
  do {
    bytes += raft::entry_bytes(entries[end++]);
  } while (end < last && bytes < bytes_max);
  return {std::span(entries).subspan(applied_of_front_, end - applied_of_front_), bytes};
}

void ApplyQueue::applied(size_t entries) {
  MR_ASSERT(entries <= ready_);
  ready_ -= entries;
  applied_of_front_ += entries;
  raft::StorageApply& front = work_.front();
  if (applied_of_front_ < front.entries.size()) return;
  if (responses_.empty()) responses_.swap(front.responses);  // Saves an allocation.
  responses_.insert(responses_.end(), std::make_move_iterator(front.responses.begin()),
                    std::make_move_iterator(front.responses.end()));
  work_.pop_front();
  applied_of_front_ = 0;
}

}  // namespace multiraft::host
