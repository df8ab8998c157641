#include "keyspace/txn/sweeper.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "keyspace/txn/ending.h"
#include "keyspace/txn/questions.h"

namespace multiraft::keyspace {
namespace {

/// A healthy transaction keeps a lock for up to this many round trips.
constexpr int kLockRoundTrips = 5;

}  // namespace

Sweeper::Sweeper(RangeCaller& ranges) : ranges_(ranges) {
  MR_ASSERT(ranges_.options.transactions != nullptr);
  look();
}

Sweeper::Seen& Sweeper::note(GroupId range, const kv::TxnId& id) {
  Seen& seen = seen_.try_emplace({range, id}, Seen{ranges_.clock.now()}).first->second;
  if (!std::exchange(seen.is_present, true)) seen.locks.clear();
  return seen;
}

void Sweeper::look() {
  ranges_.after(kLookNs, if_alive(lifetime_, [this] { look(); }));
  // Followers track the age of locks too, so that a new leader can act without waiting again.
  for (auto& entry : seen_) entry.second.is_present = false;
  const auto tables = ranges_.options.transactions->tables().busy();
  for (const auto& table : tables) {
    table->inspect([&](const kv::TxnRows& rows) { note_rows(table->group(), rows); });
  }
  std::erase_if(seen_, [](const auto& entry) { return !entry.second.is_present; });
  mark_stuck(tables);
  left_to_pass_ = seen_.size();
  examine_due();
}

void Sweeper::note_rows(GroupId range, const kv::TxnRows& rows) {
  for (const auto& [id, holder] : rows.records) note(range, id).coordinator = holder.coordinator;
  // Looking up a transaction copies its home key, so it is done once for each holder.
  struct Held {
    const std::string* first_key;
    const std::string* last_key;
  };
  absl::flat_hash_map<const kv::Holder*, Held> holders;
  rows.for_each_lock([&](const std::string& key, const kv::Holder& holder) {
    Held& held = holders.try_emplace(&holder, Held{&key, &key}).first->second;
    if (key < *held.first_key) held.first_key = &key;
    if (key > *held.last_key) held.last_key = &key;
  });
  for (const auto& [holder, held] : holders) {
    Seen& seen = note(range, holder->id);
    seen.coordinator = holder->coordinator;
    if (seen.locks.empty()) seen.locks.push_back({*held.first_key, {}});
    kv::TxnPart& all = seen.locks.front();
    all.start = std::min(all.start, *held.first_key);
    all.end = std::max(all.end, key_after(*held.last_key));
  }
  for (const auto& [start, fence] : rows.fences)
    note(range, {start, fence.revision}).is_fence = true;
}

int64_t Sweeper::suspect_ns() const {
  return ranges_.peers.time_limit_ns(kSuspectNs, kLockRoundTrips);
}

// An abort fails only after seconds, and few run at the same time. So one failure counts for all
// old transactions of that home, and so does a silent majority. The marks are made again each time,
// which ends them as soon as the home is back.
void Sweeper::mark_stuck(const std::vector<std::shared_ptr<kv::TxnTable>>& tables) {
  const env::MonotonicTime suspected_since = ranges_.clock.now() + -suspect_ns();
  std::vector<std::pair<const Name*, GroupId>> suspects;
  std::map<GroupId, bool> is_unreachable;
  for (const auto& [name, seen] : seen_) {
    if (seen.locks.empty() || seen.since > suspected_since) continue;
    const std::optional<service::KeyRange> home = ranges_.service.ranges().find(name.second.home);
    if (!home) continue;
    suspects.emplace_back(&name, home->id);
    const auto [known, is_new] = is_unreachable.try_emplace(home->id, false);
    if (seen.has_failed_abort || (is_new && is_majority_silent(ranges_, home->id))) {
      known->second = true;
    }
  }
  std::map<GroupId, std::map<kv::TxnId, GroupId>> stuck;
  for (const auto& [name, home] : suspects) {
    if (is_unreachable.at(home)) stuck[name->first].emplace(name->second, home);
  }
  for (const auto& table : tables) table->set_stuck(std::move(stuck[table->group()]));
}

void Sweeper::note_abort(const Name& name, bool has_failed) {
  const auto found = seen_.find(name);
  if (found != seen_.end()) found->second.has_failed_abort = has_failed;
}

void Sweeper::examine_due() {
  // An examination may end during the call. The loop then continues, so the stack does not grow.
  if (std::exchange(is_examining_, true)) return;
  const env::MonotonicTime now = ranges_.clock.now();
  for (; left_to_pass_ > 0 && under_way_.size() < limit_of("swept transactions", kAtOnce);
       --left_to_pass_) {
    auto next = cursor_ ? seen_.upper_bound(*cursor_) : seen_.begin();
    if (next == seen_.end()) next = seen_.begin();
    auto& [name, seen] = *next;
    cursor_ = name;
    const int64_t age_ns = now - seen.since;
    if (age_ns < (seen.is_fence ? kFenceNs : suspect_ns()) || now < seen.next_examination) continue;
    if (!under_way_.insert(name).second) continue;
    seen.next_examination = now + std::min(age_ns / 8, kPauseMaxNs);
    examine(name, seen);
  }
  is_examining_ = false;
}

void Sweeper::examine(const Name& name, const Seen& seen) {
  MR_ASSERT(under_way_.size() <= kAtOnce);
  Task done = if_alive(lifetime_, [this, name] {
    under_way_.erase(name);
    examine_due();
  });
  auto act = [this, name, seen,
              done = std::move(done)](const service::Reply<service::GroupInfo>& group) mutable {
    if (!group.is_ok() || !group.value().leader) return done();
    // Leaving the work to the leader only avoids duplicates. It is safe for several nodes to sweep.
    // A fence concerns no other range, so its leader can always lift it.
    const bool is_leader = group.value().leader == ranges_.service.node();
    if (!is_leader) {
      const int64_t follower_ns = ranges_.peers.time_limit_ns(kFollowerNs, 2 * kLockRoundTrips);
      if (seen.is_fence || ranges_.clock.now() - seen.since < follower_ns) return done();
      if (as_follower_ >= kAtOnce / 2) return done();
      MR_COVERAGE("follower examines an old transaction");
      ++as_follower_;
      done = if_alive(lifetime_, [this, then = std::move(done)]() mutable {
        --as_follower_;
        then();
      });
    }
    sweep(name, std::move(seen), is_leader, std::move(done));
  };
  ranges_.service.group_info(name.first, if_alive(lifetime_, std::move(act)));
}

void Sweeper::sweep(const Name& name, Seen seen, bool is_leader, Task done) {
  // Only the backup of an earlier release has set a fence, and that backup has ended.
  if (seen.is_fence) {
    return deliver_step(ranges_, {.kind = kv::Step::Kind::kUncut, .id = name.second},
                        [done = std::move(done)](const RangeReply&) mutable { done(); });
  }
  auto end = [this, name, is_leader, node = seen.coordinator.node, locks = std::move(seen.locks),
              done = std::move(done)](bool is_running) mutable {
    if (is_running) note_abort(name, /*has_failed=*/false);
    if (is_running) return done();
    MR_COVERAGE("sweeper ends a transaction");
    ++ranges_.options.transactions->swept;
    // A follower may be behind, and see locks that a healthy coordinator has released long ago.
    if (is_leader && node != ranges_.service.node()) {
      ranges_.options.transactions->note_failure(node, ranges_.clock.now());
    }
    // The coordinator may be alive and only unreachable. That is safe, because the log of the home
    // range orders this abort and its commit, and settle() follows whichever came first.
    auto found = if_alive(lifetime_, [this, name](const RangeReply& reply) {
      note_abort(name, !reply.is_ok() && (reply.error().code == StatusCode::kUnavailable ||
                                          reply.error().code == StatusCode::kUnknownOutcome));
    });
    settle(ranges_, name.second, std::move(locks), std::move(found), std::move(done));
  };
  if (ranges_.clock.now() - seen.since >= kOverdueNs) return end(false);
  ask_if_running(ranges_, seen.coordinator, if_alive(lifetime_, std::move(end)));
}

}  // namespace multiraft::keyspace
