#include "client/endpoint.h"

#include <gtest/gtest.h>

#include "multiraft/client.h"

namespace multiraft::client {
namespace {

TEST(Endpoint, HostAndPort_WithAndWithoutScheme) {
  for (const char* text :
       {"db.example:9090", "http://db.example:9090", "https://db.example:9090/"}) {
    const auto address = parse_endpoint(text);
    ASSERT_TRUE(address) << text;
    EXPECT_EQ(*address, (env::Address{"db.example", 9090})) << text;
  }
  EXPECT_EQ(*parse_endpoint(":9090"), (env::Address{"", 9090}));
}

TEST(Endpoint, UrlWithoutAPort_HasThatOfItsScheme) {
  EXPECT_EQ(*parse_endpoint("http://db.example/"), (env::Address{"db.example", 80}));
  EXPECT_EQ(*parse_endpoint("https://db.example"), (env::Address{"db.example", 443}));
  EXPECT_EQ(*parse_endpoint("https://[::1]"), *parse_endpoint("[::1]:443"));
}

TEST(Endpoint, WhatIsNone_SaysWhatIsWrong) {
  EXPECT_NE(parse_endpoint("db:1/v1").status().message().find("path"), std::string::npos);
  EXPECT_NE(parse_endpoint("tcp://db:1").status().message().find("https://"), std::string::npos);
  for (const char* text : {"", "db", "db:x", "db:99999", "http://"}) {
    EXPECT_EQ(parse_endpoint(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

TEST(Location, AbsoluteAddress_IsSplit) {
  const auto location = parse_location("http://10.0.0.2:9091/1/a%2Fb?x=1");
  ASSERT_TRUE(location);
  EXPECT_EQ(location->address, (env::Address{"10.0.0.2", 9091}));
  EXPECT_EQ(location->target, "/1/a%2Fb?x=1");
  EXPECT_FALSE(location->is_https);
  EXPECT_TRUE(parse_location("https://db:1/")->is_https);
  EXPECT_FALSE(parse_location("/1/relative"));
  EXPECT_FALSE(parse_location(""));
}

TEST(PercentEncode, EveryByteComesThroughAPath) {
  EXPECT_EQ(percent_encode("a/b c?d%"), "a%2Fb%20c%3Fd%25");
  EXPECT_EQ(percent_encode(std::string_view("\0\xff~", 3)), "%00%FF~");
}

}  // namespace
}  // namespace multiraft::client
