#pragma once
// Finds the places of requests by their tokens, without keeping the tokens in memory.

#include <absl/container/inlined_vector.h>

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "kv/rocks/idempotency_rows.h"

namespace multiraft::kv {

/// A hash table whose entries leave in the order in which they came. Not thread-safe.
class TokenHashes {
 public:
  /// The usual memory for each token. It varies by a quarter.
  static constexpr size_t kBytesPerToken = 16;
  using Places = absl::InlinedVector<EntryPlace, 2>;

  /// Makes room for this many tokens.
  explicit TokenHashes(size_t expected = 0) : slots_(2 * expected) {}

  /// Places must ascend, and those in the table must be less than 2^31 apart.
  void add(std::string_view token, EntryPlace place);
  /// Removes the oldest token, which has this place.
  void drop(EntryPlace place);
  /// The places of all requests with this token, and rarely those of others.
  Places find(std::string_view token) const;

 private:
  struct Slot {
    uint32_t hash = 0;   ///< 0 if the slot is empty.
    uint32_t place = 0;  ///< The lower bits.
  };

  size_t home_of(uint32_t hash) const { return uint64_t{hash} * slots_.size() >> 32; }
  size_t after(size_t at) const { return at + 1 == slots_.size() ? 0 : at + 1; }
  /// How far the slot's place lies before the newest one.
  uint32_t age_of(Slot slot) const { return static_cast<uint32_t>(newest_) - slot.place; }
  bool is_live(Slot slot) const { return slot.hash != 0 && newest_ - age_of(slot) >= begin_; }
  void insert(Slot slot);
  void rehash(size_t slots);

  std::vector<Slot> slots_;
  size_t used_ = 0;  ///< Slots of dropped tokens stay in use until the next rehash().
  size_t live_ = 0;
  EntryPlace begin_ = 0;  ///< Earlier places were dropped.
  EntryPlace newest_ = 0;
};

}  // namespace multiraft::kv
