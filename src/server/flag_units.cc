#include "server/flag_units.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/limits.h"
#include "base/typed_duration.h"
#include "base/typed_text.h"

namespace multiraft::server {
namespace {

constexpr uint64_t kMemoryMibMin = 512;

struct FlagUnit {
  std::string_view suffix;
  std::string_view name;
  uint64_t factor;  ///< In bytes or nanoseconds.
  bool is_size;
};
/// The first match counts.
constexpr std::array<FlagUnit, 5> kFlagUnits = {{{"_mb", "MiB", limits::kMiB, true},
                                                 {"_mb_per_s", "MiB", limits::kMiB, true},
                                                 {"_kb", "KiB", limits::kKiB, true},
                                                 {"_ms", "milliseconds", 1'000'000, false},
                                                 {"_s", "seconds", 1'000'000'000, false}}};

const FlagUnit* unit_of_flag(std::string_view name) {
  const auto unit = std::ranges::find_if(
      kFlagUnits, [name](const FlagUnit& each) { return name.ends_with(each.suffix); });
  return unit == kFlagUnits.end() ? nullptr : &*unit;
}

Status wrong_quantity(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

Result<uint64_t> typed_quantity(const FlagUnit& unit, std::string_view text) {
  if (unit.is_size) return typed_size(text);
  const Result<int64_t> ns = typed_duration(text);
  if (!ns) return ns.status();
  return static_cast<uint64_t>(*ns);
}

}  // namespace

Result<std::string> in_unit_of_flag(std::string_view name, const std::string& value) {
  const FlagUnit* unit = unit_of_flag(name);
  const std::string_view text = trim_blanks(value);
  const bool is_plain = text.find_first_not_of("+-0123456789") == std::string_view::npos;
  if (unit == nullptr || text.starts_with("0x") || text.starts_with("0X")) return value;
  if (is_plain) {
    // The byte count of 4 GiB or more does not even fit into the flag.
    const Result<uint64_t> count = typed_size(text);
    if (!unit->is_size || !count || *count <= UINT32_MAX) return value;
    return wrong_quantity("it is too large" + likely_unit(name, *count, 1, limits::kMiB));
  }
  const Result<uint64_t> quantity = typed_quantity(*unit, text);
  if (!quantity) return quantity.status();
  if (*quantity % unit->factor == 0) return std::to_string(*quantity / unit->factor);
  return wrong_quantity("write a whole number of " + std::string(unit->name) + ", such as " +
                        std::to_string(*quantity / unit->factor + 1));
}

std::string likely_unit(std::string_view name, uint64_t value, uint64_t min, uint64_t max) {
  const FlagUnit* unit = unit_of_flag(name);
  if (unit == nullptr || !unit->is_size) return "";
  constexpr std::pair<const char*, uint64_t> kMeantUnits[] = {
      {"bytes", 1}, {"KiB", limits::kKiB}, {"MiB", limits::kMiB}, {"GiB", 1'024 * limits::kMiB}};
  for (const auto& [meant, bytes] : kMeantUnits) {
    if (value > UINT64_MAX / bytes) break;
    const uint64_t converted = value * bytes / unit->factor;
    if (converted < std::max<uint64_t>(min, 1) || converted > max) continue;
    return "; the unit is " + std::string(unit->name) + ", so if you mean " +
           std::to_string(value) + " " + meant + ", write " + std::to_string(converted);
  }
  return "";
}

bool is_beyond_any_limit(uint64_t mib) { return mib >= limits::kMiB; }

Status check_limit_flag(std::string_view name, uint64_t mib) {
  if (mib <= limits::kMiB || mib % limits::kMiB != 0) return Status::ok();
  return wrong_quantity("-" + std::string(name) + " is too large" +
                        likely_unit(name, mib, 1, UINT32_MAX) + ". For no limit, write 0");
}

Status check_memory_flags(uint64_t memory_mib, uint64_t cache_mib, uint64_t machine_mib) {
  constexpr uint64_t kMachinesMax = 16;
  const uint64_t memory_mib_max = kMachinesMax * std::max(machine_mib, kMemoryMibMin);
  const std::string advice = likely_unit("memory_mb", memory_mib, kMemoryMibMin, memory_mib_max);
  if (memory_mib != 0 && memory_mib < kMemoryMibMin) {
    return wrong_quantity("-memory_mb must be 0 or at least 512" + advice);
  }
  if (memory_mib > memory_mib_max) {
    return wrong_quantity("-memory_mb is " + std::to_string(memory_mib) +
                          ", but this machine or container has only " +
                          std::to_string(machine_mib) + " MiB" +
                          (advice.empty() ? "; lower it, or leave it out" : advice));
  }
  const uint64_t node_mib = memory_mib != 0 ? memory_mib : machine_mib;
  if (cache_mib == 0 || cache_mib < 2 * node_mib) return Status::ok();
  return wrong_quantity("-cache_mb is " + std::to_string(cache_mib) +
                        ", but the cache is part of the node's memory of " +
                        std::to_string(node_mib) + " MiB (-memory_mb), so it must be smaller" +
                        likely_unit("cache_mb", cache_mib, 1, node_mib));
}

}  // namespace multiraft::server
