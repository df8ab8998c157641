// Changes that do not fit into the temporary directory.

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "backup/agent/change_file.h"
#include "backup/agent/overflow_file.h"
#include "backup/agent/segment_writer.h"
#include "backup/storage/testing/memory_storage.h"
#include "base/limits.h"
#include "base/prng.h"
#include "env/sim/sim_environment.h"
#include "env/sim/sim_file_system.h"
#include "kv/stored_value.h"

namespace multiraft::agent {
namespace {

class OverflowTest : public testing::Test {
 protected:
  using Call = storage::MemoryStorage::Call;
  using Kind = backup::KeyChange::Kind;

  void SetUp() override {
    ASSERT_TRUE(env_.disk().create_directories("/tmp"));
    env_.disk().set_space_limit(1);
    storage_.set_read_bytes(limits::kMiB);
  }

  Status add(const backup::KeyChange& change) { return writer_.add({&change, 1}); }
  Status put(const std::string& key, size_t bytes) {
    const std::string etag = std::to_string(++revision_);
    expected_[key] = revision_;
    return add({.key = key, .value = std::string(bytes, etag.back()), .etag = etag});
  }
  void put_megabytes(int count) {
    for (int i = 0; i < count; ++i) ASSERT_TRUE(put(std::to_string(i), limits::kMiB));
  }

  /// The revisions in the last change file; 0 for a deletion.
  std::map<std::string, uint64_t> saved() {
    std::map<std::string, uint64_t> revisions;
    const auto take = [&](std::string_view key, std::string_view row) {
      const uint64_t revision = row.empty() ? 0 : kv::decode_stored(row)->revision.value;
      revisions[std::string(key)] = revision;
      EXPECT_TRUE(row.empty() || row.back() == std::to_string(revision).back()) << key;
      return Status::ok();
    };
    const auto skip = [](const KeySpan& /*span*/) { return Status::ok(); };
    EXPECT_TRUE(read_change_file(storage_, writer_.last(), skip, take));
    return revisions;
  }
  size_t count_files(const std::string& directory) {
    const storage::Listing listing = *storage_.list(directory);
    return listing.files.size() + listing.directories.size();
  }

  env::SimEnvironment env_{1};
  storage::MemoryStorage storage_;
  RetryRequest retry_ = try_once;
  SegmentWriter writer_{env_, storage_, "/tmp", SegmentStart{.id = {1'000, 1}, .position = "a"},
                        [this](absl::FunctionRef<Status()> request) { return retry_(request); }};
  uint64_t revision_ = 0;
  std::map<std::string, uint64_t> expected_;
};

TEST_F(OverflowTest, MoreStepsThanOneMergeReads_BecomeOneOrdinaryPoint) {
  Prng random(1);
  for (int i = 0; i < 1'000; ++i) {
    const std::string key = std::to_string(100 + random.below(150));
    if (random.chance(0.02)) {
      const std::string end = std::to_string(std::stoi(key) + 5);
      expected_.erase(expected_.lower_bound(key), expected_.lower_bound(end));
      ASSERT_TRUE(add({.kind = Kind::kDeleteSpan, .key = key, .end = end}));
    } else if (random.chance(0.1)) {
      expected_[key] = 0;
      ASSERT_TRUE(add({.kind = Kind::kDelete, .key = key}));
    } else {
      ASSERT_TRUE(put(key, i % 400 == 9 ? limits::kValueBytesMax : 1 + random.below(300'000)));
    }
  }
  EXPECT_EQ(count_files("overflow"), 1U);
  EXPECT_EQ(count_files("changes"), 0U);
  ASSERT_TRUE(writer_.write_checkpoint("b", 2'000));
  EXPECT_EQ(saved(), expected_);
  EXPECT_EQ(storage_.files().size(), 1U);
}

TEST_F(OverflowTest, WithRoomInTheDirectory_TheLocationGetsOnlyThePoint) {
  env_.disk().set_space_limit(200 * limits::kMiB);
  put_megabytes(20);
  EXPECT_TRUE(storage_.files().empty());
  ASSERT_TRUE(writer_.write_checkpoint("b", 2'000));
  EXPECT_EQ(saved(), expected_);
}

TEST_F(OverflowTest, FailuresOfTheStorage_AreRetried_AndLoseNothing) {
  int calls = 0;
  storage_.set_hook([&](Call call, const std::string& name) {
    const bool may_fail =
        name.starts_with("overflow") && (call == Call::kFinished || call == Call::kRead);
    return may_fail && ++calls % 2 == 0 ? Status(StatusCode::kUnavailable, "down") : Status::ok();
  });
  retry_ = [](absl::FunctionRef<Status()> request) { return request() ? Status::ok() : request(); };
  put_megabytes(20);
  ASSERT_TRUE(writer_.write_checkpoint("b", 2'000));
  EXPECT_GT(calls, 20);
  EXPECT_EQ(saved(), expected_);
}

TEST_F(OverflowTest, FilesThatAnotherAgentHasRemoved_LeadToNoPoint) {
  put_megabytes(20);
  remove_overflow_files(storage_);
  EXPECT_TRUE(storage_.files().empty());
  EXPECT_FALSE(writer_.write_checkpoint("b", 2'000));
  EXPECT_TRUE(writer_.has_lost_changes());
  EXPECT_EQ(count_files("changes"), 0U);
}

TEST_F(OverflowTest, DiscardedChanges_LeaveNoFiles) {
  put_megabytes(20);
  EXPECT_FALSE(storage_.files().empty());
  writer_.discard_changes();
  EXPECT_TRUE(storage_.files().empty());
}

TEST_F(OverflowTest, TooManyDeletedSpans_AreRefusedBeforeTheDiskIs) {
  Status added;
  for (int i = 0; i < 100'000 && added; ++i) {
    const std::string key = std::to_string(i);
    added = add({.kind = Kind::kDeleteSpan, .key = key + "/", .end = key + "0"});
  }
  EXPECT_EQ(added.code(), StatusCode::kNoSpace);
}

}  // namespace
}  // namespace multiraft::agent
