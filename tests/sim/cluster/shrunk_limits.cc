#include "shrunk_limits.h"

#include <algorithm>
#include <functional>

#include "base/crc32c.h"

namespace multiraft::sim {
namespace {

/// With all limits small, almost every request would be refused, and a run would test little else.
constexpr double kShareOfSeeds = 0.6;
constexpr double kShareOfLimits = 0.2;

/// These shrink more often in the schedule `history`.
constexpr double kShareOfHistoryLimits = 0.7;
constexpr std::string_view kLimitsOfHistory[] = {"history bytes",
                                                 "changes in a history",
                                                 "keys per piece of a deletion",
                                                 "bytes per page of changes",
                                                 "rows per trim",
                                                 "nanoseconds of a first hold",
                                                 "seconds of an open snapshot",
                                                 "ranges of an incremental cut",
                                                 "milliseconds behind a feed",
                                                 "listed changed keys"};

/// A group forgets an idempotency key only if these limits are small, which shrink together.
std::string_view family_of(std::string_view name) {
  const bool is_time = name == "recent milliseconds" || name == "long milliseconds" ||
                       name == "retention milliseconds";
  return is_time ? "idempotency keys" : name;
}

}  // namespace

ShrunkLimits::ShrunkLimits(const Settings& settings)
    : settings_(settings), limits_(std::bind_front(&ShrunkLimits::choose, this)) {}

bool ShrunkLimits::shrinks(std::string_view family, Prng& random) const {
  if (settings_.schedule == Schedule::kWeak) return false;  // Its calls must not be refused.
  if (settings_.history && std::ranges::count(kLimitsOfHistory, family) > 0) {
    return random.chance(kShareOfHistoryLimits);
  }
  return Prng(settings_.seed ^ 0x5a11).chance(kShareOfSeeds) &&
         random.chance(family == "idempotency keys" ? 0.8 : kShareOfLimits);
}

size_t ShrunkLimits::choose(std::string_view name, size_t usual, size_t least) {
  const SavedLimits& saved = settings_.saved_limits;
  if (name == "saved bytes per entry") return std::min<size_t>(usual, saved.entry_bytes);
  if (name == "history bytes per range") return usual;  // It is an option of the nodes.
  if (name == "history bytes per node") return std::min<size_t>(usual, saved.node_bytes);
  auto found = chosen_.find(name);
  if (found == chosen_.end()) {
    const std::string_view family = family_of(name);
    Prng random(settings_.seed ^ (uint64_t{crc32c(family)} << 32));
    found = chosen_.emplace(name, shrinks(family, random) ? least * random.between(1, 4) : 0).first;
  }
  return found->second == 0 ? usual : std::min(usual, found->second);
}

std::string ShrunkLimits::describe() const {
  std::string text;
  const auto add = [&text](const std::string& name, uint64_t limit, uint64_t usual) {
    if (limit != usual) text += (text.empty() ? "" : ", ") + name + " " + std::to_string(limit);
  };
  for (const auto& [name, limit] : chosen_) add(name, limit, 0);
  const SavedLimits& saved = settings_.saved_limits;
  const SavedLimits usual;
  add("saved bytes per entry", saved.entry_bytes, usual.entry_bytes);
  add("history bytes per range", saved.range_bytes, usual.range_bytes);
  add("history bytes per node", saved.node_bytes, usual.node_bytes);
  return text;
}

}  // namespace multiraft::sim
