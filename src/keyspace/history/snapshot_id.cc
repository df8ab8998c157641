// The text of a SnapshotId (docs/formats/watch.md).

#include <algorithm>
#include <utility>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/span.h"
#include "keyspace/history/snapshots.h"

namespace multiraft::keyspace {
namespace {

constexpr uint8_t kSnapshotIdVersion = 1;

}  // namespace

/// The end of a span mostly begins like its start, so it has only the bytes that differ.
std::string snapshot_id_text(const SnapshotId& id) {
  const auto shared =
      static_cast<size_t>(std::ranges::mismatch(id.start, id.end).in1 - id.start.begin());
  std::string bytes;
  ByteWriter out(bytes);
  out.u8(kSnapshotIdVersion);
  out.u64(id.number);
  out.u64(id.owner);
  out.u16(static_cast<uint16_t>(id.start.size()));
  out.u16(static_cast<uint16_t>(shared));
  out.bytes(id.start);
  out.bytes(std::string_view(id.end).substr(shared));
  std::string text;
  append_base64(text, bytes, Base64::kUrl);
  return text;
}

std::optional<SnapshotId> parse_snapshot_id(std::string_view text) {
  const std::string bytes = decode_base64(text).value_or("");
  ByteReader in(bytes);
  if (in.u8() != kSnapshotIdVersion) return std::nullopt;
  SnapshotId id;
  id.number = in.u64();
  id.owner = in.u64();
  const size_t start_bytes = in.u16();
  const size_t shared = in.u16();
  id.start = in.bytes(start_bytes);
  id.end = id.start.substr(0, shared).append(in.bytes(in.remaining()));
  const bool has_span = std::max(id.start.size(), id.end.size()) <= limits::kKeyBytesMax + 1 &&
                        !span_of(id).is_empty();
  if (in.failed() || id.number == 0 || !has_span || snapshot_id_text(id) != text)
    return std::nullopt;
  return id;
}

}  // namespace multiraft::keyspace
