#pragma once
// Chooses the restore point of a continuous backup. open_restore_point() is in
// continuous_commands.h.

#include <cstdint>
#include <string>

#include "backup/agent/catalog.h"
#include "cli/session.h"

namespace multiraft::cli {

std::string keys_sentence(const continuous::RestorePlan& plan, uint64_t asked_ms, bool has_at);
std::string groups_sentence(const continuous::RestorePlan& plan);
/// Returns true if the plan lacks groups.
bool warn_of_missing_groups(Session& session, const Result<continuous::RestorePlan>& plan);
/// Applies --epoch.
Result<continuous::Catalog> with_chosen_history(Result<continuous::Catalog> catalog,
                                                const Arguments& arguments);
bool has_other_history(const continuous::Catalog& catalog);

}  // namespace multiraft::cli
