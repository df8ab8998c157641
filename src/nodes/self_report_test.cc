#include "nodes/self_report.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace multiraft::nodes {
namespace {

SelfReport sample_report() { return {1, 2, true, false, true, false, 3, {GroupId(7)}}; }

TEST(SelfReport, Bytes_AreGolden) {
  using std::string_literals::operator""s;
  const std::string golden =
      "\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\1\0\1\0\3\0\0\0\0\0\0\0\1\0\0\0\7\0\0\0\0\0\0\0"
      "\0\0"s;
  EXPECT_EQ(encode(sample_report()), golden);
  EXPECT_EQ(decode_self_report(golden + std::string(91, '\0') + "a later field"), sample_report());
  for (size_t size = 0; size < golden.size(); ++size) {
    EXPECT_FALSE(decode_self_report(golden.substr(0, size))) << size;
  }
}

TEST(SelfReport, ImpossibleTimeOrOrder_IsRefused) {
  SelfReport report = sample_report();
  report.wall_ns = UINT64_MAX;
  EXPECT_FALSE(decode_self_report(encode(report)));
  report = sample_report();
  report.leaderless.emplace_back(7);
  EXPECT_FALSE(decode_self_report(encode(report)));
}

TEST(SelfReport, ProblemsOfStores_AreSentUpToTheirLimit) {
  SelfReport report = sample_report();
  report.full_stores.assign(SelfReport::kStoreProblemsMax + 1, GroupId(7));
  report.port_problems = {"port 2379 is in use"};
  const std::optional<SelfReport> received = decode_self_report(encode(report));
  report.full_stores.pop_back();
  EXPECT_EQ(received, report);
}

TEST(SelfReport, NewerFields_AreAppendedToTheFieldsOfOlderNodes) {
  SelfReport report = sample_report();
  report.has_security_problems = true;
  report.old_lock_s = 31;
  report.set_aside_copies = 3;
  report.idempotency_ample_bytes = 5;
  report.replication_revision = 9;
  report.stopping = true;
  const std::string without_usage = encode(report);
  report.initial_group = GroupUsage::kUnused;
  EXPECT_EQ(encode(report), without_usage + "\1");
  EXPECT_TRUE(encode(report).starts_with(encode(sample_report())));
  EXPECT_EQ(decode_self_report(encode(report)), report);
}

TEST(SelfReport, History_FollowsAllFieldsThatOlderNodesRead) {
  using std::string_literals::operator""s;
  SelfReport report = sample_report();
  report.history = {1, {{2, 3, 4, true, 5}}, {{NodeId(6), 7, 8}}};
  const std::string golden =
      "\1\0\0\0\0\0\0\0"
      "\1\0\0\0\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\1\1\5\0\0\0\0\0\0\0"
      "\1\0\0\0\6\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\10\0\0\0\0\0\0\0"s;
  const std::string older_fields = encode(sample_report()) + std::string(35, '\0');
  EXPECT_EQ(encode(report), older_fields + golden);
  EXPECT_EQ(decode_self_report(older_fields + golden), report);
  for (size_t size = 1; size < golden.size(); ++size) {
    EXPECT_FALSE(decode_self_report(older_fields + golden.substr(0, size))) << size;
  }
}

TEST(SelfReport, CutReport_HasTheDocumentedBytes_AfterAnEmptyHistory) {
  using std::string_literals::operator""s;
  SelfReport report = sample_report();
  report.cuts = {{1, "a"}, {}, {GroupId(2)}};
  const std::string golden =
      "\1\0\0\0\0\0\0\0\1\0\0\0a"s + std::string(12, '\0') + "\1\0\0\0\2\0\0\0\0\0\0\0"s;
  const std::string bytes = encode(sample_report()) + std::string(35 + 16, '\0') + golden;
  EXPECT_EQ(encode(report), bytes);
  EXPECT_EQ(decode_self_report(bytes), report);
}

TEST(SelfReport, FullList_SaysNothingOfLaterGroups) {
  SelfReport report;
  for (uint64_t i = 1; i <= SelfReport::kLeaderlessMax; ++i) report.leaderless.emplace_back(2 * i);
  EXPECT_EQ(report.knows_leader(GroupId(2)), false);
  EXPECT_EQ(report.knows_leader(GroupId(3)), true);
  EXPECT_EQ(report.knows_leader(report.leaderless.back()), false);
  EXPECT_EQ(report.knows_leader(GroupId(report.leaderless.back().value + 1)), std::nullopt);
}

}  // namespace
}  // namespace multiraft::nodes
