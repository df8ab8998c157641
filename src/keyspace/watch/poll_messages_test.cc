#include "keyspace/watch/poll_messages.h"

#include <gtest/gtest.h>

#include <string>

namespace multiraft::keyspace {
namespace {

std::string poll_hex(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text.append({kDigits[byte >> 4U], kDigits[byte & 15U]});
  }
  return text;
}

TEST(PollMessages, Poll_HasTheDocumentedBytes_AndNoPrefixOfItDecodes) {
  const SharedBytes bytes =
      encode_poll({7, 2, 256, {3}, {{4, GroupId(9), "a", "", kv::Revision(5)}}});
  EXPECT_EQ(poll_hex(bytes.view()),
            "1e"
            "0700000000000000"
            "0200000000000000"
            "00010000"
            "01000000"
            "0300000000000000"
            "01000000"
            "0400000000000000"
            "0900000000000000"
            "0100000061"
            "00000000"
            "01"
            "0500000000000000"
            "00000000");
  EXPECT_EQ(encode_poll(decode_poll(bytes.view()).value_or(Poll())).view(), bytes.view());
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_poll(bytes.view().substr(0, size))) << size;
  }
  EXPECT_FALSE(decode_poll(encode_poll({7, 2, 0, {}, {{4, GroupId(), "", "", {}}}}).view()));
}

TEST(PollMessages, EndOfASession_AsVersion050SendsIt_IsAccepted) {
  const std::string bytes = "\x10\x07" + std::string(7 + 8 + 4 + 4 + 4, '\0');
  EXPECT_TRUE(is_poll(bytes));
  EXPECT_EQ(encode_poll(decode_poll(bytes).value_or(Poll())), encode_poll({7, 0, 0, {}, {}}));
}

TEST(PollMessages, Updates_HaveTheDocumentedBytes_AndNoPrefixOfItDecodes) {
  const kv::Change change{kv::Revision(6), "k", "v", false};
  const SharedBytes bytes =
      encode_updates({{4, PartUpdate::Kind::kCaughtUp, kv::Revision(8), {change}}});
  EXPECT_EQ(poll_hex(bytes.view()),
            "01000000"
            "0400000000000000"
            "04"
            "0800000000000000"
            "01000000"
            "0600000000000000"
            "00"
            "010000006b"
            "0100000076");
  EXPECT_EQ(encode_updates(decode_updates(bytes.view()).value_or(std::vector<PartUpdate>())).view(),
            bytes.view());
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_updates(bytes.view().substr(0, size))) << size;
  }
}

}  // namespace
}  // namespace multiraft::keyspace
