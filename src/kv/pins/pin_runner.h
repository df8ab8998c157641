#pragma once
// The effects of the commands in pin_command.h.

#include "kv/applier.h"
#include "kv/pins/pin_command.h"

namespace multiraft::kv {

/// `revision` is that of the entry.
ResultCode run_pin_command(const PinCommand& command, Revision revision,
                           RangeDescriptor& descriptor, RowStore& rows);

}  // namespace multiraft::kv
