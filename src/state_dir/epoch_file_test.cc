#include "state_dir/epoch_file.h"

#include <gtest/gtest.h>

#include <string>

#include "env/sim/sim_file_system.h"

namespace multiraft::state_dir {
namespace {

constexpr EpochRecord kEpochRecord{2, 3, 4, CopyEvidence::kDeclared, 5, 6, true};

TEST(EpochFile, Bytes_AreGolden_AndAnyDamageIsNoticed) {
  using namespace std::string_literals;
  const std::string bytes = encode_epoch_file({kEpochRecord, {7, 8}});
  EXPECT_EQ(bytes.substr(0, bytes.size() - 4),
            "RMFTEPCH\1\0\0\0\2\0\0\0\3\0\0\0\4\0\0\0\0\0\0\0\2\5\0\0\0\0\0\0\0\6\0\0\0\0\0\0\0\1"
            "\7\0\0\0\0\0\0\0\10\0\0\0\0\0\0\0"s);
  EXPECT_EQ(decode_epoch_file(bytes).value_or(EpochFile()).record, kEpochRecord);
  for (size_t i = 0; i < bytes.size(); ++i) {
    std::string damaged = bytes;
    damaged[i] = static_cast<char>(damaged[i] ^ 1);
    EXPECT_FALSE(decode_epoch_file(damaged)) << i;
    EXPECT_FALSE(decode_epoch_file(bytes.substr(0, i))) << i;
  }
}

TEST(EpochFile, FileSystemWithoutIdentities_ShowsNoCopy) {
  env::SimFileSystem fs;
  ASSERT_TRUE(fs.create_directories("/state"));
  EXPECT_EQ(read_epoch_file(fs, "/state")->record, EpochRecord());
  ASSERT_TRUE(write_epoch_file(fs, "/state", kEpochRecord));
  EXPECT_EQ(read_epoch_file(fs, "/state")->record, kEpochRecord);
  ASSERT_TRUE(fs.write_file_atomically("/state/epoch", encode_epoch_file({kEpochRecord, {7, 8}})));
  EXPECT_FALSE(read_epoch_file(fs, "/state")->is_copy);
  ASSERT_TRUE(fs.write_file_atomically("/state/epoch", "?"));
  EXPECT_EQ(read_epoch_file(fs, "/state").status().code(), StatusCode::kCorruption);
}

TEST(FileIdentity, TimeOfBirth_OutweighsTheInode) {
  const env::FileIdentity file{7, 8};
  EXPECT_TRUE(file.is_other_file_than({7, 9}));
  EXPECT_FALSE(file.is_other_file_than({6, 8}));
  EXPECT_TRUE(file.is_other_file_than({6, 0}));
  EXPECT_FALSE(file.is_other_file_than({7, 0}));
  EXPECT_FALSE(file.is_other_file_than({}));
}

}  // namespace
}  // namespace multiraft::state_dir
