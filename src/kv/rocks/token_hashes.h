#pragma once
// The buffer for the hashes of a group's newest tokens, which are not in its table yet.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "kv/rocks/token_table.h"

namespace multiraft::kv {

/// A hash table whose entries leave in the order in which they came. Not thread-safe.
class TokenHashes {
 public:
  /// The usual memory for each token. It varies by a quarter.
  static constexpr size_t kBytesPerToken = 16;

  /// Makes room for this many tokens.
  explicit TokenHashes(size_t expected = 0) : slots_(2 * expected) {}

  /// Places must ascend, and those in the table must be less than 2^31 apart.
  void add(uint32_t hash, EntryPlace place);
  /// Removes the oldest token, which has this place.
  void drop(EntryPlace place);
  EntryPlaces find(uint32_t hash) const;
  void append_to(std::vector<HashedPlace>& hashes) const;

 private:
  using Slot = HashedPlace;  ///< Its hash is 0 if it is empty.

  size_t home_of(uint32_t hash) const { return uint64_t{hash} * slots_.size() >> 32; }
  size_t after(size_t at) const { return at + 1 == slots_.size() ? 0 : at + 1; }
  bool is_live(Slot slot) const { return slot.hash != 0 && slot.before(newest_) >= begin_; }
  void insert(Slot slot);
  void rehash(size_t slots);

  std::vector<Slot> slots_;
  size_t used_ = 0;  ///< Slots of dropped tokens stay in use until the next rehash().
  size_t live_ = 0;
  EntryPlace begin_ = 0;  ///< Earlier places were dropped.
  EntryPlace newest_ = 0;
};

}  // namespace multiraft::kv
