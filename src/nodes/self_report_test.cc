#include "nodes/self_report.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace multiraft::nodes {
namespace {

SelfReport sample_report() { return {1, 2, true, false, true, false, 3, {GroupId(7)}}; }

std::optional<SelfReport> decode_body(const std::string& bytes) {
  return decode_self_report(SharedBytes::copy_of(bytes));
}

/// sample_report() as 0.5.0 sends it.
std::string shortest_report() {
  using std::string_literals::operator""s;
  return "\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\1\0\1\0\3\0\0\0\0\0\0\0\1\0\0\0\7\0\0\0\0\0\0\0"
         "\0\0"s;
}

std::string zeros(size_t count) { return std::string(count, '\0'); }

TEST(SelfReport, Bytes_AreGolden) {
  const std::string golden = shortest_report() + zeros(35 + 16 + 28 + 4);
  EXPECT_EQ(encode(sample_report()).body.view(), golden);
  EXPECT_TRUE(encode(sample_report()).tags.empty());
  EXPECT_FALSE(decode_body(golden + "x"));
  for (size_t size = 0; size < shortest_report().size(); ++size) {
    EXPECT_FALSE(decode_body(golden.substr(0, size))) << size;
  }
}

TEST(SelfReport, EveryLengthThatVersion050Sends_IsAccepted) {
  for (const size_t size : {0U, 16U, 17U, 25U, 34U, 35U, 51U, 79U, 83U}) {
    EXPECT_EQ(decode_body(shortest_report() + zeros(size)), sample_report()) << size;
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

TEST(SelfReport, LastFixedFields_HaveTheBytesOfVersion050) {
  using std::string_literals::operator""s;
  SelfReport report = sample_report();
  report.old_lock_s = 31;
  report.idempotency_ample_bytes = 5;
  report.has_security_problems = true;
  report.set_aside_copies = 3;
  report.replication_revision = 9;
  report.stopping = true;
  report.initial_group = GroupUsage::kUsed;
  report.history = {1, {{2, 3, 4, true, 5}}, {{NodeId(6), 7, 8}}, {{1, 2, FeedLoss::kLargeWrite}}};
  report.cuts = {{1, "a"}, {}, {GroupId(2)}};
  const std::string numbers =
      "\37\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\1\3\0\0\0\0\0\0\0\11\0\0\0\0\0\0\0\1\2"s;
  const std::string history =
      "\1\0\0\0\0\0\0\0"
      "\1\0\0\0\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\1\1\5\0\0\0\0\0\0\0"
      "\1\0\0\0\6\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\10\0\0\0\0\0\0\0"s;
  const std::string cuts = "\1\0\0\0\0\0\0\0\1\0\0\0a"s + zeros(12) + "\1\0\0\0\2\0\0\0\0\0\0\0"s;
  const std::string losses = "\1\0\0\0\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\3"s;
  const std::string golden = shortest_report() + numbers + history + cuts + losses;
  EXPECT_EQ(encode(report).body.view(), golden);
  EXPECT_EQ(decode_body(golden), report);
  for (size_t size = 1; size < history.size(); ++size) {
    EXPECT_FALSE(decode_body(shortest_report() + numbers + history.substr(0, size))) << size;
  }
}

TEST(SelfReport, RoomOnceSpaceIsShort_IsATaggedField) {
  SelfReport report = sample_report();
  report.history.short_bytes_max = 9;
  const CallPayload payload = encode(report);
  EXPECT_EQ(payload.body, encode(sample_report()).body);
  EXPECT_EQ(payload.tags.view(), std::string("\1\0\10\0\11", 5) + zeros(7));
  EXPECT_EQ(decode_self_report(payload), report);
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
