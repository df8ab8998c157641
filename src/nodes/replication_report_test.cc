#include "nodes/replication_report.h"

#include <gtest/gtest.h>

#include <string>

namespace multiraft::nodes {
namespace {

ReplicationReport sample_replication() {
  ReplicationReport report;
  report.revision = 5;
  report.lineups.emplace_back().copies.push_back({NodeId(2), true, false, CopyState::kUnreachable});
  report.led.push_back({GroupId(7), 0});
  report.behind.emplace_back(6);
  report.unheard.emplace_back(2);
  return report;
}

TEST(ReplicationReport, Bytes_AreGolden) {
  using std::string_literals::operator""s;
  const std::string golden =
      "\5\0\0\0\0\0\0\0"
      "\1\0\0\0\1\0\0\0\2\0\0\0\0\0\0\0\1\0\3"
      "\1\0\0\0\7\0\0\0\0\0\0\0\0\0\0\0"
      "\1\0\0\0\6\0\0\0\0\0\0\0"
      "\1\0\0\0\2\0\0\0\0\0\0\0"s;
  EXPECT_EQ(encode(sample_replication()), golden);
  EXPECT_EQ(decode_replication_report(golden + "a later field"), sample_replication());
  for (size_t size = 0; size < golden.size(); ++size) {
    EXPECT_FALSE(decode_replication_report(golden.substr(0, size))) << size;
  }
}

TEST(ReplicationReport, WrongIndexOrderOrState_IsRefused) {
  ReplicationReport report = sample_replication();
  report.led[0].lineup = 1;
  EXPECT_FALSE(decode_replication_report(encode(report)));
  report = sample_replication();
  report.led.push_back({GroupId(7), 0});
  EXPECT_FALSE(decode_replication_report(encode(report)));
  report = sample_replication();
  report.lineups[0].copies[0].state = CopyState::kUnknown;
  EXPECT_FALSE(decode_replication_report(encode(report)));
}

}  // namespace
}  // namespace multiraft::nodes
