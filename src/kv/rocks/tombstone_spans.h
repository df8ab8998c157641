#pragma once
// Each table file says where its tombstones (deletion marks) are, in a property of its own
// (docs/formats/kv.md). The borders of a file do not tell that: a flushed one reaches across the
// whole database. Being in the files, this knowledge survives a restart.

#include <rocksdb/table_properties.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"

namespace multiraft::kv {

/// Keys of the database from `begin` on, before `end`, among which a file has tombstones.
struct TombstoneSpan {
  std::string begin;
  std::string end;
  uint64_t deletions = 0;  ///< Of single keys. 0: range tombstones, which hide all older rows.
  friend bool operator==(const TombstoneSpan&, const TombstoneSpan&) = default;
};

/// True if the span counts the tombstones of idempotency keys and of their index.
bool has_forgotten_requests(const TombstoneSpan& span);

inline constexpr std::string_view kTombstonesProperty = "multiraft.tombstones";
inline constexpr uint8_t kTombstonesVersion = 1;

inline std::string encode_tombstones(const std::vector<TombstoneSpan>& spans) {
  std::string bytes = encode_fields(kTombstonesVersion);
  for (const TombstoneSpan& span : spans)
    bytes += encode_fields(span.deletions, span.begin, span.end);
  return bytes;
}

inline std::optional<std::vector<TombstoneSpan>> decode_tombstones(std::string_view bytes) {
  ByteReader in(bytes);
  if (in.u8() != kTombstonesVersion) return std::nullopt;
  std::vector<TombstoneSpan> spans;
  while (!in.failed() && in.remaining() > 0) {
    TombstoneSpan& span = spans.emplace_back();
    FieldDecoder{in}(span.deletions, span.begin, span.end);
    if (span.begin >= span.end) in.fail();
  }
  if (in.failed()) return std::nullopt;
  return spans;
}

/// Writes the property: up to 64 spans with about equally many deletions, up to 64 more for
/// forgotten requests, and up to 1,024 for range tombstones. Long keys are shortened, which widens
/// their spans.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> make_tombstone_collector();

}  // namespace multiraft::kv
