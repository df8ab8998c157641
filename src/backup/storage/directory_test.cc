#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "backup/storage/names.h"
#include "backup/storage/storage.h"
#include "base/testing/scratch.h"
#include "env/inherit_owner.h"
#include "env/posix/posix_env.h"
#include "env/sim/sim_environment.h"

namespace multiraft::storage {
namespace {

using Names = std::vector<std::string>;

/// Cuts the power at each operation of writing a file into new directories and replacing it.
TEST(DirectoryCrashTest, FileIsAbsentOrComplete_AndDurableOnceFinished) {
  const Names versions = {"", std::string(3000, 'a'), std::string(2000, 'b')};
  size_t finished = 0;
  for (uint64_t operations = 0; finished < 2; ++operations) {
    env::SimEnvironment env(operations);
    env.disk().crash_after(operations);
    const auto storage = open_directory(env, "/backups/prod/");
    finished = 0;
    while (finished < 2 && write_small(*storage, "base/f", versions[finished + 1])) ++finished;
    for (const env::CrashMode mode : env::kAllCrashModes) {
      SCOPED_TRACE(std::to_string(operations) + " " + std::string(env::crash_mode_name(mode)));
      env::SimEnvironment restarted;
      restarted.set_disk(env.disk().crash_image(mode, operations));
      const auto found = open_directory(restarted, "/backups/prod");
      const Result<std::string> content = read_small(*found, "base/f", 3000);
      if (content) {
        EXPECT_TRUE((finished > 0 && *content == versions[finished]) ||
                    (finished < 2 && *content == versions[finished + 1]));
      } else {
        EXPECT_EQ(finished, 0U);
        EXPECT_EQ(content.status().code(), StatusCode::kNotFound);
      }
      const Listing listing = *found->list("base");
      EXPECT_EQ(listing.files, content ? Names{"f"} : Names{});
      for (const std::string& name : listing.leftovers) EXPECT_TRUE(found->remove("base/" + name));
      EXPECT_TRUE(found->list("base")->leftovers.empty());
    }
  }
}

class DirectoryTest : public testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove_all(root_); }

  const std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  const std::filesystem::path root_ =
      scratch_directory() / ("multiraft-storage-" + unique_tag(env_->random_u64()));
  const std::filesystem::path top_ = root_ / "top";
  const std::unique_ptr<Storage> storage_ = open_directory(*env_, top_);
};

TEST_F(DirectoryTest, UnfinishedFile_IsALeftover_AndFilesArePrivate) {
  EXPECT_TRUE(storage_->list("")->files.empty());
  EXPECT_FALSE(std::filesystem::exists(root_));
  ASSERT_TRUE(write_small(*storage_, "d/f", "old"));
  {
    auto writer = storage_->create("d/f");
    ASSERT_TRUE((*writer)->append("new"));
    EXPECT_EQ(storage_->list("d")->leftovers.size(), 1U);
  }
  EXPECT_TRUE(storage_->list("d")->leftovers.empty());
  EXPECT_EQ(*read_small(*subdirectory(*storage_, "d"), "f", 3), "old");
  EXPECT_EQ(read_small(*storage_, "d/f", 2).status().code(), StatusCode::kCorruption);
  EXPECT_EQ(static_cast<int>(std::filesystem::status(top_ / "d/f").permissions()), 0600);
  EXPECT_EQ(static_cast<int>(std::filesystem::status(top_).permissions()), 0700);
}

TEST_F(DirectoryTest, LinksAndLostAndFound_DoNoHarm) {
  const auto outside = open_directory(*env_, root_ / "outside");
  ASSERT_TRUE(write_small(*outside, "kept", "content"));
  std::filesystem::create_directories(top_ / "lost+found");
  std::filesystem::create_symlink(root_ / "outside", top_ / "directory");
  std::filesystem::create_symlink(root_ / "outside/kept", top_ / "file");
  std::filesystem::create_symlink(root_ / "absent", top_ / "dangling");
  const Listing listing = *storage_->list("");
  EXPECT_EQ(listing.files, Names{"file"});
  EXPECT_EQ(listing.directories, Names{"directory"});
  EXPECT_EQ(*read_small(*storage_, "file", 10), "content");
  ASSERT_TRUE(write_small(*storage_, "file", "replaced"));
  ASSERT_TRUE(storage_->remove_tree(""));
  EXPECT_EQ(*env_->file_system().list(top_), Names{"lost+found"});
  EXPECT_EQ(*read_small(*outside, "kept", 10), "content");
}

TEST_F(DirectoryTest, WhatRootCreatesInside_GetsTheOwnerOfItsParent_ButNotThroughALink) {
  if (::geteuid() != 0) GTEST_SKIP() << "only root can give files away";
  constexpr uid_t kUser = 65534;
  const auto owner_of = [](const std::filesystem::path& path) {
    struct stat info {};
    EXPECT_EQ(::stat(path.c_str(), &info), 0) << path;
    return info.st_uid;
  };
  std::filesystem::create_directories(root_ / "outside");
  ASSERT_EQ(::chown(root_.c_str(), kUser, kUser), 0);
  ASSERT_TRUE(write_small(*storage_, "first", ""));
  EXPECT_EQ(owner_of(top_), 0U);

  ASSERT_EQ(::chown(top_.c_str(), kUser, kUser), 0);
  ASSERT_TRUE(write_small(*storage_, "a/b/f", ""));
  for (const char* name : {"a", "a/b", "a/b/f"}) EXPECT_EQ(owner_of(top_ / name), kUser) << name;

  std::filesystem::create_symlink(root_ / "outside", top_ / "link");
  ASSERT_TRUE(write_small(*storage_, "link/f", ""));
  std::filesystem::create_hard_link(root_ / "outside/f", top_ / "hard");
  for (const char* name : {"link", "link/f", "hard"}) {
    const auto file = env_->file_system().open(top_ / name, env::OpenMode::kRead);
    env::inherit_owner((*file)->descriptor(), top_ / name);
    EXPECT_EQ(owner_of(top_ / name), 0U) << name;
  }
}

TEST_F(DirectoryTest, NameOutsideOfTheStorage_IsRefused) {
  for (const char* const name : {"../f", "/f", "d//f", "d/", "d/..", "."}) {
    EXPECT_EQ(write_small(*storage_, name, "").code(), StatusCode::kInvalidArgument) << name;
    EXPECT_EQ(read_small(*storage_, name, 1).status().code(), StatusCode::kInvalidArgument);
    EXPECT_EQ(storage_->list(name).status().code(), StatusCode::kInvalidArgument);
  }
}

}  // namespace
}  // namespace multiraft::storage
