#include "upkeep/pins/history_use.h"

#include <vector>

#include "base/assert.h"
#include "kv/pins/pin_command.h"

namespace multiraft::upkeep {

SharedBytes encode_pin_drop(const PinName& name, const kv::RangeDescriptor& range,
                            kv::WallTime expired_by) {
  const kv::Pin::Kind kind = name.is_feed ? kv::Pin::Kind::kFeed : kv::Pin::Kind::kSnapshot;
  return kv::encode_pin_command(
      {kv::PinCommand::Action::kDrop,
       {kind, name.id, name.owner, {}, expired_by, range.start, range.end}});
}

void Holding::add(const Holding& more) {
  if (more.bytes == 0) return;
  oldest = bytes == 0 ? more.oldest : std::min(oldest, more.oldest);
  bytes += more.bytes;
}

std::optional<PinName> first_to_go(const std::map<PinName, Holding>& holders) {
  const auto tenant_of = [](PinName pin) {
    if (!pin.is_feed) pin.id = 0;
    return pin;
  };
  std::map<PinName, uint64_t> by_tenant;
  uint64_t largest = 0;
  for (const auto& [pin, held] : holders) {
    largest = std::max(largest, by_tenant[tenant_of(pin)] += held.bytes);
  }
  std::map<PinName, Holding> candidates;
  for (const auto& [pin, held] : holders) {
    if (!is_modest(by_tenant[tenant_of(pin)], largest)) candidates.emplace(pin, held);
  }
  return oldest_holder(candidates);
}

void HistoryUse::add(const kv::HistoryPage& page) {
  MR_ASSERT(page.held.size() == page.pins.parts().size());
  if (!saved_through_) {
    pins_ = page.pins;
    saved_through_ = page.saved_through;
  }
  bytes_ += page.kept_bytes;
  for (size_t i = 0; i < page.held.size(); ++i) {
    const kv::HistoryPage::Held& held = page.held[i];
    if (held.bytes == 0) continue;
    const kv::Pin& pin = page.pins.parts()[i];
    holders_[PinName::of(pin)].add({held.bytes, held.oldest.value});
    if (!pin.is_feed()) continue;
    auto& oldest = oldest_pieces_.try_emplace(pin.id, held.oldest, pin.start).first->second;
    if (held.oldest < oldest.first) oldest = {held.oldest, pin.start};
  }
}

const std::string* HistoryUse::oldest_piece(uint64_t feed) const {
  const auto found = oldest_pieces_.find(feed);
  return found == oldest_pieces_.end() ? nullptr : &found->second.second;
}

void HistoryUse::follow(const kv::Pins& pins) {
  if (holders_.empty()) return;
  std::map<PinName, kv::Revision> lowest;
  for (const kv::Pin& pin : pins.parts()) {
    kv::Revision& revision = lowest.try_emplace(PinName::of(pin), pin.revision).first->second;
    revision = std::min(revision, pin.revision);
  }
  std::vector<PinName> released;
  for (auto& [name, held] : holders_) {
    const auto found = lowest.find(name);
    if (found == lowest.end() || found->second >= saved_through_) {
      released.push_back(name);
    } else {
      held.oldest = std::max(held.oldest, found->second.value + 1);
    }
  }
  for (const PinName& name : released) remove(name);
}

void HistoryUse::remove(const PinName& name) {
  const auto removed = holders_.extract(name);
  if (!removed) return;
  bytes_ -= std::min(bytes_, removed.mapped().bytes);
  for (const auto& [other, held] : holders_) bytes_ = std::max(bytes_, held.bytes);
  // If the pin stays after all, the next pass must count it again.
  pins_ = {};
}

bool HistoryUse::is_outdated(const kv::RangeDescriptor& range) const {
  // Without pins, a complete pass ends by clearing `saved_through`.
  return range.saved_through &&
         (range.pins.empty() || range.saved_through != saved_through_ || range.pins != pins_);
}

}  // namespace multiraft::upkeep
