#include "pin_ledger.h"

#include <algorithm>
#include <optional>

#include "base/coverage.h"
#include "kv/pins/pin_command.h"

namespace multiraft::sim {
namespace {

using PinAction = kv::PinCommand::Action;

/// The keys of `old` at which one of `parts` may begin or end.
std::vector<std::string> boundaries_in(const kv::Pin& old, const std::vector<kv::Pin>& parts) {
  std::vector<std::string> keys{old.start};
  for (const kv::Pin& part : parts) {
    if (!part.belongs_with(old)) continue;
    if (old.contains(part.start)) keys.push_back(part.start);
    if (!part.end.empty() && old.contains(part.end)) keys.push_back(part.end);
  }
  return keys;
}

bool may_advance(const kv::Pin& from, const kv::Pin& to) {
  return from.is_feed() ? to.revision > from.revision : from.kind == kv::Pin::Kind::kOpenSnapshot;
}

std::string name_of(const kv::Pin& pin, const std::string& key) {
  return std::string(pin.is_feed() ? "the pin of feed " : "the pin of snapshot ") +
         std::to_string(pin.id) + " at key \"" + key + "\"";
}

}  // namespace

std::string PinLedger::update(std::vector<kv::Pin> parts, const Cause& cause,
                              std::vector<kv::Pin>& lost) {
  const std::optional<kv::PinCommand> command = kv::decode_pin_command(cause.command);
  const std::vector<kv::Pin> before = std::exchange(parts_, std::move(parts));
  for (const kv::Pin& old : before) {
    const auto is_caused_by = [&](PinAction action) {
      return command && command->action == action && command->pin.id == old.id;
    };
    for (const std::string& key : boundaries_in(old, parts_)) {
      const auto now = std::ranges::find_if(parts_, [&](const kv::Pin& part) {
        return part.belongs_with(old) && part.contains(key);
      });
      if (now == parts_.end()) {
        if (!is_caused_by(PinAction::kDrop) && !cause.has_changed_keys) {
          return "LOST: nobody has dropped " + name_of(old, key);
        }
        drops_[{old.is_feed(), old.id}] = cause.moment;
        if (lost.empty() || lost.back() != old) lost.push_back(old);
      } else if (now->revision != old.revision &&
                 !((is_caused_by(PinAction::kAdvance) || is_caused_by(PinAction::kAdvanceKeys) ||
                    is_caused_by(PinAction::kAdvanceShare)) &&
                   now->revision == command->pin.revision && may_advance(old, *now))) {
        return "WRONG: " + name_of(old, key) + " moves from revision " + to_string(old.revision) +
               " to " + to_string(now->revision);
      }
    }
  }
  if (!command && parts_.size() > before.size()) MR_COVERAGE("sim: split divides a pin");
  return "";
}

uint64_t PinLedger::dropped_at(bool is_feed, uint64_t id) const {
  const auto found = drops_.find({is_feed, id});
  return found == drops_.end() ? 0 : found->second;
}

}  // namespace multiraft::sim
