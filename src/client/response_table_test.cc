// Replays clients/responses.json.

#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <fstream>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "client/response_parser.h"

namespace multiraft::client {
namespace {

/// In the table, each character stands for one byte.
std::string bytes_in_table(const boost::json::value& text) {
  const std::string_view utf8 = text.as_string();
  std::string bytes;
  for (size_t at = 0; at < utf8.size(); ++at) {
    const auto first = static_cast<unsigned char>(utf8[at]);
    bytes += static_cast<char>(first < 0x80 ? first : (first << 6) | (utf8.at(++at) & 0x3f));
  }
  return bytes;
}

class ResponseCase {
 public:
  explicit ResponseCase(const boost::json::object& row)
      : text(bytes_in_table(row.at("text"))), may_refuse_(row.contains("cpp_may_refuse")) {
    if (const boost::json::value* const error = row.if_contains("error")) {
      expected = *error;
      return;
    }
    boost::json::object then = row.at("then").as_object();
    then["body"] = bytes_in_table(then.at("body"));
    then.emplace("closes", false);
    then.emplace("headers", boost::json::object());
    headers_ = then.at("headers").as_object();
    expected = std::move(then);
  }

  void expect(const std::vector<std::string>& pieces, const boost::json::value& result) const {
    const boost::json::value parsed = parse(pieces);
    if (may_refuse_ && parsed == boost::json::value("malformed")) return;
    EXPECT_TRUE(parsed == result) << boost::json::serialize(parsed) << " after a first piece of "
                                  << (pieces.empty() ? 0 : pieces[0].size()) << " bytes";
  }

  const std::string text;
  boost::json::value expected;

 private:
  /// Feeds the pieces, and then the end of the connection.
  boost::json::value parse(const std::vector<std::string>& pieces) const {
    Response response;
    ResponseParser parser(false, {[&](Response head) { response = std::move(head); },
                                  [&](std::string_view bytes) { response.body += bytes; }});
    for (const std::string& piece : pieces) {
      if (const Status status = parser.feed(piece); !status) {
        const bool is_encoded = status.message().find("turn off compression") != std::string::npos;
        return is_encoded ? "encoded" : "malformed";
      }
    }
    if (!parser.finish() || !parser.is_complete()) return "truncated";
    boost::json::object headers;
    for (const auto& header : headers_) {
      headers[header.key()] = std::string(response.field(std::string(header.key())));
    }
    boost::json::object result;
    result["status"] = response.status;
    result["headers"] = std::move(headers);
    result["body"] = response.body;
    result["closes"] = !parser.keeps_alive();
    return result;
  }

  const bool may_refuse_;
  boost::json::object headers_;
};

TEST(ResponseTable, EveryCase_IsParsedAsItSays_WhereverItIsSplit) {
  std::ifstream file(MULTIRAFT_RESPONSE_TABLE);
  const boost::json::value table =
      boost::json::parse(std::string(std::istreambuf_iterator<char>(file), {}));
  for (const boost::json::value& value : table.at("cases").as_array()) {
    const boost::json::object& row = value.as_object();
    SCOPED_TRACE(row.at("name").as_string().c_str());
    const ResponseCase sample(row);
    const std::string& text = sample.text;
    std::vector<std::string> single_bytes;
    for (size_t cut = 0; cut < text.size(); ++cut) {
      sample.expect({text.substr(0, cut), text.substr(cut)}, sample.expected);
      single_bytes.push_back(text.substr(cut, 1));
    }
    sample.expect(single_bytes, sample.expected);
    if (row.contains("error") || row.contains("ends_with_connection")) continue;
    boost::json::value closing = sample.expected;
    closing.as_object()["closes"] = true;
    sample.expect({text + "H"}, closing);
    for (size_t cut = 0; cut < text.size(); ++cut) {
      sample.expect({text.substr(0, cut)}, "truncated");
    }
  }
}

}  // namespace
}  // namespace multiraft::client
