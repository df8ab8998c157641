#include "service/restore_gate.h"

#include <algorithm>
#include <string>

#include "kv/command.h"
#include "kv/txn/step.h"

namespace multiraft::service {
namespace {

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

bool is_late_piece(const registry::RegistryView& view, std::string_view command) {
  kv::CommandView piece;
  if (kv::decode_command(command, piece) != kv::ResultCode::kApplied) return false;
  const uint64_t run = piece.load.floor.value;
  return std::ranges::any_of(view.restores(), [run](const registry::RestoreRecord& restore) {
    return restore.state != registry::RestoreState::kUnfinished &&
           (run == restore.first_run || run == restore.run);
  });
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
          kRestoring};
}

}  // namespace multiraft::service
