#include "kv/snapshot_format.h"

#include <gtest/gtest.h>

#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/limits.h"
#include "kv/idempotency.h"
#include "kv/row_keys.h"
#include "kv/stored_value.h"

namespace multiraft::kv {
namespace {

constexpr LogIndex kIndex(9);
constexpr Term kTerm(3);

std::string stored(std::string_view value, uint64_t revision) {
  return std::string(ValueHead(Revision(revision)).view()).append(value);
}

std::string good_snapshot() {
  std::string chunk;
  SnapshotEncoder encoder({kIndex, kTerm, {}});
  encoder.begin(chunk);
  encoder.record({Space::kData, "a", stored("1", 4)}, chunk);
  encoder.record({Space::kData, "b", stored("", 9)}, chunk);
  encoder.record({Space::kExpiry, "12345678b", stored("", 9)}, chunk);
  encoder.end(chunk);
  return chunk;
}

Status decode(std::string_view bytes) {
  SnapshotDecoder decoder(kIndex, kTerm);
  MR_RETURN_IF_ERROR(decoder.append(bytes, [](const Record&) { return Status::ok(); }));
  return decoder.finish();
}

/// Encodes a record with any fields.
std::string record(std::string_view key, std::string_view value, uint64_t revision,
                   Space space = Space::kData) {
  std::string out;
  ByteWriter writer(out);
  writer.u8(2);
  writer.u8(static_cast<uint8_t>(space));
  writer.u16(static_cast<uint16_t>(key.size()));
  writer.u32(static_cast<uint32_t>(value.size() + 8));
  writer.bytes(key);
  writer.u64(revision);
  writer.bytes(value);
  return out;
}

std::string begin() {
  std::string chunk;
  SnapshotEncoder({kIndex, kTerm, {}}).begin(chunk);
  return chunk;
}

std::string error_of(std::string_view bytes) {
  const Status status = decode(bytes);
  EXPECT_TRUE(status.is_ok() || status.code() == StatusCode::kCorruption ||
              status.code() == StatusCode::kUnsupported);
  return status.message();
}

TEST(Crc64, CheckValue_IsCrc64Xz) {
  EXPECT_EQ(crc64("123456789"), 0x995dc9bbdf1939faULL);
  EXPECT_EQ(crc64("6789", crc64("12345")), crc64("123456789"));
}

TEST(SnapshotFormat, Encoded_GoldenBytes) {
  const std::string expected = std::string(
                                   "\x01MKV1\x02\0"
                                   "\x09\0\0\0\0\0\0\0"
                                   "\x03\0\0\0\0\0\0\0"
                                   "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0",
                                   44) +
                               std::string(
                                   "\x02\x01\x01\0\x09\0\0\0"
                                   "a\x04\0\0\0\0\0\0\0"
                                   "1",
                                   18) +
                               std::string(
                                   "\x02\x01\x01\0\x08\0\0\0"
                                   "b\x09\0\0\0\0\0\0\0",
                                   17) +
                               std::string(
                                   "\x02\x03\x09\0\x08\0\0\0"
                                   "12345678b\x09\0\0\0\0\0\0\0",
                                   25) +
                               std::string("\x03\x03\0\0\0\0\0\0\0", 9);
  const std::string snapshot = good_snapshot();
  ASSERT_EQ(snapshot.size(), expected.size() + 8);
  EXPECT_EQ(snapshot.substr(0, expected.size()), expected);
  // CRC-64/XZ over the records, the index and the descriptor.
  std::string hashed = expected.substr(44, 60) + expected.substr(7, 8) + expected.substr(23, 21);
  uint64_t hash = 0;
  std::memcpy(&hash, snapshot.data() + expected.size(), sizeof hash);
  EXPECT_EQ(hash, crc64(hashed));
}

TEST(SnapshotFormat, Descriptor_OfARange_IsCarriedAndHashed) {
  const RangeDescriptor range{RangeDescriptor::Kind::kRange, 100, 2, "a", "c"};
  std::string chunk;
  SnapshotEncoder encoder({kIndex, kTerm, range});
  encoder.begin(chunk);
  encoder.record({Space::kData, "a", stored("1", 109)}, chunk);
  encoder.end(chunk);
  EXPECT_NE(encoder.hash(), SnapshotEncoder({kIndex, kTerm, {}}).hash());
  SnapshotDecoder decoder(kIndex, kTerm);
  ASSERT_TRUE(decoder.append(chunk, [](const Record&) { return Status::ok(); }));
  ASSERT_TRUE(decoder.finish());
  EXPECT_EQ(decoder.descriptor(), range);
}

TEST(SnapshotFormat, Rows_OutsideTheBorders_AreRefused) {
  const auto code_of = [](Space space, const std::string& row, const std::string& value) {
    std::string chunk;
    SnapshotEncoder encoder({kIndex, kTerm, {RangeDescriptor::Kind::kRange, 0, 2, "b", "d"}});
    encoder.begin(chunk);
    encoder.record({space, row, stored(value, 1)}, chunk);
    encoder.end(chunk);
    return decode(chunk).code();
  };
  const std::string execution = encode_execution({WallTime(1), 1, {}});
  for (const std::string key : {"a", "b", "cz", "d"}) {
    const StatusCode wanted = key == "a" || key == "d" ? StatusCode::kCorruption : StatusCode::kOk;
    EXPECT_EQ(code_of(Space::kData, key, "v"), wanted) << key;
    EXPECT_EQ(code_of(Space::kIdempotency, idempotency_row(key, "t"), execution), wanted) << key;
    EXPECT_EQ(code_of(Space::kExpiry, expiry_row(WallTime(1), key), ""), wanted) << key;
  }
}

TEST(SnapshotFormat, OtherVersions_AreRefusedAsThat) {
  for (const char version : {'\x01', '\x03'}) {
    std::string other = good_snapshot();
    other[5] = version;
    EXPECT_EQ(decode(other).code(), StatusCode::kUnsupported);
    // Another version may write anything after its version number.
    EXPECT_EQ(decode(other.substr(0, 7)).code(), StatusCode::kUnsupported);
  }
}

TEST(SnapshotFormat, Decoded_HasRecordsInOrder) {
  SnapshotDecoder decoder(kIndex, kTerm);
  std::string seen;
  const Status status = decoder.append(good_snapshot(), [&](const Record& record) {
    const std::optional<StoredValue> value = decode_stored(record.stored);
    seen += std::string(record.key) + "=" + std::string(value->value) + "@" +
            to_string(value->revision) + " ";
    return Status::ok();
  });
  EXPECT_TRUE(status.is_ok());
  EXPECT_TRUE(decoder.finish().is_ok());
  EXPECT_EQ(seen, "a=1@4 b=@9 12345678b=@9 ");
}

TEST(SnapshotFormat, AnyBitFlipped_IsRefused) {
  const std::string good = good_snapshot();
  for (size_t bit = 0; bit < good.size() * 8; ++bit) {
    std::string bad = good;
    bad[bit / 8] = static_cast<char>(bad[bit / 8] ^ (1 << (bit % 8)));
    // The version follows the kind of the item and the magic number.
    const bool in_version = bit / 8 == 5 || bit / 8 == 6;
    const StatusCode code = decode(bad).code();
    EXPECT_TRUE(code == StatusCode::kCorruption || (in_version && code == StatusCode::kUnsupported))
        << bit;
  }
}

TEST(SnapshotFormat, CutAnywhere_IsRefused) {
  const std::string good = good_snapshot();
  for (size_t size = 0; size < good.size(); ++size) {
    EXPECT_EQ(decode(good.substr(0, size)).code(), StatusCode::kCorruption) << size;
  }
}

TEST(SnapshotFormat, RecordsThatNoCommandWrites_AreRefused) {
  const std::string malformed = "key-value snapshot: a malformed record in space 1";
  EXPECT_EQ(error_of(begin() + record("", "v", 1)), malformed);
  EXPECT_EQ(error_of(begin() + record(std::string(limits::kKeyBytesMax + 1, 'k'), "v", 1)),
            malformed);
  EXPECT_EQ(error_of(begin() + record("k", std::string(limits::kValueBytesMax + 1, 'v'), 1)),
            malformed);
  EXPECT_EQ(error_of(begin() + record("k", "v", 0)),
            "key-value snapshot: a value of revision 0 in a state at 9");
  EXPECT_EQ(error_of(begin() + record("k", "v", 10)),
            "key-value snapshot: a value of revision 10 in a state at 9");
  EXPECT_EQ(error_of(begin() + record("k", "v", 1) + record("k", "v", 1)),
            "key-value snapshot: keys out of order");
  EXPECT_EQ(error_of(begin() + record("k", "v", 1) + record("j", "v", 1)),
            "key-value snapshot: keys out of order");
  EXPECT_EQ(error_of(begin() + record("12345678k", "", 1, Space::kExpiry) + record("k", "v", 1)),
            "key-value snapshot: keys out of order");
  EXPECT_EQ(error_of(begin() + record("k", "v", 1, Space(4))),
            "key-value snapshot: a record of space 4");
  EXPECT_EQ(error_of(begin() + record("short", "", 1, Space::kExpiry)),
            "key-value snapshot: a malformed record in space 3");
  EXPECT_EQ(error_of(begin() + record("no token", "", 1, Space::kIdempotency)),
            "key-value snapshot: a malformed record in space 2");
  EXPECT_EQ(error_of(begin() + begin()), "key-value snapshot: item kind 1 has no place here");
  EXPECT_EQ(error_of(good_snapshot() + "x"), "key-value snapshot: bytes after the end");
}

TEST(SnapshotFormat, AfterAnError_EverythingIsRefused) {
  SnapshotDecoder decoder(kIndex, kTerm);
  const auto sink = [](const Record&) { return Status::ok(); };
  EXPECT_FALSE(decoder.append("rubbish", sink).is_ok());
  EXPECT_FALSE(decoder.append(good_snapshot(), sink).is_ok());
  EXPECT_FALSE(decoder.finish().is_ok());
}

}  // namespace
}  // namespace multiraft::kv
