#include "service/watch/audience.h"

#include <optional>
#include <utility>
#include <vector>

#include "base/assert.h"

namespace multiraft::service {
namespace {

bool is_single_key(Span keys) {
  return keys.end.ends_with('\0') && keys.end.substr(0, keys.end.size() - 1) == keys.start;
}

size_t watched_key_hash(std::string_view key) { return std::hash<std::string_view>()(key); }

}  // namespace

Audience::Audience(env::Executor& executor, std::shared_ptr<const ChangeHistory> history)
    : executor_(executor),
      history_(std::move(history)),
      sleepers_by_span_(/*seed=*/history_->end().offset) {}

void Audience::add(ChangeListener& listener) {
  listener.serial_ = ++last_serial_;
  awake_.emplace_hint(awake_.end(), listener.serial_, &listener);
}

void Audience::remove(ChangeListener& listener) {
  if (awake_.erase(listener.serial_) > 0) return;
  const auto sleeper = asleep_.extract(listener.serial_);
  MR_ASSERT_MSG(!sleeper.empty(), "the listener was not added");
  const Span keys = sleeper.mapped().keys;
  if (!is_single_key(keys)) return sleepers_by_span_.erase(keys, listener.serial_);
  const auto of_key = sleepers_by_key_.find(watched_key_hash(keys.start));
  of_key->second.erase(listener.serial_);
  if (of_key->second.empty()) sleepers_by_key_.erase(of_key);
}

void Audience::sleep(ChangeListener& listener, Span keys, ChangeHistory::End read) {
  if (awake_.erase(listener.serial_) == 0) return;
  if (asleep_.empty()) checked_ = read;
  MR_ASSERT_MSG(checked_.offset <= read.offset, "a listener would sleep through unread changes");
  listener.serial_ = ++last_serial_;
  asleep_.emplace_hint(asleep_.end(), listener.serial_, Sleeper{&listener, keys});
  if (is_single_key(keys)) {
    sleepers_by_key_[watched_key_hash(keys.start)].insert(listener.serial_);
  } else {
    sleepers_by_span_.insert(keys, listener.serial_, listener.serial_);
  }
}

void Audience::report_skipped(ChangeListener& listener) const {
  if (asleep_.contains(listener.serial_)) listener.on_skipped(checked_);
}

void Audience::notify(bool is_closed) {
  if (is_closed) is_closed_.store(true);
  if (is_notified_.exchange(true)) return;
  executor_.post([self = shared_from_this()] { self->dispatch(); });
}

void Audience::dispatch() {
  is_notified_.store(false);
  if (!asleep_.empty()) {
    // The end is read before the range is checked, so that no sleeper skips past a split. If the
    // range has not changed since the first of them fell asleep, it has not changed for any.
    const ChangeHistory::End end = history_->end();
    const bool may_sleep = !is_closed_.load() && asleep_.begin()->second.listener->may_sleep();
    if (may_sleep && wake_matching(end.offset)) {
      checked_ = end;
    } else {
      while (!asleep_.empty()) wake(*asleep_.begin()->second.listener);
    }
  }
  // A call may add and remove listeners. New ones already know of the changes.
  const uint64_t last = last_serial_;
  for (auto next = awake_.begin(); next != awake_.end() && next->first <= last;) {
    const uint64_t serial = next->first;
    next->second->on_changes();
    next = awake_.upper_bound(serial);
  }
}

bool Audience::wake_matching(ChangeHistory::Offset end) {
  std::vector<uint64_t> matching;
  for (ChangeHistory::Offset at = checked_.offset; at < end && !asleep_.empty();) {
    const std::optional<ChangeHistory::Slice> slice = history_->read(at);
    if (!slice) return false;
    std::string_view rest = slice->bytes.substr(0, end - at);
    at += rest.size();
    for (kv::Change change; ChangeHistory::next(rest, change);) {
      const auto of_key = sleepers_by_key_.find(watched_key_hash(change.key));
      if (of_key != sleepers_by_key_.end()) {
        matching.assign(of_key->second.begin(), of_key->second.end());
      }
      sleepers_by_span_.for_each_at(change.key,
                                    [&](uint64_t serial) { matching.push_back(serial); });
      // They leave the index at once, so that each is found once even if all its keys are deleted.
      for (const uint64_t serial : matching) wake(*asleep_.at(serial).listener);
      matching.clear();
    }
  }
  return true;
}

void Audience::wake(ChangeListener& listener) {
  listener.on_skipped(checked_);
  remove(listener);
  add(listener);
}

}  // namespace multiraft::service
