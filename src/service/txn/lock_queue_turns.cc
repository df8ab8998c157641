// The part of LockQueue for the turns of reads and reservations.

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "kv/txn/txn_table.h"
#include "service/txn/lock_queue.h"

namespace multiraft::service {

bool LockQueue::grant(Range& range, Place place, bool is_frozen) {
  if (!is_frozen && range.reader->transactions()->changes_any(place->place.claims, [] {})) {
    return false;
  }
  const auto has_time = [&](const kv::Claim& claim) {
    return waste_.has_time(range.id, place->account.tenant(), claim, clock_.now());
  };
  const bool is_denied =
      place->is_reservation() && !std::ranges::all_of(place->place.claims, has_time);
  executor_.defer(
      [done = std::move(place->granted), id = is_denied ? 0 : place->turn]() mutable { done(id); });
  place->state = Entry::State::kGranted;
  place->granted_at = clock_.now();
  start_timer(*place, place->hold_ms);
  if (is_denied) {
    MR_COVERAGE("service: reservations have wasted their share");
    remove(range, place);
  } else {
    expect_news(range);
  }
  return true;
}

void LockQueue::start_timer(Entry& turn, uint32_t ms) const {
  turn.since = clock_.now();
  turn.until = turn.since + int64_t{ms} * env::kMillisecond + commit_allowance_ns();
}

void LockQueue::end_turn(GroupId group, uint64_t id, uint32_t after_ms) {
  const auto found = ranges_.find(group);
  if (found == ranges_.end()) return;
  Range& range = found->second;
  for (Place next = range.entries.begin(); next != range.entries.end();) {
    const Place place = next++;
    if (place->turn != id) continue;
    if (place->state != Entry::State::kGranted) {
      if (after_ms == 0) refuse(range, place, admission::nobody_waits());
    } else if (after_ms == 0) {
      end_unused(range, place);
    } else if (std::exchange(place->coordinator, {})) {
      // Only once, so that no reservation lasts for ever. The client has its keys from now on.
      start_timer(*place, after_ms);
    }
  }
}

void LockQueue::end_unused(Range& range, Place place) {
  // The time in which its coordinator queued for other ranges counts too, because it may have stood
  // behind another unused reservation of the same client.
  if (place->is_reservation() && !is_orphan(*place)) {
    for (const kv::Claim& claim : place->place.claims) {
      if (!range.lines.is_awaited(claim)) continue;
      waste_.charge(range.id, place->account.tenant(), claim, place->granted_at, clock_.now());
    }
  }
  remove(range, place);
}

void LockQueue::cover_reserved(Range& range, const Entry& entry, bool adds) {
  if (!entry.is_reservation()) return;
  if (reservations_ != nullptr) adds ? ++*reservations_ : --*reservations_;
  for (const kv::Claim& claim : entry.place.claims) {
    if (claim.mode == kv::LockMode::kAdd || claim.mode == kv::LockMode::kPassing) continue;
    adds ? range.reserved.add(claim.start, claim.behind())
         : range.reserved.remove(claim.start, claim.behind());
  }
}

bool LockQueue::has_reservations(GroupId group) const {
  const auto found = ranges_.find(group);
  return found != ranges_.end() && !found->second.reserved.empty();
}

bool LockQueue::admits(GroupId group, std::string_view command) const {
  const auto found = ranges_.find(group);
  if (found == ranges_.end() || found->second.proposed.contains(command.data())) return true;
  const std::optional<kv::Step::Kind> step = kv::step_kind(command);
  if (step && step != kv::Step::Kind::kDecide) return true;
  const QueuedCommand queued(SharedBytes::copy_of(command));
  // Their senders would not go to the queue after a refusal.
  if (queued.kind == kv::CommandKind::kExpire || queued.kind == kv::CommandKind::kLoad) return true;
  return std::ranges::none_of(queued.claims, [&](const kv::Claim& claim) {
    return claim.mode != kv::LockMode::kRead &&
           found->second.reserved.first_in(claim.start, claim.behind());
  });
}

}  // namespace multiraft::service
