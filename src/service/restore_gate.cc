#include "service/restore_gate.h"

#include <algorithm>
#include <string>

#include "base/feature.h"
#include "kv/command.h"
#include "kv/reader_of.h"
#include "kv/refill.h"
#include "service/replies.h"

namespace multiraft::service {
namespace {

bool has_ended(const registry::RegistryView& view, kv::Revision run) {
  return std::ranges::any_of(view.restores(), [run](const registry::RestoreRecord& restore) {
    return restore.state != registry::RestoreState::kUnfinished && restore.first_run <= run.value &&
           run.value <= restore.run;
  });
}

/// Clients cannot write during a full restore, so this holds until its end. Earlier runs of the
/// same restore have loaded the same values with the same ETags.
bool may_keep_etags(const registry::RegistryView& view) {
  const registry::RestoreRecord* const restore = view.unfinished_restore();
  return view.is_unused() && restore != nullptr && restore->is_full() &&
         std::ranges::all_of(view.restores(), [restore](const registry::RestoreRecord& each) {
           return each.source == restore->source;
         });
}

/// Calls `done` on any thread, with true if the restore of this run is certainly over.
void check_run_is_over(const NodeServiceContext& context, env::Executor& executor, kv::Revision run,
                       Callback<void(bool)> done) {
  if (has_ended(*context.controller->view(), run)) return done(true);
  if (context.registry_silence_ns() > 0) return done(false);
  // A run is recorded before it closes any key, so a current registry that lacks it has lost it.
  auto decide = [&context, &executor, run,
                 done = std::move(done)](const host::ReadPermit& permit) mutable {
    if (!permit.status) return done(false);
    const auto view = context.controller->view();
    if (has_ended(*view, run)) return done(true);
    const registry::RestoreRecord* const restore = view->unfinished_restore();
    if (!has_feature(view->cluster_version(), Feature::kAcceptedLosses)) {
      // Such a registry cannot record the run again, so nothing could ever open the keys.
      return done(restore == nullptr || run.value < restore->first_run || run.value > restore->run);
    }
    if (restore != nullptr) return done(false);
    context.controller->change(
        registry::UpdateRestore{.action = registry::UpdateRestore::Action::kAdopt,
                                .run = run.value},
        {}, executor,
        [done = std::move(done)](const cluster::ChangeResult&) mutable { done(false); });
  };
  context.host->read(registry::kRegistryGroup, host::ReadMode::kLinearizable, std::move(decide));
}

}  // namespace

SharedBytes as_log_entry(std::string_view command) {
  return kv::takes_time(command) ? kv::with_time(command, kv::WallTime(1))
                                 : SharedBytes::copy_of(command);
}

bool is_restoring(const NodeServiceContext& context) {
  return context.expects_restore || context.controller->has_unfinished_restore();
}

bool is_span_restoring(const NodeServiceContext& context, GroupId group, std::string_view start,
                       std::string_view end) {
  if (context.expects_restore) return true;
  if (!context.controller->has_unfinished_restore()) return false;
  const auto view = context.controller->view();
  const registry::RestoreRecord* const restore = view->unfinished_restore();
  return restore != nullptr && restore->covers(group, start, end);
}

bool is_key_restoring(const NodeServiceContext& context, GroupId group, std::string_view key) {
  return is_restoring(context) && is_span_restoring(context, group, key, std::string(key) + '\0');
}

bool is_command_restoring(const NodeServiceContext& context, GroupId group,
                          std::string_view command) {
  if (!is_span_restoring(context, group, {}, {}) || kv::is_load(command)) return false;
  const SharedBytes entry = as_log_entry(command);
  kv::CommandView decoded;
  if (kv::decode_command(entry, decoded) != kv::ResultCode::kApplied) return false;
  const auto closes = [&decoded](const registry::RestoreSpan& span) {
    return kv::RestoreMark{kv::Revision(1), span.start, span.end}.closes(decoded);
  };
  const auto view = context.controller->view();
  const registry::RestoreRecord* const restore = view->unfinished_restore();
  if (restore == nullptr || restore->is_full() || !is_range_group(group)) return closes({});
  return std::ranges::any_of(restore->scope.spans, closes);
}

SharedBytes stamped_load(const registry::RegistryView& view, GroupId group, SharedBytes command) {
  // An empty registry cannot tell whether the group is a store, which takes no stamps.
  if (view.empty() || view.store(group) != nullptr) return command;
  const bool is_rising =
      has_feature(view.cluster_version(), Feature::kRisingLoads) && !may_keep_etags(view);
  return kv::with_stamp(command, {kv::WallTime(), is_rising ? kv::kRisingLoadBit : 0});
}

kv::RestoreMark restore_mark_of(GroupId group, const host::ReadPermit& permit) {
  if (!permit.status || group == registry::kRegistryGroup) return {};
  return kv::reader_of(*permit.state_machine)->descriptor().restore;
}

bool closes_command(const kv::RestoreMark& mark, std::string_view command) {
  if (!mark.run) return false;
  const SharedBytes entry = as_log_entry(command);
  kv::CommandView view;
  return kv::decode_command(entry, view) == kv::ResultCode::kApplied && mark.closes(view);
}

void reopen_group(const NodeServiceContext& context, env::Executor& executor, GroupId group,
                  Callback<void(bool)> done) {
  auto inspect = [&context, &executor, group, done = env::posted_to(executor, std::move(done))](
                     const host::ReadPermit& permit) mutable {
    const kv::Revision run = restore_mark_of(group, permit).run;
    if (!run) return done(permit.status.is_ok());
    auto seal = [&context, &executor, group, run, done = std::move(done)](bool is_over) mutable {
      if (!is_over) return done(false);
      const kv::Load load{std::min(run + 1, kv::kLoadFloorMax)};
      context.host->write(group, kv::with_stamp(kv::encode_load(load), {}), executor,
                          [done = std::move(done)](const host::WriteResult& result) mutable {
                            const auto code = static_cast<kv::ResultCode>(result.result.code);
                            done(result.status && (code == kv::ResultCode::kApplied ||
                                                   code == kv::ResultCode::kEnded));
                          });
    };
    check_run_is_over(context, executor, run,
                      env::posted_to(executor, Callback<void(bool)>(std::move(seal))));
  };
  context.host->read(group, host::ReadMode::kLocal, std::move(inspect));
}

ReadinessCheck restore_readiness(const NodeServiceContext& context) {
  const auto view = context.controller->view();
  const registry::RestoreRecord* const restore = view->unfinished_restore();
  if (restore == nullptr || !restore->is_full()) return {"restore", true, ""};
  return {"restore", false, registry::explain(*restore)};
}

Error restoring_error(const NodeServiceContext& context, StatusCode code) {
  const auto view = context.controller->view();
  const registry::RestoreRecord* const restore = view->unfinished_restore();
  return {code,
          restore != nullptr
              ? registry::explain(*restore)
              : "a backup is being restored: retry later, or see multiraftctl backup status",
          {},
          kRestoring};
}

}  // namespace multiraft::service
