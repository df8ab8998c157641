#include "backup/storage/parts.h"

#include <gtest/gtest.h>

#include "backup/storage/testing/memory_storage.h"
#include "base/prng.h"
#include "env/posix/posix_env.h"

namespace multiraft::storage {
namespace {

class PartsTest : public testing::Test {
 protected:
  using Call = MemoryStorage::Call;

  std::string read() { return *read_small(*storage_, "f", 1000); }

  const std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  MemoryStorage memory_;
  const std::unique_ptr<Storage> storage_ =
      with_parts(*env_, subdirectory(memory_, ""), {.part_bytes = 32});
};

TEST_F(PartsTest, GoldenIndex_AndItsDamage) {
  const std::string index =
      "multiraft parts 1\ntag 0123456789abcdef\nbytes 40\npart_bytes 32\ncrc32c 797edebc\n";
  const std::string second = "f.part-2.0123456789abcdef";
  memory_.put("f", index);
  memory_.put("f.part-1.0123456789abcdef", std::string(32, 'a'));
  const auto expect_corrupt = [&](const std::string& text) {
    const Status status = read_small(*storage_, "f", 1000).status();
    EXPECT_EQ(status.code(), StatusCode::kCorruption);
    EXPECT_TRUE(status.message().starts_with("memory/" + text)) << status.message();
  };
  expect_corrupt(second + " is missing");
  for (const char* const wrong : {"", "bbbbbbb", "bbbbbbbbb"}) {
    memory_.put(second, wrong);
    expect_corrupt(second + " is damaged");
  }
  memory_.put(second, "bbbbbbbb");
  EXPECT_EQ(read(), std::string(32, 'a') + "bbbbbbbb");
  for (size_t size = 16; size < index.size(); ++size) {
    memory_.put("f", index.substr(0, size));
    expect_corrupt("f: the index");
  }
  ASSERT_TRUE(storage_->remove("f"));
  EXPECT_EQ(storage_->list("")->leftovers.size(), 2U);
}

TEST_F(PartsTest, AnyContent_IsReadAsItWasWritten_AndRemovedCompletely) {
  for (uint64_t seed = 0; seed < 600; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Prng random(seed);
    const bool splits = seed % 2 == 0;
    const auto storage = with_parts(*env_, subdirectory(memory_, ""), {splits, 32});
    const bool looks_like_index = seed % 3 == 0;
    std::string content = looks_like_index ? "multiraft parts 1\n" : "";
    while (content.size() < 100) content += static_cast<char>(random.next());
    content.resize(seed / 6);
    auto writer = storage->create("d/f");
    for (size_t at = 0, step = 0; at < content.size(); at += step) {
      step = random.between(0, 40);
      ASSERT_TRUE((*writer)->append(std::string_view(content).substr(at, step)));
    }
    EXPECT_TRUE(storage->list("d")->files.empty());
    ASSERT_TRUE((*writer)->finish());
    if (!looks_like_index) {
      EXPECT_EQ(memory_.files().size() > 1, splits && content.size() > 32);
    }
    memory_.set_read_bytes(random.between(1, 50));
    EXPECT_EQ(*read_small(*storage, "d/f", 100), content);
    EXPECT_EQ(storage->list("d")->files, std::vector<std::string>{"f"});
    EXPECT_TRUE(storage->list("d")->leftovers.empty());
    ASSERT_TRUE(storage->remove("d/f"));
    ASSERT_TRUE(memory_.files().empty());
  }
}

TEST_F(PartsTest, InterruptedReplacement_LeavesOneVersion_AndTheOtherAsLeftovers) {
  const std::string before(100, 'o');
  const std::string after(90, 'n');
  bool is_replaced = false;
  for (int calls = 0; !is_replaced; ++calls) {
    ASSERT_TRUE(storage_->remove_tree(""));
    ASSERT_TRUE(write_small(*storage_, "f", before));
    memory_.set_hook([left = std::make_shared<int>(calls)](Call, const std::string&) {
      return (*left)-- > 0 ? Status::ok() : Status(StatusCode::kUnavailable, "down");
    });
    is_replaced = write_small(*storage_, "f", after).is_ok();
    memory_.set_hook(nullptr);
    const Listing listing = *storage_->list("");
    for (const std::string& name : listing.leftovers) ASSERT_TRUE(storage_->remove(name));
    ASSERT_TRUE(read() == after || (read() == before && !is_replaced)) << calls;
    EXPECT_EQ(memory_.files().size(), read() == after ? 4U : 5U) << calls;
  }
}

TEST_F(PartsTest, AbandonedWriter_RemovesItsParts) {
  {
    auto writer = storage_->create("f");
    ASSERT_TRUE((*writer)->append(std::string(100, 'x')));
    EXPECT_EQ(storage_->list("")->leftovers.size(), 3U);
  }
  EXPECT_TRUE(memory_.files().empty());
}

TEST_F(PartsTest, ErrorOfTheSink_IsReturnedAsItIs) {
  ASSERT_TRUE(write_small(*storage_, "f", std::string(100, 'x')));
  Status refusal(StatusCode::kNotFound, "from the sink");
  EXPECT_EQ(storage_->read("f", [&](std::string_view) { return refusal; }), refusal);
}

}  // namespace
}  // namespace multiraft::storage
