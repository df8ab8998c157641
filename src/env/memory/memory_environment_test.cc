#include "env/memory/memory_environment.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "env/posix/posix_env.h"

namespace multiraft::env {
namespace {

using testing::UnorderedElementsAre;

class MemoryEnvironmentTest : public testing::Test {
 protected:
  const std::unique_ptr<Environment> env_ = with_files_in_memory(make_posix_environment());
  FileSystem& fs_ = env_->file_system();
};

TEST_F(MemoryEnvironmentTest, File_GrowsWithZeros_AndOutlivesItsName) {
  const auto file = std::move(*fs_.open("a", OpenMode::kCreateNew));
  const std::string_view parts[] = {"bc", "", "def"};
  ASSERT_TRUE(file->write_at(1, parts));
  ASSERT_TRUE(file->zero(2, 2));
  ASSERT_TRUE(file->truncate(5));
  EXPECT_EQ(*fs_.read_file("a"), std::string("\0b\0\0e", 5));
  EXPECT_EQ(fs_.open("a", OpenMode::kCreateNew).status().code(), StatusCode::kAlreadyExists);
  ASSERT_TRUE(fs_.remove("a"));
  char buffer[8];
  EXPECT_EQ(*file->read_at(3, buffer), 2u);
  EXPECT_EQ(*file->read_at(9, buffer), 0u);
  EXPECT_EQ(fs_.open("a", OpenMode::kReadWrite).status().code(), StatusCode::kNotFound);
}

TEST_F(MemoryEnvironmentTest, Directories_ListRenameRemove) {
  EXPECT_EQ(fs_.write_file_atomically("d/a", "1").code(), StatusCode::kNotFound);
  ASSERT_TRUE(fs_.create_directories("d/e"));
  for (const char* name : {"d/a", "d/e/b", "d.old"}) {
    ASSERT_TRUE(fs_.write_file_atomically(name, name));
  }
  EXPECT_THAT(*fs_.list("d"), UnorderedElementsAre("a", "e"));
  EXPECT_FALSE(fs_.create_directories("d/a/f"));
  ASSERT_TRUE(fs_.rename("d/a", "d/e/b"));
  EXPECT_FALSE(*fs_.exists("d/a"));
  EXPECT_EQ(*fs_.read_file("d/e/b"), "d/a");
  ASSERT_TRUE(fs_.remove_all("d"));
  EXPECT_EQ(fs_.list("d/e").status().code(), StatusCode::kNotFound);
  EXPECT_TRUE(*fs_.exists("d.old"));
}

TEST_F(MemoryEnvironmentTest, DirectWrite_CallsBackOnce_AfterItsCall) {
  const std::unique_ptr<Executor> executor = env_->start_executor("owner");
  const auto file = std::move(*fs_.open("a", OpenMode::kCreate, true));
  std::string block(4096, 'x');
  const DirectWriter::Write write{file.get(), 0, block};
  std::unique_ptr<DirectWriter> writer;
  int calls = 0;
  const auto submit = [&] { writer->submit(std::span(&write, 1), [&](Status) { ++calls; }); };
  executor->run_and_wait([&] {
    writer = std::move(*env_->make_direct_writer(*executor, "."));
    submit();
    EXPECT_EQ(calls, 0);
  });
  executor->run_and_wait([&] {
    EXPECT_EQ(calls, 1);
    submit();
    writer.reset();
    EXPECT_EQ(calls, 2);
  });
  executor->stop();
  EXPECT_EQ(calls, 2);
  EXPECT_EQ(*fs_.read_file("a"), block);
}

}  // namespace
}  // namespace multiraft::env
