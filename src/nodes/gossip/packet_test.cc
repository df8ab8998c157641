#include "nodes/gossip/packet.h"

#include <gtest/gtest.h>

namespace multiraft::nodes::gossip {
namespace {

constexpr ClusterId kCluster{9};

Key key_of(unsigned char byte) {
  Key key;
  key.fill(byte);
  return key;
}
PacketCodec codec(uint64_t node, std::vector<Key> keys = {}, ClusterId cluster = kCluster) {
  return {cluster, NodeId(node), 1'000 + node, std::move(keys)};
}

TEST(GossipPacket, GoldenBytes) {
  std::string expected("MRGP\x01\x00", 6);
  expected += std::string("\x09\0\0\0\0\0\0\0", 8) + std::string("\xe9\x03\0\0\0\0\0\0", 8) +
              std::string("\x01\0\0\0", 4) + std::string("\x01\0\0\0", 4) + "hello";
  PacketCodec sender = codec(1);
  const std::string packet = sender.pack("hello");
  EXPECT_EQ(packet.substr(0, packet.size() - 4), expected);
}

TEST(GossipPacket, Message_ArrivesOnce) {
  for (const std::vector<Key>& keys : {std::vector<Key>{}, std::vector<Key>{key_of(1)}}) {
    PacketCodec sender = codec(1, keys);
    PacketCodec receiver = codec(2, keys);
    const std::string message(kMessageBytesMax, 'x');
    const std::string datagram = sender.pack(message);
    EXPECT_LE(datagram.size(), kPacketBytesMax);
    EXPECT_EQ(datagram.find("xxxx") == std::string::npos, !keys.empty());
    Packet packet;
    ASSERT_EQ(receiver.unpack(datagram, packet), Refusal::kNone);
    EXPECT_EQ(packet.from, NodeId(1));
    EXPECT_EQ(packet.message, message);
    EXPECT_EQ(receiver.unpack(datagram, packet), Refusal::kReplayed);
  }
}

TEST(GossipPacket, BothForms_ReachFormerAndNewNodes_Once) {
  for (const std::vector<Key>& former_keys : {std::vector<Key>{}, std::vector<Key>{key_of(1)}}) {
    PacketCodec former = codec(1, former_keys);
    PacketCodec sender = codec(2, {key_of(2)});
    PacketCodec permissive = codec(3, {key_of(2)});
    PacketCodec strict = codec(4, {key_of(2)});
    sender.set_former_keys(former_keys);
    permissive.set_former_keys(former_keys);
    const std::string new_form = sender.pack("hello");
    const std::string former_form = sender.pack_for_former("hello");
    Packet packet;
    EXPECT_EQ(former.unpack(former_form, packet), Refusal::kNone);
    EXPECT_EQ(strict.unpack(former_form, packet), Refusal::kWrongKey);
    EXPECT_EQ(strict.unpack(new_form, packet), Refusal::kNone);
    EXPECT_EQ(permissive.unpack(new_form, packet), Refusal::kNone);
    EXPECT_EQ(permissive.unpack(former_form, packet), Refusal::kReplayed);
    EXPECT_EQ(permissive.unpack(former.pack("hello"), packet), Refusal::kNone);
  }
}

TEST(GossipPacket, WhatIsNotForUs_IsRefusedForItsReason) {
  PacketCodec receiver = codec(2);
  Packet packet;
  EXPECT_EQ(receiver.unpack("", packet), Refusal::kGarbage);
  EXPECT_EQ(receiver.unpack(std::string(100, 'g'), packet), Refusal::kGarbage);
  EXPECT_EQ(receiver.unpack(std::string(kPacketBytesMax + 1, 'g'), packet), Refusal::kOversized);
  EXPECT_EQ(receiver.unpack(codec(1, {}, ClusterId(8)).pack("a"), packet), Refusal::kOtherCluster);
  EXPECT_EQ(receiver.unpack(codec(1, {key_of(1)}).pack("a"), packet), Refusal::kWrongKey);
  EXPECT_EQ(receiver.unpack(codec(2).pack("own"), packet), Refusal::kGarbage);
  std::string newer = codec(1).pack("a");
  newer[4] = 2;
  EXPECT_EQ(receiver.unpack(newer, packet), Refusal::kOtherVersion);
  const std::string good = codec(1).pack("message");
  for (size_t i = 0; i < good.size(); ++i) {
    std::string damaged = good;
    damaged[i] = static_cast<char>(damaged[i] ^ 4);
    EXPECT_NE(receiver.unpack(damaged, packet), Refusal::kNone) << i;
  }
  EXPECT_EQ(receiver.unpack(good, packet), Refusal::kNone) << "the damaged ones did not count";
}

TEST(GossipPacket, Keys_AreReplacedWhileTheClusterRuns) {
  PacketCodec before = codec(1, {key_of(1)});
  PacketCodec both = codec(2, {key_of(1), key_of(2)});
  PacketCodec after = codec(3, {key_of(2), key_of(1)});
  PacketCodec open = codec(4);
  Packet packet;
  EXPECT_EQ(both.unpack(before.pack("a"), packet), Refusal::kNone);
  EXPECT_EQ(both.unpack(after.pack("a"), packet), Refusal::kNone);
  EXPECT_EQ(after.unpack(both.pack("a"), packet), Refusal::kNone);
  EXPECT_EQ(before.unpack(after.pack("a"), packet), Refusal::kWrongKey);
  EXPECT_EQ(before.unpack(open.pack("a"), packet), Refusal::kWrongKey);
  std::string forged = before.pack("a");
  forged.back() = static_cast<char>(forged.back() ^ 1);
  EXPECT_EQ(both.unpack(forged, packet), Refusal::kWrongKey);
}

TEST(GossipPacket, KeyFile_IsReadLineByLine) {
  const std::string line(64, 'a');
  const auto keys = parse_keys("# the new one\n" + line + "\r\n\n" + std::string(64, '0') + "\n");
  ASSERT_TRUE(keys.is_ok());
  ASSERT_EQ(keys->size(), 2U);
  EXPECT_EQ(keys->front(), key_of(0xaa));
  EXPECT_EQ(parse_keys(line + "\nabc").status().message().substr(0, 7), "line 2:");
  EXPECT_FALSE(parse_keys("# nothing").is_ok());
}

TEST(ReplayGuard, TakesPacketsThatOvertookEachOther_Once) {
  ReplayGuard guard;
  EXPECT_TRUE(guard.is_new(1, 10));
  EXPECT_TRUE(guard.is_new(1, 12));
  EXPECT_TRUE(guard.is_new(1, 11));
  EXPECT_FALSE(guard.is_new(1, 11));
  EXPECT_TRUE(guard.is_new(2, 11)) << "another process";
  EXPECT_TRUE(guard.is_new(1, 100));
  EXPECT_FALSE(guard.is_new(1, 36)) << "too old to be told from a replay";
  EXPECT_TRUE(guard.is_new(1, 37));
}

}  // namespace
}  // namespace multiraft::nodes::gossip
