#include "backup/archive.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "backup/archive_writer.h"
#include "backup/state_reader.h"
#include "backup/storage/testing/memory_storage.h"
#include "env/sim/sim_environment.h"
#include "kv/stored_value.h"

namespace multiraft::backup {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

const Archive kArchive{ClusterId(5),
                       1'700'000'000'000,
                       {{"registry", GroupId(0), 90, kv::Revision(12)},
                        {"group-7", GroupId(7), 100, kv::Revision(40)}}};

TEST(Archive, List_GoldenBytes) {
  const std::string text = encode(kArchive);
  EXPECT_THAT(text, StartsWith("multiraft backup 1\n"
                               "cluster 5\n"
                               "taken 1700000000000\n"
                               "file registry 0 90 12\n"
                               "file group-7 7 100 40\n"
                               "crc32c "));
  const auto decoded = decode_archive(text);
  ASSERT_TRUE(decoded.is_ok()) << decoded.status().message();
  EXPECT_EQ(*decoded, kArchive);
}

TEST(Archive, List_CutOffOrChanged_IsCorruption) {
  const std::string text = encode(kArchive);
  for (size_t n = 0; n < text.size(); ++n) {
    EXPECT_EQ(decode_archive(text.substr(0, n)).status().code(), StatusCode::kCorruption) << n;
    std::string changed = text;
    changed[n] = static_cast<char>(changed[n] ^ 1);
    EXPECT_FALSE(decode_archive(changed).is_ok()) << n;
  }
}

TEST(Archive, NameThatLeadsElsewhere_IsRefused) {
  Archive archive = kArchive;
  archive.files[1].name = "../group-7";
  EXPECT_THAT(decode_archive(encode(archive)).status().message(), HasSubstr("a bad name"));
}

class ArchiveDirectoryTest : public ::testing::Test {
 protected:
  /// A backup of group 7 with one key.
  std::string group_bytes() const {
    StreamWriter writer;
    std::string bytes;
    writer.header({ClusterId(5), GroupId(7), LogIndex(40), Term(3)}, bytes);
    kv::SnapshotEncoder encoder({LogIndex(40), Term(3)});
    std::string state;
    encoder.begin(state);
    const std::string stored = std::string(kv::ValueHead(kv::Revision(39)).view()) + "value";
    encoder.record({kv::Space::kData, "key", stored}, state);
    encoder.end(state);
    writer.piece(state, bytes);
    writer.end(bytes);
    return bytes;
  }
  Status read_group(const std::string& bytes) {
    EXPECT_TRUE(fs_.write_file_atomically("backup/group-7", bytes).is_ok());
    StateReader reader;
    return read_file(*storage_, {"group-7", GroupId(7), group_bytes().size(), kv::Revision(40)},
                     reader);
  }

  env::SimEnvironment env_;
  env::FileSystem& fs_ = env_.file_system();
  const std::unique_ptr<storage::Storage> storage_ = storage::open_directory(env_, "backup");
  ArchiveWriter writer_{*storage_, "first"};
};

TEST_F(ArchiveDirectoryTest, InterruptedBackup_IsNone_AndIsStartedAgain) {
  ASSERT_TRUE(writer_.begin().is_ok());
  ASSERT_TRUE(fs_.write_file_atomically("backup/group-7", "half").is_ok());
  EXPECT_EQ(read_archive(*storage_).status().code(), StatusCode::kNotFound);
  ASSERT_TRUE(writer_.begin().is_ok());
  EXPECT_FALSE(*fs_.exists("backup/group-7"));
  ASSERT_TRUE(writer_.finish(kArchive).is_ok());
  EXPECT_EQ(*read_archive(*storage_), kArchive);
  EXPECT_THAT(writer_.begin().message(), HasSubstr("a complete backup"));
}

TEST_F(ArchiveDirectoryTest, DirectoryOfSomethingElse_IsLeftAlone) {
  ASSERT_TRUE(fs_.create_directories("backup").is_ok());
  ASSERT_TRUE(fs_.write_file_atomically("backup/thesis.tex", "").is_ok());
  EXPECT_EQ(writer_.begin().code(), StatusCode::kAlreadyExists);
  EXPECT_TRUE(*fs_.exists("backup/thesis.tex"));
}

TEST_F(ArchiveDirectoryTest, DamagedFile_IsNamedWithItsOffset) {
  ASSERT_TRUE(writer_.begin().is_ok());
  const std::string whole = group_bytes();
  EXPECT_TRUE(read_group(whole).is_ok());
  std::string changed = whole;
  changed[whole.size() - 40] ^= 1;
  EXPECT_THAT(read_group(changed).message(), StartsWith("backup/group-7: offset 52: "));
  const std::string cut = whole.substr(0, whole.size() - 3);
  EXPECT_THAT(read_group(cut).message(),
              StartsWith("backup/group-7: offset " + std::to_string(cut.size()) + ": "));
}

TEST_F(ArchiveDirectoryTest, TwoWriters_OnlyTheLaterOneWrites) {
  ASSERT_TRUE(writer_.begin().is_ok());
  ArchiveWriter later(*storage_, "second");
  ASSERT_TRUE(later.begin().is_ok());
  const auto file = writer_.create("group-7");
  ASSERT_TRUE(file.is_ok());
  EXPECT_EQ(writer_.commit(**file).code(), StatusCode::kConflict);
  EXPECT_FALSE(*fs_.exists("backup/group-7"));
  ASSERT_TRUE(later.finish(kArchive).is_ok());
  EXPECT_EQ(writer_.remove("registry").code(), StatusCode::kConflict);
  EXPECT_EQ(writer_.finish({}).code(), StatusCode::kConflict);
  EXPECT_EQ(*read_archive(*storage_), kArchive);
}

TEST(ArchiveWriter, StorageThatForbidsDeletion_GetsACompleteBackup) {
  storage::MemoryStorage storage;
  storage.set_hook([](storage::MemoryStorage::Call call, const std::string&) {
    const bool is_removal = call == storage::MemoryStorage::Call::kRemove;
    return is_removal ? Status(StatusCode::kIoError, "access denied") : Status::ok();
  });
  ArchiveWriter writer(storage, "first");
  ASSERT_TRUE(writer.begin().is_ok());
  storage.put("range-9", "of a range that was split meanwhile");
  EXPECT_TRUE(writer.remove("range-9").is_ok());
  ASSERT_TRUE(writer.finish(kArchive).is_ok());
  EXPECT_EQ(*read_archive(storage), kArchive);
  EXPECT_THAT(ArchiveWriter(storage, "second").begin().message(), HasSubstr("a complete backup"));
}

TEST_F(ArchiveDirectoryTest, FileOfAnotherBackup_FailsTheChecksumInTheList) {
  ASSERT_TRUE(storage::write_small(*storage_, "group-7", group_bytes()).is_ok());
  StateReader first;
  ASSERT_TRUE(read_stored(*storage_, "group-7", first).is_ok());
  ArchiveFile listed = first.as_file("group-7");
  listed.checksum = listed.checksum.value_or(0) + 1;
  StateReader second;
  EXPECT_THAT(read_file(*storage_, listed, second).message(), HasSubstr("it is not the file"));
}

TEST(ArchiveList, PackedBackup_GoldenBytes) {
  Archive archive = kArchive;
  archive.snapshot_ms = 1'699'999'999'000;
  archive.files[0].checksum = 11;
  archive.files[1].checksum = UINT32_MAX;
  EXPECT_EQ(encode(archive), encode(kArchive));
  archive.is_packed = true;
  EXPECT_THAT(encode(archive), StartsWith("multiraft backup 2\n"
                                          "cluster 5\n"
                                          "taken 1700000000000\n"
                                          "snapshot 1699999999000\n"
                                          "file registry 0 90 12 11\n"
                                          "file group-7 7 100 40 4294967295\n"
                                          "crc32c "));
  EXPECT_EQ(*decode_archive(encode(archive)), archive);
}

TEST_F(ArchiveDirectoryTest, LostAndFound_IsNoObstacle_AndStays) {
  ASSERT_TRUE(fs_.create_directories("backup/lost+found").is_ok());
  EXPECT_TRUE(writer_.begin().is_ok());
  EXPECT_TRUE(*fs_.exists("backup/lost+found"));
}

TEST(ArchiveList, PartialBackup_HasATitleOfItsOwn) {
  Archive partial = kArchive;
  partial.missing = {GroupId(8), GroupId(9)};
  EXPECT_THAT(encode(partial), StartsWith("multiraft backup 1 partial\n"));
  EXPECT_THAT(encode(partial), HasSubstr("\nmissing 8\nmissing 9\ncrc32c "));
  EXPECT_EQ(*decode_archive(encode(partial)), partial);
}

}  // namespace
}  // namespace multiraft::backup
