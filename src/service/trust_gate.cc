#include "service/trust_gate.h"

#include <optional>

#include "kv/command.h"
#include "kv/fence_command.h"
#include "kv/txn/step.h"

namespace multiraft::service {

Status tie_status(GroupId group) {
  return {StatusCode::kUnavailable,
          "the replicas of group " + to_string(group) +
              " differ, and none has a majority: start the members that are down, or choose the "
              "copy to keep, as multiraftctl health describes"};
}

bool reveals_state(std::string_view command) {
  if (const std::optional<kv::Step::Kind> step = kv::step_kind(command)) {
    return step == kv::Step::Kind::kBegin || step == kv::Step::Kind::kLock ||
           step == kv::Step::Kind::kDecide;
  }
  if (kv::is_fence_command(command)) return kv::is_fence_write(command);
  kv::CommandView view;
  if (kv::decode_command(command, view) != kv::ResultCode::kApplied) return false;
  // A deletion reports whether the key existed.
  return view.kind == kv::CommandKind::kTransaction || view.kind == kv::CommandKind::kDelete ||
         view.options.condition.kind != kv::Condition::Kind::kNone;
}

void distrust_result(const cluster::Controller& controller, GroupId group, std::string_view command,
                     host::WriteResult& result) {
  if (!result.status) return;
  const NodeId leader = result.leader.node();
  if (trust_in(controller, group, leader) == registry::ReplicaTrust::kTrusted) return;
  if (!reveals_state(command)) return;
  result.status = Status(StatusCode::kUnknownOutcome,
                         "the write has reached the log of group " + to_string(group) +
                             ", but its result is unknown, because the replica on node " +
                             to_string(leader) + " may be wrong: see multiraftctl health");
}

}  // namespace multiraft::service
