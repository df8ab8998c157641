#include "service/restore_gate.h"

#include <algorithm>
#include <string>

#include "kv/command.h"
#include "kv/revision_floor.h"
#include "kv/txn/step.h"
#include "service/replies.h"

namespace multiraft::service {
namespace {

/// The floors of restores rise by this much per second. A group needs millions of writes for that.
constexpr uint64_t kRevisionJumpMin = 1'000 * kv::kRevisionsPerMs;
/// Groups serve without the registry, so no request waits for one that has had no leader for long.
constexpr int64_t kRegistryElectionNsMax = 10 * env::kSecond;

/// The decoder reads log entries, to which the leader has appended its time.
SharedBytes as_log_entry(std::string_view command) {
  return kv::takes_time(command) ? kv::with_time(command, kv::WallTime(1))
                                 : SharedBytes::copy_of(command);
}

}  // namespace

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
  const std::optional<kv::Step::Kind> step = kv::step_kind(command);
  if (step && step != kv::Step::Kind::kBegin && step != kv::Step::Kind::kLock) return false;
  const SharedBytes entry = as_log_entry(command);
  kv::CommandView view;
  if (kv::decode_command(entry, view) != kv::ResultCode::kApplied) return false;
  if (view.kind == kv::CommandKind::kPut || view.kind == kv::CommandKind::kDelete) {
    return is_key_restoring(context, group, view.key);
  }
  if (view.kind == kv::CommandKind::kDeleteRange) {
    return is_span_restoring(context, group, view.key, view.end);
  }
  const auto is_closed = [&](const auto& item) {
    return is_key_restoring(context, group, item.key);
  };
  return std::ranges::any_of(view.transaction.compares, is_closed) ||
         std::ranges::any_of(view.transaction.then, is_closed) ||
         std::ranges::any_of(view.transaction.otherwise, is_closed);
}

SharedBytes stamped_load(const registry::RegistryView& view, GroupId group, SharedBytes command) {
  if (view.cluster_version() < kv::kStampsVersion || view.store(group) != nullptr) return command;
  return kv::with_stamp(command, {});
}

bool is_late_piece(const registry::RegistryView& view, std::string_view command) {
  kv::CommandView piece;
  if (kv::decode_command(command, piece) != kv::ResultCode::kApplied) return false;
  const uint64_t run = piece.load.floor.value;
  return std::ranges::any_of(view.restores(), [run](const registry::RestoreRecord& restore) {
    return restore.state != registry::RestoreState::kUnfinished &&
           (run == restore.first_run || run == restore.run);
  });
}

bool is_unchecked_jump(const NodeServiceContext& context, LogIndex revision) {
  return revision.value >= kv::kRevisionsSkipped &&
         revision.value - kRevisionJumpMin > context.checked_revision &&
         context.registry_silence_ns() < kRegistryElectionNsMax;
}

void check_jump(const NodeServiceContext& context, env::Executor& executor, LogIndex revision,
                Task task) {
  auto checked = [&context, &executor, revision,
                  task = std::move(task)](const host::ReadPermit&) mutable {
    // A failure counts too, or every request would wait. A lost update only causes another check.
    if (revision.value > context.checked_revision) context.checked_revision = revision.value;
    on(executor, std::move(task));
  };
  context.host->read(registry::kRegistryGroup, host::ReadMode::kLinearizable, std::move(checked));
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
          restore != nullptr ? registry::explain(*restore)
                             : "this node is restoring a backup: retry when it is ready",
          {},
          // This reason promises that nothing was applied.
          code == StatusCode::kUnknownOutcome ? std::string_view() : kRestoring};
}

}  // namespace multiraft::service
