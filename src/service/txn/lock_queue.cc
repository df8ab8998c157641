#include "service/txn/lock_queue.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "kv/txn/txn_table.h"
#include "service/txn/stuck_lock.h"

namespace multiraft::service {
namespace {

/// Releases wake the queue at once. The tick is for deadlines and timers, and for ranges that
/// freeze.
constexpr int64_t kLockTickNs = 50 * env::kMillisecond;
/// A span that takes longer is probably stuck, and must not keep requests from free keys.
constexpr int64_t kYieldToSpansNs = 200 * env::kMillisecond;
/// A commit needs about this many rounds of replication until it has reached all of its ranges.
constexpr int64_t kCommitRounds = 4;
constexpr int64_t kCommitAllowanceNsMax = env::kSecond;
constexpr int64_t kReservedWaitNs = 200 * env::kMillisecond;
/// A read ends its turn itself. This is for one that waits long for the disk.
constexpr uint32_t kReadTurnMs = 1'000;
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

host::WriteResult with_outcome(const kv::Outcome& outcome) {
  host::WriteResult result;
  result.result = kv::encode_outcome(outcome, LogIndex());
  return result;
}

}  // namespace

int64_t LockQueue::commit_allowance_ns() const {
  return std::min(kCommitRounds * proposal_ns_, kCommitAllowanceNsMax);
}

LockQueue::Range& LockQueue::range_of(GroupId group, Reader reader) {
  Range& range = ranges_[group];
  range.id = group;
  range.listens = range.listens && reader == range.reader;
  range.reader = std::move(reader);
  return range;
}

// -- Arrivals.

void LockQueue::write(admission::Account account, GroupId group, Reader reader, SharedBytes command,
                      Written done, uint64_t reservation) {
  Entry entry{.account = std::move(account),
              .arrival = clock_.now(),
              .command = QueuedCommand(std::move(command)),
              .written = std::move(done)};
  QueuedCommand& queued = entry.command;
  if (queued.lock_bytes > 0) entry.place.kind = LockLines::Request::Kind::kLocker;
  entry.place.claims = std::move(queued.claims);
  entry.place.asked = entry.arrival + -(int64_t{queued.age_ms} * env::kMillisecond);
  entry.place.id = queued.id;
  entry.coordinator = queued.coordinator;

  Range& range = range_of(group, std::move(reader));
  std::vector<Selectors> reserved;
  std::vector<kv::Claim> inherited;
  for (Place next = range.entries.begin(); reservation && next != range.entries.end();) {
    const Place place = next++;
    if (place->turn != reservation || place->state != Entry::State::kGranted) continue;
    reserved.push_back(place->keys);
    inherited.insert(inherited.end(), place->place.claims.begin(), place->place.claims.end());
    remove(range, place);
  }
  enter(range, std::move(entry), kv::joined(std::move(inherited)));
}

void LockQueue::take_turn(admission::Account account, GroupId group, Reader reader, Selectors keys,
                          const Reservation& reservation, Granted done) {
  const bool reserves = reservation.id != 0;
  Entry entry{.account = std::move(account),
              .arrival = clock_.now(),
              .coordinator = reservation.coordinator,
              .keys = std::move(keys),
              .granted = std::move(done),
              .turn = reserves ? reservation.id : ++last_read_turn_,
              .hold_ms = reserves ? reservation.hold_ms : kReadTurnMs};
  if (reserves) entry.place.kind = LockLines::Request::Kind::kReservation;
  entry.place.claims = kv::claims_of(*entry.keys);
  entry.place.asked = entry.arrival + -(int64_t{reservation.age_ms} * env::kMillisecond);
  enter(range_of(group, std::move(reader)), std::move(entry));
}

void LockQueue::enter(Range& range, Entry entry, std::span<const kv::Claim> inherited) {
  size_t bytes = kRequestBytes + entry.command.entry.size();
  for (const kv::Claim& claim : entry.place.claims) {
    bytes += kKeyBytes + (entry.keys ? 3 : 1) * (claim.start.size() + claim.span_end.size());
  }
  Result<admission::Charge> memory = entry.account.charge(bytes);
  const size_t in_range = range.entries.size() + range.reads.size();
  const Place place = range.entries.insert(range.entries.end(), std::move(entry));
  waiters_.add(place->account.tenant());
  cover_reserved(range, *place, /*adds=*/true);
  if (!memory) return refuse(range, place, memory.status());
  place->memory = std::move(*memory);
  if (place->is_reservation()) {
    if (Status admitted = waiters_.admit(place->account.tenant(), in_range, 0); !admitted) {
      return refuse(range, place, std::move(admitted));
    }
  }
  // A new request cannot let any other one advance, so only it needs a look.
  if (!look_at(range, place, /*is_frozen=*/false, /*is_news=*/false, inherited)) return;
  Status admitted = place->state == Entry::State::kGranted
                        ? Status::ok()
                        : waiters_.admit(place->account.tenant(), in_range, place->place.rivals());
  admitted ? begin_wait(range) : refuse(range, place, std::move(admitted));
}

void LockQueue::begin_wait(Range& range) {
  expect_news(range);
  if (!on_wait_) return;
  executor_.defer(if_alive(lifetime_, [this, group = range.id] { on_wait_(group); }));
}

bool LockQueue::is_contended(GroupId group) const {
  const auto found = ranges_.find(group);
  if (found == ranges_.end()) return false;
  const Range& range = found->second;
  return !range.reads.empty() || range.entries.size() > range.proposed.size();
}

void LockQueue::read(admission::Account account, GroupId group, Reader reader, std::string start,
                     std::string end, kv::Revision through, Callback<void(Status)> done) {
  if (is_stopped_) return done(queue_stopped());
  if (const auto home = reader->transactions()->stuck_home(start, end, through)) {
    return done(stuck_lock_status(*home));
  }
  Result<admission::Charge> memory =
      account.charge(kRequestBytes + 3 * start.size() + 2 * end.size());
  if (!memory) return done(memory.status());
  Range& range = range_of(group, reader);
  const auto others = range.reads_by_start.find(start);
  Status admitted = waiters_.admit(account.tenant(), range.entries.size() + range.reads.size(),
                                   others == range.reads_by_start.end() ? 0 : others->second);
  if (!admitted) {
    look_soon(range, /*is_news=*/false);
    return done(std::move(admitted));
  }
  MR_COVERAGE("service: read waits for a lock");
  ++range.reads_by_start[start];
  const env::MonotonicTime deadline = account.wait_until(clock_.now());
  range.reads.push_back({std::move(account), std::move(*memory), std::move(reader),
                         std::move(start), std::move(end), through, deadline, std::move(done)});
  waiters_.add(range.reads.back().account.tenant());
  begin_wait(range);
}

void LockQueue::stop() {
  is_stopped_ = true;
  std::vector<GroupId> groups;
  for (auto& [group, range] : ranges_) {
    range.has_news = true;
    groups.push_back(group);
  }
  for (const GroupId group : groups) look(group);
}

// -- Moving on.

bool LockQueue::is_orphan(const Entry& entry) const {
  return (entry.has_waited || entry.state == Entry::State::kGranted) && entry.coordinator &&
         has_failed_(entry.coordinator, entry.arrival);
}

void LockQueue::look_soon(Range& range, bool is_news) {
  range.has_news = range.has_news || is_news;
  if (std::exchange(range.will_look, true)) return;
  executor_.defer(if_alive(lifetime_, [this, group = range.id] { look(group); }));
}

void LockQueue::look(GroupId group) {
  const auto found = ranges_.find(group);
  if (found == ranges_.end()) return;
  Range& range = found->second;
  range.will_look = false;
  const bool is_news = std::exchange(range.has_news, false);
  // A frozen range releases nothing. It refuses, and so sends the request to its heir.
  const bool is_frozen = is_news && range.reader->descriptor().frozen;
  if (is_news) look_at_reads(range, is_frozen);
  note_long_reservations(range);
  bool has_waiters = !range.reads.empty();
  for (Place next = range.entries.begin(); next != range.entries.end();) {
    has_waiters |= look_at(range, next++, is_frozen, is_news);
  }
  if (has_waiters) expect_news(range);
  if (range.entries.empty() && range.reads.empty()) ranges_.erase(found);
}

void LockQueue::note_long_reservations(Range& range) const {
  range.long_reserved = {};
  if (range.reserved.empty()) return;
  const env::MonotonicTime now = clock_.now();
  for (const Entry& entry : range.entries) {
    if (!entry.is_reservation() || entry.state != Entry::State::kGranted ||
        now - entry.since <= kReservedWaitNs + kCommitRounds * proposal_ns_) {
      continue;
    }
    for (const kv::Claim& claim : entry.place.claims) {
      range.long_reserved.add(claim.start, claim.behind());
    }
  }
}

bool LockQueue::look_at(Range& range, Place place, bool is_frozen, bool is_news,
                        std::span<const kv::Claim> inherited) {
  using State = Entry::State;
  if (place->state == State::kProposed) return false;
  const env::MonotonicTime now = clock_.now();
  if (place->state == State::kGranted) {
    if (now < place->until && !is_stopped_ && !is_orphan(*place)) return true;
    MR_COVERAGE("service: a turn ends by its timer");
    end_unused(range, place);
    return false;
  }
  if (is_news) place->state = State::kWaiting;
  LockLines::Request& request = place->place;
  request.yields_to_spans = now - place->arrival < kYieldToSpansNs + commit_allowance_ns();
  Status refusal;
  if (is_stopped_ || now >= place->account.wait_until(place->arrival)) {
    refusal = is_stopped_ ? queue_stopped() : still_locked(range.id);
  } else if (place->account.has_ended()) {
    refusal = admission::nobody_waits();
  } else if (is_orphan(*place)) {
    MR_COVERAGE("service: step of a failed coordinator leaves the queue");
    refusal = coordinator_failed();
  } else if (place->state == State::kWaiting) {
    const kv::TxnTable& locks = *range.reader->transactions();
    // A repetition must not stand behind those who wait for its own locks.
    const bool is_repeated = request.id && (!place->has_waited || is_news) &&
                             locks.lock_of(request.claims.front().start, &*request.id);
    const bool is_turn = is_frozen || is_repeated || range.lines.advance(request, locks, inherited);
    if (is_turn && place->keys && grant(range, place, is_frozen)) return false;
    if (!is_frozen && !is_repeated && (is_turn || is_news || !place->has_waited) &&
        fails_early(range, place, place->has_waited ? request.awaited() : nullptr)) {
      return false;
    }
    if (is_turn && !place->keys) {
      propose(range, place);
      return false;
    }
    // A reservation may last for seconds, and the locks that the transaction has in other ranges
    // would delay further requests meanwhile. Its coordinator drops them, and queues without any.
    const bool gives_way = request.id && request.awaited() != nullptr &&
                           now - place->arrival > kReservedWaitNs &&
                           range.long_reserved.contains(*request.awaited());
    const bool waits_in_order =
        place->command.may_wait && !(request.id && request.id->has_ticket());
    if (waits_in_order ? gives_way : !waits_briefly(range, *place)) {
      kv::Outcome locked{.code = kv::ResultCode::kLocked,
                         .revision = kv::Revision(request.rivals())};
      if (const std::string* const key = request.awaited()) {
        locked.results.push_back({.value = SharedBytes::copy_of(*key)});
      }
      answer(range, place, with_outcome(locked));
      return false;
    }
    // While it waited in vain, it would keep out the requests that can share or avoid that lock.
    if (const auto home =
            is_news || !place->has_waited ? locks.stuck_home(request.claims) : std::nullopt) {
      MR_COVERAGE("service: request meets a stuck lock");
      refusal = stuck_lock_status(*home);
    }
  }
  if (refusal.is_ok() && place->account.is_due(now + kLockTickNs)) refusal = still_locked(range.id);
  if (!refusal.is_ok()) {
    refuse(range, place, std::move(refusal));
    return false;
  }
  place->has_waited = true;
  return true;
}

/// A refusal makes a transaction take a slower way with longer locks. So the lock of a first
/// attempt waits for the turn of a read, and if its coordinator asks for that, also for one earlier
/// transaction. The time limit breaks deadlocks, and ends the wait before most tickets are void.
bool LockQueue::waits_briefly(const Range& range, const Entry& step) const {
  const LockLines::Request& request = step.place;
  if (!request.id || clock_.now() - step.arrival >= 2 * commit_allowance_ns()) return false;
  if (step.command.may_wait && (step.has_waited || request.rivals() == 0)) return true;
  const auto is_read = [](const Entry& other) { return other.keys && !other.is_reservation(); };
  const auto is_taken = [&](const kv::Claim& claim) {
    return range.reader->transactions()->is_locked(claim) ||
           range.reserved.first_in(claim.start, claim.behind());
  };
  return std::ranges::any_of(range.entries, is_read) &&
         std::ranges::none_of(request.claims, is_taken);
}

bool LockQueue::fails_early(Range& range, Place place, const std::string* key) {
  std::span<const kv::Compare> compares = place->command.compares;
  if (key != nullptr) {
    const auto compare = std::ranges::find(compares, *key, &kv::Compare::key);
    compares = compare == compares.end() ? compares.first(0) : std::span(&*compare, 1);
  }
  const Refutation refutation = refute(*range.reader, compares);
  const bool is_step = place->command.kind == kv::CommandKind::kStep;
  if (refutation == Refutation::kNone || (!is_step && refutation != Refutation::kCertain)) {
    return false;
  }
  MR_COVERAGE("service: a transaction fails without a turn");
  if (is_step) {
    answer(range, place,
           with_outcome({.code = kv::ResultCode::kConditionFailed,
                         .revision = kv::Revision(static_cast<uint64_t>(refutation))}));
  } else if (std::optional<SharedBytes> rejection = place->command.as_rejection()) {
    // It may be the retry of a transaction that has changed the key itself.
    propose_(place->account, range.id, std::move(*rejection), std::move(place->written));
    remove(range, place);
  } else {
    answer(range, place, with_outcome({.revision = {}}));
  }
  return true;
}

void LockQueue::look_at_reads(Range& range, bool is_frozen) {
  const env::MonotonicTime now = clock_.now();
  range.reads.remove_if([&](WaitingRead& read) {
    const kv::TxnTable& locks = *read.reader->transactions();
    Status status;
    if (!is_frozen && locks.changes_through(read.start, read.end, read.through)) {
      const bool has_time = now < read.deadline && !read.account.is_due(now + kLockTickNs);
      const std::optional<GroupId> home = locks.stuck_home(read.start, read.end, read.through);
      if (!is_stopped_ && has_time && !home && !read.account.has_ended()) return false;
      status = is_stopped_ ? queue_stopped()
               : home      ? stuck_lock_status(*home)
                           : still_locked(locks.group());
    }
    waiters_.remove(read.account.tenant());
    const auto counted = range.reads_by_start.find(read.start);
    if (--counted->second == 0) range.reads_by_start.erase(counted);
    executor_.defer([done = std::move(read.done), status]() mutable { done(status); });
    return true;
  });
}

void LockQueue::propose(Range& range, Place place) {
  const QueuedCommand& command = place->command;
  if (command.lock_bytes > 0) {
    place->locks = locks_->reserve(place->account, command.lock_bytes, /*begins=*/!command.id);
    if (!place->locks) {
      MR_COVERAGE("service: no memory for more locks");
      return refuse(range, place, too_many_locks());
    }
  }
  place->state = Entry::State::kProposed;
  place->since = clock_.now();
  range.proposed.insert(command.bytes.data());
  propose_(place->account, range.id, command.bytes,
           if_alive(lifetime_, [this, group = range.id, place](host::WriteResult result) {
             proposed(ranges_.at(group), place, std::move(result));
           }));
}

void LockQueue::proposed(Range& range, Place place, host::WriteResult result) {
  range.proposed.erase(range.proposed.find(place->command.bytes.data()));
  if (result.status) proposal_ns_ += (clock_.now() - place->since - proposal_ns_) / 4;
  const bool is_locked =
      result.status && result.result.code == static_cast<uint64_t>(kv::ResultCode::kLocked);
  if (result.status && !is_locked && place->locks && !place->place.claims.empty()) {
    locks_->applied(std::move(*place->locks), *range.reader->transactions(),
                    place->place.claims.front());
  }
  if (!is_locked || !place->command.may_wait) return answer(range, place, std::move(result));
  // The key was locked under another leader. Keeping higher keys could cause a deadlock.
  range.lines.leave(place->place);
  // Or an add had no room beside the others, and needs its counter for itself.
  for (kv::Claim& claim : place->place.claims) {
    if (claim.mode == kv::LockMode::kAdd) claim.mode = kv::LockMode::kWrite;
  }
  place->locks.reset();
  place->state = Entry::State::kResting;
  look_soon(range, /*is_news=*/false);
}

// -- Departures. Callbacks run in tasks of their own, because they may bring the next request.

void LockQueue::refuse(Range& range, Place place, Status why) {
  if (!place->keys) return answer(range, place, host::WriteResult::failure(std::move(why)));
  executor_.defer(
      [done = std::move(place->granted), why = std::move(why)]() mutable { done(why); });
  remove(range, place);
}

void LockQueue::answer(Range& range, Place place, host::WriteResult result) {
  executor_.defer([done = std::move(place->written), result = std::move(result)]() mutable {
    done(std::move(result));
  });
  remove(range, place);
}

void LockQueue::remove(Range& range, Place place) {
  range.lines.leave(place->place);
  cover_reserved(range, *place, /*adds=*/false);
  waiters_.remove(place->account.tenant());
  range.entries.erase(place);
  look_soon(range, /*is_news=*/false);
}

void LockQueue::expect_news(Range& range) {
  if (!std::exchange(range.listens, true)) {
    range.reader->transactions()->on_release(
        env::posted_to(executor_, if_alive(lifetime_, [this, group = range.id] {
                         const auto found = ranges_.find(group);
                         if (found == ranges_.end()) return;
                         found->second.listens = false;
                         found->second.has_news = true;
                         look(group);
                       })));
  }
  if (std::exchange(ticks_, true)) return;
  executor_.run_at(clock_.now() + kLockTickNs, if_alive(lifetime_, [this] { tick(); }));
}

/// A turn that waits at a former leader holds nobody back, so its keys might never be free.
void LockQueue::tick() {
  ticks_ = false;
  for (auto& [group, range] : ranges_) {
    look_soon(range, /*is_news=*/true);
    if (!has_other_leader_ || !has_other_leader_(group)) continue;
    for (Place next = range.entries.begin(); next != range.entries.end();) {
      const Place place = next++;
      if (!place->keys || place->state == Entry::State::kGranted) continue;
      refuse(range, place, {StatusCode::kWrongNode, "another node leads"});
    }
  }
}

}  // namespace multiraft::service
