#pragma once
// The note of a rollback's fence (docs/formats/continuous-backup.md). It tells an operator how to
// continue, and tells a rollback whether it is one that may. Pure functions.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "backup/agent/rollback_plan.h"
#include "multiraft/types.h"

namespace multiraft::agent {

/// Equal for rollbacks with the same result, however their commands name the location and the time.
uint64_t rollback_id(ClusterId saved_cluster, uint64_t saved_ms, const RollbackScope& scope);

struct NotedRollback {
  uint64_t id = 0;
  std::string command{};  ///< Without --continue.
};

// Both leave out commands that would exceed the limit of a note.
std::string note_before_writes(const NotedRollback& rollback);
std::string note_during_writes(const NotedRollback& rollback,
                               const std::optional<NotedRollback>& undo);

bool note_admits(std::string_view note, uint64_t id);

}  // namespace multiraft::agent
