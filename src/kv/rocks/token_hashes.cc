#include "kv/rocks/token_hashes.h"

#include <utility>

namespace multiraft::kv {
namespace {

/// Keeps a small table from being rehashed with every change.
constexpr size_t kSpareSlots = 8;

}  // namespace

void TokenHashes::add(uint32_t hash, EntryPlace place) {
  // Linear probing becomes slow when more than four fifths of the slots are in use.
  if (5 * (used_ + 1) > 4 * slots_.size()) rehash(2 * live_ + kSpareSlots);
  newest_ = place;
  insert({hash, static_cast<uint32_t>(place)});
  ++live_;
}

void TokenHashes::drop(EntryPlace place) {
  begin_ = place + 1;
  if (--live_ == 0) return rehash(0);
  if (2 * slots_.size() > 5 * (live_ + kSpareSlots)) rehash(2 * live_ + kSpareSlots);
}

EntryPlaces TokenHashes::find(uint32_t hash) const {
  EntryPlaces places;
  if (live_ == 0) return places;
  for (size_t at = home_of(hash); slots_[at].hash != 0; at = after(at)) {
    const Slot slot = slots_[at];
    if (slot.hash == hash && is_live(slot)) places.push_back(slot.before(newest_));
  }
  return places;
}

void TokenHashes::append_to(std::vector<HashedPlace>& hashes) const {
  for (const Slot slot : slots_) {
    if (is_live(slot)) hashes.push_back(slot);
  }
}

void TokenHashes::insert(Slot slot) {
  size_t at = home_of(slot.hash);
  while (slots_[at].hash != 0) at = after(at);
  slots_[at] = slot;
  ++used_;
}

void TokenHashes::rehash(size_t slots) {
  const std::vector<Slot> former = std::exchange(slots_, std::vector<Slot>(slots));
  used_ = 0;
  for (const Slot slot : former) {
    if (is_live(slot)) insert(slot);
  }
}

}  // namespace multiraft::kv
