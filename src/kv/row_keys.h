#pragma once
// Keys of the rows that are not users' data (docs/formats/kv.md).

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/limits.h"
#include "kv/types.h"

namespace multiraft::kv {

inline void append_big_endian(uint64_t value, std::string& out) {
  const uint64_t swapped = __builtin_bswap64(value);
  out.append(reinterpret_cast<const char*>(&swapped), sizeof swapped);
}
inline uint64_t read_big_endian(const char* data) {
  uint64_t value = 0;
  std::memcpy(&value, data, sizeof value);
  return __builtin_bswap64(value);
}

/// In Space::kExpiry, sorted by time.
inline std::string expiry_row(WallTime at, std::string_view key) {
  std::string row;
  row.reserve(sizeof at.value + key.size());
  append_big_endian(at.value, row);
  return row.append(key);
}
struct ExpiryRow {
  WallTime at;
  std::string_view key;
};
inline std::optional<ExpiryRow> decode_expiry_row(std::string_view row) {
  if (row.size() <= sizeof(uint64_t)) return std::nullopt;
  return ExpiryRow{WallTime(read_big_endian(row.data())), row.substr(sizeof(uint64_t))};
}

/// Separates rows of Space::kIdempotency: those about this key or a later one are not less than the
/// result, all others are. The result has room for `spare_bytes` more.
inline std::string idempotency_bound(std::string_view key, size_t spare_bytes = 2) {
  std::string row;
  row.reserve(key.size() + spare_bytes);
  for (size_t zero = key.find('\0'); zero != key.npos; zero = key.find('\0')) {
    row.append(key.substr(0, zero + 1)).push_back('\xff');
    key.remove_prefix(zero + 1);
  }
  row.append(key);
  return row;
}
/// In Space::kIdempotency: sorted by the key that the request was about, so that these rows stay
/// with their part of the keyspace. To keep the order, a zero byte in the key is followed by 0xff,
/// and the key ends with two zero bytes.
inline std::string idempotency_row(std::string_view key, std::string_view token) {
  return std::move(idempotency_bound(key, 2 + token.size()).append(2, '\0').append(token));
}
/// The token in such a row; nullopt if the row is malformed.
inline std::optional<std::string_view> token_of_row(std::string_view row) {
  for (size_t at = 0; at + 1 < row.size(); ++at) {
    if (row[at] != '\0') continue;
    ++at;
    if (row[at] == '\xff') continue;
    if (row[at] != '\0' || at + 1 == row.size()) return std::nullopt;
    return row.substr(at + 1);
  }
  return std::nullopt;
}

/// Takes the place of the token in the row that marks a merge (idempotency.h).
inline constexpr std::string_view kMergeMarkToken = "\xff merge mark";
/// The same for the row that says which requests may have been forgotten (idempotency_horizon.h).
inline constexpr std::string_view kHorizonToken = "\xff horizon";

inline constexpr size_t kRowKeyBytesMax =
    2 * limits::kKeyBytesMax + 2 + limits::kIdempotencyKeyBytesMax;

}  // namespace multiraft::kv
