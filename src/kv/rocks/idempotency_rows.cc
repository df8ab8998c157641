#include "kv/rocks/idempotency_rows.h"

#include <array>

#include "base/bytes.h"

namespace multiraft::kv {
namespace {

/// Raise this if the rows or the size of a large response change. Indexes are then built again.
constexpr uint8_t kIndexVersion = 1;
constexpr size_t kIndexPrefixBytes = kTabletPrefixBytes + sizeof(uint64_t);

constexpr uint8_t kEntryInherited = 1;
constexpr uint8_t kEntrySuperseded = 2;
constexpr uint8_t kEntryWasLarge = 4;
constexpr uint8_t kEntrySucceeded = 8;
static_assert(kRowKeyBytesMax <= UINT16_MAX);

void append_varint(uint64_t number, std::string& out) {
  for (; number >= 0x80; number >>= 7) out.push_back(static_cast<char>(number | 0x80));
  out.push_back(static_cast<char>(number));
}

uint64_t read_varint(ByteReader& in) {
  uint64_t number = 0;
  for (int shift = 0; shift < 64; shift += 7) {
    const uint8_t byte = in.u8();
    number |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return number;
  }
  in.fail();
  return 0;
}

/// In their stored order.
template <class Head>
auto numbers_of_head(Head& head) {
  auto& totals = head.totals;
  return std::array{&head.applied.value,   &totals.merged_at.value,  &totals.row_bytes,
                    &totals.all.count,     &totals.all.answer_bytes, &totals.all.large_answer_bytes,
                    &totals.own.count,     &totals.own.answer_bytes, &totals.own.large_answer_bytes,
                    &head.begin,           &head.large_begin,        &head.large_end,
                    &head.hashed_begin,    &head.hashed_end,         &head.hashed_count,
                    &head.last_page_number};
}

}  // namespace

IndexKeys::IndexKeys(TabletId tablet, GroupId group)
    : key_(TabletPrefix(tablet, kIndexSpace).view()) {
  append_big_endian(group.value, key_);
}

KeySpan IndexKeys::span() const {
  const std::string prefix = key_.substr(0, kIndexPrefixBytes);
  return {prefix, prefix + '\xff'};
}

std::string& IndexKeys::begin(char kind) {
  key_.resize(kIndexPrefixBytes);
  return key_ += kind;
}

std::string_view IndexKeys::large(uint64_t number) {
  append_big_endian(number, begin(2));
  return key_;
}

std::string_view IndexKeys::page(uint64_t number) {
  append_big_endian(number, begin(3));
  return key_;
}

void encode_index_entry(const IndexEntry& entry, std::string& page) {
  const RememberedRequest& request = entry.request;
  ByteWriter out(page);
  out.u8(static_cast<uint8_t>(
      (request.is_inherited ? kEntryInherited : 0) | (entry.is_superseded ? kEntrySuperseded : 0) |
      (entry.was_large ? kEntryWasLarge : 0) | (request.has_succeeded ? kEntrySucceeded : 0)));
  out.u32(request.answer_bytes);
  out.u64(request.time.value);
  if (entry.was_large) {
    out.u64(request.revision.value);
    out.u64(request.fingerprint);
  }
  out.u8(request.token_bytes);
  out.u16(static_cast<uint16_t>(request.row.size()));
  out.bytes(request.row);
}

std::optional<IndexEntry> decode_index_entry(std::string_view page, size_t offset) {
  if (offset >= page.size()) return std::nullopt;
  ByteReader in(page.substr(offset));
  IndexEntry entry;
  RememberedRequest& request = entry.request;
  const uint8_t flags = in.u8();
  request.is_inherited = (flags & kEntryInherited) != 0;
  entry.is_superseded = (flags & kEntrySuperseded) != 0;
  entry.was_large = (flags & kEntryWasLarge) != 0;
  request.has_succeeded = (flags & kEntrySucceeded) != 0;
  request.answer_bytes = in.u32();
  request.time = WallTime(in.u64());
  if (entry.was_large) {
    request.revision = Revision(in.u64());
    request.fingerprint = in.u64();
  }
  request.token_bytes = in.u8();
  request.row = in.bytes(in.u16());
  entry.bytes = in.position();
  if (in.failed() || flags >= 2 * kEntrySucceeded || request.token_bytes > request.row.size() ||
      request.row.size() > kRowKeyBytesMax) {
    return std::nullopt;
  }
  return entry;
}

EntryPlace place_after(EntryPlace place, const IndexEntry& entry) {
  const bool is_last = offset_of(place) + entry.bytes >= kIndexPageBytes;
  return is_last ? (page_of(place) + 1) * kIndexPageBytes : place + entry.bytes;
}

std::string encode_index_number(uint64_t number) {
  std::string row;
  append_varint(number, row);
  return row;
}

std::optional<uint64_t> decode_index_number(std::string_view row) {
  ByteReader in(row);
  const uint64_t number = read_varint(in);
  return in.complete() ? std::optional(number) : std::nullopt;
}

EntryPlace IndexHead::append(const RememberedRequest& request, bool is_superseded, IndexKeys& keys,
                             PutIndexRow put) {
  const EntryPlace place = end();
  const bool is_large = request.has_large_answer();
  totals.add(request);
  encode_index_entry({request, is_large, is_superseded}, last_page);
  if (is_large) put(keys.large(large_end++), encode_index_number(place));
  if (last_page.size() >= kIndexPageBytes) {
    put(keys.page(last_page_number++), last_page);
    last_page.clear();
  }
  return place;
}

void encode_index_head(const IndexHead& head, std::string& out) {
  out.push_back(static_cast<char>(kIndexVersion));
  for (const uint64_t* number : numbers_of_head(head)) append_varint(*number, out);
  out += head.last_page;
}

std::optional<IndexHead> decode_index_head(std::string_view row) {
  ByteReader in(row);
  if (in.u8() != kIndexVersion) return std::nullopt;
  IndexHead head;
  for (uint64_t* number : numbers_of_head(head)) *number = read_varint(in);
  head.last_page = in.bytes(in.remaining());
  if (in.failed() || head.last_page.size() >= kIndexPageBytes || head.begin > head.end() ||
      head.hashed_end > head.end() || head.hashed_count > head.totals.all.count) {
    return std::nullopt;
  }
  return head;
}

}  // namespace multiraft::kv
