#pragma once
// Chooses the key at which a range is split.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/kv_engine.h"
#include "multiraft/status.h"
#include "upkeep/first_and_last.h"

namespace multiraft::upkeep {

/// Keys that are equal up to and including their `depth`-th delimiter form an entity, which
/// automatic splits keep in one range. With "/" and 2, one entity is all keys below "users/17/".
struct EntityRule {
  std::string delimiter;
  uint32_t depth = 0;  ///< 0: there are no entities.
};
/// Returns the rule for a key. Called on any thread. Null: there are no entities.
using EntityLookup = std::function<EntityRule(std::string_view key)>;

/// The common prefix of the key's entity; empty if it belongs to none.
std::string_view entity_prefix(std::string_view key, const EntityLookup& entity_of);

// If there is no useful border, the message of the error tells operators why.

/// A border with about half of the bytes on each side. Reads the disk.
Result<std::string> border_by_size(const kv::KvReader& reader, const EntityLookup& entity_of);

/// Keys of requests, sampled during two consecutive periods.
struct KeySamples {
  std::vector<std::string> earlier;
  std::vector<std::string> later;
  std::vector<FirstAndLast> transactions;  ///< Of both periods.
};
/// A border with at least a quarter of the requests on each side, in both periods. There is none
/// if one key has most of the load, or if the load moves through the keys, as in a queue. It
/// never lies within a sampled transaction.
Result<std::string> border_by_load(KeySamples samples, const EntityLookup& entity_of);

}  // namespace multiraft::upkeep
