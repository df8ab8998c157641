#include "kv/rocks/token_table.h"

#include <algorithm>
#include <cstring>

#include "base/bytes.h"
#include "base/small_limits.h"

namespace multiraft::kv {
namespace {

/// On average, so that a row fills one block of a table file.
constexpr size_t kHashesPerTableRow = 500;
constexpr size_t kFilterProbesMax = 5;

static_assert(sizeof(HashedPlace) == 8, "it is stored as it is");

/// The finalizer of SplitMix64.
uint64_t mix_token_bits(uint64_t bits) {
  bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
  return bits ^ bits >> 31;
}

}  // namespace

// A checksum would not do: whatever the seed, a client could choose tokens that all collide.
uint32_t hash_of_token(uint64_t seed, std::string_view token) {
  uint64_t hash = mix_token_bits(seed ^ token.size());
  ByteReader in(token);
  while (in.remaining() >= sizeof(uint64_t)) hash = mix_token_bits(hash ^ in.u64());
  uint64_t rest = 0;
  for (int shift = 0; in.remaining() > 0; shift += 8) rest |= uint64_t{in.u8()} << shift;
  return static_cast<uint32_t>(mix_token_bits(hash ^ rest)) | 1;
}

TokenFilter::TokenFilter(std::span<const HashedPlace> hashes, size_t bytes_max)
    : words_(std::min(bytes_max / sizeof(uint64_t), (hashes.size() * kBitsPerTokenMax + 63) / 64)) {
  if (words_.empty()) return;
  // The best number for a filter of single words is about half of the bits per token.
  probes_ = std::clamp<size_t>((32 * words_.size() + hashes.size() / 2) / hashes.size(), 1,
                               kFilterProbesMax);
  for (const HashedPlace hashed : hashes) words_[word_of(hashed.hash)] |= mask_of(hashed.hash);
}

uint64_t TokenFilter::mask_of(uint32_t hash) const {
  uint64_t bits = hash * uint64_t{0x9e3779b97f4a7c15};
  uint64_t mask = 0;
  for (size_t i = 0; i < probes_; ++i, bits <<= 6) mask |= uint64_t{1} << (bits >> 58);
  return mask;
}

bool TokenFilter::may_contain(uint32_t hash) const {
  return words_.empty() || (mask_of(hash) & ~words_[word_of(hash)]) == 0;
}

std::vector<std::string> encode_token_table(std::span<const HashedPlace> hashes, EntryPlace end) {
  std::vector<std::string> rows(hashes.size() / limit_of("hashes per row", kHashesPerTableRow) + 1);
  for (uint64_t number = 0; number < rows.size(); ++number) {
    const auto next = std::ranges::partition_point(hashes, [&](HashedPlace hashed) {
      return table_row_of(hashed.hash, rows.size()) == number;
    });
    const std::span<const HashedPlace> own(hashes.begin(), next);
    ByteWriter out(rows[number]);
    out.u64(end);
    out.bytes({reinterpret_cast<const char*>(own.data()), own.size_bytes()});
    hashes = hashes.subspan(own.size());
  }
  return rows;
}

std::optional<TokenTableRow> TokenTableRow::decode(std::string_view row, const IndexHead& head) {
  ByteReader in(row);
  if (in.u64() != head.table_end || in.failed() || in.remaining() % sizeof(HashedPlace) != 0) {
    return std::nullopt;
  }
  return TokenTableRow(in.bytes(in.remaining()), head);
}

HashedPlace TokenTableRow::at(size_t i) const {
  HashedPlace hashed;
  std::memcpy(&hashed, hashes_.data() + i * sizeof hashed, sizeof hashed);
  return hashed;
}

EntryPlaces TokenTableRow::find(uint32_t hash) const {
  size_t low = 0;
  for (size_t high = size(); low < high;) {
    const size_t middle = (low + high) / 2;
    if (at(middle).hash < hash) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  EntryPlaces places;
  for (; low < size() && at(low).hash == hash; ++low) {
    if (const EntryPlace place = at(low).before(end_); place >= begin_) places.push_back(place);
  }
  return places;
}

void TokenTableRow::append_to(std::vector<HashedPlace>& hashes) const {
  for (size_t i = 0; i < size(); ++i) {
    if (at(i).before(end_) >= begin_) hashes.push_back(at(i));
  }
}

}  // namespace multiraft::kv
