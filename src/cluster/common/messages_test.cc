#include "cluster/common/messages.h"

#include <gtest/gtest.h>

#include "base/prng.h"
#include "state_dir/known_nodes.h"

namespace multiraft::cluster {
namespace {

const JoinRequest kRequest{ClusterId(1), NodeId(2),  {3, 4}, "raft:1",
                           "api:2",      GroupId(5), false,  {1, 1}};

JoinAnswer answer() {
  JoinAnswer a;
  a.kind = JoinAnswer::Kind::kAccepted;
  a.cluster = ClusterId(7);
  a.registry_replica = ReplicaId::make(NodeId(2), 9);
  a.serial_floor = 8;
  a.nodes = {{NodeId(1), "one:1", {5, 6}}, {NodeId(2), "two:2"}};
  a.text = "text";
  a.leader_address = "leader:3";
  return a;
}

std::vector<AdminRequest> admin_requests() {
  return {MembershipCheck{GroupId(1), ReplicaId(2)},
          RemovedNotice{GroupId(3), ReplicaId(4)},
          LeaderQuery{GroupId(5)},
          IdentityProbe{},
          MembersQuery{},
          LeaderHint{GroupId(6)},
          RegistryQuery{},
          LoadQuery{GroupId(5), {"problem"}},
          TransferOrder{GroupId(5), NodeId(2)},
          BorderOrder{GroupId(5), "m"},
          PlacementQuery{GroupId(5)},
          FlushHint{},
          ForceOrder{},
          RestoreOrder{{NodeId(2), NodeId(3)}},
          RemnantsQuery{},
          RemnantsOrder{},
          StateQuery{GroupId(5)},
          VersionCheck{4},
          SealOrder{ReplicaId::make(NodeId(2), 7)},
          ReplicasQuery{GroupId(5)}};
}

/// Checks that shorter and longer messages are refused.
template <class Decode>
void expect_exact(std::string_view bytes, Decode decode) {
  for (size_t size = 0; size < bytes.size(); ++size) EXPECT_FALSE(decode(bytes.substr(0, size)));
  EXPECT_FALSE(decode(std::string(bytes) + "x"));
}

TEST(Messages, Join_ComesBackEqual) {
  EXPECT_EQ(*decode_join_request(encode(kRequest)), kRequest);
  EXPECT_EQ(*decode_join_answer(encode(answer())), answer());
  expect_exact(encode(kRequest), decode_join_request);
  expect_exact(encode(answer()), decode_join_answer);
}

TEST(Messages, Admin_ComesBackEqual) {
  for (const AdminRequest& request : admin_requests()) {
    EXPECT_EQ(*decode_admin_request(encode(request)), request);
    expect_exact(encode(request), decode_admin_request);
  }
  for (MembershipStatus verdict :
       {MembershipStatus::kUnknown, MembershipStatus::kMember, MembershipStatus::kRemoved,
        MembershipStatus::kReplaced, MembershipStatus::kSuperseded, MembershipStatus::kGivenUp}) {
    EXPECT_EQ(*decode_verdict(encode(verdict)), verdict);
  }
  const Members members{LogIndex(4), NodeId(2), answer().nodes};
  EXPECT_EQ(*decode_members(encode(members)), members);
  expect_exact(encode(members), decode_members);
  EXPECT_TRUE(*decode_leader_known(encode_leader_known(true)));
  EXPECT_FALSE(*decode_leader_known(encode_leader_known(false)));
  EXPECT_EQ(*decode_leader_hint(encode_leader_hint(NodeId(3))), NodeId(3));
  expect_exact(encode_leader_hint(NodeId(3)), decode_leader_hint);
  EXPECT_EQ(*decode_uuid(encode(StateDirId{1, 2})), (StateDirId{1, 2}));
  for (const char* bad : {"", "\6", "\1\1", "\xff"}) {
    EXPECT_FALSE(decode_verdict(bad));
    EXPECT_FALSE(decode_leader_known(bad));
    EXPECT_FALSE(decode_uuid(bad));
  }
}

TEST(Messages, OtherVersion_IsRefusedAndNamed) {
  std::string bytes(encode(kRequest).view());
  bytes[0] = 9;
  EXPECT_NE(decode_join_request(bytes).status().message().find("version 9"), std::string::npos);
  EXPECT_FALSE(decode_admin_request("\x02\x04"));
}

TEST(Messages, RandomBytes_NeverCrash) {
  Prng random(3);
  for (int i = 0; i < 30'000; ++i) {
    std::string bytes = "\1";
    for (uint64_t n = random.below(90); n > 0; --n) {
      bytes += static_cast<char>(random.chance(0.7) ? random.below(4) : random.below(256));
    }
    if (auto m = decode_join_request(bytes)) {
      EXPECT_EQ(encode(*m).view(), bytes);
    }
    if (auto m = decode_join_answer(bytes)) {
      EXPECT_EQ(encode(*m).view(), bytes);
    }
    if (auto m = decode_admin_request(bytes)) {
      EXPECT_EQ(encode(*m).view(), bytes);
    }
    EXPECT_FALSE(state_dir::decode_known_nodes(bytes));
  }
}

TEST(KnownNodes, ComesBackEqualAndAnyDamageIsNoticed) {
  const state_dir::KnownNodes book{LogIndex(44),
                                   {{NodeId(1), "one:1"}, {NodeId(3), ":8080"}},
                                   {{NodeId(3), {1, 2}, 3, 4, {5, 6}}}};
  const std::string bytes = state_dir::encode_known_nodes(book);
  EXPECT_EQ(*state_dir::decode_known_nodes(bytes), book);
  expect_exact(bytes, state_dir::decode_known_nodes);
  for (size_t at = 0; at < bytes.size(); ++at) {
    std::string damaged = bytes;
    damaged[at] = static_cast<char>(damaged[at] ^ 4);
    EXPECT_FALSE(state_dir::decode_known_nodes(damaged)) << at;
  }
}

TEST(KnownNodes, Bytes_AreTheDocumentedOnes) {
  const std::string bytes = state_dir::encode_known_nodes(
      {LogIndex(5), {{NodeId(2), "h:1", {8, 9}}}, {{NodeId(2), {3, 4}, 5, 6, {7}}}});
  EXPECT_EQ(bytes.substr(0, 8), "RMFTPEER");
  EXPECT_EQ(bytes.substr(8, 4), std::string("\3\0\0\0", 4));
  EXPECT_EQ(bytes.substr(12, 8), std::string("\5\0\0\0\0\0\0\0", 8));
  EXPECT_EQ(bytes.substr(20, 4), std::string("\1\0\0\0", 4));
  EXPECT_EQ(bytes.substr(24, 8), std::string("\2\0\0\0\0\0\0\0", 8));
  EXPECT_EQ(bytes.substr(32, 7), std::string("\3\0\0\0h:1", 7));
  EXPECT_EQ(bytes[39], 8);
  EXPECT_EQ(bytes[47], 9);
  EXPECT_EQ(bytes.substr(55, 4), std::string("\1\0\0\0", 4));
  for (size_t i = 0; i < 5; ++i) EXPECT_EQ(bytes[59 + 8 * i], static_cast<char>(2 + i));
  EXPECT_EQ(bytes.substr(99, 4), std::string("\1\0\0\0", 4));
  EXPECT_EQ(bytes[103], 7);
  EXPECT_EQ(bytes.size(), 115u);
}

std::string hex(std::string_view bytes) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  for (const char c : bytes) {
    out += kDigits[static_cast<unsigned char>(c) >> 4];
    out += kDigits[static_cast<unsigned char>(c) & 15];
  }
  return out;
}

TEST(Messages, JoinBytes_AreTheDocumentedOnes) {
  EXPECT_EQ(hex(encode(kRequest)),
            "01"
            "0100000000000000"
            "0200000000000000"
            "03000000000000000400000000000000"
            "06000000726166743a31"
            "050000006170693a32"
            "0500000000000000"
            "00"
            "0100000001000000");
  EXPECT_EQ(hex(encode(answer())),
            "01"
            "01"
            "0400000074657874"
            "080000006c65616465723a33"
            "0700000000000000"
            "0900000002000000"
            "08000000"
            "02000000"
            "0100000000000000050000006f6e653a31"
            "05000000000000000600000000000000"
            "02000000000000000500000074776f3a32"
            "00000000000000000000000000000000");
}

TEST(Messages, FlushHintBytes_AreTheDocumentedOnes) {
  EXPECT_EQ(hex(encode(AdminRequest(FlushHint{}))), "010e");
}

TEST(Messages, RangeStatsBytes_AreTheDocumentedOnes) {
  EXPECT_EQ(hex(encode(AdminRequest(RangeStatsQuery{GroupId(5)}))), "01090500000000000000");
  const RangeStats stats{1, 2, 3, 4, true, {"a"}};
  EXPECT_EQ(hex(encode(stats)),
            "01"
            "0100000000000000020000000000000003000000000000000400000000000000"
            "01"
            "010000000100000061");
  EXPECT_EQ(*decode_range_stats(encode(stats)), stats);
  expect_exact(encode(stats), decode_range_stats);
}

TEST(Messages, AdminBytes_AreTheDocumentedOnes) {
  const std::vector<AdminRequest> requests = admin_requests();
  EXPECT_EQ(hex(encode(requests[0])), "010101000000000000000200000000000000");
  EXPECT_EQ(hex(encode(requests[1])), "010203000000000000000400000000000000");
  EXPECT_EQ(hex(encode(requests[2])), "01030500000000000000");
  EXPECT_EQ(hex(encode(requests[3])), "0104");
  EXPECT_EQ(hex(encode(requests[4])), "0105");
  EXPECT_EQ(hex(encode(requests[5])), "01060600000000000000");
  EXPECT_EQ(hex(encode(requests[6])), "0107");
  EXPECT_EQ(hex(encode(AdminRequest(StateQuery{GroupId(5)}))), "01170500000000000000");
  EXPECT_EQ(hex(encode(AdminRequest(VersionCheck{4}))), "011804000000");
  const RegistryPosition position{1, true, Term(2), LogIndex(3)};
  EXPECT_EQ(hex(encode(position)),
            "0101000000"
            "01"
            "0200000000000000"
            "0300000000000000");
  EXPECT_EQ(*decode_registry_position(encode(position)), position);
  expect_exact(encode(position), decode_registry_position);
  EXPECT_EQ(hex(encode(MembershipStatus::kUnknown)), "00");
  EXPECT_EQ(hex(encode(MembershipStatus::kMember)), "01");
  EXPECT_EQ(hex(encode(MembershipStatus::kRemoved)), "02");
  EXPECT_EQ(hex(encode_leader_known(true)), "01");
  EXPECT_EQ(hex(encode(StateDirId{1, 2})), "01000000000000000200000000000000");
}

TEST(Messages, NodeLoad_HasTheDocumentedBytes) {
  NodeLoad load{{1, 2}, "a=b", 3, 4, 5, 6, true, false, true, {}, GroupId(12), 13};
  load.ranges = {{GroupId(7), true, 8, 9, 10, {NodeId(11)}}};
  EXPECT_EQ(hex(encode(load)),
            "01"
            "01000000000000000200000000000000"
            "03000000613d62"
            "0300000000000000040000000000000005000000000000000600000000000000"
            "010001"
            "01000000070000000000000001"
            "080000000000000009000000000000000a00000000000000"
            "010000000b00000000000000"
            "0c00000000000000"
            "0d000000"
            "0000000000000000000000000000000000000000");
  EXPECT_EQ(hex(encode(*decode_node_load(encode(load)))), hex(encode(load)));
  expect_exact(encode(load), decode_node_load);
  load.cpu_percent = 101;
  EXPECT_FALSE(decode_node_load(encode(load)));
  load.cpu_percent = 100;
  load.labels = "no value";
  EXPECT_FALSE(decode_node_load(encode(load)));
}

TEST(Messages, Footprints_FollowTheOtherFields) {
  const std::string footprint =
      "02000000000000000300000000000000"
      "04000000";
  RangeStats stats;
  stats.size_bytes = 1;
  const std::string bare_stats = hex(encode(stats));
  stats.footprint = Footprint{1, 2, 3, 4};
  EXPECT_EQ(hex(encode(stats)), bare_stats + footprint);
  EXPECT_EQ(*decode_range_stats(encode(stats)), stats);
  stats.footprint->history_bytes = UINT64_MAX;
  EXPECT_FALSE(decode_range_stats(encode(stats)));

  NodeLoad load;
  load.ranges.assign(2, {GroupId(7), true, 1, 0, 0, {}, {1, 2, 3, 4}});
  const SharedBytes bytes = encode(load);
  EXPECT_TRUE(hex(bytes).ends_with(footprint + footprint));
  EXPECT_EQ(decode_node_load(bytes)->ranges[1].footprint, load.ranges[1].footprint);
  EXPECT_FALSE(decode_node_load(bytes.view().substr(0, bytes.size() - footprint.size() / 2)));
}

TEST(Messages, PlacementStatus_HasTheDocumentedBytes) {
  PlacementStatus status{true, false, {"w", 2, 0.5, 3, 4, 5, {"u"}, true}, {}, "r", {"f"}, {}, 6};
  EXPECT_EQ(hex(encode(status)),
            "0101000100000077"
            "0000000000000040000000000000e03f"
            "0300000000000000040000000000000005000000"
            "010000000100000075"
            "01"
            "00000000"
            "010000007201000000010000006600000000"
            "0600000000000000");
  status.nodes.resize(100);
  EXPECT_EQ(hex(encode(*decode_placement_status(encode(status)))), hex(encode(status)));
  expect_exact(encode(status), decode_placement_status);
}

}  // namespace
}  // namespace multiraft::cluster
