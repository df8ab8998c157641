#include "service/fence_gate.h"

#include <string>
#include <utility>

#include "base/feature.h"
#include "base/upgrade_advice.h"
#include "kv/fence_command.h"
#include "kv/reader_of.h"
#include "service/node_administration.h"
#include "service/replies.h"

namespace multiraft::service {
namespace {

Error fenced_error(uint64_t fence) {
  return {StatusCode::kUnavailable,
          "write fence " + std::to_string(fence) +
              " has closed these keys, for example for a rollback: retry later, or see "
              "multiraftctl fence list",
          {},
          kFenced};
}

bool is_lifting(const registry::FenceRecord& record) {
  return record.phase == registry::FencePhase::kLifting;
}

/// Calls `done` on any thread, with true if the fence has certainly ended.
void check_fence_has_ended(const NodeServiceContext& context, uint64_t fence,
                           Callback<void(bool)> done) {
  const auto known = context.controller->view();
  if (const registry::FenceRecord* record = known->fences().find(fence)) {
    return done(is_lifting(*record));
  }
  if (context.registry_silence_ns() > 0) return done(false);
  // A fence is recorded before any range enforces it, so a current registry cannot lack a new one.
  context.host->read(
      registry::kRegistryGroup, host::ReadMode::kLinearizable,
      [&context, fence, done = std::move(done)](const host::ReadPermit& permit) mutable {
        const auto view = context.controller->view();
        const registry::FenceRecord* const record = view->fences().find(fence);
        done(permit.status && !view->empty() && (record == nullptr || is_lifting(*record)));
      });
}

void lift_ended_fence(const NodeServiceContext& context, env::Executor& executor, GroupId range,
                      uint64_t fence, Task done) {
  auto lift = [&context, &executor, range, fence,
               done = std::move(done)](const host::ReadPermit& permit) mutable {
    if (!permit.status) return on(executor, std::move(done));
    const kv::RangeDescriptor keys = kv::reader_of(*permit.state_machine)->descriptor();
    const kv::FenceCommand command{
        kv::FenceCommand::Action::kLift,
        {.id = fence, .token = fence, .start = keys.start, .end = keys.end}};
    // If this fails, the next attempt of the request meets the fence again.
    context.host->write(range, kv::encode_fence_command(command), executor,
                        [done = std::move(done)](const host::WriteResult&) mutable { done(); });
  };
  context.host->read(range, host::ReadMode::kLocal, std::move(lift));
}

}  // namespace

void meet_fence(const NodeServiceContext& context, env::Executor& executor, GroupId range,
                uint64_t fence, Callback<void(Error)> done) {
  Callback<void(bool)> decide = [&context, &executor, range, fence,
                                 done = std::move(done)](bool has_ended) mutable {
    if (!has_ended) return done(fenced_error(fence));
    lift_ended_fence(context, executor, range, fence, [done = std::move(done)]() mutable {
      Error error = range_moved();
      error.detail = "a write fence is being lifted from these keys: try again";
      done(std::move(error));
    });
  };
  check_fence_has_ended(context, fence, env::posted_to(executor, std::move(decide)));
}

NodeService::WriteDone NodeService::retrying_without_growth(const Account& account, GroupId range,
                                                            SharedBytes command, WriteDone done) {
  return [this, account, range, command = std::move(command),
          done = std::move(done)](Reply<WriteAnswer> reply) mutable {
    const bool is_full = !reply.is_ok() && (reply.error().code == StatusCode::kNoSpace ||
                                            reply.error().reason == kRangeTooLarge);
    auto writes = is_full ? kv::decode_fence_command(command) : std::nullopt;
    if (!writes || !kv::may_grow(*writes)) return done(std::move(reply));
    writes->must_not_grow = true;
    propose(account, range, kv::encode_fence_command(*writes),
            [full = std::move(reply), done = std::move(done)](Reply<WriteAnswer> second) mutable {
              const bool grows =
                  second.is_ok() && second.value().outcome.code == kv::ResultCode::kTooLarge;
              done(std::move(grows ? full : second));
            });
  };
}

void NodeService::change_fence(const Account& account, GroupId range, SharedBytes command,
                               WriteDone done) {
  // A request for many ranges may be repeated several times before it reaches them all. Those that
  // are finished then cost no log entry, and stay asleep.
  auto look = [this, account, range, command = std::move(command),
               done = std::move(done)](const host::ReadPermit& permit) mutable {
    const std::optional<kv::FenceCommand> wanted = kv::decode_fence_command(command);
    bool is_finished = false;
    if (permit.status && wanted && is_range_group(range)) {
      const auto reader = kv::reader_of(*permit.state_machine);
      is_finished = kv::is_in_effect(*wanted, reader->descriptor(), *reader->transactions());
    }
    if (is_finished) return reply_on(executor_, std::move(done), {WriteAnswer()});
    on(executor_,
       [this, account, range, command = std::move(command), done = std::move(done)]() mutable {
         propose(account, range, std::move(command), std::move(done));
       });
  };
  context_.read_trusted(range, host::ReadMode::kLocal, std::move(look));
}

std::optional<Error> fences_upgrade_error(uint32_t cluster_version) {
  if (has_feature(cluster_version, Feature::kWriteFences)) return std::nullopt;
  return Error{StatusCode::kUnsupported, "write fences need cluster version " +
                                             std::to_string(version_of(Feature::kWriteFences)) +
                                             ", and the cluster is at " +
                                             std::to_string(cluster_version) + MR_UPGRADE_ADVICE};
}

void NodeAdministration::list_fences(Callback<void(Reply<FenceList>)> done) {
  read_registry([this, done = std::move(done)](const Status& read) mutable {
    const auto view = context_.controller->view();
    if (!read || view->empty()) {
      return done({Error{StatusCode::kUnavailable,
                         "this node cannot read the registry (group 0); see multiraftctl health"}});
    }
    if (auto refused = fences_upgrade_error(view->cluster_version())) return done({*refused});
    done({FenceList{view->fences(), view->epoch().text()}});
  });
}

}  // namespace multiraft::service
