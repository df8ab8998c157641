#pragma once
// Checks that a split gives every row to exactly one half (invariant 24 of
// docs/internals/invariants.md). All replicas make the same mistake here, so comparing them with
// each other would not show it.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "kv/record.h"
#include "multiraft/state_machine.h"

namespace multiraft::sim {

struct Rows {
  /// Values, remembered requests, locks, saved rows and times of expiry, as they are stored.
  std::map<std::pair<kv::Space, std::string>, std::string> stored;
  uint64_t ticket_floor = 0;
};

/// All rows of a key-value machine.
Rows rows_of(StateMachine& machine);

/// Each row of `whole` must be in the half that has its key, unchanged, and nowhere else. Only a
/// span lock across the border becomes two rows. No key may get a lower ticket floor. Both return
/// what is wrong, or an empty string.
std::string judge_split_rows(Rows whole, std::string_view border, const Rows& lower,
                             const Rows& upper);
std::string judge_merged_rows(const Rows& whole, std::string_view border, const Rows& lower,
                              const Rows& upper);

}  // namespace multiraft::sim
