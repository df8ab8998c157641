#include "cli/output.h"

#include <gtest/gtest.h>

#include <boost/json/parse.hpp>

namespace multiraft::cli {
namespace {

TEST(Table, ColumnsAreAligned_NumbersToTheRight) {
  const auto rows = boost::json::parse(R"([
      {"id":1,"name":"a","disk":{"free_bytes":1610612736},"on":[1,2],"up":true},
      {"id":100,"name":"löng","up":false}])");
  EXPECT_EQ(
      to_table(
          {{"ID", "id"}, {"NAME", "name"}, {"FREE", "disk.free_bytes"}, {"ON", "on"}, {"UP", "up"}},
          rows.as_array()),
      " ID  NAME  FREE     ON   UP\n"
      "  1  a     1.5 GiB  1,2  yes\n"
      "100  löng  -        -    no\n");
}

TEST(Table, WithoutRows_HasItsTitles) { EXPECT_EQ(to_table({{"ID", "id"}}, {}), "ID\n"); }

TEST(Card, OneLinePerField) {
  EXPECT_EQ(to_card({{"id", "id"}, {"leader", "leader"}, {"ms", "ms"}},
                    boost::json::parse(R"({"id":7,"ms":12.5})")),
            "id      7\nleader  -\nms      12.5\n");
}

TEST(Card, Sentences_HaveALineEach_AndFractionsThreeDigits) {
  const auto row = boost::json::parse(R"({"why":["a b, c","d e"],"ids":[1,2],"part":0.166666})");
  EXPECT_EQ(to_card({{"why", "why"}, {"ids", "ids"}, {"part", "part"}}, row),
            "why   a b, c\n      d e\nids   1,2\npart  0.167\n");
  EXPECT_EQ(to_table({{"WHY", "why"}}, boost::json::array{row}), "WHY\na b, c; d e\n");
}

TEST(Yaml, NestedDocument) {
  EXPECT_EQ(
      to_yaml(boost::json::parse(
          R"({"id":7,"index":"12","on":"no","none":[],"members":[{"id":1,"at":["x",2]},3]})")),
      "id: 7\nindex: \"12\"\n\"on\": \"no\"\nnone: []\nmembers:\n"
      "  - id: 1\n    at:\n      - x\n      - 2\n  - 3\n");
  EXPECT_EQ(to_yaml("text"), "text\n");
}

TEST(Printable, NothingDisturbsATerminal) {
  EXPECT_EQ(printable("a\tb\nc\\\x1b[0m ü"), "a\\tb\\nc\\\\\\x1b[0m ü");
}

TEST(Printable, BytesNextToPlainText_AreEscaped) {
  EXPECT_EQ(printable("\x1f ~\x7f[\\]\x80z"), R"(\x1f ~\x7f[\\]\x80z)");
  EXPECT_EQ(to_json("\x1f ~\x7f[\\]\xc2\x85z"),
            R"("\u001f ~\u007f[\\]\u0085z")" + std::string("\n"));
}

TEST(ByteSize, HasAUnit) {
  EXPECT_EQ(byte_size(0), "0 B");
  EXPECT_EQ(byte_size(1023), "1023 B");
  EXPECT_EQ(byte_size(1536), "1.5 KiB");
  EXPECT_EQ(byte_size(UINT64_MAX), "16777216.0 TiB");
}

}  // namespace
}  // namespace multiraft::cli
