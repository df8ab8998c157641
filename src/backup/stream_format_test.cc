#include "backup/stream_format.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace multiraft::backup {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

const StreamHeader kHeader{ClusterId(0x11), GroupId(7), LogIndex(9), Term(2)};

std::string sample() {
  std::string bytes;
  StreamWriter writer;
  writer.header(kHeader, bytes);
  writer.piece("first", bytes);
  writer.piece("2", bytes);
  writer.end(bytes);
  return bytes;
}

/// All of it, `step` bytes at a time.
Status read(std::string_view bytes, size_t step, std::vector<std::string>* pieces = nullptr) {
  StreamReader reader;
  for (size_t at = 0; at < bytes.size(); at += step) {
    MR_RETURN_IF_ERROR(reader.append(bytes.substr(at, step), [&](std::string_view piece) {
      if (pieces != nullptr) pieces->emplace_back(piece);
      return Status::ok();
    }));
  }
  return reader.finish();
}

TEST(BackupStream, StoreWithRequestLimits_HasVersion3) {
  StreamHeader header = kHeader;
  header.store = registry::StoreRecord{{.chosen_limits = registry::RequestLimits{2, 1'024}}};
  std::string bytes;
  StreamWriter().header(header, bytes);
  EXPECT_EQ(bytes[8], 3);
  EXPECT_TRUE(bytes.ends_with(std::string("\x02\x02\0\0\0\0\x04\0\0", 9)));
  StreamReader reader;
  ASSERT_TRUE(reader.append(bytes, nullptr));
  EXPECT_EQ(*reader.header(), header);
}

TEST(BackupStream, Encoded_GoldenBytes) {
  const std::string bytes = sample();
  EXPECT_EQ(bytes.substr(0, 16), std::string("MRMTBACK\x01\0\0\0\x20\0\0\0", 16));
  EXPECT_EQ(bytes.substr(20, 32), std::string("\x11\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0"
                                              "\x09\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0",
                                              32));
  EXPECT_EQ(bytes.substr(52, 4), std::string("\x05\0\0\0", 4));
  EXPECT_EQ(bytes.substr(60, 5), "first");
  EXPECT_EQ(bytes.size(), 20u + 32 + 8 + 5 + 8 + 1 + 8 + 16);
}

TEST(BackupStream, InPartsOfAnySize_IsReadWhole) {
  const std::string bytes = sample();
  for (size_t step = 1; step <= bytes.size(); ++step) {
    std::vector<std::string> pieces;
    const Status status = read(bytes, step, &pieces);
    ASSERT_TRUE(status.is_ok()) << step << ": " << status.message();
    EXPECT_THAT(pieces, ElementsAre("first", "2"));
  }
}

TEST(BackupStream, AnyByteFlippedOrMissing_IsCorruption) {
  const std::string bytes = sample();
  for (size_t at = 0; at < bytes.size(); ++at) {
    std::string flipped = bytes;
    flipped[at] = static_cast<char>(flipped[at] ^ 0x10);
    const Status status = read(flipped, 7);
    EXPECT_EQ(status.code(), StatusCode::kCorruption) << at << ": " << status.message();
    EXPECT_THAT(status.message(), StartsWith("offset "));
    EXPECT_EQ(read(bytes.substr(0, at), 7).code(), StatusCode::kCorruption) << at;
  }
  EXPECT_THAT(read(bytes + "x", 7).message(), HasSubstr("after the end"));
  EXPECT_THAT(read(bytes.substr(0, 70), 7).message(), StartsWith("offset 70: "));
}

TEST(BackupStream, OfAStore_HasItsSettings_AndMayHaveTheTrailerOfEtcdctl) {
  StreamHeader header = kHeader;
  header.store = {.settings = {.port = 2379, .client_ca = std::string(60'000, 'c')}, .id = 5};
  std::string bytes;
  StreamWriter writer;
  writer.header(header, bytes);
  writer.piece("rows", bytes);
  writer.end(bytes);
  EXPECT_EQ(bytes[8], 2);
  StreamReader reader;
  ASSERT_TRUE(reader.append(bytes, [](std::string_view) { return Status::ok(); }).is_ok());
  EXPECT_TRUE(reader.finish().is_ok());
  EXPECT_EQ(*reader.header(), header);

  bytes.resize((bytes.size() + 511) / 512 * 512 + 32);
  EXPECT_TRUE(read(bytes, 7).is_ok());
  EXPECT_THAT(read(bytes + "x", 7).message(), HasSubstr("after the end"));
  EXPECT_THAT(read(bytes.substr(0, bytes.size() - 1), 7).message(), HasSubstr("truncated"));
}

}  // namespace
}  // namespace multiraft::backup
