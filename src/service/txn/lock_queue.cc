#include "service/txn/lock_queue.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "kv/txn/txn_table.h"

namespace multiraft::service {
namespace {

/// Releases wake the queue at once. The tick is for deadlines, and for ranges that freeze.
constexpr int64_t kLockTickNs = 50 * env::kMillisecond;
/// A span that takes longer is probably stuck, and must not keep requests from free keys.
constexpr int64_t kYieldToSpansNs = 200 * env::kMillisecond;
constexpr size_t kFewWaiting = 64;
/// A request with its callbacks, and each of its keys with its line.
constexpr size_t kRequestBytes = 1'024;
constexpr size_t kKeyBytes = 160;

Status still_locked(GroupId group) {
  return {StatusCode::kUnavailable,
          "a transaction across ranges has held or awaited one of the keys for too long: try "
          "again. GET /v1/ranges/" +
              to_string(group) + " shows the locks, and /v1/health the ranges without a majority"};
}

Status queue_stopped() {
  return {StatusCode::kUnavailable, "this node is shutting down: ask another one"};
}

Status coordinator_failed() {
  return {StatusCode::kUnavailable,
          "the node that coordinates the transaction has not responded: try again"};
}

Status too_many_locks() {
  return {StatusCode::kOverloaded,
          "the transactions in progress hold as many locks as this node has memory for: try again "
          "in a moment"};
}

host::WriteResult not_proposed(Status why) {
  host::WriteResult result;
  result.status = std::move(why);
  return result;
}

}  // namespace

Status LockQueue::admit_waiting(const admission::Account& account, size_t in_range,
                                size_t on_key) const {
  if (on_key < limit_of("waiters per key", kWaitingPerKeyMax) &&
      in_range < limit_of("waiters per range", kWaitingPerRangeMax) &&
      (waiting_ < kWaitingMax || in_range < kFewWaiting)) {
    return Status::ok();
  }
  account.tenant().count_denial(admission::Resource::kLockWaits);
  return {StatusCode::kOverloaded,
          "too many requests are waiting for locked keys: try again after a moment"};
}

size_t LockQueue::memory_of(const Writer& writer) {
  size_t bytes = kRequestBytes + writer.entry.size();
  for (const kv::Claim& claim : writer.claims) bytes += kKeyBytes + claim.start.size();
  return bytes;
}

void LockQueue::write(admission::Account account, GroupId group, Reader reader, SharedBytes command,
                      Written done) {
  if (is_stopped_) return done(not_proposed(queue_stopped()));
  const env::MonotonicTime now = clock_.now();
  Writer writer{std::move(account), std::move(command), std::move(done), now, now};
  name_keys(writer);
  Result<admission::Charge> memory = writer.account.charge(memory_of(writer));
  if (!memory) return writer.done(not_proposed(memory.status()));
  writer.memory = std::move(*memory);
  Range& range = ranges_[group];
  range.read_with(std::move(reader));
  const size_t in_range = range.writers.size() + range.reads.size();
  const auto place = range.writers.insert(range.writers.end(), std::move(writer));
  ++waiting_;
  // A new writer cannot let any other one advance, so only it needs a look.
  if (look_at(group, range, place, /*is_frozen=*/false)) {
    const size_t on_key = place->joined.back()->second.size() - 1;
    Status admitted = admit_waiting(place->account, in_range, on_key);
    if (admitted) return expect_news(group, range);
    answer(range, place, not_proposed(std::move(admitted)));
  }
  forget_if_idle(group);
}

void LockQueue::read(admission::Account account, GroupId group, Reader reader, std::string start,
                     std::string end, kv::Revision through, Callback<void(Status)> done) {
  if (is_stopped_) return done(queue_stopped());
  Result<admission::Charge> memory =
      account.charge(kRequestBytes + 3 * start.size() + 2 * end.size());
  if (!memory) return done(memory.status());
  Range& range = ranges_[group];
  const auto others = range.reads_by_start.find(start);
  Status admitted = admit_waiting(account, range.writers.size() + range.reads.size(),
                                  others == range.reads_by_start.end() ? 0 : others->second);
  if (!admitted) {
    forget_if_idle(group);
    return done(std::move(admitted));
  }
  MR_COVERAGE("service: read waits for a lock");
  range.read_with(reader);
  ++range.reads_by_start[start];
  const env::MonotonicTime deadline = account.wait_until(clock_.now());
  range.reads.push_back({std::move(account), std::move(*memory), std::move(reader),
                         std::move(start), std::move(end), through, deadline, std::move(done)});
  ++waiting_;
  expect_news(group, range);
}

void LockQueue::stop() {
  is_stopped_ = true;
  std::vector<GroupId> groups;
  for (const auto& entry : ranges_) groups.push_back(entry.first);
  for (const GroupId group : groups) look(group, true);
}

// -- Lines.

void LockQueue::name_keys(Writer& writer) {
  if (const std::optional<kv::Step> step = kv::decode_step(writer.command)) {
    writer.may_wait = step->waits;
    writer.coordinator = step->coordinator.node;
    writer.asked = writer.asked + -(int64_t{step->age_ms} * env::kMillisecond);
    if (step->kind == kv::Step::Kind::kLock) writer.id = step->id;
    writer.claims = kv::claims_of(step->part);
    writer.lock_bytes = kv::holder_memory(step->id) + (writer.id ? 0 : kv::record_memory(step->id));
    for (const std::string_view key : kv::keys_of(step->part))
      writer.lock_bytes += kv::lock_memory(key);
    for (const kv::Claim& claim : writer.claims) {
      if (claim.is_span()) writer.lock_bytes += kv::span_memory(claim, step->id);
    }
    return;
  }
  if (kv::takes_time(writer.command)) writer.entry = kv::with_time(writer.command, kv::WallTime(1));
  const SharedBytes& entry = writer.entry.empty() ? writer.command : writer.entry;
  kv::CommandView view;
  if (kv::decode_command(entry, view) != kv::ResultCode::kApplied) return;
  if (view.kind == kv::CommandKind::kDeleteRange) {
    const std::string_view end = view.end.empty() ? kv::keyspace_end() : view.end;
    if (view.key < end) writer.claims.push_back({view.key, end});
    return;
  }
  // The keys of other kinds join those of the transaction, which is empty for them.
  if (!view.key.empty()) view.transaction.then.push_back({.key = view.key});
  for (const kv::LoadedRow& row : view.load.rows) view.transaction.then.push_back({.key = row.key});
  for (const kv::ExpiringKey& expiring : view.expiring) {
    view.transaction.then.push_back({.key = expiring.key});
  }
  writer.claims = kv::claims_of(view.transaction);
}

bool LockQueue::advance(Range& range, Writer& writer) {
  if (writer.id) {
    // A repetition must not stand behind those who wait for its own locks.
    const std::optional<kv::Lock> held =
        range.reader->transactions()->lock_of(writer.claims.front().start);
    if (held && held->holder->id == *writer.id) return true;
  }
  if (writer.is_behind_span && !writer.yields_to_spans) leave_last_line(range, writer);
  for (;;) {
    writer.holds_joined = writer.holds_joined || is_turn(range, writer, writer.joined.back());
    if (!writer.holds_joined) return false;
    writer.is_behind_span = false;
    if (writer.begun_claims > 0) {
      const kv::Claim& claim = writer.claims[writer.begun_claims - 1];
      if (claim.is_span() && pass_free_keys(range, writer, claim)) continue;
    }
    if (writer.begun_claims == writer.claims.size()) return true;
    const std::string* const behind_span =
        writer.yields_to_spans ? span_ahead(range, writer) : nullptr;
    writer.is_behind_span = behind_span != nullptr;
    join_line(range, writer,
              behind_span != nullptr ? *behind_span
                                     : std::string(writer.claims[writer.begun_claims++].start));
  }
}

void LockQueue::join_line(Range& range, Writer& writer, std::string key) {
  const Lines::iterator joined = range.lines.try_emplace(std::move(key)).first;
  auto& line = joined->second;
  // Nobody passes the one that holds the key.
  const auto stays_ahead = [&](const Writer* other) {
    return other->asked <= writer.asked || other->holds_joined || other->joined.back() != joined;
  };
  line.insert(std::find_if(line.rbegin(), line.rend(), stays_ahead).base(), &writer);
  writer.joined.push_back(joined);
  writer.holds_joined = false;
}

/// Requests for ever higher keys, as in a queue of jobs, could stay ahead of a span for ever. So a
/// request for a key that a span has yet to reach first takes the key at which that span waits. It
/// must hold only lower keys for that, or it would break the ascending order.
const std::string* LockQueue::span_ahead(const Range& range, const Writer& writer) {
  const std::string_view key = writer.claims[writer.begun_claims].start;
  const auto above = range.passed.upper_bound(key);
  if (above == range.passed.begin()) return nullptr;
  const std::string_view start = std::prev(above)->first;
  if (!writer.joined.empty() && writer.joined.back()->first >= start) return nullptr;
  const Writer& other = *range.lines.find(start)->second.front();
  const std::string& awaited = other.joined.back()->first;
  if (other.holds_joined || key <= awaited || key >= other.claims[other.begun_claims - 1].end)
    return nullptr;
  const kv::TxnTable& locks = *range.reader->transactions();
  const bool holds_higher = writer.id && !(locks.locks_of(*writer.id, start, {}).empty() &&
                                           locks.spans_of(*writer.id, {}, {}).empty());
  return holds_higher ? nullptr : &awaited;
}

/// Each part that another request has passed begins with a line, so this stops before it.
bool LockQueue::pass_free_keys(Range& range, Writer& writer, const kv::Claim& span) {
  const std::string from = kv::key_after(writer.joined.back()->first);
  std::optional<std::string> next = range.reader->transactions()->first_lock(from, span.end);
  const auto line = range.lines.lower_bound(from);
  if (line != range.lines.end() && line->first < (next ? std::string_view(*next) : span.end))
    next = line->first;
  const auto [passed, is_new] = range.passed.try_emplace(span.start);
  if (is_new) writer.passed.push_back(passed);
  passed->second = span.end;
  if (!next) return false;
  join_line(range, writer, std::move(*next));
  passed->second = writer.joined.back()->first;
  return true;
}

bool LockQueue::is_turn(const Range& range, const Writer& writer, Lines::const_iterator line) {
  const std::string& key = line->first;
  if (line->second.front() != &writer) return false;
  if (range.reader->transactions()->lock_of(key)) return false;
  const auto above = range.passed.upper_bound(key);
  return above == range.passed.begin() || std::prev(above)->second <= key;
}

void LockQueue::leave_lines(Range& range, Writer& writer) {
  for (const Passed::iterator span : writer.passed) range.passed.erase(span);
  writer.passed.clear();
  writer.begun_claims = 0;
  while (!writer.joined.empty()) leave_last_line(range, writer);
}

void LockQueue::leave_last_line(Range& range, Writer& writer) {
  const Lines::iterator line = writer.joined.back();
  line->second.erase(std::ranges::find(line->second, &writer));
  if (line->second.empty()) range.lines.erase(line);
  writer.joined.pop_back();
  writer.is_behind_span = false;
  writer.holds_joined = true;
}

// -- Moving on.

bool LockQueue::is_orphan(const Writer& writer) const {
  return writer.has_waited && writer.coordinator && has_failed_(writer.coordinator, writer.arrival);
}

void LockQueue::look(GroupId group, bool is_news) {
  const auto found = ranges_.find(group);
  if (found == ranges_.end()) return;
  Range& range = found->second;
  // A frozen range releases nothing. It refuses, and so sends the request to its heir.
  const bool is_frozen = is_news && range.reader->descriptor().frozen;
  if (is_news) look_at_reads(range, is_frozen);
  bool has_waiters = !range.reads.empty();
  for (Place next = range.writers.begin(); next != range.writers.end();) {
    const Place place = next++;
    if (place->is_proposed) continue;
    place->rests = place->rests && !is_news;
    has_waiters |= look_at(group, range, place, is_frozen);
  }
  has_waiters ? expect_news(group, range) : forget_if_idle(group);
}

bool LockQueue::look_at(GroupId group, Range& range, Place place, bool is_frozen) {
  place->yields_to_spans = clock_.now() - place->arrival < kYieldToSpansNs;
  if (is_stopped_ || clock_.now() >= place->account.wait_until(place->arrival)) {
    answer(range, place, not_proposed(is_stopped_ ? queue_stopped() : still_locked(group)));
  } else if (place->account.has_ended()) {
    answer(range, place, not_proposed(admission::nobody_waits()));
  } else if (is_orphan(*place)) {
    MR_COVERAGE("service: step of a failed coordinator leaves the queue");
    answer(range, place, not_proposed(coordinator_failed()));
  } else if (is_frozen || (!place->rests && advance(range, *place))) {
    propose(group, range, place);
  } else if (!place->may_wait) {
    host::WriteResult refusal;
    refusal.result.code = static_cast<uint64_t>(kv::ResultCode::kLocked);
    answer(range, place, std::move(refusal));
  } else if (place->account.is_due(clock_.now() + kLockTickNs)) {
    answer(range, place, not_proposed(still_locked(group)));
  } else {
    place->has_waited = true;
    return true;
  }
  return false;
}

void LockQueue::forget_if_idle(GroupId group) {
  const auto found = ranges_.find(group);
  if (found->second.writers.empty() && found->second.reads.empty()) ranges_.erase(found);
}

void LockQueue::look_at_reads(Range& range, bool is_frozen) {
  const env::MonotonicTime now = clock_.now();
  range.reads.remove_if([&](WaitingRead& read) {
    const kv::TxnTable& locks = *read.reader->transactions();
    Status status;
    if (!is_frozen && locks.changes_through(read.start, read.end, read.through)) {
      const bool has_time = now < read.deadline && !read.account.is_due(now + kLockTickNs);
      if (!is_stopped_ && has_time && !read.account.has_ended()) return false;
      status = is_stopped_ ? queue_stopped() : still_locked(locks.group());
    }
    --waiting_;
    const auto counted = range.reads_by_start.find(read.start);
    if (--counted->second == 0) range.reads_by_start.erase(counted);
    executor_.defer([done = std::move(read.done), status]() mutable { done(status); });
    return true;
  });
}

void LockQueue::propose(GroupId group, Range& its_range, Place place) {
  if (place->lock_bytes > 0) {
    place->locks = locks_->reserve(place->lock_bytes, /*begins=*/!place->id);
    if (place->locks == nullptr) {
      MR_COVERAGE("service: no memory for more locks");
      place->account.tenant().count_denial(admission::Resource::kLocks);
      return answer(its_range, place, not_proposed(too_many_locks()));
    }
  }
  place->is_proposed = true;
  propose_(place->account, group, place->command,
           if_alive(lifetime_, [this, group, place](host::WriteResult result) {
             Range& range = ranges_.at(group);
             const bool is_locked =
                 result.status &&
                 result.result.code == static_cast<uint64_t>(kv::ResultCode::kLocked);
             if (is_locked && place->may_wait) {
               // The key was locked under another leader. Keeping higher keys could cause a
               // deadlock.
               leave_lines(range, *place);
               place->locks.reset();
               place->is_proposed = false;
               place->rests = true;
             } else {
               answer(range, place, std::move(result));
             }
             look(group, false);
           }));
}

/// In a task of its own, because the callback may come back with the next request.
void LockQueue::answer(Range& range, Place place, host::WriteResult result) {
  leave_lines(range, *place);
  executor_.defer([done = std::move(place->done), result = std::move(result)]() mutable {
    done(std::move(result));
  });
  range.writers.erase(place);
  --waiting_;
}

void LockQueue::expect_news(GroupId group, Range& range) {
  if (!std::exchange(range.listens, true)) {
    range.reader->transactions()->on_release(
        env::posted_to(executor_, if_alive(lifetime_, [this, group] {
                         if (const auto found = ranges_.find(group); found != ranges_.end()) {
                           found->second.listens = false;
                         }
                         look(group, true);
                       })));
  }
  if (std::exchange(ticks_, true)) return;
  executor_.run_at(clock_.now() + kLockTickNs, if_alive(lifetime_, [this] {
                     ticks_ = false;
                     std::vector<GroupId> groups;
                     for (const auto& entry : ranges_) groups.push_back(entry.first);
                     for (const GroupId each : groups) look(each, true);
                   }));
}

}  // namespace multiraft::service
