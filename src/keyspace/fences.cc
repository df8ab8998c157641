#include "keyspace/fences.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/span.h"
#include "keyspace/span_commands.h"
#include "keyspace/span_walk.h"
#include "kv/txn/claim.h"

namespace multiraft::keyspace {
namespace {

using registry::FencePhase;
using registry::FenceRecord;
using registry::UpdateFence;
using FenceAction = kv::FenceCommand::Action;
using FenceListReply = service::Reply<service::FenceList>;
using FenceStepDone = Router::Done<service::Done>;

service::Error fence_taken_over() {
  return {StatusCode::kConflict,
          "this command no longer holds the fence: it was lifted, another command has taken it "
          "over, or a range was recovered meanwhile. See multiraftctl fence list",
          {},
          kFenceTakenOver};
}

service::Error no_such_fence(uint64_t id) {
  return {StatusCode::kNotFound,
          "there is no fence " + std::to_string(id) + "; multiraftctl fence list shows them",
          {},
          kNoSuchFence};
}

service::Refusal authorize_for_fence(const Caller& caller, std::string_view start,
                                     std::string_view end) {
  return service::authorize(caller, kFirstRangeGroup, {auth::Role::kWriter, start, end});
}

service::Refusal authorize_to_see(const Caller& caller, const FenceRecord& fence) {
  if (!service::authorize(caller, auth::Role::kMonitor)) return std::nullopt;
  return authorize_for_fence(caller, fence.start, fence.end);
}

/// Reads the registry linearizably.
void look_up_fence(RangeCaller& ranges, uint64_t id, Fences::Done done) {
  ranges.service.administration().list_fences(
      [id, done = std::move(done)](const FenceListReply& list) mutable {
        if (!list.is_ok()) return done({{list.error()}});
        const FenceRecord* const fence = list.value().table.find(id);
        if (fence == nullptr) return done({{no_such_fence(id)}});
        done({{*fence}});
      });
}

/// The registry knows no roles for keys, so the caller must have been authorized.
void record_fence(RangeCaller& ranges, const Caller& caller, UpdateFence update,
                  FenceStepDone done) {
  service::Administration& administration = ranges.service.administration();
  update.now_ms = administration.unix_ms();
  administration.change(
      Caller::unrestricted(caller.account), std::move(update), {},
      [done = std::move(done)](const service::Reply<service::ChangeAnswer>& reply) mutable {
        if (reply.is_ok()) return done({{service::Done()}});
        service::Error error = reply.error();
        if (error.code == StatusCode::kUnknownOutcome) error.code = StatusCode::kUnavailable;
        done({{std::move(error)}});
      });
}

SpanCommand fence_request(const kv::FenceCommand& command) {
  return {{.kind = RangeRequest::Kind::kFence,
           .command = kv::encode_fence_command(command),
           .span = {command.mark.start, command.mark.end}},
          /*is_sent_after_failure=*/true};
}

Routed<service::Done> fence_step_reply(Routed<kv::ResultCode> reply) {
  if (!reply.is_ok()) return {{reply.error()}, std::move(reply.range)};
  if (reply.value() == kv::ResultCode::kApplied) return {{service::Done()}};
  if (reply.value() == kv::ResultCode::kEnded)
    return {{fence_taken_over()}, std::move(reply.range)};
  const std::string range = "range " + to_string(reply.range.id);
  service::Error error{StatusCode::kUnavailable,
                       "transactions still have locks in " + range +
                           ": repeat the request, and see multiraftctl health if that lasts"};
  if (reply.value() != kv::ResultCode::kLocked) {
    error = {StatusCode::kInternal, range + " has refused a malformed command of a fence"};
  }
  return {{std::move(error)}, std::move(reply.range)};
}

/// Sends the command to all ranges of the fence, and waits for the transactions that have locks
/// there. They end soon, because their coordinators finish them or the sweeper does.
void enforce_fence(RangeCaller& ranges, const Caller& caller, FenceAction action,
                   const FenceRecord& fence, Retry retry, FenceStepDone done) {
  const auto phase = fence.phase == FencePhase::kWrites ? kv::FenceMark::Phase::kWrites
                                                        : kv::FenceMark::Phase::kAll;
  std::vector<SpanCommand> commands;
  for (service::ScanQuery& part :
       divide_by_ranges(ranges.service.ranges(), fence.start, fence.end)) {
    commands.push_back(fence_request(
        {action,
         {fence.id, fence.token, phase, false, std::move(part.start), std::move(part.end)}}));
  }
  auto sent = [&ranges, caller, action, fence, retry,
               done = std::move(done)](Routed<kv::ResultCode> reply) mutable {
    const bool is_locked = reply.is_ok() && reply.value() == kv::ResultCode::kLocked;
    const std::optional<int64_t> pause_ns = retry.next_pause_ns(ranges.clock.now());
    if (!is_locked || !pause_ns || ranges.is_stopped()) {
      return done(fence_step_reply(std::move(reply)));
    }
    ranges.later(*pause_ns,
                 [&ranges, caller, action, fence, retry, done = std::move(done)]() mutable {
                   enforce_fence(ranges, caller, action, fence, retry, std::move(done));
                 });
  };
  send_span_commands(ranges, caller, std::move(commands), std::move(sent));
}

/// Enforces the fence, and then confirms that in the registry or removes its record.
void complete_fence(RangeCaller& ranges, const Caller& caller, FenceAction action,
                    const FenceRecord& fence, FenceStepDone done) {
  UpdateFence last{.action = action == FenceAction::kLift ? UpdateFence::Action::kRemove
                                                          : UpdateFence::Action::kConfirm,
                   .id = fence.id,
                   .holder = fence.holder,
                   .phase = fence.phase};
  enforce_fence(ranges, caller, action, fence, ranges.retry_for(caller.account),
                [&ranges, caller, last = std::move(last),
                 done = std::move(done)](Routed<service::Done> enforced) mutable {
                  if (!enforced.is_ok()) return done(std::move(enforced));
                  record_fence(ranges, caller, std::move(last), std::move(done));
                });
}

/// For an update that the registry has accepted.
void complete_update(RangeCaller& ranges, const Caller& caller, UpdateFence update,
                     Fences::Done done) {
  auto listed = [&ranges, caller, update = std::move(update),
                 done = std::move(done)](const FenceListReply& list) mutable {
    if (!list.is_ok()) return done({{list.error()}});
    const FenceRecord* const fence = list.value().table.held_by(update.holder);
    if (fence == nullptr || fence->phase == FencePhase::kLifting) {
      return done({{fence_taken_over()}});
    }
    // Only a holder that has not begun its work may close keys. Later it relies on the keys having
    // been closed all the time, which is not true of a range that a recovery has replaced.
    const bool begins =
        !fence->is_enforced && (fence->phase == FencePhase::kWrites || !update.replaces.empty());
    complete_fence(ranges, caller, begins ? FenceAction::kPlace : FenceAction::kAdvance, *fence,
                   [fence = *fence, done = std::move(done)](Routed<service::Done> reply) mutable {
                     if (!reply.is_ok()) return done({{reply.error()}, std::move(reply.range)});
                     done({{std::move(fence)}});
                   });
  };
  ranges.service.administration().list_fences(std::move(listed));
}

}  // namespace

void Fences::update(const Caller& caller, UpdateFence update, Done done) {
  if (std::string fault = registry::fault_of(update); !fault.empty()) {
    return done({{service::Error{StatusCode::kInvalidArgument, std::move(fault)}}});
  }
  auto listed = [&ranges = ranges_, caller, update = std::move(update),
                 done = std::move(done)](const FenceListReply& list) mutable {
    if (!list.is_ok()) return done({{list.error()}});
    const FenceRecord* const fence = list.value().table.find(update.id);
    if (fence == nullptr && update.action != UpdateFence::Action::kCreate) {
      return done({{no_such_fence(update.id)}});
    }
    if (auto refused = fence ? authorize_for_fence(caller, fence->start, fence->end)
                             : authorize_for_fence(caller, update.start, update.end)) {
      return done({{*refused}});
    }
    record_fence(ranges, caller, update,
                 [&ranges, caller, update,
                  done = std::move(done)](const Routed<service::Done>& recorded) mutable {
                   if (!recorded.is_ok()) return done({{recorded.error()}});
                   complete_update(ranges, caller, std::move(update), std::move(done));
                 });
  };
  ranges_.service.administration().list_fences(std::move(listed));
}

void Fences::lift(const Caller& caller, uint64_t id, std::string holder, FenceStepDone done) {
  auto found = [&ranges = ranges_, caller, holder = std::move(holder),
                done = std::move(done)](const Routed<FenceRecord>& reply) mutable {
    if (!reply.is_ok()) return done({{reply.error()}});
    const FenceRecord& fence = reply.value();
    if (auto refused = authorize_for_fence(caller, fence.start, fence.end)) {
      return done({{*refused}});
    }
    if (fence.is_loss()) {
      // Naming this holder is how the caller accepts the loss.
      if (holder != fence.holder) {
        return done({{service::Error{StatusCode::kConflict, fence.note, {}, kFenceTakenOver}}});
      }
      return record_fence(ranges, caller, {.action = UpdateFence::Action::kRemove, .id = fence.id},
                          std::move(done));
    }
    // A lift cannot be undone, so anybody may finish it.
    if (fence.phase == FencePhase::kLifting) {
      return complete_fence(ranges, caller, FenceAction::kLift, fence, std::move(done));
    }
    UpdateFence update{.action = UpdateFence::Action::kChange,
                       .id = fence.id,
                       .holder = std::move(holder),
                       .phase = FencePhase::kLifting};
    // No request may act under this name, so the lift takes the fence over.
    if (update.holder == registry::kRecoveryHolder) {
      update.replaces = std::exchange(update.holder, "lift-" + std::to_string(fence.token));
    }
    record_fence(
        ranges, caller, std::move(update),
        [&ranges, caller, fence, done = std::move(done)](Routed<service::Done> recorded) mutable {
          if (!recorded.is_ok()) return done(std::move(recorded));
          complete_fence(ranges, caller, FenceAction::kLift, fence, std::move(done));
        });
  };
  look_up_fence(ranges_, id, std::move(found));
}

void Fences::list(const Caller& caller, Router::Done<service::FenceList> done) {
  if (!caller.user) {
    if (auto refused = service::authorize(caller, auth::Role::kMonitor)) return done({{*refused}});
  }
  ranges_.service.administration().list_fences(
      [caller, done = std::move(done)](FenceListReply list) mutable {
        if (list.is_ok()) {
          std::erase_if(std::get<service::FenceList>(list.result).table.fences,
                        [&](const FenceRecord& each) { return !!authorize_to_see(caller, each); });
        }
        done({std::move(list)});
      });
}

void Fences::find(const Caller& caller, uint64_t id, Done done) {
  look_up_fence(ranges_, id, [caller, done = std::move(done)](Routed<FenceRecord> fence) mutable {
    if (fence.is_ok()) {
      if (auto refused = authorize_to_see(caller, fence.value())) return done({{*refused}});
    }
    done(std::move(fence));
  });
}

void Fences::scan(const Caller& caller, service::ScanQuery query,
                  const service::ReadOptions& options, Router::Done<service::ScanAnswer> done) {
  if (auto refused = authorize_for_fence(caller, query.start, query.end)) return done({{*refused}});
  auto scanned = [&ranges = ranges_, token = query.fence_token,
                  done = std::move(done)](Routed<service::ScanAnswer> page) mutable {
    if (page.is_ok() || page.error().reason != service::kFenced) return done(std::move(page));
    ranges.service.administration().list_fences([token, page = std::move(page),
                                                 done = std::move(done)](
                                                    const FenceListReply& list) mutable {
      const bool is_former = list.is_ok() && std::ranges::count(list.value().table.fences, token,
                                                                &FenceRecord::token) == 0;
      if (is_former) page.result = fence_taken_over();
      done(std::move(page));
    });
  };
  scan_span(ranges_, caller, std::move(query), options, std::move(scanned));
}

// The registry is not asked. The ranges know the token and the span, and the user is checked for
// the keys that it writes.
void Fences::write(const Caller& caller, uint64_t id, uint64_t token,
                   std::vector<kv::FenceWrite> writes, FenceStepDone done) {
  std::ranges::sort(writes, {}, &kv::FenceWrite::key);
  if (const Status wrong = kv::check_fence_writes(writes); !wrong) {
    return done({{service::Error{wrong.code(), wrong.message()}}});
  }
  if (auto refused = service::fences_upgrade_error(ranges_.peers.cluster_version())) {
    return done({{*refused}});
  }
  if (writes.empty()) return done({{service::Done()}});
  const std::string end = key_after(writes.back().key);
  if (auto refused = authorize_for_fence(caller, writes.front().key, end)) {
    return done({{*refused}});
  }
  std::vector<SpanCommand> commands;
  for (auto next = writes.begin(); next != writes.end();) {
    const std::optional<service::KeyRange> range = ranges_.service.ranges().find(next->key);
    const auto behind = std::find_if(next + 1, writes.end(), [&](const kv::FenceWrite& write) {
      return range && !range->contains(write.key);
    });
    commands.push_back(fence_request({FenceAction::kWrite,
                                      {id, token, kv::FenceMark::Phase::kAll, false,
                                       std::string(next->key), key_after((behind - 1)->key)},
                                      {next, behind}}));
    next = behind;
  }
  send_span_commands(ranges_, caller, std::move(commands),
                     [done = std::move(done)](Routed<kv::ResultCode> reply) mutable {
                       done(fence_step_reply(std::move(reply)));
                     });
}

}  // namespace multiraft::keyspace
