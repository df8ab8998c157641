#include "backup/storage/spool.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>

#include "env/posix/posix_env.h"
#include "env/sim/sim_environment.h"

namespace multiraft::storage {
namespace {

class SpoolTest : public testing::Test, public FileWriter {
 protected:
  void SetUp() override { ASSERT_TRUE(env_.file_system().create_directories("/tmp")); }

  Status append(std::string_view bytes) override {
    env_.advance(write_ns_);
    written_.append(bytes);
    return Status::ok();
  }
  Status finish() override { return Status::ok(); }

  env::SimEnvironment env_{1};
  Status running_;
  Spooling spooling_{"/tmp", [this] { return running_; }};
  Spool spool_{env_, spooling_, *this};
  int64_t write_ns_ = 0;
  std::string written_;
};

TEST_F(SpoolTest, AfterOneSlowWrite_NoSpoolWaitsForTheStorage) {
  write_ns_ = 9 * env::kSecond;
  ASSERT_TRUE(spool_.append("a"));
  write_ns_ = 10 * env::kSecond;
  ASSERT_TRUE(spool_.append("b"));
  ASSERT_TRUE(spool_.append("c"));
  Spool other(env_, spooling_, *this);
  ASSERT_TRUE(other.append("d"));
  EXPECT_EQ(written_, "ab");
  EXPECT_TRUE(env_.file_system().list("/tmp")->empty());
  ASSERT_TRUE(spool_.drain());
  ASSERT_TRUE(other.drain());
  EXPECT_EQ(written_, "abcd");
}

TEST_F(SpoolTest, AtHalfOfTheFreeSpace_BytesArePassedOnInOrder) {
  spooling_.is_storage_slow = true;
  std::string sent;
  for (char letter = 'a'; letter <= 'z'; ++letter) {
    const std::string piece(300'001, letter);
    // The simulated disk does not count unnamed files.
    env_.disk().set_space_limit((8 << 20) - (sent.size() - written_.size()));
    ASSERT_TRUE(spool_.append(piece));
    sent += piece;
    EXPECT_LE(sent.size() - written_.size(), size_t{5} << 20);
  }
  EXPECT_EQ(spool_.obstacle().code(), StatusCode::kNoSpace);
  ASSERT_TRUE(spool_.drain());
  EXPECT_TRUE(written_ == sent);
}

TEST_F(SpoolTest, WithoutItsDirectoryOrOnAFullDisk_NothingIsLost) {
  spooling_.is_storage_slow = true;
  const std::string piece(60'000, 'a');
  ASSERT_TRUE(spool_.append(piece));
  env_.disk().set_space_limit(1000);
  ASSERT_TRUE(spool_.append(piece));
  EXPECT_EQ(spool_.obstacle().code(), StatusCode::kNoSpace);
  spooling_.temporary_directory = "/missing";
  Spool other(env_, spooling_, *this);
  ASSERT_TRUE(other.append("b"));
  EXPECT_EQ(other.obstacle().code(), StatusCode::kNotFound);
  EXPECT_TRUE(written_ == piece + piece + "b");
}

/// The path by which this process can open the unnamed file of a spool.
std::filesystem::path find_unnamed_file() {
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    std::error_code error;
    const std::string name = std::filesystem::read_symlink(entry, error).filename();
    if (name.starts_with("multiraft-") && name.ends_with("(deleted)")) return entry;
  }
  return {};
}

TEST_F(SpoolTest, TemporaryFile_IsEncrypted_AndItsDamageIsNoticed) {
  const auto env = env::make_posix_environment();
  spooling_.temporary_directory = testing::TempDir();
  spooling_.is_storage_slow = true;
  Spool spool(*env, spooling_, *this);
  ASSERT_TRUE(spool.append("a first secret"));
  ASSERT_TRUE(spool.append("a second secret"));
  std::fstream file(find_unnamed_file(), std::ios::in | std::ios::out | std::ios::binary);
  const std::string stored(std::istreambuf_iterator<char>(file), {});
  ASSERT_GT(stored.size(), 29);
  EXPECT_EQ(stored.find("secret"), std::string::npos);
  const size_t changed = stored.size() - 20;
  file.seekp(static_cast<std::streamoff>(changed)).put(static_cast<char>(~stored[changed])).flush();
  EXPECT_EQ(spool.drain().code(), StatusCode::kIoError);
  EXPECT_EQ(written_, "a first secret");
}

TEST_F(SpoolTest, Drain_EndsWhenTheBackupIsStopped) {
  spooling_.is_storage_slow = true;
  ASSERT_TRUE(spool_.append("a"));
  running_ = {StatusCode::kCancelled, "stopped"};
  EXPECT_EQ(spool_.drain().code(), StatusCode::kCancelled);
  EXPECT_EQ(written_, "");
}

}  // namespace
}  // namespace multiraft::storage
