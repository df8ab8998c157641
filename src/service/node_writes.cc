// The part of NodeService that writes keys.

#include <algorithm>
#include <functional>
#include <utility>

#include "base/cluster_version.h"
#include "base/coverage.h"
#include "base/feature.h"
#include "base/range_groups.h"
#include "base/upgrade_advice.h"
#include "kv/command.h"
#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"
#include "kv/txn/step.h"
#include "service/admitted_write.h"
#include "service/authorization.h"
#include "service/fence_gate.h"
#include "service/log_errors.h"
#include "service/loss_gate.h"
#include "service/node_reading.h"
#include "service/replies.h"
#include "service/restore_gate.h"
#include "service/store_guard.h"
#include "service/trust_gate.h"

namespace multiraft::service {
namespace {

Error range_too_large(GroupId range) {
  Error error{StatusCode::kOverloaded,
              "the range accepts no more data until it is split: GET /v1/ranges/" +
                  to_string(range) + " shows what it is waiting for"};
  error.reason = kRangeTooLarge;
  return error;
}

/// Writes into the stamp how many requests the group keeps, so that all replicas decide alike. The
/// router has already set the usual flags of a plain write, which is therefore not copied.
SharedBytes with_retention(const NodeServiceContext& context, GroupId group, SharedBytes command) {
  const std::optional<kv::Stamp> given = kv::stamp_of(command);
  if (!given) return command;
  kv::Stamp stamp = *given;
  if (stamp.keeps_long ||
      has_feature(context.controller->view()->cluster_version(), Feature::kLongRetention)) {
    stamp.keeps_long = context.has_request_space(group);
    stamp.resumes = stamp.fingerprint != 0 && !stamp.only_looks_up;
    if (!stamp.keeps_long) MR_COVERAGE("service: a member lacks space for remembered requests");
  }
  return stamp == *given ? std::move(command) : kv::with_stamp(command, stamp);
}

}  // namespace

void NodeService::write(const Caller& caller, GroupId group, SharedBytes command,
                        Callback<void(Reply<WriteAnswer>)> done) {
  if (Refusal refused = authorize_command(caller, group, command)) return done({*refused});
  if (is_closed_store(*context_.controller, group, kv::is_load(command.view()))) {
    return done({is_a_store(group)});
  }
  if (const uint64_t fence = loss_in_command(context_, group, command)) {
    return refuse_lost_keys(context_, executor_, fence, std::move(done),
                            std::bind_front(&NodeService::write, this, caller, group, command));
  }
  if (is_command_restoring(context_, group, command)) {
    auto retry = [this, caller, group, command](auto reply) mutable {
      write(caller, group, std::move(command), std::move(reply));
    };
    return refuse_while_restoring(context_, executor_, std::move(done), std::move(retry));
  }
  if (context_.replica_trust(group) == ReplicaTrust::kTied && reveals_state(command.view())) {
    return done({to_error(tie_status(group))});
  }
  const bool has_router_stamp = kv::is_stamped(command) && !kv::is_load(command.view());
  if (const uint32_t needed = kv::version_needed(command.view()); needed > kMinimumServingVersion) {
    if (const uint32_t version = context_.controller->view()->cluster_version(); needed > version) {
      return done(
          {Error{StatusCode::kUnsupported, "this needs cluster version " + std::to_string(needed) +
                                               ", and the cluster is at " +
                                               std::to_string(version) + MR_UPGRADE_ADVICE}});
    }
  }
  if (has_router_stamp) command = with_retention(context_, group, std::move(command));
  if (kv::adds_pin(command.view()) &&
      has_feature(context_.controller->view()->cluster_version(), Feature::kSavingLimits)) {
    if (auto pin = kv::decode_pin_command(command.view())) {
      command = kv::with_saving_limit(std::move(*pin));
    }
  }
  if (kv::is_fence_command(command.view())) {
    if (!kv::is_fence_write(command.view())) {
      return change_fence(caller.account, group, std::move(command), std::move(done));
    }
    done = retrying_without_growth(caller.account, group, command, std::move(done));
  }
  if (is_range_group(group) && context_.is_range_full(group) && kv::grows(command.view())) {
    return done({range_too_large(group)});
  }
  if (kv::is_load(command.view())) {
    auto load = [this, account = caller.account, group, piece = std::move(command),
                 done = std::move(done)]() mutable {
      propose(account, group, stamped_load(*context_.controller->view(), group, std::move(piece)),
              std::move(done));
    };
    // The record of the restore decides about the ETags, and may not have arrived here yet.
    if (context_.controller->has_unfinished_restore()) return load();
    return context_.refresh_registry(executor_, std::move(load));
  }
  const std::optional<kv::Step::Kind> step = kv::step_kind(command.view());
  if (step == kv::Step::Kind::kBegin || step == kv::Step::Kind::kLock ||
      (caller.reservation != 0 && is_range_group(group))) {
    return write_in_turn(caller.account, group, std::move(command), std::move(done),
                         caller.reservation);
  }
  if (step == kv::Step::Kind::kCut) {
    // A node of 0.5.0 sends this step while it believes that the cluster version is below 5.
    return done({Error{StatusCode::kUnsupported,
                       "this node makes cuts only from snapshots. " + upgrade_path()}});
  }
  propose(caller.account, group, std::move(command), std::move(done));
}

void NodeService::propose(const Account& account, GroupId group, SharedBytes command,
                          WriteDone done) {
  SharedBytes kept = command;
  write_admitted(
      *context_.host, context_.admission->windows_of(executor_), executor_, account, group,
      std::move(command),
      [this, payer = account, group, kept = std::move(kept),
       done = std::move(done)](host::WriteResult result) mutable {
        distrust_result(*context_.controller, group, kept.view(), result);
        // Most writes meet no lock, so they only go to the queue once they have.
        if (result.status && result.result.code == static_cast<uint64_t>(kv::ResultCode::kLocked) &&
            !kv::step_kind(kept.view()) && !kv::is_fence_command(kept.view())) {
          MR_COVERAGE("service: write meets a lock");
          return write_in_turn(payer, group, std::move(kept), std::move(done));
        }
        if (met_closed_key(result)) {
          return reopen_or_refuse(context_, executor_, group, std::move(done),
                                  std::bind_front(&NodeService::propose, this, payer, group, kept));
        }
        answer_write(group, std::move(result), std::move(done));
      });
}

void NodeService::answer_write(GroupId group, host::WriteResult result, WriteDone done) {
  const Position position{result.term, result.index, result.leader.node()};
  if (!result.status) {
    return finder_.refuse(GroupFinder::kKeys, group, result.status, std::move(done), position);
  }
  Result<kv::Outcome> outcome = kv::decode_outcome(result.result, result.index);
  if (!outcome) return done({to_error(outcome.status()), position});
  if (outcome->code == kv::ResultCode::kNotInRange) {
    return refuse_moved(group, position, std::move(done));
  }
  if (outcome->code == kv::ResultCode::kWriteFenced) {
    return refuse_at_fence(context_, executor_, group, outcome->revision.value, std::move(done));
  }
  if (outcome->code == kv::ResultCode::kLogBlocked) return done({log_blocked_error(), position});
  if (outcome->code == kv::ResultCode::kLogDivided) return done({log_divided_error(), position});
  // Above the index where revisions go on from those of another log.
  const LogIndex revision(outcome->revision.value);
  const LogIndex reached = is_range_group(group) ? revision : std::max(position.index, revision);
  done({WriteAnswer{std::move(*outcome)}, {position.term, reached, position.leader}});
}

}  // namespace multiraft::service
