#include "kv/rocks/idempotency_rows.h"

#include <algorithm>
#include <array>

#include "base/bytes.h"
#include "kv/rocks/varint.h"

namespace multiraft::kv {
namespace {

/// An index of an older version is built again. One of this version may have inline responses, so
/// later releases must be able to read it.
constexpr uint8_t kIndexVersion = 4;
constexpr size_t kIndexPrefixBytes = kTabletPrefixBytes + sizeof(uint64_t);

constexpr uint8_t kEntryInherited = 1;
constexpr uint8_t kEntryWasLarge = 2;
constexpr uint8_t kEntrySucceeded = 4;
constexpr uint8_t kEntryHexToken = 8;
constexpr uint8_t kEntryInline = 16;

constexpr std::string_view kHexDigits = "0123456789abcdef";

/// Such tokens are common, and two of their digits fit into a byte.
bool is_hex_token(std::string_view token) {
  // The digits are random, so a branch for each would often be mispredicted.
  size_t digits = 0;
  for (const char c : token) {
    digits += static_cast<size_t>(static_cast<uint8_t>(c - '0') < 10);
    digits += static_cast<size_t>(static_cast<uint8_t>(c - 'a') < 6);
  }
  return digits == token.size() && digits % 2 == 0;
}

void pack_hex_token(std::string_view token, std::string& out) {
  const auto value_of = [](char digit) { return (digit & 0xf) + 9 * (digit >> 6); };
  size_t at = out.size();
  out.resize(at + token.size() / 2);
  for (size_t i = 0; i < token.size(); i += 2) {
    out[at++] = static_cast<char>(value_of(token[i]) << 4 | value_of(token[i + 1]));
  }
}

void unpack_hex_token(std::string_view packed, std::string& out) {
  size_t at = out.size();
  out.resize(at + 2 * packed.size());
  for (const char byte : packed) {
    out[at++] = kHexDigits[static_cast<uint8_t>(byte) >> 4];
    out[at++] = kHexDigits[static_cast<uint8_t>(byte) & 0xf];
  }
}

/// The first fields of an entry, as its difference from the first entry of the page.
struct EntryDifference {
  static EntryDifference read(ByteReader& in) {
    return {read_varint(in), read_varint(in), in.bytes(read_varint(in))};
  }
  /// The first entry differs from an empty one, so its fields are complete.
  static EntryDifference first_of(std::string_view page) {
    ByteReader in(page);
    return page.empty() ? EntryDifference() : read(in);
  }

  uint64_t time_bits = 0;  ///< Exclusive or, because times need not ascend.
  uint64_t shared_bytes = 0;
  std::string_view rest;  ///< Of the row's key, up to the token.
};

/// In their stored order.
template <class Head>
auto numbers_of_head(Head& head) {
  auto& totals = head.totals;
  return std::array{&head.applied.value,  &totals.merged_at.value,  &totals.row_bytes,
                    &totals.all.count,    &totals.all.answer_bytes, &totals.all.large_answer_bytes,
                    &totals.own.count,    &totals.own.answer_bytes, &totals.own.large_answer_bytes,
                    &head.begin,          &head.large_begin,        &head.large_end,
                    &head.hash_seed,      &head.table_end,          &head.table_rows,
                    &head.buffered_count, &head.inline_end,         &head.last_page_number};
}

}  // namespace

IndexKeys::IndexKeys(TabletId tablet, GroupId group)
    : key_(TabletPrefix(tablet, kIndexSpace).view()) {
  append_big_endian(group.value, key_);
}

DbSpan IndexKeys::span() const {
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

std::string_view IndexKeys::table(uint64_t number) {
  append_big_endian(number, begin(4));
  return key_;
}

void encode_index_entry(const IndexEntry& entry, std::string& page) {
  const RememberedRequest& request = entry.request;
  const std::string_view token = request.token();
  const std::string_view key = request.row.substr(0, request.row.size() - token.size());
  const EntryDifference first = EntryDifference::first_of(page);
  const auto shared = static_cast<size_t>(std::ranges::mismatch(key, first.rest).in1 - key.begin());
  append_varint(request.time.value ^ first.time_bits, page);
  append_varint(shared, page);
  append_varint(key.size() - shared, page);
  ByteWriter out(page);
  out.bytes(key.substr(shared));
  const bool is_hex = is_hex_token(token);
  out.u8(static_cast<uint8_t>(
      (request.is_inherited ? kEntryInherited : 0) | (entry.was_large ? kEntryWasLarge : 0) |
      (request.has_succeeded ? kEntrySucceeded : 0) | (is_hex ? kEntryHexToken : 0) |
      (entry.response.empty() ? 0 : kEntryInline)));
  if (entry.was_large) {
    out.u32(request.answer_bytes);  // The entry keeps its size when the response shrinks.
    out.u64(request.revision.value);
    out.u64(request.fingerprint);
  } else {
    append_varint(request.answer_bytes, page);
  }
  if (!entry.response.empty()) {
    append_varint(entry.response.size(), page);
    out.bytes(entry.response);
  }
  out.u8(request.token_bytes);
  if (is_hex) return pack_hex_token(token, page);
  out.bytes(token);
}

std::optional<IndexEntry> decode_index_entry(std::string_view page, size_t offset,
                                             std::string* row) {
  if (offset >= page.size()) return std::nullopt;
  ByteReader in(page.substr(offset));
  const EntryDifference first = EntryDifference::first_of(page.substr(0, offset));
  const EntryDifference own = EntryDifference::read(in);
  IndexEntry entry;
  RememberedRequest& request = entry.request;
  request.time = WallTime(own.time_bits ^ first.time_bits);
  const uint8_t flags = in.u8();
  request.is_inherited = (flags & kEntryInherited) != 0;
  entry.was_large = (flags & kEntryWasLarge) != 0;
  request.has_succeeded = (flags & kEntrySucceeded) != 0;
  if (entry.was_large) {
    request.answer_bytes = in.u32();
    request.revision = Revision(in.u64());
    request.fingerprint = in.u64();
  } else {
    request.answer_bytes = static_cast<uint32_t>(read_varint(in));
  }
  if ((flags & kEntryInline) != 0) {
    entry.response = in.bytes(read_varint(in));
    if (entry.response.empty() || entry.was_large) in.fail();
  }
  request.token_bytes = in.u8();
  const bool is_hex = (flags & kEntryHexToken) != 0;
  const std::string_view token = in.bytes(is_hex ? request.token_bytes / 2U : request.token_bytes);
  entry.bytes = in.position();
  if (in.failed() || flags >= 2 * kEntryInline || (is_hex && request.token_bytes % 2 != 0) ||
      own.shared_bytes > first.rest.size() ||
      own.shared_bytes + own.rest.size() + request.token_bytes > kRowKeyBytesMax) {
    return std::nullopt;
  }
  if (row == nullptr) return entry;
  row->assign(first.rest.substr(0, own.shared_bytes)).append(own.rest);
  if (is_hex) {
    unpack_hex_token(token, *row);
  } else {
    row->append(token);
  }
  request.row = *row;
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

EntryPlace IndexHead::append(const RememberedRequest& request, IndexKeys& keys, PutIndexRow put,
                             std::string_view response) {
  const EntryPlace place = end();
  const bool is_large = request.has_large_answer();
  totals.add(request);
  ++buffered_count;
  encode_index_entry({request, is_large, 0, response}, last_page);
  if (is_large) put(keys.large(large_end++), encode_index_number(place));
  if (last_page.size() >= kIndexPageBytes) {
    put(keys.page(last_page_number++), last_page);
    last_page.clear();
  }
  if (!response.empty()) inline_end = end();
  return place;
}

void IndexHead::set_table(uint64_t rows) {
  table_end = end();
  table_rows = rows;
  buffered_count = 0;
}

void encode_index_head(const IndexHead& head, std::string& out) {
  const auto numbers = numbers_of_head(head);
  std::array<char, 1 + std::tuple_size_v<decltype(numbers)> * kVarintBytesMax> bytes{kIndexVersion};
  char* end = bytes.data() + 1;
  for (const uint64_t* number : numbers) end = write_varint(*number, end);
  out.append(bytes.data(), static_cast<size_t>(end - bytes.data())).append(head.last_page);
}

bool may_have_inline_responses(std::string_view row) {
  return ByteReader(row).u8() >= kIndexVersion;
}

std::optional<IndexHead> decode_index_head(std::string_view row) {
  ByteReader in(row);
  if (in.u8() != kIndexVersion) return std::nullopt;
  IndexHead head;
  for (uint64_t* number : numbers_of_head(head)) *number = read_varint(in);
  head.last_page = in.bytes(in.remaining());
  if (in.failed() || head.last_page.size() >= kIndexPageBytes || head.begin > head.end() ||
      head.inline_end > head.end() || head.table_end > head.end() ||
      head.buffered_count > head.totals.all.count ||
      (head.table_rows == 0) != (head.buffered_count == head.totals.all.count)) {
    return std::nullopt;
  }
  return head;
}

}  // namespace multiraft::kv
