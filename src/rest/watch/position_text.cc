#include "rest/watch/position_text.h"

#include <algorithm>
#include <utility>

#include "admission/meter.h"
#include "api/text.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/span.h"

namespace multiraft::rest {
namespace {

using keyspace::WatchPosition;

// A position within these limits has the dotted form, and a larger one is packed.
constexpr size_t kDottedRangesMax = 128;
constexpr size_t kDottedBorderBytesMax = 8 * limits::kKiB;
constexpr char kPackedMark = '~';
/// These follow the name of the history, and precede that of the span. No position contains them.
constexpr char kHistoryEnd = ':';
constexpr char kSpanMark = '@';
/// Follows the span, and precedes the number of a feed's consumer.
constexpr char kConsumerMark = '.';

/// A short text can stand for a large position, because borders share their first bytes. So the
/// memory of a position has its own limit.
constexpr size_t kPositionEntryBytes = 128;
constexpr size_t kPositionMemoryBytesMax =
    kLongPositionRangesMax * kPositionEntryBytes + limits::kBoundariesBytesMax;

/// Collects the entries of a position while it is parsed.
class PositionBuilder {
 public:
  explicit PositionBuilder(const std::string& end) : end_(end) {}

  /// False if the border is out of order or out of the span, or if the position is too large.
  bool add(std::string border, uint64_t revision) {
    const size_t bytes = kPositionEntryBytes + border.size();
    admission::Meter::count(bytes);
    bytes_ += bytes;
    const bool is_in_order = position_.empty() || border > last_border();
    if (!is_in_order || !Span({}, end_).ends_after(border) ||
        border.size() > limits::kKeyBytesMax + 1 || bytes_ > kPositionMemoryBytesMax) {
      return false;
    }
    position_.emplace_hint(position_.end(), std::move(border), kv::Revision(revision));
    return true;
  }
  const std::string& last_border() const { return position_.rbegin()->first; }
  WatchPosition take() { return std::move(position_); }

 private:
  const std::string& end_;
  WatchPosition position_;
  size_t bytes_ = 0;
};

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

std::optional<WatchPosition> parse_packed(std::string_view text, std::string border,
                                          const std::string& end) {
  const std::string bytes = decode_base64(text).value_or("");
  ByteReader in(bytes);
  for (PositionBuilder position(end);;) {
    if (!position.add(std::move(border), read_varint(in)) || in.failed()) return std::nullopt;
    if (in.complete()) return position.take();
    const uint64_t shared = read_varint(in);
    if (shared > position.last_border().size()) return std::nullopt;
    border = position.last_border().substr(0, shared).append(in.bytes(read_varint(in)));
  }
}

std::optional<WatchPosition> parse_dotted(std::string_view text, const std::string& start,
                                          const std::string& end) {
  if (text.ends_with('.')) return std::nullopt;
  PositionBuilder position(end);
  for (std::optional<std::string> border = start; border;
       border = decode_base64(take_until_dot(text))) {
    uint64_t revision = 0;
    if (!api::parse_number(take_until_dot(text), revision) ||
        !position.add(std::move(*border), revision)) {
      break;
    }
    if (text.empty()) return position.take();
  }
  return std::nullopt;
}

/// The borders of a position do not show where its span begins and ends. With another span, its
/// revisions would be applied to ranges to which they do not belong.
std::string span_suffix(const std::string& start, const std::string& end) {
  std::string span;
  ByteWriter out(span);
  write_varint(out, start.size());
  out.bytes(start);
  out.bytes(end);
  std::string checksum;
  ByteWriter(checksum).u32(crc32c(span));
  return kSpanMark + encode_base64(checksum, Base64::kUrl);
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
  if (const size_t mark = text.find(kSpanMark); mark != std::string_view::npos) {
    if (text.substr(mark) != span_suffix(start, end)) return std::nullopt;
    text = text.substr(0, mark);
  }
  return text.starts_with(kPackedMark) ? parse_packed(text.substr(1), start, end)
                                       : parse_dotted(text, start, end);
}

size_t memory_bytes_of(const WatchPosition& position) {
  size_t bytes = 0;
  for (const auto& [border, revision] : position) bytes += kPositionEntryBytes + border.size();
  return bytes;
}

std::string history_prefix(std::string_view history) { return std::string(history) + kHistoryEnd; }

std::optional<EventId> split_id(std::string_view id) {
  const size_t span = id.find(kSpanMark);
  EventId parts{.names_span = span != std::string_view::npos};
  if (const size_t mark = id.find(kConsumerMark, span); mark != std::string_view::npos) {
    if (!api::parse_number(id.substr(mark + 1), parts.consumer) || parts.consumer == 0)
      return std::nullopt;
    id = id.substr(0, mark);
  }
  parts.position = id;
  const size_t end = id.find(kHistoryEnd);
  if (end == std::string_view::npos) return parts;
  parts.history = id.substr(0, end);
  parts.position = id.substr(end + 1);
  if (parts.history.empty() || parts.position.empty()) return std::nullopt;
  return parts;
}

IdFormat IdFormat::of_span(const std::string& start, const std::string& end, uint64_t consumer) {
  IdFormat format{.suffix = span_suffix(start, end), .is_long = true};
  if (consumer != 0) format.suffix += kConsumerMark + std::to_string(consumer);
  return format;
}

std::optional<std::string> IdFormat::id_of(const WatchPosition& position) const {
  // With a suffix, a single revision cannot be mistaken for an index.
  const bool is_number = position.size() == 1 && !suffix.empty();
  const std::string text = is_number ? dotted_text(position) : position_text(position);
  const size_t bytes_max =
      is_long ? kLongPositionBytesMax - prefix.size() - suffix.size() : kPositionBytesMax;
  if (text.size() > bytes_max || memory_bytes_of(position) > kPositionMemoryBytesMax) {
    return std::nullopt;
  }
  return prefix + text + suffix;
}

api::Problem IdFormat::too_long() const {
  if (is_long) {
    return api::cross_range(
        "the keys are in so many ranges that their position would be too large: divide the keys "
        "with \"start\" and \"end\"");
  }
  return api::cross_range(
      "the keys are in so many ranges that the position of the watch would not fit into the " +
      std::to_string(kPositionBytesMax) +
      " bytes of a Last-Event-ID: divide the keys with \"start\" and \"end\", or use POST "
      "/v1/watch");
}

}  // namespace multiraft::rest
