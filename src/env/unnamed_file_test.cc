#include "env/unnamed_file.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <vector>

#include "base/prng.h"
#include "env/posix/posix_env.h"
#include "env/sim/sim_environment.h"
#include "env/sim/sim_file_system.h"

namespace multiraft::env {
namespace {

Status append_to(File& file, std::string_view bytes) {
  const std::string_view parts[] = {
      bytes.substr(0, bytes.size() / 3), {}, bytes.substr(bytes.size() / 3)};
  return file.write_at(*file.size(), parts);
}

/// What the unnamed files of this process hold on the disk.
std::vector<std::string> stored_unnamed_files() {
  std::vector<std::string> contents;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    std::error_code error;
    const std::string name = std::filesystem::read_symlink(entry, error).filename();
    if (!name.starts_with("multiraft-") || !name.ends_with("(deleted)")) continue;
    std::ifstream file(entry.path(), std::ios::binary);
    contents.emplace_back(std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>());
  }
  return contents;
}

TEST(UnnamedFile, WritesOfAnySize_AreReadBackFromAnyOffset) {
  Prng random(1);
  SimEnvironment env;
  ASSERT_TRUE(env.disk().create_directories("/work"));
  const auto file = create_unnamed_file(env, "/work");
  ASSERT_TRUE(file);
  std::string written;
  for (const size_t size : {1U, 15U, 0U, 17U, 4'096U, 5'000'003U, 31U}) {
    std::string bytes(size, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random.next());
    ASSERT_TRUE(append_to(**file, bytes));
    written += bytes;
  }
  for (const size_t offset : {0U, 1U, 16U, 4'095U, 2'100'000U, 5'004'160U}) {
    std::string read(3'000'000, '\0');
    read.resize(*(*file)->read_at(offset, read));
    EXPECT_TRUE(read == written.substr(offset, 3'000'000)) << offset;
  }
}

// tursodatabase/turso#8632: the database was encrypted, but the files of its sorter were not.
TEST(UnnamedFile, EqualContents_LookDifferentInEachFileAndAtEachOffset) {
  const auto env = make_posix_environment();
  std::vector<std::unique_ptr<File>> files;
  const std::string block = "sixteen secrets!";
  for (int i = 0; i < 2; ++i) {
    files.push_back(std::move(*create_unnamed_file(*env, testing::TempDir())));
    for (int j = 0; j < 300; ++j) ASSERT_TRUE(append_to(*files.back(), block));
  }
  std::set<std::string> blocks;
  for (const std::string& stored : stored_unnamed_files()) {
    for (size_t at = 0; at < stored.size(); at += block.size()) {
      blocks.insert(stored.substr(at, block.size()));
    }
  }
  EXPECT_EQ(blocks.size(), 600U);
  EXPECT_FALSE(blocks.contains(block));
}

TEST(UnnamedFile, AfterAFailedWrite_NoOffsetIsWrittenAgain) {
  SimEnvironment env;
  ASSERT_TRUE(env.disk().create_directories("/work"));
  const auto file = create_unnamed_file(env, "/work");
  ASSERT_TRUE(append_to(**file, "first"));
  env.disk().fail_operation(1, SimFault::kNoSpace);
  EXPECT_EQ(append_to(**file, "second").code(), StatusCode::kNoSpace);
  EXPECT_EQ(append_to(**file, "third").code(), StatusCode::kNoSpace);
  std::string read(5, '\0');
  ASSERT_TRUE((*file)->read_at(0, read));
  EXPECT_EQ(read, "first");
}

}  // namespace
}  // namespace multiraft::env
