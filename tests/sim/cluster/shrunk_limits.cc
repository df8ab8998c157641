#include "shrunk_limits.h"

#include <algorithm>
#include <functional>

#include "base/crc32c.h"
#include "base/prng.h"

namespace multiraft::sim {
namespace {

/// With all limits small, almost every request would be refused, and a run would test little else.
constexpr double kShareOfSeeds = 0.6;
constexpr double kShareOfLimits = 0.2;

/// A group forgets an idempotency key only if both of these limits are small.
std::string_view family_of(std::string_view name) {
  return name == "recent milliseconds" ? "idempotency keys" : name;
}

}  // namespace

ShrunkLimits::ShrunkLimits(uint64_t seed)
    : seed_(seed), limits_(std::bind_front(&ShrunkLimits::choose, this)) {}

size_t ShrunkLimits::choose(std::string_view name, size_t usual, size_t least) {
  auto found = chosen_.find(name);
  if (found == chosen_.end()) {
    const std::string_view family = family_of(name);
    Prng random(seed_ ^ (uint64_t{crc32c(family)} << 32));
    const bool shrinks = Prng(seed_ ^ 0x5a11).chance(kShareOfSeeds) &&
                         random.chance(family == "idempotency keys" ? 0.8 : kShareOfLimits);
    found = chosen_.emplace(name, shrinks ? least * random.between(1, 4) : 0).first;
  }
  return found->second == 0 ? usual : std::min(usual, found->second);
}

std::string ShrunkLimits::describe() const {
  std::string text;
  for (const auto& [name, limit] : chosen_) {
    if (limit != 0) text += (text.empty() ? "" : ", ") + name + " " + std::to_string(limit);
  }
  return text;
}

}  // namespace multiraft::sim
