#include "keyspace/history/cut_messages.h"

#include <gtest/gtest.h>

#include "base/field_codec.h"
#include "keyspace/history/cut_round.h"
#include "keyspace/history/snapshots.h"
#include "keyspace/watch/poll_messages.h"

namespace multiraft::keyspace {
namespace {

using service::CutRequest;
using service::RangeReport;

std::string u64s(std::initializer_list<uint64_t> numbers) {
  std::string bytes;
  for (const uint64_t number : numbers) bytes += encode_fields(number);
  return bytes;
}

RangeReport leader_of(std::string start, std::string end, uint64_t version, uint64_t term = 1) {
  return {GroupId(1), ReplicaId(2),     Term(term),    RangeReport::State::kReady,
          version,    std::move(start), std::move(end)};
}

TEST(CutMessages, RequestAndReports_HaveTheDocumentedBytes) {
  using namespace std::string_literals;
  const CutRequest request{CutRequest::Stage::kCheck,
                           1,
                           "a",
                           "b",
                           "u",
                           true,
                           2,
                           3,
                           {{GroupId(4), true, 5, kv::Revision(6)}}};
  EXPECT_EQ(encode_cut_request(request).view(),
            "\x1d\3"s + u64s({1}) + "\1\0\0\0a\1\0\0\0b\1\0\0\0u\1"s + u64s({2, 3}) + "\1\0\0\0"s +
                u64s({4}) + "\1" + u64s({5, 6}));
  RangeReport leader = leader_of("a", "", 4, 3);
  leader.voters = {ReplicaId(2)};
  RangeReport follower{GroupId(1), ReplicaId(7), Term(3)};
  follower.leader = NodeId(9);
  const std::string bytes(encode_cut_reports({follower, leader}).view());
  EXPECT_EQ(bytes, "\2\0\0\0"s + u64s({1, 7, 3}) + '\0' + u64s({9, 1, 2, 3}) + "\2" + u64s({4}) +
                       "\1\0\0\0a\0\0\0\0"s + u64s({0}) + "\1\0\0\0"s + u64s({2}) + "\0\0\0\0"s +
                       u64s({0}) + '\0');
  EXPECT_EQ(decode_cut_reports(bytes).value_or(RangeReports(2)).at(1).voters, leader.voters);
  EXPECT_FALSE(decode_cut_reports(bytes + 'x'));
}

TEST(CutRound, FormerLeadersAndBoundaries_GiveWayToNewerOnes) {
  const RangeReports reports{leader_of("m", "", 2), leader_of("", "", 1), leader_of("", "m", 2, 1),
                             leader_of("", "m", 2, 5)};
  const std::vector<const RangeReport*> leaders = leaders_among(reports);
  EXPECT_EQ(leaders, (std::vector{&reports[3], reports.data()}));
  EXPECT_EQ(first_gap(leaders, "", ""), std::nullopt);
  EXPECT_EQ(first_gap({leaders[0]}, "", ""), "m");
  EXPECT_EQ(first_gap({leaders[1]}, "", ""), "");
}

TEST(SnapshotId, Text_IsFixed_AndHasOneForm) {
  const SnapshotId id{1, 2, "ab/", "ab0"};
  EXPECT_EQ(snapshot_id_text(id), "AQEAAAAAAAAAAgAAAAAAAAADAAIAYWIvMA");
  EXPECT_EQ(parse_snapshot_id(snapshot_id_text(id)), id);
  EXPECT_FALSE(parse_snapshot_id(snapshot_id_text({1, 2, "b", "a"})));
  EXPECT_FALSE(parse_snapshot_id(snapshot_id_text({0, 2, "", ""})));
  EXPECT_FALSE(parse_snapshot_id(""));
}

TEST(ExtendedPoll, CarriesReportedPartsAndExpiryTimes) {
  const SharedBytes poll = encode_poll({1, 2, 3, {}, {}, true, {7}});
  EXPECT_TRUE(is_poll(poll));
  EXPECT_EQ(decode_poll(poll).value_or(Poll()).reported, std::vector<PartId>{7});
  const kv::Change change{kv::Revision(9), "k", "v", false, kv::Revision(8), kv::WallTime(5)};
  const SharedBytes updates = encode_updates({{1, PartUpdate::Kind::kChanges, {}, {change}}});
  const kv::Change decoded =
      decode_updates(updates).value_or(std::vector<PartUpdate>()).at(0).changes.at(0);
  EXPECT_EQ(decoded.expires_at, change.expires_at);
  EXPECT_EQ(decoded.written, change.written);
}

}  // namespace
}  // namespace multiraft::keyspace
