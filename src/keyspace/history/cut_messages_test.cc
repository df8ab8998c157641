#include "keyspace/history/cut_messages.h"

#include <gtest/gtest.h>

#include "base/field_codec.h"
#include "keyspace/history/checkpoint_stalls.h"
#include "keyspace/history/cut_pace.h"
#include "keyspace/history/cut_round.h"
#include "keyspace/history/snapshot_census.h"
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

TEST(CutMessages, RequestOfABackup_HasTheLongerForm) {
  using namespace std::string_literals;
  const CutRequest request{
      .stage = CutRequest::Stage::kDrain, .start = "", .end = "", .is_backup = true, .grace_ns = 7};
  const std::string head = "\x2c\1"s + std::string(8 + 12 + 1 + 16 + 4, '\0');
  EXPECT_EQ(encode_cut_request(request).view(), head + "\1" + u64s({7}));
  EXPECT_EQ(decode_cut_request(head + "\1" + u64s({7})).value_or(CutRequest()).grace_ns, 7);
  EXPECT_FALSE(decode_cut_request(head + '\0' + u64s({0})));
  EXPECT_FALSE(decode_cut_request(head + "\1" + u64s({kWinningStageNsMax + 1})));
}

TEST(Census, QueryAndResponse_HaveTheDocumentedBytes) {
  using namespace std::string_literals;
  const std::string query = encode_census_query({"a", "", 5, true});
  EXPECT_EQ(query, "\x2d\1\0\0\0a\0\0\0\0"s + u64s({5}) + "\1");
  EXPECT_EQ(decode_census_query(query).value_or(CensusQuery()).number, 5u);
  const kv::Pin pin{kv::Pin::Kind::kSnapshot, 5};
  const std::string census = encode_census({{}, {{pin, 9}}});
  EXPECT_EQ(census, "\4\0\0\0\0\0\0\0\3"s + u64s({5, 0, 0, 0}) + "\0\0\0\0"s + u64s({9}));
  EXPECT_EQ(decode_census(census).value_or(Census()).entries.at(0).pin, pin);
  EXPECT_FALSE(decode_census(census + 'x'));
}

TEST(CutPace, Limits_FollowTheRoundTrip) {
  constexpr int64_t kTripNs = 80 * env::kMillisecond;
  CutPace pace;
  EXPECT_EQ(pace.limits_for({}).hold_ns, CutPace::kFirstHoldNs);
  EXPECT_EQ(pace.limits_for({.failures = 99}).hold_ns, CutPace::kUserHoldNsMax);
  pace.note_round_trip(kTripNs);
  const CutLimits first = pace.limits_for({.ends_transactions = true});
  EXPECT_EQ(first.hold_ns, 4 * kTripNs);
  EXPECT_EQ(first.grace_ns, 2 * kTripNs);
  EXPECT_EQ(first.drain_ns, 12 * kTripNs);
  EXPECT_EQ(pace.limits_for({.failures = 99}).hold_ns, 8 * kTripNs);
  for (int i = 0; i < 50; ++i) pace.note_round_trip(0);
  EXPECT_EQ(pace.limits_for({}).hold_ns, CutPace::kFirstHoldNs);
}

TEST(CutPace, LongestLimits_FitIntoTheMessages) {
  CutPace pace;
  pace.note_round_trip(60 * env::kSecond);
  EXPECT_EQ(pace.limits_for({true, true, 99}).drain_ns, kWinningStageNsMax);
}

TEST(CutPace, Snapshot_EndsTransactionsOnlyAfterDrainsHaveRunOut_EvenThoseOfOtherRequests) {
  CutPace pace;
  for (int i = 0; i < CutPace::kPatientDrains; ++i) {
    EXPECT_EQ(pace.limits_for({}).grace_ns, 0);
    pace.note_short_drain(pace.limits_for({}));
  }
  EXPECT_GT(pace.limits_for({}).grace_ns, 0);
  pace.note_snapshot();
  EXPECT_EQ(pace.limits_for({}).grace_ns, 0);
}

TEST(CheckpointStalls, Stall_IsReportedWithItsCause_UntilASuccessOrTheLastAttempt) {
  CheckpointStalls stalls;
  const CheckpointStalls::Subject backup{true, "", "", ""};
  const CheckpointStalls::Subject other{false, "", "", ""};
  env::MonotonicTime now;
  const auto report = [&] {
    nodes::CutReport made;
    stalls.report(now, made);
    return made;
  };
  stalls.note_failure(backup, "a lock", false, now);
  for (int second = 0; second < 50; ++second) {
    EXPECT_EQ(report().empty(), second < 45);
    now = now + env::kSecond;
    for (const auto& subject : {backup, other}) stalls.note_failure(subject, "no time", true, now);
  }
  EXPECT_EQ(report().of_backups, (nodes::CutReport::Stall{50, "a lock"}));
  stalls.note_success(backup);
  EXPECT_EQ(report(), (nodes::CutReport{{}, {49, "no time"}}));
  now = now + 2 * CheckpointStalls::kForgetNs;
  EXPECT_TRUE(report().empty());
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

TEST(Poll, CarriesReportedPartsAndExpiryTimes) {
  const SharedBytes poll = encode_poll({1, 2, 3, {}, {}, {7}});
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
