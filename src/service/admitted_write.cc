#include "service/admitted_write.h"

#include <optional>

#include "kv/command.h"
#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"
#include "kv/txn/step.h"

namespace multiraft::service {
namespace {

/// Such a command rewrites the descriptor of its range.
constexpr size_t kControlRows = 16;

}  // namespace

admission::WriteWindows::Write measure_command(GroupId group, std::string_view command) {
  if (kv::is_pin_command(command) ||
      (kv::is_fence_command(command) && !kv::is_fence_write(command))) {
    return {.group = group,
            .cost = command.size() + kControlRows * admission::kRowCost,
            .bytes = command.size(),
            .is_control = true};
  }
  const std::optional<kv::Step::Kind> kind = kv::step_kind(command);
  if (kind == kv::Step::Kind::kFinish || kind == kv::Step::Kind::kForget) return {group};
  if (!kind) {
    const std::optional<size_t> rows = kv::count_named_keys(command);
    if (!rows) return {.group = group, .cost = command.size(), .bytes = command.size(), .spans = 1};
    return {group, command.size() + *rows * admission::kRowCost, command.size(),
            /*may_read=*/*rows > 1};
  }
  const std::optional<kv::Step> step = kv::decode_step(command);
  if (!step || (!step->has_part() && step->kind != kv::Step::Kind::kReject)) return {group};
  // A lock also pays for the step that writes its keys and removes its locks.
  const kv::Transaction& part = step->part;
  const size_t keys =
      part.compares.size() + part.then.size() + part.otherwise.size() + part.counted_keys();
  const size_t steps = step->takes_locks() ? 2 : 1;
  return {group, steps * (command.size() + keys * admission::kRowCost), command.size(),
          /*may_read=*/true};
}

}  // namespace multiraft::service
