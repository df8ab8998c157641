#include "rest/watch/position_text.h"

#include <algorithm>
#include <utility>

#include "api/text.h"
#include "base/base64.h"
#include "base/bytes.h"

namespace multiraft::rest {
namespace {

using keyspace::WatchPosition;

// Nodes of cluster version 2 read only the dotted form, and serve no watch beyond these limits.
// Within them a client must be able to continue on such a node.
constexpr size_t kDottedRangesMax = 128;
constexpr size_t kDottedBorderBytesMax = 8 * limits::kKiB;
constexpr char kPackedMark = '~';

/// Removes the text up to the next dot, and the dot.
std::string_view take_until_dot(std::string_view& text) {
  const std::string_view field = text.substr(0, text.find('.'));
  text.remove_prefix(std::min(field.size() + 1, text.size()));
  return field;
}

void write_varint(ByteWriter& out, uint64_t number) {
  for (; number >= 0x80; number >>= 7) out.u8(static_cast<uint8_t>(number | 0x80));
  out.u8(static_cast<uint8_t>(number));
}

uint64_t read_varint(ByteReader& in) {
  uint64_t number = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    const uint8_t byte = in.u8();
    number |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return number;
  }
  in.fail();
  return 0;
}

std::string dotted_text(const WatchPosition& position) {
  std::string text;
  for (const auto& [border, revision] : position) {
    if (!text.empty()) {
      append_base64(text += '.', border, Base64::kUrl);
      text += '.';
    }
    text += to_string(revision);
  }
  return text;
}

/// Neighbouring borders mostly begin alike, so each has only the bytes that differ.
std::string packed_text(const WatchPosition& position) {
  std::string bytes;
  ByteWriter out(bytes);
  std::string_view before = position.begin()->first;
  for (const auto& [border, revision] : position) {
    if (!bytes.empty()) {
      const auto shared =
          static_cast<size_t>(std::ranges::mismatch(border, before).in1 - border.begin());
      write_varint(out, shared);
      write_varint(out, border.size() - shared);
      out.bytes(std::string_view(border).substr(shared));
    }
    write_varint(out, revision.value);
    before = border;
  }
  std::string text(1, kPackedMark);
  append_base64(text, bytes, Base64::kUrl);
  return text;
}

bool is_next_border(const std::string& next, const std::string& border, const std::string& end) {
  return next > border && (end.empty() || next < end);
}

std::optional<WatchPosition> parse_packed(std::string_view text, std::string border,
                                          const std::string& end) {
  const std::string bytes = decode_base64(text).value_or("");
  ByteReader in(bytes);
  for (WatchPosition position;;) {
    position[border].value = read_varint(in);
    if (in.failed()) return std::nullopt;
    if (in.complete()) return position;
    const uint64_t shared = read_varint(in);
    std::string next = border.substr(0, shared).append(in.bytes(read_varint(in)));
    // The limit keeps a short text from standing for a large position.
    if (shared > border.size() || next.size() > limits::kKeyBytesMax + 1 ||
        !is_next_border(next, border, end)) {
      return std::nullopt;
    }
    border = std::move(next);
  }
}

}  // namespace

std::string position_text(const WatchPosition& position) {
  if (position.size() == 1) {
    // The first key alone, and all others.
    const auto& [start, revision] = *position.begin();
    return dotted_text({{start, revision}, {start + '\0', revision}});
  }
  size_t border_bytes = 0;
  for (const auto& [border, revision] : position) border_bytes += border.size();
  const bool is_short =
      position.size() <= kDottedRangesMax && border_bytes <= kDottedBorderBytesMax;
  return is_short ? dotted_text(position) : packed_text(position);
}

std::optional<WatchPosition> parse_position(std::string_view text, const std::string& start,
                                            const std::string& end) {
  if (text.starts_with(kPackedMark)) return parse_packed(text.substr(1), start, end);
  if (text.ends_with('.')) return std::nullopt;
  WatchPosition position;
  for (std::string border = start;;) {
    if (!api::parse_number(take_until_dot(text), position[border].value)) return std::nullopt;
    if (text.empty()) return position;
    std::optional<std::string> next = decode_base64(take_until_dot(text));
    if (!next || !is_next_border(*next, border, end)) return std::nullopt;
    border = std::move(*next);
  }
}

}  // namespace multiraft::rest
