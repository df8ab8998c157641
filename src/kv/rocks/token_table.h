#pragma once
// The hashes of a group's tokens as they are stored (docs/formats/kv.md): a sorted table, which is
// divided into rows by hash and only ever written as a whole, and a filter for it in memory.

#include <absl/container/inlined_vector.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/rocks/idempotency_rows.h"

namespace multiraft::kv {

/// Never 0. The result is stored, so it must not change between releases.
uint32_t hash_of_token(uint64_t seed, std::string_view token);

struct HashedPlace {
  /// The whole place, if that lies less than 2^32 before `later`.
  EntryPlace before(EntryPlace later) const {
    return later - (static_cast<uint32_t>(later) - place);
  }

  uint32_t hash = 0;
  uint32_t place = 0;  ///< The lower bits.
};
using EntryPlaces = absl::InlinedVector<EntryPlace, 2>;

/// A Bloom filter that needs one word of memory for each lookup.
class TokenFilter {
 public:
  /// With this size, it lets about one in a hundred other hashes pass.
  static constexpr size_t kBitsPerTokenMax = 12;

  /// Lets every hash pass.
  TokenFilter() = default;
  /// Uses at most `bytes_max`, which may be 0.
  TokenFilter(std::span<const HashedPlace> hashes, size_t bytes_max);

  bool may_contain(uint32_t hash) const;
  size_t bytes() const { return words_.size() * sizeof(uint64_t); }

 private:
  size_t word_of(uint32_t hash) const { return uint64_t{hash} * words_.size() >> 32; }
  uint64_t mask_of(uint32_t hash) const;

  std::vector<uint64_t> words_;
  size_t probes_ = 0;
};

/// The row of a table with `rows` rows that may have this hash.
inline uint64_t table_row_of(uint32_t hash, uint64_t rows) { return hash * rows >> 32; }
/// The rows of a table. The hashes are sorted, and their places lie before `end`.
std::vector<std::string> encode_token_table(std::span<const HashedPlace> hashes, EntryPlace end);

/// One row of a table. It refers to the bytes from which it was decoded.
class TokenTableRow {
 public:
  /// nullopt if the row is malformed, or belongs to another table than the head's.
  static std::optional<TokenTableRow> decode(std::string_view row, const IndexHead& head);

  /// These two leave out the requests that the head has forgotten.
  EntryPlaces find(uint32_t hash) const;
  void append_to(std::vector<HashedPlace>& hashes) const;

 private:
  TokenTableRow(std::string_view hashes, const IndexHead& head)
      : hashes_(hashes), begin_(head.begin), end_(head.table_end) {}

  size_t size() const { return hashes_.size() / sizeof(HashedPlace); }
  HashedPlace at(size_t i) const;

  std::string_view hashes_;
  EntryPlace begin_;
  EntryPlace end_;
};

}  // namespace multiraft::kv
