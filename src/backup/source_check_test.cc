#include "backup/source_check.h"

#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/span.h"
#include "env/posix/posix_env.h"

namespace multiraft::backup {
namespace {

/// A registry, and a file with one row for each span.
class SpanSource final : public Source {
 public:
  explicit SpanSource(std::vector<KeySpan> spans) : spans_(std::move(spans)) {
    archive_.files.push_back({std::string(kRegistryFile), GroupId(0), 0, kv::Revision()});
    for (uint64_t i = 0; i < spans_.size(); ++i) {
      archive_.files.push_back({"range-" + std::to_string(i), GroupId(i), 0, kv::Revision()});
    }
  }

  std::string describe() const override { return "spans"; }
  const Archive& archive() const override { return archive_; }
  Result<registry::RegistryView> read_registry() override { return registry::RegistryView(); }
  Result<StateSummary> read(const ArchiveFile& file, const RecordSink& sink) override {
    StateSummary summary;
    summary.descriptor.start = spans_[file.group.value].start;
    summary.descriptor.end = spans_[file.group.value].end;
    MR_RETURN_IF_ERROR(sink({kv::Space::kData, summary.descriptor.start, ""}));
    return summary;
  }

 private:
  std::vector<KeySpan> spans_;
  Archive archive_;
};

class RunOfFilesTest : public ::testing::Test {
 protected:
  StatusCode check(std::vector<KeySpan> spans, size_t first, size_t end) {
    SpanSource source(std::move(spans));
    const auto count = [this](const ArchiveFile&, const kv::Record&) { ++rows_; };
    return check_run_of_files(*env_, source, first, end, nullptr, count).status().code();
  }

  const std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  std::atomic<int> rows_ = 0;
};

TEST_F(RunOfFilesTest, CompleteRuns_ObserveEachRowOnce) {
  const std::vector<KeySpan> spans = {{"", "b"}, {"b", "c"}, {"c", "d"}, {"d", ""}};
  EXPECT_EQ(check(spans, 1, 3), StatusCode::kOk);
  EXPECT_EQ(check(spans, 3, 3), StatusCode::kOk);
  EXPECT_EQ(check(spans, 3, 5), StatusCode::kOk);
  EXPECT_EQ(check(spans, 5, 5), StatusCode::kOk);
  EXPECT_EQ(rows_, 4);
}

TEST_F(RunOfFilesTest, HoleBetweenTwoRuns_IsFoundByBoth) {
  const std::vector<KeySpan> spans = {{"", "b"}, {"b", "c"}, {"d", ""}};
  EXPECT_EQ(check(spans, 1, 3), StatusCode::kCorruption);
  EXPECT_EQ(check(spans, 3, 4), StatusCode::kCorruption);
}

TEST(HoleFinder, Hole_IsFoundWithItsSecondNeighbour_InAnyOrder) {
  SpanSource source({{"", "b"}, {"b", "c"}, {"d", "e"}, {"e", "f"}});
  HoleFinder finder(source);
  const auto add = [&](size_t file) {
    const auto read = source.read(source.archive().files[file], [](auto&) { return Status::ok(); });
    return finder.add(file, read->descriptor).code();
  };
  EXPECT_EQ(add(3), StatusCode::kOk);
  EXPECT_EQ(add(1), StatusCode::kOk);
  EXPECT_EQ(add(2), StatusCode::kCorruption);
  EXPECT_EQ(add(4), StatusCode::kCorruption) << "the last keys are missing";
}

TEST_F(RunOfFilesTest, MissingEnd_IsFoundByTheLastRun) {
  EXPECT_EQ(check({{"", "b"}, {"b", "c"}, {"c", "d"}}, 3, 4), StatusCode::kCorruption);
}

}  // namespace
}  // namespace multiraft::backup
