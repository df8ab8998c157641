#pragma once
// Transactions that count spans of keys, and then insert and delete keys and add to counters.

#include <cstdint>
#include <string>

#include "key_space.h"
#include "requests.h"
#include "serial_judge.h"

namespace multiraft::sim {

/// Most counts are those that `truth` has now, so they hold unless another request comes between.
Request draw_booking(const Settings& settings, const KeySpace& truth, uint64_t number,
                     Prng& random);

/// What a booking has done, without its times. `outcome` is null if it is unknown, and otherwise
/// has one result for each operation that was executed.
SerialJudge::Event event_of_booking(const kv::Transaction& booking, const kv::Outcome* outcome);

}  // namespace multiraft::sim
