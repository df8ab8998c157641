#include "kv/pins/pin.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <tuple>
#include <utility>

#include "base/coverage.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "base/span.h"
#include "kv/snapshot_format.h"

namespace multiraft::kv {
namespace {

/// Takes the place of Pin::Kind::kFeed in the encoding of a compact feed.
constexpr uint8_t kCompactFeedKind = 0x11;

using PinIdentity = std::tuple<bool, uint64_t, uint64_t>;

PinIdentity identity_of(const Pin& pin) { return {pin.is_feed(), pin.id, pin.owner}; }

template <class Io, class Facts>
void snapshot_facts_fields(Io& io, Facts& facts) {
  io(facts.taken_at, facts.ttl_seconds, facts.creator, facts.registry_version, facts.is_backup);
}

bool is_part_before(const Pin& a, const Pin& b) {
  return a.belongs_with(b) ? a.start < b.start : identity_of(a) < identity_of(b);
}

/// The adjacent parts from `first` on that cover the span; nothing if they leave a gap.
std::span<const Pin> parts_covering(std::span<const Pin> parts, size_t first,
                                    std::string_view end) {
  for (size_t last = first;; ++last) {
    const Pin& part = parts[last];
    if (!ends_before(part.end, end)) {
      return parts.subspan(first, last + 1 - first);
    }
    if (last + 1 == parts.size()) return {};
    const Pin& next = parts[last + 1];
    if (!next.belongs_with(part) || next.kind != part.kind || next.start != part.end) return {};
  }
}

}  // namespace

Pins::Pins(std::vector<Pin> parts) {
  if (parts.empty()) return;
  std::ranges::sort(parts, is_part_before);
  parts_ = std::make_shared<const std::vector<Pin>>(std::move(parts));
}

std::span<const Pin> Pins::covering(Pin::Kind kind, uint64_t id, std::string_view start,
                                    std::string_view end) const {
  const std::span<const Pin> all = parts();
  for (size_t i = 0; i < all.size(); ++i) {
    if (all[i].id == id && all[i].kind == kind && all[i].contains(start)) {
      return parts_covering(all, i, end);
    }
  }
  return {};
}

bool Pins::has_feed(std::string_view start, std::string_view end,
                    absl::FunctionRef<bool(const Pin&)> accepts) const {
  const std::span<const Pin> all = parts();
  for (size_t i = 0; i < all.size(); ++i) {
    if (!all[i].is_feed() || !all[i].contains(start)) continue;
    const std::span<const Pin> feed = parts_covering(all, i, end);
    if (!feed.empty() && std::ranges::all_of(feed, accepts)) return true;
  }
  return false;
}

bool Pins::overlaps(std::string_view start, std::string_view end) const {
  return std::ranges::any_of(
      parts(), [&](const Pin& part) { return !part.is_compact() && part.overlaps(start, end); });
}

bool Pins::contains(std::string_view key) const {
  return std::ranges::any_of(
      parts(), [&](const Pin& part) { return !part.is_compact() && part.contains(key); });
}

bool Pins::tracks(std::string_view start, std::string_view end) const {
  return std::ranges::any_of(
      parts(), [&](const Pin& part) { return part.is_compact() && part.overlaps(start, end); });
}

bool Pins::tracks(std::string_view key) const {
  return std::ranges::any_of(
      parts(), [&](const Pin& part) { return part.is_compact() && part.contains(key); });
}

Pins Pins::within(std::string_view start, std::string_view end) const {
  std::vector<Pin> kept;
  for (const Pin& part : parts()) {
    if (!part.overlaps(start, end)) continue;
    Pin& clipped = kept.emplace_back(part);
    if (clipped.start < start) clipped.start = start;
    if (ends_before(end, clipped.end)) clipped.end = end;
  }
  return Pins(std::move(kept));
}

Pins Pins::joined_with(const Pins& right) const {
  std::vector<Pin> all(parts().begin(), parts().end());
  std::ranges::copy(right.parts(), std::back_inserter(all));
  std::map<PinIdentity, size_t> sizes;
  size_t bytes = 0;
  for (const Pin& part : all) {
    sizes[identity_of(part)] += encoded_bytes(part);
    bytes += encoded_bytes(part);
  }
  while (bytes > kPinBytesMax) {
    MR_COVERAGE("kv: a merge drops a pin");
    const auto largest =
        std::ranges::max_element(sizes, {}, [](const auto& size) { return size.second; });
    std::erase_if(all, [&](const Pin& part) { return identity_of(part) == largest->first; });
    bytes -= largest->second;
    sizes.erase(largest);
  }
  return Pins(std::move(all));
}

void Pins::encode(ByteWriter& out) const {
  out.u32(static_cast<uint32_t>(parts().size()));
  for (const Pin& part : parts()) encode_pin(part, out);
}

bool Pins::decode(ByteReader& in) {
  std::vector<Pin> all;
  for (uint32_t left = in.u32(); left > 0; --left) {
    Pin part;
    if (!decode_pin(in, part)) return false;
    if (!all.empty()) {
      const Pin& before = all.back();
      const bool overlaps = before.belongs_with(part) && before.overlaps(part.start, part.end);
      if (overlaps || !is_part_before(before, part)) return false;
    }
    all.push_back(std::move(part));
  }
  parts_ = all.empty() ? nullptr : std::make_shared<const std::vector<Pin>>(std::move(all));
  return !in.failed();
}

bool operator==(const Pins& a, const Pins& b) {
  return a.parts_ == b.parts_ || std::ranges::equal(a.parts(), b.parts());
}

uint64_t pin_owner_of(std::string_view user) { return crc64(user) | 1; }

size_t encoded_bytes(const Pin& pin) {
  constexpr size_t kFactsBytes = 3 * sizeof(uint64_t) + sizeof(uint32_t) + 1;
  const size_t numbers = pin.is_compact() ? 5 : 4;
  return 1 + numbers * sizeof(uint64_t) + 2 * sizeof(uint16_t) + pin.start.size() + pin.end.size() +
         (pin.facts ? kFactsBytes : 0);
}

void encode_pin(const Pin& pin, ByteWriter& out) {
  const uint8_t kind = pin.is_compact() ? kCompactFeedKind : static_cast<uint8_t>(pin.kind);
  out.u8(static_cast<uint8_t>(kind | (pin.facts ? kSnapshotFactsFlag : 0)));
  if (pin.is_compact()) out.u64(pin.compact_from.value);
  out.u64(pin.id);
  out.u64(pin.owner);
  out.u64(pin.revision.value);
  out.u64(pin.expires_at.value);
  for (const std::string* key : {&pin.start, &pin.end}) {
    out.u16(static_cast<uint16_t>(key->size()));
    out.bytes(*key);
  }
  if (!pin.facts) return;
  FieldEncoder io(out);
  snapshot_facts_fields(io, *pin.facts);
}

bool decode_pin(ByteReader& in, Pin& out) {
  const uint8_t kind = in.u8();
  out.compact_from = Revision(kind == kCompactFeedKind ? in.u64() : 0);
  out.kind =
      out.is_compact() ? Pin::Kind::kFeed : static_cast<Pin::Kind>(kind & ~kSnapshotFactsFlag);
  out.id = in.u64();
  out.owner = in.u64();
  out.revision = Revision(in.u64());
  out.expires_at = WallTime(in.u64());
  out.start = in.bytes(in.u16());
  out.end = in.bytes(in.u16());
  out.facts.reset();
  if ((kind & kSnapshotFactsFlag) != 0) {
    FieldDecoder io(in);
    snapshot_facts_fields(io, out.facts.emplace());
    io.require(!out.is_feed());
  }
  // A bound may be the key after the longest one.
  const bool has_bounds = std::max(out.start.size(), out.end.size()) <= limits::kKeyBytesMax + 1 &&
                          !span_of(out).is_empty();
  return !in.failed() && has_bounds && out.id != 0 && out.kind >= Pin::Kind::kFeed &&
         out.kind <= Pin::Kind::kSnapshot;
}

}  // namespace multiraft::kv
