#pragma once
// Flags whose names end with a unit, such as -memory_mb and -dead_after_s. Their values may name
// another unit, and a size that was evidently written in another unit is refused. Errors are
// kInvalidArgument, with a text for the operator.

#include <cstdint>
#include <string>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::server {

/// Converts "2GiB" to "2048" for -memory_mb, and "1d" to "86400" for -dead_after_s. Returns a plain
/// number, and the value of any other flag, unchanged.
Result<std::string> in_unit_of_flag(std::string_view name, const std::string& value);

/// For the message about a size that is not within `min` and `max`: "; the unit is MiB, so if you
/// mean 8 bytes, write ...". Empty if the flag is not a size, or if no other unit would fit.
std::string likely_unit(std::string_view name, uint64_t value, uint64_t min, uint64_t max);

/// True for a size or rate in MiB that is so large that it limits nothing.
bool is_beyond_any_limit(uint64_t mib);
/// For a flag in MiB that has no maximum and whose 0 means no limit. Operators also write large
/// numbers such as 99999999 for that, so only the byte counts of whole MiB are refused.
Status check_limit_flag(std::string_view name, uint64_t mib);

/// Compares -memory_mb with the memory of the machine, and -cache_mb with the node's memory. 0
/// stands for a default. A node works with a moderate excess until it is loaded, so that is left to
/// the warnings of start_warnings.h.
Status check_memory_flags(uint64_t memory_mib, uint64_t cache_mib, uint64_t machine_mib);

}  // namespace multiraft::server
