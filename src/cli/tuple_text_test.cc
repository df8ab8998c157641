#include "cli/tuple_text.h"

#include <absl/strings/escaping.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fstream>
#include <iterator>
#include <string>

namespace multiraft::cli {
namespace {

/// The key in hexadecimal, or the message of the error.
std::string key_of_tuple(const std::string& text) {
  const Result<Tuple> tuple = parse_tuple(text);
  if (!tuple) return tuple.status().message();
  const Result<std::string> key = Subspace().pack(*tuple);
  return key ? absl::BytesToHexString(*key) : key.status().message();
}

TEST(TupleText, SharedVectors_HaveTheirKeys_AlsoAfterPrinting) {
  std::ifstream file(MULTIRAFT_TUPLE_VECTORS);
  const std::string content(std::istreambuf_iterator<char>(file), {});
  const boost::json::value vectors = boost::json::parse(content, {}, {.max_depth = 64});
  for (const boost::json::value& each : vectors.at("ordered").as_array()) {
    const std::string text = boost::json::serialize(each.at("tuple"));
    const std::string key(each.at("key").as_string());
    ASSERT_EQ(key_of_tuple(text), key) << text;
    EXPECT_EQ(key_of_tuple(boost::json::serialize(tuple_to_json(*parse_tuple(text)))), key) << text;
  }
}

TEST(TupleText, AnythingButATuple_IsRefused) {
  for (const char* text :
       {"", "17", "[1", "[1] 2", "[1.5]", "[18446744073709551616]", "[[{}]]", R"([{"int":1}])",
        R"([{"int":"1x"}])", R"([{"float":""}])", R"([{"bytes":"f"}])", R"([{"bytes":"zz"}])",
        R"([{"uuid":"00"}])", R"([{"other":"00"}])", R"([{"int":"1","float":"1"}])"}) {
    EXPECT_EQ(parse_tuple(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
  EXPECT_FALSE(parse_tuple(std::string(10'000, '[') + std::string(10'000, ']')));
}

}  // namespace
}  // namespace multiraft::cli
