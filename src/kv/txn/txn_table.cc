#include "kv/txn/txn_table.h"

#include <algorithm>

#include "base/assert.h"
#include "base/span.h"

namespace multiraft::kv {
namespace {

/// The lock that the entry of this revision has made.
template <class Map>
auto entry_of(Map& map, std::string_view key, Revision revision) {
  const auto [first, last] = map.equal_range(key);
  const auto found =
      std::find_if(first, last, [&](const auto& each) { return each.second.revision == revision; });
  MR_ASSERT(found != last);
  return found;
}

template <class Map>
auto entries_held_by(const TxnId& id, const Map& map, std::string_view start,
                     std::string_view end) {
  std::vector<std::pair<std::string, typename Map::mapped_type>> held;
  for (auto [at, last] = entries_in(map, {start, end}); at != last; ++at) {
    if (at->second.holder->id == id) held.emplace_back(*at);
  }
  return held;
}

size_t memory_of(std::string_view key, const Lock& lock) {
  return lock_memory(key) + (lock.counts_holder ? holder_memory(lock.holder->id) : 0);
}

size_t memory_of(const TxnRows& rows) {
  size_t bytes = 0;
  for (const auto& record : rows.records) bytes += record_memory(record.first);
  for (const auto& [key, lock] : rows.locks) bytes += memory_of(key, lock);
  for (const auto& [start, span] : rows.spans)
    bytes += span_memory({start, span.end}, span.holder->id);
  return bytes;
}

}  // namespace

void TxnRows::for_each_lock(
    absl::FunctionRef<void(const std::string&, const Holder&)> visit) const {
  for (const auto& [key, lock] : locks) visit(key, *lock.holder);
  for (const auto& [start, span] : spans) visit(start, *span.holder);
}

TxnTable::TxnTable(GroupId group, TxnTables* all)
    : group_(group),
      all_(all),
      memory_of_all_(all != nullptr ? all->memory_bytes_
                                    : std::make_shared<std::atomic<size_t>>(0)) {}

TxnTable::~TxnTable() { *memory_of_all_ -= memory_bytes_; }

void TxnTable::set_memory(size_t bytes) {
  // The difference may wrap around, which subtracts it.
  *memory_of_all_ += bytes - std::exchange(memory_bytes_, bytes);
}

std::optional<Lock> TxnTable::lock_of(std::string_view key, const TxnId* id) const {
  const MutexLock lock(mutex_);
  for (auto [at, last] = rows_.locks.equal_range(key); at != last; ++at) {
    if (id == nullptr || at->second.holder->id == *id) return at->second;
  }
  if (!spanned_.contains(key)) return std::nullopt;
  for (auto at = rows_.spans.upper_bound(key); at != rows_.spans.begin();) {
    const SpanLock& span = (--at)->second;
    if (key < span.end && (id == nullptr || span.holder->id == *id)) {
      return Lock{.holder = span.holder, .revision = span.revision, .mode = span.mode};
    }
  }
  return std::nullopt;
}

bool TxnTable::is_locked(const Claim& claim) const {
  if (claim.is_span()) return first_lock(claim.start, claim.span_end, claim.mode).has_value();
  const MutexLock lock(mutex_);
  const auto found = rows_.locks.find(claim.start);
  return (found != rows_.locks.end() && !are_compatible(found->second.mode, claim.mode)) ||
         (claim.mode == LockMode::kRead ? spanned_exclusively_ : spanned_).contains(claim.start);
}

std::optional<std::string> TxnTable::first_lock(std::string_view start, std::string_view end,
                                                LockMode mode) const {
  const MutexLock lock(mutex_);
  std::optional<std::string> spanned =
      (mode == LockMode::kRead ? spanned_exclusively_ : spanned_).first_in(start, end);
  if (spanned && *spanned == start) return spanned;
  for (auto [at, last] =
           entries_in(rows_.locks, {start, spanned ? std::string_view(*spanned) : end});
       at != last; ++at) {
    if (!are_compatible(at->second.mode, mode)) return at->first;
  }
  return spanned;
}

std::optional<AddBounds> TxnTable::adds_of(std::string_view key) const {
  const MutexLock lock(mutex_);
  std::optional<AddBounds> all;
  for (auto [at, last] = rows_.locks.equal_range(key);
       at != last && at->second.mode == LockMode::kAdd; ++at) {
    // Each lock was granted only if this sum had room for it.
    (all ? *all : all.emplace()).include(at->second.adds);
  }
  return all;
}

std::vector<std::pair<std::string, Lock>> TxnTable::locks_of(const TxnId& id,
                                                             std::string_view start,
                                                             std::string_view end) const {
  const MutexLock lock(mutex_);
  return entries_held_by(id, rows_.locks, start, end);
}

std::vector<std::pair<std::string, SpanLock>> TxnTable::spans_of(const TxnId& id,
                                                                 std::string_view start,
                                                                 std::string_view end) const {
  const MutexLock lock(mutex_);
  return entries_held_by(id, rows_.spans, start, end);
}

size_t TxnTable::stored_bytes(const TxnId& id, std::string_view start, std::string_view end) const {
  const MutexLock lock(mutex_);
  size_t bytes = 0;
  for (auto [at, last] = entries_in(rows_.locks, {start, end}); at != last; ++at) {
    if (at->second.holder->id == id) bytes += 2 * at->first.size() + at->second.value_bytes;
  }
  return bytes;
}

bool TxnTable::has_record(const TxnId& id) const {
  const MutexLock lock(mutex_);
  return rows_.records.contains(id);
}

std::optional<Fence> TxnTable::fence_at(std::string_view start) const {
  const MutexLock lock(mutex_);
  const auto found = rows_.fences.find(start);
  return found == rows_.fences.end() ? std::nullopt : std::optional(found->second);
}

void TxnTable::inspect(absl::FunctionRef<void(const TxnRows&)> visit) const {
  const MutexLock lock(mutex_);
  visit(rows_);
}

// -- For readers.

void TxnTable::for_each_change(std::string_view start, std::string_view end,
                               absl::FunctionRef<bool(const std::string&, Change)> take) const {
  for (auto [at, last] = entries_in(rows_.locks, {start, end}); at != last; ++at) {
    if (at->second.changes && !take(at->first, {at->second.revision, at->second.mode})) return;
  }
  for (auto [at, last] = entries_in(visible_, {start, end}); at != last; ++at) {
    if (!take(at->first, at->second)) return;
  }
}

bool TxnTable::changes_through(std::string_view start, std::string_view end,
                               Revision through) const {
  const MutexLock lock(mutex_);
  bool found = false;
  for_each_change(start, end, [&](const std::string&, Change change) {
    found = found || change.revision <= through;
    return !found;
  });
  return found;
}

Revision TxnTable::newest_change(std::string_view start, std::string_view end) const {
  const MutexLock lock(mutex_);
  Revision newest;
  for_each_change(start, end, [&](const std::string&, Change change) {
    newest = std::max(newest, change.revision);
    return true;
  });
  return newest;
}

std::optional<ChangingKey> TxnTable::first_change(std::string_view start, std::string_view end,
                                                  bool reverse,
                                                  absl::FunctionRef<void()> take_view) const {
  const MutexLock lock(mutex_);
  take_view();
  const std::string* first = nullptr;
  bool is_added_to = false;
  for_each_change(start, end, [&](const std::string& key, Change change) {
    if (first == nullptr || (reverse ? key > *first : key < *first)) {
      first = &key;
      is_added_to = false;
    }
    is_added_to = is_added_to || (change.mode == LockMode::kAdd && key == *first);
    return true;
  });
  return first == nullptr ? std::nullopt : std::optional(ChangingKey{*first, is_added_to});
}

bool TxnTable::changes_any(std::span<const Claim> claims,
                           absl::FunctionRef<void()> take_view) const {
  const MutexLock lock(mutex_);
  take_view();
  if (empty_) return false;
  bool found = false;
  for (const Claim& claim : claims) {
    if (found || claim.mode == LockMode::kAdd) continue;
    for_each_change(claim.start, claim.behind(), [&found](const std::string&, Change) {
      found = true;
      return false;
    });
  }
  return found;
}

bool TxnTable::changes_any(const Transaction& transaction,
                           absl::FunctionRef<void()> take_view) const {
  {
    const MutexLock lock(mutex_);
    if (empty_) {
      take_view();
      return false;
    }
  }
  return changes_any(claims_of(transaction), take_view);
}

bool TxnTable::has_adds(std::string_view key, absl::FunctionRef<void()> take_view) const {
  const MutexLock lock(mutex_);
  take_view();
  if (empty_) return false;
  bool found = false;
  for_each_change(key, key_after(key), [&found](const std::string&, Change change) {
    found = found || change.mode == LockMode::kAdd;
    return !found;
  });
  return found;
}

void TxnTable::on_release(Task wake) {
  const MutexLock lock(mutex_);
  waiting_.push_back(std::move(wake));
}

// -- Stuck transactions.

void TxnTable::set_stuck(std::map<TxnId, GroupId> homes) {
  const MutexLock lock(mutex_);
  stuck_.swap(homes);
}

std::optional<GroupId> TxnTable::home_if_stuck(const Holder& holder) const {
  const auto found = stuck_.find(holder.id);
  return found == stuck_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<GroupId> TxnTable::stuck_home(std::span<const Claim> claims) const {
  const MutexLock lock(mutex_);
  if (stuck_.empty()) return std::nullopt;
  for (const Claim& claim : claims) {
    const std::string end = claim.behind();
    // All locks of a key have the same mode, so the many adds of a counter need no visit.
    for (auto [at, last] = entries_in(rows_.locks, {claim.start, end}); at != last; ++at) {
      if (are_compatible(at->second.mode, claim.mode)) {
        if (claim.is_span()) continue;
        break;
      }
      if (const auto home = home_if_stuck(*at->second.holder)) return home;
    }
    if (!spanned_.first_in(claim.start, end)) continue;
    for (auto at = rows_.spans.begin(); at != rows_.spans.end() && at->first < end; ++at) {
      const SpanLock& span = at->second;
      if (span.end <= claim.start || are_compatible(span.mode, claim.mode)) continue;
      if (const auto home = home_if_stuck(*span.holder)) return home;
    }
  }
  return std::nullopt;
}

std::optional<GroupId> TxnTable::stuck_home(std::string_view start, std::string_view end,
                                            Revision through) const {
  const MutexLock lock(mutex_);
  if (stuck_.empty()) return std::nullopt;
  for (auto [at, last] = entries_in(rows_.locks, {start, end}); at != last; ++at) {
    if (!at->second.changes || at->second.revision > through) continue;
    if (const auto home = home_if_stuck(*at->second.holder)) return home;
  }
  return std::nullopt;
}

// -- Changes.

void TxnTable::cover_spans(const TxnRows& rows) {
  for (const auto& [start, span] : rows.spans) {
    spanned_.add(start, span.end);
    if (span.mode == LockMode::kWrite) spanned_exclusively_.add(start, span.end);
  }
}

void TxnTable::index(const TxnRows& rows) {
  cover_spans(rows);
  for (const auto& [key, added] : rows.locks) {
    if (added.mode == LockMode::kAdd) has_had_adds_ = true;
    // A step checks the table before it adds to it, and the ranges of a merge have no key in
    // common.
    const auto other = rows_.locks.find(key);
    MR_ASSERT_MSG(other == rows_.locks.end() || are_compatible(other->second.mode, added.mode),
                  "a key is locked twice");
  }
}

void TxnTable::keep_visible(const std::string& key, const Lock& lock) {
  if (lock.changes) visible_.emplace(key, Change{lock.revision, lock.mode});
}

void TxnTable::add(TxnRows rows) {
  if (rows.empty()) return;
  {
    const MutexLock lock(mutex_);
    const size_t offered_bytes = memory_of(rows);
    index(rows);
    rows_.locks.merge(rows.locks);
    rows_.spans.merge(rows.spans);
    rows_.records.merge(rows.records);
    rows_.fences.merge(rows.fences);
    set_memory(memory_bytes_ + offered_bytes - memory_of(rows));
    // merge() leaves behind the entries whose keys exist already.
    MR_ASSERT_MSG(rows.fences.empty(), "a range has two fences at one key");
    if (!empty_.exchange(false) || all_ == nullptr) return;
  }
  const MutexLock lock(all_->mutex_);
  all_->tables_[group_] = weak_from_this();
}

void TxnTable::remove_lock(std::string_view key, Revision revision) {
  const MutexLock lock(mutex_);
  const auto found = entry_of(rows_.locks, key, revision);
  // Readers see the old value until the engine has committed this entry. They must keep waiting for
  // the lock until then, so it stays in `visible_` until settle().
  keep_visible(found->first, found->second);
  set_memory(memory_bytes_ - memory_of(key, found->second));
  rows_.locks.erase(found);
  has_released_ = true;
}

void TxnTable::remove_span(std::string_view start, Revision revision) {
  const MutexLock lock(mutex_);
  const auto found = entry_of(rows_.spans, start, revision);
  const SpanLock& span = found->second;
  set_memory(memory_bytes_ - span_memory({start, span.end}, span.holder->id));
  spanned_.remove(start, span.end);
  if (span.mode == LockMode::kWrite) spanned_exclusively_.remove(start, span.end);
  rows_.spans.erase(found);
  has_released_ = true;
}

void TxnTable::remove_record(const TxnId& id) {
  const MutexLock lock(mutex_);
  const size_t removed = rows_.records.erase(id);
  MR_ASSERT(removed == 1);
  set_memory(memory_bytes_ - record_memory(id));
}

void TxnTable::remove_fence(std::string_view start) {
  const MutexLock lock(mutex_);
  const auto found = rows_.fences.find(start);
  MR_ASSERT(found != rows_.fences.end());
  rows_.fences.erase(found);
}

void TxnTable::drop_from(std::string_view key) {
  const MutexLock lock(mutex_);
  has_released_ = has_released_ || !rows_.spans.empty();
  rows_.spans.erase(rows_.spans.lower_bound(key), rows_.spans.end());
  for (auto& entry : rows_.spans) {
    if (entry.second.end > key) entry.second.end = key;
  }
  spanned_ = spanned_exclusively_ = {};
  cover_spans(rows_);
  for (auto at = rows_.locks.lower_bound(key); at != rows_.locks.end();
       at = rows_.locks.erase(at)) {
    keep_visible(at->first, at->second);
    has_released_ = true;
  }
  rows_.records.erase(rows_.records.lower_bound({std::string(key), {}}), rows_.records.end());
  rows_.fences.erase(rows_.fences.lower_bound(key), rows_.fences.end());
  set_memory(memory_of(rows_));
}

void TxnTable::expect(const TxnRows& rows) {
  const MutexLock lock(mutex_);
  for (const auto& [key, held] : rows.locks) {
    if (held.mode == LockMode::kAdd) has_had_adds_ = true;
    keep_visible(key, held);
  }
  if (!visible_.empty()) empty_ = false;
}

void TxnTable::replace(TxnRows rows) {
  const bool has_rows = !rows.empty();
  {
    const MutexLock lock(mutex_);
    rows_ = {};
    spanned_ = spanned_exclusively_ = {};
    index(rows);
    rows_ = std::move(rows);
    rows_.loaded_holders.clear();
    set_memory(memory_of(rows_));
    has_released_ = true;
    empty_ = false;  // Until settle().
  }
  settle();
  if (!has_rows || all_ == nullptr) return;
  const MutexLock lock(all_->mutex_);
  all_->tables_[group_] = weak_from_this();
}

void TxnTable::close() {
  {
    const MutexLock lock(mutex_);
    waiting_.clear();
  }
  replace({});
}

void TxnTable::settle() {
  if (empty_) return;
  std::vector<Task> woken;
  {
    const MutexLock lock(mutex_);
    visible_.clear();
    empty_ = rows_.empty();
    if (empty_) stuck_.clear();  // The sweeper no longer looks at this table.
    if (std::exchange(has_released_, false)) woken.swap(waiting_);
  }
  // The callbacks run without the mutex, so that they cannot deadlock with this table.
  for (Task& wake : woken) wake();
}

std::vector<std::shared_ptr<TxnTable>> TxnTables::busy() {
  std::vector<std::shared_ptr<TxnTable>> busy;
  const MutexLock lock(mutex_);
  std::erase_if(tables_, [&](const auto& entry) {
    std::shared_ptr<TxnTable> table = entry.second.lock();
    if (table == nullptr || table->empty()) return true;
    busy.push_back(std::move(table));
    return false;
  });
  return busy;
}

}  // namespace multiraft::kv
