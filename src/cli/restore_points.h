#pragma once
// Chooses the restore point of a continuous backup. open_restore_point() is in
// continuous_commands.h.

#include <cstdint>
#include <string>

#include "backup/agent/catalog.h"
#include "cli/session.h"

namespace multiraft::cli {

std::string keys_sentence(const agent::RestorePlan& plan, uint64_t asked_ms, bool has_at);
std::string groups_sentence(const agent::RestorePlan& plan);
/// Returns true if the plan lacks groups.
bool warn_of_missing_groups(Session& session, const Result<agent::RestorePlan>& plan);
/// Applies --epoch.
Result<agent::Catalog> with_chosen_history(Result<agent::Catalog> catalog,
                                           const Arguments& arguments);
bool has_other_history(const agent::Catalog& catalog);

}  // namespace multiraft::cli
