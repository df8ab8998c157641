#pragma once
// Finds out from any committed state of a range that the comparisons of a transaction will fail, so
// that it need not wait for its turn.

#include <cstdint>
#include <span>

#include "kv/command.h"
#include "kv/kv_engine.h"

namespace multiraft::service {

/// The revisions of a key only grow, so this comparison is false in all later states too, whatever
/// locks there are.
inline bool is_false_forever(const kv::Compare& compare, kv::Revision stored) {
  return compare.kind == kv::Compare::Kind::kRevision && stored > compare.revision;
}

/// The numbers are sent between nodes, as the revision of a step's kConditionFailed.
enum class Refutation : uint8_t {
  kNone,
  kLikely,   ///< A comparison is false in this state. Only a linearizable read can confirm that.
  kCertain,  ///< See is_false_forever().
};

/// Looks only at a limited number of keys that are in memory, because it runs on the worker.
Refutation refute(const kv::KvReader& reader, std::span<const kv::Compare> compares);

}  // namespace multiraft::service
