// What the record, `inspect` and a restore say about a location with damaged files.

#include "backup/agent/damage.h"

#include <gmock/gmock.h>

#include "backup/agent/point_source.h"
#include "backup/agent/record.h"
#include "backup/agent/restorable.h"
#include "backup/agent/test_location.h"
#include "backup/agent/times.h"
#include "backup/agent/verify.h"
#include "env/posix/posix_env.h"

namespace multiraft::agent {
namespace {

class Damage : public testing::Test {
 protected:
  /// Each chain has a base and three change files, and continues the one before.
  void add_chains(uint64_t count) {
    location.has_sequences = true;
    location.storage.put(kIdentityFile, encode(Identity{ClusterId(5), "backup-1", "id"}));
    std::optional<Point> last;
    for (uint64_t i = 1; i <= count; ++i) {
      chains.push_back({location.add_base(100 * i, last)});
      for (int file = 0; file < 3; ++file) {
        last = location.add_changes(chains.back().back(), chains.back().back().time_ms + 10);
        chains.back().push_back(*last);
      }
    }
  }
  std::string range_of(size_t chain) const {
    return location.base_of.at(chains[chain][0].segment) + "/range-1";
  }
  void corrupt(const std::string& path) {
    location.storage.put(path, location.storage.files().at(path).substr(1));
  }
  void remove_marks() {
    for (const auto& [path, bytes] : std::map(location.storage.files())) {
      if (path.ends_with(kSuspectSuffix)) location.storage.erase(path);
    }
  }
  /// The bases of these tests have no registry, which is no damage that they have planted.
  std::vector<Status> find_problems() {
    std::vector<Status> problems = *verify(*env, location.storage, location.catalog(), nullptr);
    std::erase_if(problems,
                  [](const Status& each) { return each.message().ends_with("has no registry"); });
    return problems;
  }
  DamageSummary verify_without_marks() {
    const std::vector<Status> problems = find_problems();
    remove_marks();
    return summarize_damage(location.storage, problems);
  }
  std::string restore_error(const Point& point) {
    const auto source =
        PointSource::open(*env, location.storage, location.catalog().plan_for(point, 0), {},
                          testing::TempDir(), nullptr);
    if (!source) return source.status().message();
    return (*source)->read_keys({}, [](auto, auto) { return Status::ok(); }).message();
  }
  Sampler make_sampler() {
    Sampler sampler;
    sampler.expect(location.catalog(), *location.catalog().plan(std::nullopt));
    return sampler;
  }

  const std::unique_ptr<env::Environment> env = env::make_posix_environment();
  TestLocation location;
  std::vector<std::vector<Point>> chains;
};

TEST_F(Damage, AVerifyThatCannotWrite_TakesAllOfItOutOfTheClaim) {
  add_chains(5);
  corrupt(chains[0][2].path());
  corrupt(chains[2][2].path());
  corrupt(chains[2][3].path());
  corrupt(range_of(3));
  const DamageSummary summary = verify_without_marks();
  EXPECT_TRUE(summary.is_complete);
  mark_named_files(location.storage, summary.text);
  EXPECT_EQ(intact_points(location.catalog()), chains[4]);
  EXPECT_THAT(location.times(),
              testing::ElementsAre(100, 110, 200, 210, 220, 230, 300, 310, 500, 510, 520, 530));
  EXPECT_EQ(summarize_damage(location.storage, find_problems()).text, summary.text);
}

TEST_F(Damage, MoreFilesThanTheRecordCanName_NeedABase_UnlessTheyAreMarked) {
  add_chains(30);
  for (size_t i = 0; i < 29; ++i) corrupt(chains[i][2].path());
  const DamageSummary summary = verify_without_marks();
  EXPECT_FALSE(summary.is_complete);
  EXPECT_LE(summary.text.size(), kReportedMessageBytesMax);
  EXPECT_TRUE(summarize_damage(location.storage, find_problems()).is_complete);
}

TEST_F(Damage, AFileFromAnotherChain_LeavesTheClaim) {
  add_chains(2);
  ASSERT_TRUE(write_change_file(location.storage, {chains[0][3], position_checksum("other"), "p"},
                                no_spans, [](ChangeSink) { return Status::ok(); })
                  .is_ok());
  mark_named_files(location.storage, verify_without_marks().text);
  EXPECT_EQ(intact_points(location.catalog()), chains[1]);
}

TEST_F(Damage, AHole_DividesThePeriods_HoweverShortItIs) {
  add_chains(5);
  EXPECT_EQ(location.catalog().periods().size(), 1);
  corrupt(chains[0][3].path());
  ASSERT_TRUE(location.storage.remove_tree(segment_directory(chains[2][0].segment)).is_ok());
  std::vector<uint64_t> ends;
  const Catalog catalog = *Catalog::load(location.storage, {chains[0][3].path()});
  for (const Period& period : catalog.periods()) ends.push_back(period.last_ms);
  EXPECT_THAT(ends, testing::ElementsAre(120, 230, 530));
}

TEST_F(Damage, TheLastPointOfAnIdleAgent_FollowsNoHole) {
  add_chains(1);
  const Point last = location.add_changes(location.add_segment(131, chains[0][3]), 15'000);
  EXPECT_EQ(location.catalog().periods().size(), 2);
  location.storage.put(segment_directory(last.segment) + "/" + kLastFile, "");
  EXPECT_EQ(location.catalog().periods().size(), 1);
}

TEST_F(Damage, ARestore_MarksAChangeFile_AndNamesTheLastIntactPoint) {
  add_chains(2);
  corrupt(chains[0][2].path());
  EXPECT_THAT(restore_error(chains[0][3]),
              testing::AllOf(testing::HasSubstr("--at " + time_text(110)),
                             testing::HasSubstr("backup verify")));
  EXPECT_EQ(intact_points(location.catalog()), chains[1]);
}

TEST_F(Damage, ARestore_MarksABase_SoThatTheNextOneLeadsPastIt) {
  add_chains(2);
  corrupt(range_of(1));
  EXPECT_THAT(restore_error(chains[1][3]), testing::HasSubstr("Run the command again"));
  EXPECT_EQ(restore_error(chains[1][3]), "");
}

TEST_F(Damage, AnErrorThatOnlyNamesAnIntactFile_MarksNothing) {
  add_chains(1);
  const Status error(StatusCode::kIoError, range_of(0) + ": the temporary directory is full");
  EXPECT_EQ(note_damage(location.storage, chains[0][1], error).message(), error.message());
  EXPECT_FALSE(location.storage.files().contains(range_of(0) + kSuspectSuffix));
}

TEST_F(Damage, TheNextSample_FindsThatOldPointsAreGone_WithFewRequests) {
  add_chains(30);
  Sampler sampler = make_sampler();
  int requests = 0;
  location.storage.set_hook([&](auto, const auto&) {
    ++requests;
    return Status::ok();
  });
  EXPECT_FALSE(*sampler.has_changed(location.storage, chains.back().back()));
  EXPECT_LE(requests, 5);
  location.storage.set_hook(nullptr);

  location.storage.erase(range_of(0));
  EXPECT_TRUE(*sampler.has_changed(location.storage, chains.back().back()));
  sampler = make_sampler();
  EXPECT_FALSE(*sampler.has_changed(location.storage, chains.back().back()));
  ASSERT_TRUE(location.storage.remove_tree(segment_directory(chains[9][0].segment)).is_ok());
  EXPECT_TRUE(*sampler.has_changed(location.storage, chains.back().back()));
}

}  // namespace
}  // namespace multiraft::agent
