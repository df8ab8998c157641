#include "keyspace/range_codec.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/range_groups.h"

namespace multiraft::keyspace {
namespace {

using Kind = RangeRequest::Kind;

std::string hex_of(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text += {kDigits[byte >> 4], kDigits[byte & 15]};
  }
  return text;
}

/// None of these requests may have tagged fields, because 0.5.0 sends and accepts them.
std::string hex_of(const CallPayload& request) {
  EXPECT_TRUE(request.tags.empty());
  return hex_of(request.body.view());
}
std::string hex_of(const SharedBytes& reply) { return hex_of(reply.view()); }

RangeRequest request_with(Kind kind, SharedBytes command = {}) {
  RangeRequest request;
  request.kind = kind;
  request.key = "k";
  request.command = std::move(command);
  request.span = {"a", "b", 3, true, false, false};
  request.options.consistency = service::Consistency::kLocal;
  request.options.min_index = LogIndex(9);
  request.token = "t";
  return request;
}

RangeReply reply_with(std::variant<RangeAnswer, service::Error> result) {
  RangeReply reply;
  reply.result = std::move(result);
  reply.position = {Term(1), LogIndex(2), NodeId(3)};
  reply.range = {GroupId(4), 5, "a", "m"};
  reply.border = "m";
  return reply;
}

TEST(RangeCodec, Requests_HaveTheDocumentedBytes) {
  const auto bytes = [](Kind kind) { return hex_of(encode_request(request_with(kind))); };
  const std::string options = "02ffffffffffffffff0900000000000000";
  EXPECT_EQ(hex_of(encode_request(request_with(Kind::kWrite, kv::encode_put("k", "v")))),
            "01010101006b76");
  EXPECT_EQ(bytes(Kind::kRead), "03" + options + "6b");
  EXPECT_EQ(bytes(Kind::kScan), "04" + options + "0300000001000001000000610100000062");
  EXPECT_EQ(bytes(Kind::kErase), "05010000007401000000610100000062");
  EXPECT_EQ(bytes(Kind::kSplit), "066b");
}

TEST(RangeCodec, Envelope_HasTheDocumentedBytes_AndMustFitItsRequest) {
  RangeRequest request = request_with(Kind::kErase);
  const std::string plain = hex_of(encode_request(request));
  request.group = GroupId(7);
  request.stamp = kv::Stamp{kv::WallTime(8), 9};
  const CallPayload bytes = encode_request(request, "u");
  EXPECT_EQ(hex_of(bytes), "190700000000000000010000007508000000000000000900000000000000" + plain);
  const Result<RangeRequest> decoded = decode_request(bytes);
  ASSERT_TRUE(decoded.is_ok());
  EXPECT_EQ(decoded->group, request.group);
  EXPECT_EQ(decoded->stamp, request.stamp);
  EXPECT_EQ(decoded->tenant, "u");

  request.kind = Kind::kRead;
  EXPECT_FALSE(decode_request(encode_request(request)).is_ok());
  request.stamp.reset();
  request.group = kFirstRangeGroup;
  EXPECT_FALSE(decode_request(encode_request(request)).is_ok());
}

TEST(RangeCodec, SnapshotAndReservation_ArePrefixes_AsInVersion050) {
  RangeRequest read = request_with(Kind::kRead);
  const std::string plain_read = hex_of(encode_request(read));
  read.options.snapshot = 7;
  EXPECT_EQ(hex_of(encode_request(read)), "1c0700000000000000" + plain_read);
  const RangeRequest commit = request_with(Kind::kTransaction, SharedBytes::copy_of("c"));
  EXPECT_EQ(hex_of(encode_request(commit, {}, 8)), "2508000000000000000263");
}

TEST(RangeCodec, FenceToken_IsARequiredTaggedFieldOfAScan) {
  RangeRequest request = request_with(Kind::kScan);
  const CallPayload plain = encode_request(request);
  request.span.fence_token = 7;
  const CallPayload scan = encode_request(request);
  EXPECT_EQ(scan.body, plain.body);
  EXPECT_EQ(hex_of(scan.tags), "038008000700000000000000");
  EXPECT_EQ(decode_request(scan)->span.fence_token, 7U);
  EXPECT_FALSE(decode_request({encode_request(request_with(Kind::kRead)).body, scan.tags}));
}

TEST(RangeCodec, Replies_HaveTheDocumentedBytes) {
  const std::string head =
      "01000000000000000200000000000000030000000000000004000000000000000500000000000000"
      "0100000061010000006d010000006d";
  kv::Outcome outcome;
  outcome.revision = kv::Revision(7);
  EXPECT_EQ(hex_of(encode_reply(reply_with(service::WriteAnswer{outcome}))),
            "00" + head + "000700000000000000");
  const service::ReadAnswer read{
      SharedBytes::copy_of("v"), kv::Revision(7), kv::WallTime(8), 9, {}};
  EXPECT_EQ(hex_of(encode_reply(reply_with(read))),
            "00" + head + "0107000000000000000800000000000000090000000000000076");
  const kv::ScanPage page{{{"b", SharedBytes::copy_of("v"), kv::Revision(7), kv::WallTime(8)}},
                          1,
                          kv::Revision(9),
                          "c"};
  EXPECT_EQ(hex_of(encode_reply(reply_with(service::ScanAnswer{page, nullptr}))),
            "00" + head + "01000000000000000900000000000000010100000063" +
                "0100000062070000000000000008000000000000000100000076");
  const service::Error error{StatusCode::kUnavailable, "x", {{NodeId(6), ":1"}}, {}, NodeId(6)};
  EXPECT_EQ(hex_of(encode_reply(reply_with(error))),
            "05" + head + "0000000001000000780600000000000000010000000600000000000000020000003a31");
}

TEST(RangeCodec, Transaction_GetsItsKeysFromTheCommand) {
  kv::Transaction transaction;
  transaction.compares = {{kv::Compare::Kind::kExists, "m"}};
  transaction.otherwise = {{kv::Operation::Kind::kPut, "z", "1"}, {kv::Operation::Kind::kGet, "b"}};
  transaction.token = "once";
  const Result<RangeRequest> request = decode_request(
      encode_request(request_with(Kind::kTransaction, kv::encode_transaction(transaction))));
  ASSERT_TRUE(request.is_ok());
  EXPECT_EQ(request->key + request->lowest_key + request->highest_key + request->token, "mbzonce");
  EXPECT_TRUE(request->writes);
}

TEST(RangeCodec, CommandThatNoClientCanSend_IsRefused) {
  for (const SharedBytes& command :
       {kv::encode_claim("a", "b"), kv::encode_checkpoint(), kv::encode_delete_range("a", "b"),
        SharedBytes::copy_of("\x01"), SharedBytes()}) {
    for (const Kind kind : {Kind::kWrite, Kind::kTransaction}) {
      EXPECT_EQ(decode_request(encode_request(request_with(kind, command))).status().code(),
                StatusCode::kInvalidArgument);
    }
  }
}

TEST(RangeCodec, ReplyThatIsCutOff_HasAnUnknownOutcome) {
  const SharedBytes bytes = encode_reply(reply_with(service::WriteAnswer{}));
  ASSERT_TRUE(decode_reply(Kind::kWrite, bytes).is_ok());
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(decode_reply(Kind::kWrite, bytes.slice(0, size)).status().code(),
              StatusCode::kUnknownOutcome);
  }
}

}  // namespace
}  // namespace multiraft::keyspace
