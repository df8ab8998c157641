#include "registry/codec.h"

#include <gtest/gtest.h>
#include <boost/algorithm/hex.hpp>

#include "base/prng.h"
#include "base/range_groups.h"
#include "registry/command.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using namespace testing;

std::vector<RegistryCommand> one_of_each() {
  return {bootstrap(),
          join(2, 3, 4, uuid_of(2, 3)),
          create(9, {1, 2, 3}),
          AddMember{GroupId(1), NodeId(2), false},
          remove(1, 2),
          ReplicaRemoved{GroupId(1), ReplicaId::make(NodeId(2), 7)},
          SetRole{GroupId(1), ReplicaId::make(NodeId(2), 7), true},
          UpdateNode{NodeId(2), uuid_of(2), "a:1", "b:2"},
          MarkNodeLeaving{NodeId(5)},
          SetRegistryVoters{{ReplicaId::make(NodeId(2), 7)}},
          MemberConfirmed{GroupId(1), ReplicaId::make(NodeId(2), 7), true},
          RaiseClusterVersion{3},
          RestoreRegistry{NodeId(2), uuid_of(2), ReplicaId::make(NodeId(2), 7), "state"},
          CreateGroups{{{GroupId(5), {{NodeId(1), Place::kVoter}, {NodeId(2), Place::kLearner}}}}},
          DeleteGroup{GroupId(5), 6},
          ReplicasDestroyed{{{GroupId(5), ReplicaId::make(NodeId(2), 7)}}},
          ChangeMembers{GroupId(5), true, false, {{NodeId(1), Place::kNone}}, 9},
          RemoveNode{NodeId(3), {NodeId(4), NodeId(5)}, 8},
          DrainNode{NodeId(3), false, 8},
          NodeDrained{NodeId(3)},
          CancelOperation{OperationId(77)},
          EnableRanges{{NodeId(1), NodeId(2)}},
          ReserveSplit{GroupId(9), 3, Term(4), {ReplicaId::make(NodeId(2), 7)}, {}},
          SplitDone{GroupId(9), GroupId(10), "m", 4},
          DropReservation{GroupId(9), Term(4)},
          RecoverGroups{{{GroupId(5), ReplicaId::make(NodeId(2), 7)}}},
          LearnGroups{{{GroupId(5), {ReplicaId::make(NodeId(2), 7)}, {}, 3, "a", "b"}}},
          PutRule{placement::default_rule()},
          DeleteRule{"r"},
          PausePlacement{true},
          PlaceReplicas{GroupId(5), {{NodeId(1)}}, {{NodeId(2)}}, 9}};
}

std::string encoded_state() {
  Applied apply;
  apply(bootstrap());
  apply(join(2));
  apply(create(400, {1, 2}));
  apply(remove(400, 2));
  RegistryWriter writer(apply.registry.share());
  std::string all;
  for (std::string piece;;) {
    writer.next(50, piece);
    if (piece.empty()) return all;
    all += piece;
  }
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

TEST(RegistryCommandCodec, EveryCommand_ComesBackEqual) {
  for (const RegistryCommand& command : one_of_each()) {
    auto decoded = decode_command(encode_command(command).view());
    ASSERT_TRUE(decoded) << decoded.status().to_string();
    EXPECT_EQ(*decoded, command) << "kind " << command.index();
  }
}

TEST(RegistryCommandCodec, Bytes_AreTheDocumentedOnes) {
  EXPECT_EQ(hex(encode_command(remove(1, 2)).view()),
            "0105"
            "0100000000000000"
            "0200000000000000");
  EXPECT_EQ(hex(encode_command(AddMember{GroupId(3), NodeId(4), true}).view()),
            "0104"
            "0300000000000000"
            "0400000000000000"
            "01");
  EXPECT_EQ(hex(encode_command(create(2, {1, 3})).view()),
            "0103"
            "0200000000000000"
            "02000000"
            "0100000000000000"
            "0300000000000000");
  EXPECT_EQ(hex(encode_command(UpdateNode{NodeId(5), {1, 2}, "a:1", "b", {2, 4}}).view()),
            "0108"
            "0500000000000000"
            "01000000000000000200000000000000"
            "03000000613a31"
            "0100000062"
            "0200000004000000");
  EXPECT_EQ(
      hex(encode_command(Bootstrap{ClusterId(7), NodeId(1), {2, 3}, "a", "b", GroupId(4), {1, 2}})),
      "0101"
      "0700000000000000"
      "0100000000000000"
      "02000000000000000300000000000000"
      "0100000061"
      "0100000062"
      "0400000000000000"
      "0100000002000000");
  EXPECT_EQ(
      hex(encode_command(RegisterNode{NodeId(1), {2, 3}, {4, 5}, "a", "b", GroupId(6), {1, 1}})),
      "0102"
      "0100000000000000"
      "02000000000000000300000000000000"
      "04000000000000000500000000000000"
      "0100000061"
      "0100000062"
      "0600000000000000"
      "0100000001000000");
  const ReplicaId replica = ReplicaId::make(NodeId(2), 9);
  EXPECT_EQ(hex(encode_command(ReplicaRemoved{GroupId(1), replica})),
            "0106"
            "0100000000000000"
            "0900000002000000");
  EXPECT_EQ(hex(encode_command(SetRole{GroupId(1), replica, false})),
            "0107"
            "0100000000000000"
            "0900000002000000"
            "00");
  EXPECT_EQ(hex(encode_command(MarkNodeLeaving{NodeId(5)})),
            "0109"
            "0500000000000000");
  EXPECT_EQ(hex(encode_command(MemberConfirmed{GroupId(1), replica, true})),
            "010b"
            "0100000000000000"
            "0900000002000000"
            "01");
  EXPECT_EQ(hex(encode_command(RaiseClusterVersion{2})), "010c02000000");
  EXPECT_EQ(hex(encode_command(RestoreRegistry{NodeId(2), {1, 2}, replica, "s"})),
            "010d"
            "0200000000000000"
            "01000000000000000200000000000000"
            "0900000002000000"
            "0100000073"
            "0000000000000000"
            "00000000");
  EXPECT_EQ(hex(encode_command(SetRegistryVoters{{replica}})),
            "010a"
            "01000000"
            "0900000002000000");
}

TEST(RegistryCommandCodec, BytesOfOperations_AreTheDocumentedOnes) {
  const ReplicaId replica = ReplicaId::make(NodeId(2), 9);
  const std::vector<MemberPlace> members = {{NodeId(1), Place::kVoter},
                                            {NodeId(2), Place::kLearner}};
  EXPECT_EQ(hex(encode_command(CreateGroups{{{GroupId(5), members}}})),
            "010e"
            "01000000"
            "0500000000000000"
            "02000000"
            "010000000000000002"
            "020000000000000001");
  EXPECT_EQ(hex(encode_command(DeleteGroup{GroupId(5), 6})),
            "010f"
            "0500000000000000"
            "0600000000000000");
  EXPECT_EQ(hex(encode_command(ReplicasDestroyed{{{GroupId(5), replica}}})),
            "0110"
            "01000000"
            "0500000000000000"
            "0900000002000000");
  EXPECT_EQ(hex(encode_command(ChangeMembers{GroupId(5), true, false, members, 6})),
            "0111"
            "0500000000000000"
            "0100"
            "02000000"
            "010000000000000002"
            "020000000000000001"
            "0600000000000000");
  EXPECT_EQ(hex(encode_command(RemoveNode{NodeId(3), {NodeId(4)}, 6})),
            "0112"
            "0300000000000000"
            "01000000"
            "0400000000000000"
            "0600000000000000");
  EXPECT_EQ(hex(encode_command(DrainNode{NodeId(3), true, 6})),
            "0113"
            "0300000000000000"
            "01"
            "0600000000000000");
  EXPECT_EQ(hex(encode_command(NodeDrained{NodeId(3)})), "01140300000000000000");
  EXPECT_EQ(hex(encode_command(CancelOperation{OperationId(7)})), "01150700000000000000");
  EXPECT_EQ(hex(encode_command(RecoverGroups{{{GroupId(5), replica}}})),
            "011a"
            "01000000"
            "0500000000000000"
            "0900000002000000");
}

TEST(RegistryCommandCodec, BytesOfPlacement_AreTheDocumentedOnes) {
  const placement::Rule rule{"r", 2, "a", "b", 3, 1, {{"c", "d", true}}, {"z"}, "z", {}, "/", 4};
  EXPECT_EQ(hex(encode_command(PutRule{rule})),
            "011c"
            "010000007202000000"
            "01000000610100000062"
            "0300000001000000"
            "010000000100000063010000006401"
            "01000000010000007a010000007a"
            "00000000"
            "010000002f04000000");
  EXPECT_EQ(hex(encode_command(DeleteRule{"r"})), "011d0100000072");
  EXPECT_EQ(hex(encode_command(PausePlacement{true})), "011e01");
  EXPECT_EQ(hex(encode_command(PlaceReplicas{GroupId(5), {{NodeId(1)}}, {{NodeId(2)}}, 9})),
            "011f"
            "0500000000000000"
            "01000000010000000000000002"
            "01000000020000000000000002"
            "0900000000000000");
}

TEST(RegistryOutcomeCodec, Bytes_AreTheDocumentedOnes) {
  RegistryOutcome outcome;
  outcome.replica = ReplicaId::make(NodeId(2), 9);
  outcome.serial_floor = 3;
  ApplyResult result = encode_outcome(outcome);
  EXPECT_EQ(result.code, 0u);
  EXPECT_EQ(hex(result.data), "090000000200000003000000");
  const RegistryCode codes[] = {RegistryCode::kInvalid, RegistryCode::kNotFound,
                                RegistryCode::kConflict, RegistryCode::kExhausted,
                                RegistryCode::kStaleDecision};
  for (uint64_t number = 1; number <= 5; ++number) {
    outcome.code = codes[number - 1];
    outcome.text = "why";
    result = encode_outcome(outcome);
    EXPECT_EQ(result.code, number);
    EXPECT_EQ(result.data.view(), "why");
  }
}

TEST(RegistryCommandCodec, CutOrExtended_IsCorrupt) {
  for (const RegistryCommand& command : one_of_each()) {
    const std::string bytes(encode_command(command).view());
    for (size_t size = 0; size < bytes.size(); ++size) {
      EXPECT_FALSE(decode_command(std::string_view(bytes).substr(0, size)));
    }
    EXPECT_FALSE(decode_command(bytes + "x"));
  }
}

TEST(RegistryCommandCodec, RandomBytes_NeverCrash) {
  Prng random(1);
  for (int i = 0; i < 20'000; ++i) {
    std::string bytes = "\1";
    bytes += static_cast<char>(random.below(24));
    for (uint64_t n = random.below(80); n > 0; --n) {
      bytes += static_cast<char>(random.chance(0.6) ? 0 : random.below(256));
    }
    if (auto decoded = decode_command(bytes)) {
      EXPECT_EQ(encode_command(*decoded).view(), bytes);
    }
  }
}

TEST(RegistryOutcomeCodec, ComesBackEqual) {
  RegistryOutcome ok;
  ok.replica = ReplicaId::make(NodeId(3), 9);
  ok.serial_floor = 8;
  auto decoded = decode_outcome(encode_outcome(ok));
  ASSERT_TRUE(decoded);
  EXPECT_EQ(decoded->replica, ok.replica);
  EXPECT_EQ(decoded->serial_floor, 8u);

  RegistryOutcome refused;
  refused.code = RegistryCode::kConflict;
  refused.text = "no";
  decoded = decode_outcome(encode_outcome(refused));
  ASSERT_TRUE(decoded);
  EXPECT_EQ(decoded->status(), Status(StatusCode::kConflict, "no"));
  EXPECT_FALSE(decode_outcome(ApplyResult{}));
  EXPECT_EQ(decode_outcome(ApplyResult{99, {}})->status().code(), StatusCode::kInternal);
}

TEST(RegistryOutcomeCodec, Operations_ComeBackEqual) {
  RegistryOutcome begun;
  begun.operation = OperationId(12);
  begun.groups = {{RegistryCode::kOk, true, GroupId(4), {}},
                  {RegistryCode::kConflict, false, GroupId(5), "exists"}};
  auto decoded = decode_outcome(encode_outcome(begun));
  ASSERT_TRUE(decoded);
  EXPECT_EQ(decoded->operation, begun.operation);
  EXPECT_EQ(decoded->groups, begun.groups);

  RegistryOutcome refused;
  refused.code = RegistryCode::kInProgress;
  refused.operation = OperationId(12);
  refused.text = "wait";
  decoded = decode_outcome(encode_outcome(refused));
  ASSERT_TRUE(decoded);
  EXPECT_EQ(decoded->operation, refused.operation);
  EXPECT_EQ(decoded->status(), Status(StatusCode::kConflict, "wait"));
}

TEST(RegistrySnapshot, State_ComesBackEqual) {
  const std::string bytes = encoded_state();
  auto view = RegistryReader::read(bytes);
  ASSERT_TRUE(view) << view.status().to_string();
  EXPECT_EQ(view->nodes().size(), 2u);
  EXPECT_EQ(view->group(GroupId(400))->founders.size(), 2u);
  EXPECT_EQ(view->version(), LogIndex(5));
  RegistryWriter writer(std::make_shared<const RegistryView>(std::move(*view)));
  std::string again;
  writer.next(1 << 20, again);
  EXPECT_EQ(again, bytes);
}

TEST(RegistrySnapshot, Bytes_AreTheDocumentedOnes) {
  Applied apply;
  Bootstrap first = bootstrap(1, 2);
  first.versions = {1, 1};
  first.raft_address = "a:1";
  first.api_address = "b";
  apply(first);
  RegistryWriter writer(apply.registry.share());
  std::string bytes;
  writer.next(1000, bytes);
  EXPECT_EQ(hex(bytes),
            "03000000"
            "4d00000000000000"
            "01000000"
            "03000000"
            "0200000000000000"
            "0000000000000000"
            "00000000"
            "01000000"
            "02000000"
            // The node.
            "0100000000000000"
            "01000000000000000100000000000000"
            "01"
            "00000000"
            "03000000613a31"
            "0100000062"
            "0100000001000000"
            // Group 0.
            "0000000000000000"
            "01000000"
            "0100000001000000"
            "05"
            "01000000"
            "0100000001000000"
            // Group 2.
            "0200000000000000"
            "01000000"
            "0200000001000000"
            "05"
            "01000000"
            "0200000001000000");
}

std::string encoded_with_operations() {
  Applied apply;
  apply(bootstrap(1, 1, {1, 2}));
  apply(join(2, 1, 1, {}, {1, 2}));
  apply.settle_all();
  apply(create(400, {1, 2}));
  apply(create(401, {1}));
  apply(DeleteGroup{GroupId(400), 5});
  apply(ChangeMembers{GroupId(401), false, true, {{NodeId(2), Place::kLearner}}, 6});
  apply(ChangeMembers{GroupId(1), false, true, {{NodeId(2), Place::kNone}}, 6});
  apply(DrainNode{NodeId(2), true, 7});
  apply(PutRule{placement::default_rule()});
  apply(PausePlacement{true});
  RegistryWriter writer(apply.registry.share());
  std::string all;
  for (std::string piece;;) {
    writer.next(50, piece);
    if (piece.empty()) return all;
    all += piece;
  }
}

TEST(RegistrySnapshot, Operations_ComeBackEqual) {
  const std::string bytes = encoded_with_operations();
  auto view = RegistryReader::read(bytes);
  ASSERT_TRUE(view) << view.status().to_string();
  EXPECT_EQ(view->operations().running(), 4u);
  EXPECT_EQ(view->remaining_count(GroupId(400)), 2u);
  EXPECT_TRUE(view->node(NodeId(2))->draining);
  EXPECT_TRUE(view->placement_paused());
  EXPECT_EQ(view->rules(), std::vector{placement::default_rule()});
  RegistryWriter writer(std::make_shared<const RegistryView>(std::move(*view)));
  std::string again;
  std::string rest;
  writer.next(1 << 20, again);
  writer.next(1 << 20, rest);
  EXPECT_EQ(again, bytes);
  EXPECT_EQ(rest, "");
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(RegistryReader::read(std::string_view(bytes).substr(0, size)));
  }
}

TEST(RegistrySnapshot, BytesOfOperations_AreTheDocumentedOnes) {
  Applied apply;
  apply(bootstrap(1, 1, {1, 2}));
  apply(DeleteGroup{GroupId(1), 5});
  RegistryWriter writer(apply.registry.share());
  std::string bytes;
  writer.next(1000, bytes);
  EXPECT_EQ(hex(bytes.substr(0, 4)), "04000000");
  EXPECT_EQ(hex(bytes.substr(bytes.size() - 79)),
            // The rest of group 1.
            "01000000"
            "0100000000000000"
            "0200000001000000"
            // The operation.
            "01000000"
            "0300000000000000"
            "0100"
            "0100000000000000"
            "0000000000000000"
            "0500000000000000"
            "0100000001000000"
            "00000000"
            "00000000"
            // Placement: not paused, no rules.
            "0000000000");
}

TEST(RegistrySnapshot, BytesOfVersion5WithARange_AreTheDocumentedOnes) {
  const std::string documented =
      "050000004d000000000000000300000003000000"
      "02000000000000000000000000000000"
      "000000000100000002000000"
      // The node, which is draining and has a host for stores.
      "01000000000000000100000000000000010000000000000001"
      "0000000003000000613a3101000000620100000003000000"
      "030100000068"
      // Group 0.
      "000000000000000001000000010000000100000005"
      "0100000001000000010000000000"
      // A range whose member differs, and which was not compared since the upgrade.
      "000000000000004001000000020000000100000015"
      "0100000002000000010000000109"
      // Its version and borders, no reservation, and the time until which it is sticky.
      "06000000000000000100000061010000006d"
      "000000000000000000000000000000000700000000000000"
      // No rests of groups, operations, pause, rules or users.
      "0000000000000000000000000000000000";
  auto view = RegistryReader::read(boost::algorithm::unhex<std::string>(documented));
  ASSERT_TRUE(view) << view.status().to_string();
  EXPECT_TRUE(view->node(NodeId(1))->draining);
  EXPECT_EQ(view->node(NodeId(1))->etcd_host, "h");
  const GroupRecord* range = view->group(kFirstRangeGroup);
  ASSERT_NE(range, nullptr);
  EXPECT_TRUE(range->members.front().differs);
  EXPECT_EQ(range->range,
            (RangeRecord{.start = "a", .end = "m", .version = 6, .sticky_until_ms = 7}));
  RegistryWriter writer(std::make_shared<const RegistryView>(std::move(*view)));
  std::string bytes;
  writer.next(1000, bytes);
  EXPECT_EQ(hex(bytes), documented);
}

TEST(RegistrySnapshot, RestoredState_ComesBackEqual) {
  const std::string former = encoded_state();
  Applied apply;
  const ReplicaId replica = restored_replica(*RegistryReader::read(former), NodeId(1));
  ASSERT_EQ(apply(RestoreRegistry{NodeId(1), uuid_of(1), replica, former}).code, RegistryCode::kOk);
  RegistryWriter writer(apply.registry.share());
  std::string bytes;
  writer.next(1 << 20, bytes);
  auto view = RegistryReader::read(bytes);
  ASSERT_TRUE(view) << view.status().to_string();
  EXPECT_EQ(view->restorations(), 1u);
  RegistryWriter again(std::make_shared<const RegistryView>(std::move(*view)));
  std::string same;
  again.next(1 << 20, same);
  EXPECT_EQ(same, bytes);
}

TEST(RegistrySnapshot, EmptyState_ComesBackEmpty) {
  RegistryWriter writer(std::make_shared<const RegistryView>());
  std::string bytes;
  writer.next(1000, bytes);
  auto view = RegistryReader::read(bytes);
  ASSERT_TRUE(view);
  EXPECT_TRUE(view->empty());
}

TEST(RegistrySnapshot, CutOrExtended_IsCorrupt) {
  const std::string bytes = encoded_state();
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(RegistryReader::read(std::string_view(bytes).substr(0, size)).status().code(),
              StatusCode::kCorruption);
  }
  EXPECT_FALSE(RegistryReader::read(bytes + "x"));
}

TEST(RegistrySnapshot, OfANewerProgram_IsUnsupportedAndSaysSo) {
  std::string bytes = encoded_state();
  bytes[0] = 8;
  const Status status = RegistryReader::read(bytes).status();
  EXPECT_EQ(status.code(), StatusCode::kUnsupported);
  EXPECT_NE(status.message().find("upgrade this node"), std::string::npos);
}

TEST(RegistrySnapshot, FlippedBytes_NeverCrash) {
  const std::string bytes = encoded_with_operations();
  Prng random(2);
  for (int i = 0; i < 20'000; ++i) {
    std::string damaged = bytes;
    for (uint64_t n = random.between(1, 4); n > 0; --n) {
      damaged[random.below(damaged.size())] = static_cast<char>(random.below(256));
    }
    // The decoder must only accept a state that can be used.
    if (auto view = RegistryReader::read(damaged)) {
      Applied apply;
      apply.registry = Registry(std::move(*view));
      apply(join(9, 1));
      apply(remove(401, 1));
      apply(RemoveNode{NodeId(2), {NodeId(1), NodeId(9)}, 1});
      const OperationTable operations = apply.view().operations();
      for (const auto& operation : operations.all()) {
        apply(CancelOperation{operation->id});
      }
      apply.confirm_all();
    }
  }
}

}  // namespace
}  // namespace multiraft::registry
