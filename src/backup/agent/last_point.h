#pragma once
// The restore point that an agent saves when it stops.

#include "backup/agent/chain_writer.h"
#include "backup/agent/workplace.h"

namespace multiraft::agent {

/// Takes the feed over, and writes a segment with one point, which has all writes that were
/// acknowledged before the call. Blocks until that is done or the turn ends.
Result<Point> save_last_point(Workplace& place, const ChainEnd& end);

}  // namespace multiraft::agent
