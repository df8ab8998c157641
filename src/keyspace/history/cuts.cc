#include "keyspace/history/cuts.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "keyspace/history/cut_attempt.h"
#include "keyspace/history/cut_round.h"
#include "service/authorization.h"

namespace multiraft::keyspace {
namespace {

constexpr size_t kAttemptsPerTenantMax = 4;
/// Checkpoints that are due at the same instant ask for their cuts within this time.
constexpr int64_t kGatheringNs = 2 * env::kMillisecond;
/// One attempt considers so many other spans.
constexpr size_t kNeighborsMax = 256;
/// After so many setbacks the cause may be permanent, and lie in the keys of another span.
constexpr int kSharedSetbacksMax = 2;

/// A cut of some keys is also one of any span among them.
Cut cut_within(const Cut& cut, const CutPlan& plan) {
  Cut part{{}, cut.time};
  for (auto at = std::prev(cut.position.upper_bound(plan.start));
       at != cut.position.end() && span_of(plan).ends_after(at->first); ++at) {
    part.position.emplace_hint(part.position.end(), std::max(at->first, plan.start), at->second);
  }
  return part;
}

}  // namespace

void Cuts::attempt(const Caller& caller, std::shared_ptr<CutPlan> plan, Router::Done<Cut> done) {
  const Lane lane(ranges.accounts->name_for_peer(caller.account), plan->is_checkpoint,
                  plan->is_backup);
  const bool gathers = plan->is_checkpoint && !plan->is_backup;
  if (!plan->waiting_since) plan->waiting_since = ranges.clock.now();
  Queue& queue = queues_[lane];
  const auto [span, is_new] = queue.spans.try_emplace({plan->start, plan->end});
  // An attempt that is running may have begun too early for this caller.
  span->second.waiters.push_back({std::move(plan), std::move(done), caller.user});
  if (!is_new) return;
  queue.waiting.push_back(span->first);
  if (!gathers) return start_waiting(lane);
  if (std::exchange(queue.is_gathering, true)) return;
  ranges.later(kGatheringNs, [this, lane] {
    if (const auto found = queues_.find(lane); found != queues_.end()) {
      found->second.is_gathering = false;
      start_waiting(lane);
    }
  });
}

void Cuts::Party::take(const Span& span, Demand& demand, bool has_fewer_ranges) {
  demand.is_running = true;
  spans.push_back(span);
  for (Waiter& each : std::exchange(demand.waiters, {})) {
    each.has_fewer_ranges = has_fewer_ranges;
    waiters.push_back(std::move(each));
  }
}

void Cuts::start_waiting(const Lane& lane) {
  for (auto found = queues_.find(lane); found != queues_.end(); found = queues_.find(lane)) {
    Queue& queue = found->second;
    if (queue.running >= kAttemptsPerTenantMax || queue.waiting.empty()) return;
    const auto next = queue.spans.find(queue.waiting.front());
    queue.waiting.pop_front();
    if (next == queue.spans.end() || next->second.is_running) continue;
    ++queue.running;
    auto party = std::make_shared<Party>(Party{next->first});
    party->take(next->first, next->second, /*has_fewer_ranges=*/false);
    if (party->waiters.front().plan->is_checkpoint) add_neighbors(queue, *party);
    start(lane, std::move(party));
  }
}

/// The attempt gets no further range, so it needs no further leader or share. It may grow within
/// its ranges, but only over keys that its user could have watched, because it delays their writes.
void Cuts::add_neighbors(Queue& queue, Party& party) const {
  const auto has_setbacks = [](const Waiter& each) {
    return each.plan->setbacks >= kSharedSetbacksMax;
  };
  const auto avoids_wider = [](const Waiter& each) { return each.plan->avoids_wider; };
  if (queue.spans.size() == 1 || std::ranges::any_of(party.waiters, has_setbacks)) return;
  const std::vector<service::KeyRange> own =
      ranges_of_span(ranges.service.ranges(), party.keys.first, party.keys.second);
  if (own.empty()) return;
  const multiraft::Span outer(own.front().start, own.back().end);
  const std::shared_ptr<const auth::User> user = party.waiters.front().user;
  size_t left = kNeighborsMax;
  for (auto at = queue.spans.lower_bound({own.front().start, {}});
       at != queue.spans.end() && outer.ends_after(at->first.first) && left > 0; ++at) {
    auto& [span, demand] = *at;
    if (demand.is_running) continue;
    --left;
    const multiraft::Span keys(span.first, span.second);
    const bool has_fewer_ranges =
        !own.front().contains(keys.start) || !keys.ends_after(own.back().start);
    if (!outer.covers(keys) || std::ranges::any_of(demand.waiters, has_setbacks) ||
        (has_fewer_ranges && std::ranges::any_of(demand.waiters, avoids_wider))) {
      continue;
    }
    Span both(std::min(party.keys.first, span.first),
              ends_before(party.keys.second, span.second) ? span.second : party.keys.second);
    const auth::Interval read{auth::Role::kReader, both.first, both.second};
    if (user && service::authorize_user(user.get(), {read.role, kFirstRangeGroup, {&read, 1}})) {
      continue;
    }
    MR_COVERAGE("cut: an attempt serves several spans");
    party.keys = std::move(both);
    party.take(span, demand, has_fewer_ranges);
  }
}

void Cuts::start(const Lane& lane, std::shared_ptr<Party> party) {
  const CutPlan& first = *party->waiters.front().plan;
  auto plan =
      std::make_shared<CutPlan>(CutPlan{party->keys.first, party->keys.second, first.is_checkpoint,
                                        first.is_backup, first.may_hold_long});
  plan->waiting_since = first.waiting_since;
  for (const Waiter& each : party->waiters) {
    plan->failures = std::max(plan->failures, each.plan->failures);
    plan->setbacks = std::max(plan->setbacks, each.plan->setbacks);
    plan->waiting_since = std::min(plan->waiting_since, each.plan->waiting_since);
  }
  if (party->waiters.size() > 1) MR_COVERAGE("cut: an attempt is shared");
  plan->on_last_round = [party] {
    for (const Waiter& each : party->waiters) {
      if (each.plan->on_last_round) each.plan->on_last_round();
    }
  };
  auto share = [this, lane, party, plan](Routed<Cut> reply) {
    for (Waiter& each : party->waiters) {
      CutPlan& own = *each.plan;
      own.needs_other_node = plan->needs_other_node && !each.has_fewer_ranges;
      own.cause = plan->cause;
      if (reply.is_ok() || !each.has_fewer_ranges) {
        note_outcome(std::get<std::string>(lane), own, reply);
      }
      if (reply.is_ok()) {
        own.failures = own.setbacks = 0;
        own.avoids_wider = false;
        own.waiting_since.reset();
        // The position of many ranges is worth moving.
        if (party->waiters.size() == 1) {
          each.done(std::move(reply));
          break;
        }
        each.done({{cut_within(reply.value(), own)}});
        continue;
      }
      ++own.failures;
      own.avoids_wider |= each.has_fewer_ranges;
      if (!each.has_fewer_ranges && reply.error().reason != service::kTooManyHolds) ++own.setbacks;
      each.done(reply);
    }
    finish(lane, party->spans);
  };
  run_cut_attempt(*this, std::get<std::string>(lane), plan, std::move(share));
}

void Cuts::note_outcome(const std::string& tenant, const CutPlan& plan, const Routed<Cut>& reply) {
  if (!plan.is_checkpoint) return;
  const CheckpointStalls::Subject subject(plan.is_backup, tenant, plan.start, plan.end);
  if (reply.is_ok()) return stalls.note_success(subject);
  stalls.note_failure(subject, plan.cause, reply.error().reason == service::kTooManyHolds,
                      ranges.clock.now());
}

void Cuts::finish(const Lane& lane, const std::vector<Span>& spans) {
  Queue& queue = queues_.at(lane);
  --queue.running;
  for (const Span& span : spans) {
    Demand& demand = queue.spans.at(span);
    demand.is_running = false;
    if (demand.waiters.empty()) {
      queue.spans.erase(span);
    } else {
      queue.waiting.push_back(span);
    }
  }
  if (queue.spans.empty()) {
    queues_.erase(lane);
  } else {
    start_waiting(lane);
  }
}

}  // namespace multiraft::keyspace
