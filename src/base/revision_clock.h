#pragma once
// Revisions that follow the time of day. No group is written to as fast as they rise, so they are
// above all that were issued earlier, unless a group was put ahead of the clock.

#include <algorithm>
#include <cstdint>

namespace multiraft {

/// At this rate revisions stay below 2^53, which every language can count to, until 2089.
inline constexpr uint64_t kGroupRevisionsPerMs = 4096;
/// An etcd store is written to more slowly. Its revisions keep 14 digits until 2051: some clients,
/// such as those in Lua, send no more of a number.
inline constexpr uint64_t kStoreRevisionsPerMs = 100;

/// `now_ms`: since 1970.
constexpr uint64_t clock_revision(uint64_t now_ms, uint64_t revisions_per_ms) {
  constexpr uint64_t kYear2020Ms = 1'577'836'800'000;
  return (now_ms - std::min(now_ms, kYear2020Ms)) * revisions_per_ms;
}

/// The log of a group's founders starts at index 1, or with a floor that is at least this high.
inline constexpr uint64_t kFoundingFloorMin = uint64_t{1} << 32;

}  // namespace multiraft
