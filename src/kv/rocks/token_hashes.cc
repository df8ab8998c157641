#include "kv/rocks/token_hashes.h"

#include <absl/hash/hash.h>

#include <utility>

namespace multiraft::kv {
namespace {

/// Keeps a small table from being rehashed with every change.
constexpr size_t kSpareSlots = 8;

/// The hash differs between processes, so it is never stored.
uint32_t hash_of_token(std::string_view token) {
  return static_cast<uint32_t>(absl::HashOf(token)) | 1;
}

}  // namespace

void TokenHashes::add(std::string_view token, EntryPlace place) {
  // Linear probing becomes slow when more than four fifths of the slots are in use.
  if (5 * (used_ + 1) > 4 * slots_.size()) rehash(2 * live_ + kSpareSlots);
  newest_ = place;
  insert({hash_of_token(token), static_cast<uint32_t>(place)});
  ++live_;
}

void TokenHashes::drop(EntryPlace place) {
  begin_ = place + 1;
  if (--live_ == 0) return rehash(0);
  if (2 * slots_.size() > 5 * (live_ + kSpareSlots)) rehash(2 * live_ + kSpareSlots);
}

TokenHashes::Places TokenHashes::find(std::string_view token) const {
  Places places;
  if (live_ == 0) return places;
  const uint32_t hash = hash_of_token(token);
  for (size_t at = home_of(hash); slots_[at].hash != 0; at = after(at)) {
    const Slot slot = slots_[at];
    if (slot.hash == hash && is_live(slot)) places.push_back(newest_ - age_of(slot));
  }
  return places;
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
