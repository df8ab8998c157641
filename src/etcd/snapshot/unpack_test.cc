#include "etcd/snapshot/unpack.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "etcd/snapshot/testing/in_memory.h"
#include "etcd/snapshot/testing/packed_samples.h"

namespace multiraft::etcd_snapshot::testing {
namespace {

using ::testing::HasSubstr;

class UnpackTest : public ::testing::Test {
 protected:
  UnpackTest() {
    for (int i = 0; i < 50; ++i) snapshot_ += "shot";
  }
  /// The unpacked file, or the error.
  static std::string result_of(std::string_view file, uint64_t bytes_max = 1'000'000) {
    const Result<std::string> unpacked = unpack_bytes(file, bytes_max);
    return unpacked ? *unpacked : unpacked.status().message();
  }

  const std::map<std::string, std::string> samples_ = packed_samples();
  std::string snapshot_ = "snap";
};

TEST_F(UnpackTest, EachFormat_GivesTheSnapshot_UpToTheLimit) {
  EXPECT_EQ(result_of(snapshot_), snapshot_);
  for (const auto& [name, file] : samples_) {
    EXPECT_EQ(result_of(file, snapshot_.size()), snapshot_) << name;
    EXPECT_THAT(result_of(file, snapshot_.size() - 1), HasSubstr("exceeds the limit")) << name;
  }
}

TEST_F(UnpackTest, GzipWithSeveralMembers_GivesAllOfThem) {
  std::string file;
  std::string expected;
  while (file.size() < 100'000) {
    file += samples_.at("gzip");
    expected += snapshot_;
  }
  EXPECT_TRUE(result_of(file) == expected);
  EXPECT_THAT(result_of(file + "garbage"), HasSubstr("not valid"));
}

TEST_F(UnpackTest, TruncatedOrChangedFile_NeverGivesOtherBytes) {
  for (const auto& [name, file] : samples_) {
    for (size_t at = 2; at < file.size(); ++at) {
      EXPECT_THAT(result_of(file.substr(0, at)), HasSubstr("truncated")) << name << " " << at;
      std::string changed = file;
      changed[at] ^= static_cast<char>(1 << at % 7);
      if (const Result<std::string> unpacked = unpack_bytes(changed, 1'000)) {
        EXPECT_EQ(*unpacked, snapshot_) << name << " " << at;
      }
    }
  }
}

TEST_F(UnpackTest, FileThatCannotBeUsed_IsRefusedWithItsCause) {
  EXPECT_THAT(result_of(zip_of_two_snapshots()), HasSubstr("several snapshots"));
  EXPECT_THAT(result_of("\x28\xb5\x2f\xfd..."), HasSubstr("compressed with zstd"));
  const std::string& stored = samples_.at("stored_zip");
  const auto changed = [&stored](size_t at, char byte) {
    return result_of(std::string(stored).replace(at, 1, 1, byte));
  };
  EXPECT_THAT(changed(stored.find("snap"), 'S'), HasSubstr("contains no snapshot"));
  EXPECT_THAT(changed(stored.find("PK\1\2") + 8, 1), HasSubstr("encrypted"));
  EXPECT_THAT(changed(stored.find("PK\1\2") + 10, 12), HasSubstr("another compression"));
}

}  // namespace
}  // namespace multiraft::etcd_snapshot::testing
