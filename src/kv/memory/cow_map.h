#pragma once
// An ordered map with cheap copies (copy-on-write): the state of the memory engine.
//
//     index (by first key)     ""        "grape"      "melon"
//                               |           |            |
//     leaves (shared)       [a b c d]   [grape kiwi]  [melon plum]
//
// A copy shares all leaves, so it costs one pointer per leaf. Each map has a generation, which
// changes when it is copied. A write to a leaf of an older generation first replaces the leaf by a
// copy. So a frozen copy never changes, and no reference counts are needed.

#include <absl/container/btree_map.h>

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "multiraft/bytes.h"

namespace multiraft::kv {

/// Only one thread may use a map at a time. But one thread may read a frozen copy while another
/// writes to the original.
class CowMap {
 public:
  struct Entry {
    SharedBytes key;
    SharedBytes value;
  };

 private:
  static constexpr size_t kLeafEntriesMax = 64;
  struct Leaf {
    uint64_t generation = 0;
    std::vector<Entry> entries;  ///< Sorted by key; never empty.
  };
  struct Less {
    using is_transparent = void;
    bool operator()(std::string_view a, std::string_view b) const { return a < b; }
  };
  /// A leaf contains the keys from its key in the index up to that of the next leaf. The first leaf
  /// has an empty key.
  using Index = absl::btree_map<SharedBytes, std::shared_ptr<Leaf>, Less>;

 public:
  /// Refers to an entry or to the end. Invalid after the next write to its map.
  class Iterator {
   public:
    bool at_end() const { return leaf_ == map_->index_.end(); }
    const Entry& operator*() const { return leaf_->second->entries[slot_]; }
    const Entry* operator->() const { return &**this; }
    void advance();
    /// Goes one entry back, also from the end. False if it is at the first entry already.
    bool retreat();

   private:
    friend class CowMap;
    const CowMap* map_ = nullptr;
    Index::const_iterator leaf_;
    size_t slot_ = 0;
  };

  CowMap() = default;
  CowMap(const CowMap&) = delete;
  CowMap& operator=(const CowMap&) = delete;
  CowMap(CowMap&&) = default;
  CowMap& operator=(CowMap&&) = default;

  size_t size() const { return size_; }
  const Entry* find(std::string_view key) const;
  /// The first entry whose key is not less than `key`.
  Iterator lower_bound(std::string_view key) const;
  Iterator begin() const { return lower_bound({}); }
  Iterator end() const;

  /// Number of entries in [from, to). Takes time linear in the number of leaves.
  size_t count(const Iterator& from, const Iterator& to) const;

  void put(SharedBytes key, SharedBytes value);
  /// False if there was no such key.
  bool erase(std::string_view key);

  /// Removes the entries from this key on and returns them. Copies at most one leaf.
  CowMap split_off(std::string_view key);
  /// Adds the entries of a frozen map, whose keys all come after those here. Copies no leaf.
  void append(const CowMap& frozen);
  /// Approximate size of keys and values, from a sample of the leaves.
  uint64_t approximate_bytes() const;
  /// The first key of the middle leaf; null if there are fewer than two leaves.
  const Entry* middle() const;

  /// Returns a copy that never changes.
  CowMap freeze();

 private:
  Index::iterator leaf_of(std::string_view key);
  Leaf& writable(Index::iterator leaf);
  std::shared_ptr<Leaf> new_leaf() const;
  void add_leaf(Entry first);
  std::shared_ptr<Leaf> cut(Index::iterator leaf, size_t slot);
  static size_t slot_of(const Leaf& leaf, std::string_view key);

  Index index_;
  size_t size_ = 0;
  uint64_t generation_ = 0;
};

}  // namespace multiraft::kv
