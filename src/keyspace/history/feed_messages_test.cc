// The parts of requests and responses for ranges that compact feeds add.

#include <gtest/gtest.h>

#include <string_view>

#include "keyspace/range_codec.h"

namespace multiraft::keyspace {
namespace {

using std::string_view_literals::operator""sv;

TEST(FeedMessages, ModeAndFeeds_PrecedeTheRequest_OnlyIfTheyAreNeeded) {
  RangeRequest request{.kind = RangeRequest::Kind::kChanges, .span = {"a", "b"}};
  const std::string plain(encode_request(request, {}).body.view());
  request.changes.mode = kv::ChangesMode::kChangedKeys;
  request.changes.feeds = {7};
  const SharedBytes bytes = encode_request(request, {}).body;
  EXPECT_EQ(bytes.view(), std::string("\x28\1\1\0\0\0\7\0\0\0\0\0\0\0"sv) + plain);
  const Result<RangeRequest> decoded = decode_request(bytes);
  ASSERT_TRUE(decoded.is_ok());
  EXPECT_EQ(decoded->changes.mode, request.changes.mode);
  EXPECT_EQ(decoded->changes.feeds, request.changes.feeds);
}

TEST(FeedMessages, DeletedSpan_IsAChangeWithoutAKey) {
  kv::ChangesPage page{{}, kv::Revision(9), ""};
  page.deleted_spans = {{"a", "", kv::Revision(8)}};
  RangeReply reply;
  reply.result = RangeAnswer(service::ChangesAnswer{page, nullptr});
  const SharedBytes bytes = encode_reply(reply);
  EXPECT_TRUE(bytes.view().ends_with("\0\0\0\0\x08\0\0\0\0\0\0\0\1\0\0\0a\0\0\0\0"sv));
  const Result<RangeReply> decoded = decode_reply(RangeRequest::Kind::kChanges, bytes);
  ASSERT_TRUE(decoded.is_ok());
  EXPECT_EQ(std::get<service::ChangesAnswer>(decoded->value()).page.deleted_spans,
            page.deleted_spans);
}

}  // namespace
}  // namespace multiraft::keyspace
