#include "storage/spool.h"

#include <gtest/gtest.h>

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

TEST_F(SpoolTest, Drain_EndsWhenTheBackupIsStopped) {
  spooling_.is_storage_slow = true;
  ASSERT_TRUE(spool_.append("a"));
  running_ = {StatusCode::kCancelled, "stopped"};
  EXPECT_EQ(spool_.drain().code(), StatusCode::kCancelled);
  EXPECT_EQ(written_, "");
}

}  // namespace
}  // namespace multiraft::storage
