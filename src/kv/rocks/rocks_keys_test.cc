#include "kv/rocks/rocks_keys.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <string>
#include <utility>

#include "kv/stored_value.h"

namespace multiraft::kv {
namespace {

/// Bytes with zeros in them.
template <size_t N>
std::string bytes(const char (&text)[N]) {
  return std::string(text, N - 1);
}

StatePosition some_position() {
  return {{LogIndex(0x0102), Term(3), {RangeDescriptor::Kind::kRange, 7, 2, "a", "bc", GroupId(4)}},
          true,
          TabletId(9)};
}

TEST(RocksKeys, Keys_GoldenBytes) {
  EXPECT_EQ(position_key(GroupId(0x0102)), bytes("\0\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\x01\x02"));
  EXPECT_EQ(TabletPrefix(TabletId(0x0102), Space::kData).with("key"),
            bytes("\0\0\0\0\0\0\x01\x02\x01key"));
  EXPECT_EQ(idempotency_row(bytes("a\0b"), "token"), bytes("a\0\xff\x62\0\0token"));
  EXPECT_EQ(expiry_row(WallTime(0x0102), "key"), bytes("\0\0\0\0\0\0\x01\x02key"));
}

TEST(RocksKeys, Position_GoldenBytes) {
  const std::string encoded = encode_position(some_position());
  EXPECT_EQ(encoded, bytes("\x02\x02\x01\0\0\0\0\0\0\x03\0\0\0\0\0\0\0"  // Version, index, term.
                           "\x01"                                        // Keys may expire.
                           "\x01\x07\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x01\0\x02\0"
                           "abc\x04\0\0\0\0\0\0\0"                // The descriptor.
                           "\x01\0\x09\0\0\0\0\0\0\0\0\0\0\0"));  // One extent.
  const auto decoded = decode_position(encoded);
  ASSERT_TRUE(decoded);
  EXPECT_EQ(encode_position(*decoded), encoded);
  EXPECT_EQ(decoded->position.descriptor, some_position().position.descriptor);
}

TEST(RocksKeys, PositionMoved_IsAsIfEncodedAgain) {
  StatePosition position = some_position();
  std::string encoded = encode_position(position);
  position.position.index = LogIndex(0x030405);
  position.position.term = Term(9);
  move_position(LogIndex(0x030405), Term(9), encoded);
  EXPECT_EQ(encoded, encode_position(position));
}

TEST(RocksKeys, PositionCutOffTooLongOrOfAnotherVersion_IsRefused) {
  const std::string encoded = encode_position(some_position());
  for (size_t size = 0; size < encoded.size(); ++size) {
    EXPECT_FALSE(decode_position(encoded.substr(0, size)));
  }
  EXPECT_FALSE(decode_position(encoded + "x"));
  EXPECT_FALSE(decode_position("\x01" + encoded.substr(1)));
}

TEST(RocksKeys, Value_GoldenBytes) {
  const std::string plain = std::string(ValueHead(Revision(0x0102)).view()) + "value";
  EXPECT_EQ(plain, bytes("\x02\x01\0\0\0\0\0\0value"));
  const std::string expiring(ValueHead(Revision(2), WallTime(5)).view());
  EXPECT_EQ(expiring, bytes("\x02\0\0\0\0\0\0\x80\x05\0\0\0\0\0\0\0"));
  const auto stored = decode_stored(plain);
  ASSERT_TRUE(stored);
  EXPECT_EQ(stored->revision, Revision(0x0102));
  EXPECT_FALSE(stored->expires_at);
  EXPECT_EQ(stored->value, "value");
  EXPECT_EQ(decode_stored(expiring)->expires_at, WallTime(5));
  EXPECT_FALSE(decode_stored("1234567"));
  EXPECT_FALSE(decode_stored(std::string_view(expiring).substr(0, 15)));
}

// A range of keys has a range of these rows, whatever bytes keys and tokens have.
RC_GTEST_PROP(RocksKeys, IdempotencyRows_AreInTheOrderOfKeys, (std::string a, std::string b)) {
  const auto some = rc::gen::container<std::string>(rc::gen::element('\0', 'a', '\xff'));
  a = *some;
  b = *some;
  const std::string token = "t" + *some;
  RC_ASSERT((a < b) == (idempotency_row(a, token) < idempotency_row(b, "\x01")) || a == b);
  RC_ASSERT(token_of_row(idempotency_row(a, token)) == token);
}

TEST(RocksKeys, IdempotencyRow_Malformed_HasNoToken) {
  for (const std::string& row :
       {bytes(""), bytes("key"), bytes("key\0"), bytes("key\0\0"), bytes("key\0\x01token")}) {
    EXPECT_FALSE(token_of_row(row)) << row;
  }
}

}  // namespace
}  // namespace multiraft::kv
