// Checks that docs/reference/http.md, /openapi.json and the routes agree.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <cctype>
#include <fstream>
#include <iterator>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "rest/openapi.h"
#include "rest/routes/route.h"

namespace multiraft::rest {
namespace {

using ::testing::IsEmpty;
using ::testing::Not;

struct DocumentedRequest {
  std::string method;
  std::string path;
};

http::Method method_of(const std::string& word) {
  if (word == "GET") return http::Method::kGet;
  if (word == "HEAD") return http::Method::kHead;
  if (word == "PUT") return http::Method::kPut;
  if (word == "POST") return http::Method::kPost;
  if (word == "DELETE") return http::Method::kDelete;
  if (word == "PATCH") return http::Method::kPatch;
  return http::Method::kUnknown;
}

/// The first column of the document's tables: | `GET /{group}/{key}` | ...
std::vector<DocumentedRequest> documented() {
  std::ifstream document(MULTIRAFT_API_DOCUMENT);
  const std::regex row("^\\| `([A-Z]+) (/[^` ]*)`.*");
  std::vector<DocumentedRequest> requests;
  std::string line;
  std::smatch found;
  while (std::getline(document, line)) {
    if (std::regex_match(line, found, row)) requests.push_back({found[1], found[2]});
  }
  return requests;
}

/// Replaces the parameters of a path by example values.
std::string example_of(std::string path) {
  path = std::regex_replace(path, std::regex("\\{group\\}"), "7");
  path = std::regex_replace(path, std::regex("\\{id\\}"), "3");
  return std::regex_replace(path, std::regex("\\{key\\}"), "k");
}

std::string key_of(const std::string& method, std::string_view path) {
  return method + " " + std::string(path);
}

std::string word_of(http::Method method) {
  for (const char* word : {"GET", "HEAD", "PUT", "POST", "DELETE", "PATCH"}) {
    if (method_of(word) == method) return word;
  }
  return "?";
}

/// The registered operations as "GET /{group}/{key}", ...
std::set<std::string> registered() {
  std::set<std::string> requests;
  for (const Route& operation : all_routes()) {
    requests.insert(key_of(word_of(operation.method), documented_path(operation)));
  }
  return requests;
}

TEST(Operations, AreTheRoutes) {
  for (const Route& route : all_routes()) {
    const std::string target = example_of(documented_path(route));
    const RouteMatch match = match_route(route.method, target);
    EXPECT_TRUE(match.is_found()) << route.path;
    EXPECT_EQ(match.route, &route) << route.path;
  }
}

TEST(Operations, ThatMayChangeSomething_NeedARoleThatMay) {
  for (const Route& route : all_routes()) {
    EXPECT_EQ(route.access == Access::kAnyone,
              route.family.counted_as == RouteClass::kProbe || route.returns == Body::kWebPage)
        << route.path;
    if (http::is_safe(route.method) || route.path == "/v1/ranges/lookup") continue;
    // Each of their operations needs its own role.
    if (route.path.ends_with("/txn") || route.path == "/v1/batch") continue;
    if (route.takes == Body::kBundle) continue;
    if (route.only_reads()) continue;
    // The router checks that the user owns the snapshot or the feed.
    if (route.family.counted_as == RouteClass::kHistory) continue;
    EXPECT_TRUE(route.access == Access::kWriter || is_privileged(route.access)) << route.path;
  }
}

TEST(ApiDocument, HasEveryOperation_AndNoOther) {
  std::set<std::string> requests;
  for (const DocumentedRequest& request : documented()) {
    requests.insert(key_of(request.method, request.path));
  }
  ASSERT_THAT(requests, Not(IsEmpty()));
  EXPECT_EQ(requests, registered());
}

/// Clients can only use a parameter that they can read about.
TEST(ApiDocument, NamesEveryQueryParameter) {
  std::ifstream document(MULTIRAFT_API_DOCUMENT);
  const std::string text{std::istreambuf_iterator<char>(document), {}};
  for (const Route& operation : all_routes()) {
    std::istringstream names{std::string(operation.query)};
    for (std::string name; names >> name;) {
      name = std::regex_replace(name, std::regex("_base64$"), "");
      EXPECT_THAT(text, testing::ContainsRegex("[`?]" + name + "[`=]")) << operation.path;
    }
  }
}

TEST(OpenApi, HasEveryOperation_AndNoOther) {
  const boost::json::value document = boost::json::parse(openapi_text("1.2.3"));
  std::set<std::string> requests;
  for (const auto& path : document.at("paths").as_object()) {
    for (const auto& operation : path.value().as_object()) {
      std::string method(operation.key());
      for (char& c : method) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
      requests.insert(key_of(method, std::string(path.key())));
      EXPECT_FALSE(operation.value().at("responses").as_object().empty());
    }
  }
  EXPECT_EQ(requests, registered());
  EXPECT_EQ(document.at("info").at("version"), "1.2.3");
}

TEST(OpenApi, NamesTheKindsOfBodies) {
  const boost::json::value paths = boost::json::parse(openapi_text("1")).at("paths");
  const auto types = [](const boost::json::value& body) {
    std::string list;
    for (const auto& type : body.at("content").as_object()) list.append(type.key()).append(";");
    return list;
  };
  const boost::json::value& key = paths.at("/v1/kv/{key}");
  EXPECT_EQ(types(key.at("put").at("requestBody")), "application/octet-stream;");
  EXPECT_FALSE(key.at("put").at("responses").at("204").as_object().contains("content"));
  EXPECT_FALSE(key.at("get").as_object().contains("requestBody"));
  EXPECT_EQ(types(key.at("get").at("responses").at("200")),
            "application/octet-stream;application/json;");
  EXPECT_EQ(key.at("get").at("responses").at("404").at("$ref"), "#/components/responses/Problem");
  EXPECT_EQ(types(paths.at("/v1/txn").at("post").at("requestBody")), "application/json;");
  EXPECT_EQ(types(paths.at("/v1/watch").at("get").at("responses").at("200")), "text/event-stream;");
}

}  // namespace
}  // namespace multiraft::rest
