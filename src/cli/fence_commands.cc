// fence: the write fences that rollbacks have set, and the fences around lost keys.

#include <absl/strings/str_cat.h>

#include <algorithm>

#include "backup/agent/fence_client.h"
#include "cli/session.h"
#include "client/api/history.h"

namespace multiraft::cli {
namespace {

using agent::Fence;

Exit run_fence_list(Session& session, const Arguments& /*arguments*/) {
  const auto answer = session.call(client_api::list_fences());
  if (!answer || !session.shows_tables()) return session.show_card({}, answer);
  json::array rows;
  std::string notes;
  for (const responses::Fence& fence : answer->fences) {
    const std::string id = std::to_string(fence.id);
    rows.push_back(json::object{{"id", id},
                                {"phase", fence.phase},
                                {"start", fence.span.start.value_or("")},
                                {"end", fence.span.end.value_or("")},
                                {"since", fence.created_at}});
    // A table would escape the backslashes in the commands of a note.
    notes += "\n" + printable_message(id + ": " + fence.note) + "\n";
  }
  session.write(to_table({{"FENCE", "id"},
                          {"PHASE", "phase"},
                          {"START", "start"},
                          {"END", "end"},
                          {"SINCE", "since"}},
                         rows) +
                notes);
  return Exit::kOk;
}

/// `id` is that of a fence around lost keys, or "lost" for all of them.
Exit accept_losses(Session& session, const agent::FenceList& list, const std::string& id) {
  bool is_found = false;
  for (const Fence& fence : list.fences) {
    if (!fence.is_loss() || (id != "lost" && id != fence.id)) continue;
    is_found = true;
    const Status lifted = agent::lift_fence(session.client(), fence);
    if (!lifted) return explain_backup_error(session, lifted);
  }
  if (is_found || id == "lost") return Exit::kOk;
  return session.fail(Exit::kNotFound,
                      "there is no fence " + id + " around lost keys; fence list shows them");
}

Exit run_fence_lift(Session& session, const Arguments& arguments) {
  agent::FenceList list;
  if (const auto failure = agent::list_fences(session.client(), list)) {
    const Exit exit = session.judge(*failure).exit;
    return exit == Exit::kOk ? explain_backup_error(session, client_api::status_of(*failure))
                             : exit;
  }
  if (arguments.has("accept-loss")) return accept_losses(session, list, arguments.text("FENCE"));
  const auto found = std::ranges::find(list.fences, arguments.text("FENCE"), &Fence::id);
  if (found == list.fences.end()) {
    return session.fail(Exit::kNotFound, "there is no fence " + arguments.text("FENCE") +
                                             " on keys that you may write; fence list shows them");
  }
  Fence fence = *found;
  if (fence.is_loss()) return session.fail(Exit::kPrecondition, fence.note);
  const auto is_refused = [&] {
    return fence.phase == Fence::Phase::kAll && !arguments.has("half-applied");
  };
  // A rollback that still runs could begin to write between the list and the lift. It cannot once
  // the fence has another holder.
  if (!is_refused() && fence.phase != Fence::Phase::kLifting) {
    const std::string holder =
        absl::StrCat("lift-", absl::Hex(session.environment().random_u64(), absl::kZeroPad16));
    const Status taken = agent::take_fence_over(session.client(), holder, fence);
    if (!taken) return explain_backup_error(session, taken);
  }
  if (is_refused()) {
    return session.fail(Exit::kPrecondition,
                        "the keys behind this fence may be half changed, so it stays. To let "
                        "clients use them as they are, add --half-applied. Its note says: " +
                            fence.note);
  }
  const Status lifted = agent::lift_fence(session.client(), fence);
  return lifted ? Exit::kOk : explain_backup_error(session, lifted);
}

}  // namespace

std::vector<Command> fence_commands() {
  return {{"fence list",
           "Lists the fences of rollbacks and of lost keys, with the commands that end them.",
           {},
           {},
           run_fence_list,
           kShowsCluster},
          {"fence lift",
           "Removes a write fence, and stops the rollback that has set it.",
           {{"FENCE", "its id, as fence list shows it; with --accept-loss also lost, for all"}},
           {{"half-applied", "", "even if the rollback has begun to change keys"},
            {"accept-loss", "", "let keys that have lost their last copy start empty"}},
           run_fence_lift,
           kChangesCluster}};
}

}  // namespace multiraft::cli
