#pragma once
// The effects of write fences on commands, and those of their own commands (fence_command.h).

#include "kv/applier.h"
#include "kv/fence_command.h"

namespace multiraft::kv {

/// The id of a fence that refuses this command, or 0. Steps are left to StepRunner.
uint64_t fence_against(const CommandView& command, const WriteFences& fences);
/// An expiry is never refused. This takes the fenced keys out of it.
void spare_fenced_keys(CommandView& command, const WriteFences& fences);

Result<Outcome> run_fence_command(const FenceCommand& command, Revision revision,
                                  RangeDescriptor& descriptor, RowStore& rows);

}  // namespace multiraft::kv
