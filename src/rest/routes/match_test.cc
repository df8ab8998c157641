#include <gtest/gtest.h>

#include "rest/routes/route.h"

namespace multiraft::rest {
namespace {

struct Case {
  std::string_view target;
  std::string_view path;
  uint64_t group = 0;
  std::string_view name = "";
};

TEST(Router_Paths, NameTheirResource) {
  constexpr Case kCases[] = {
      {"/1", "/{group}", 1},
      {"/18446744073709551615", "/{group}", UINT64_MAX},
      {"/1/k", "/{group}/{key}", 1, "k"},
      {"/1/a/b", "/{group}/{key}", 1, "a/b"},
      {"/1//", "/{group}/{key}", 1, "/"},
      {"/1/", "/{group}/{key}", 1, ""},
      {"/1/.", "/{group}/{key}", 1, "."},
      {"/1/..", "/{group}/{key}", 1, ".."},
      {"/1/k?x=1", "/{group}/{key}", 1, "k"},
      {"/1/mgmt", "/{group}/{key}", 1, "mgmt"},
      {"/1/mgmt/other", "/{group}/{key}", 1, "mgmt/other"},
      {"/1/mgmt/nodesx", "/{group}/{key}", 1, "mgmt/nodesx"},
      {"/1/mgmt%2Fnodes", "/{group}/{key}", 1, "mgmt%2Fnodes"},
      {"/1/mgmt/nodes", "/{group}/mgmt/nodes", 1},
      {"/1/mgmt/nodes/3", "/{group}/mgmt/nodes/{id}", 1, "3"},
      {"/1/mgmt/nodes/", "/{group}/mgmt/nodes/{id}", 1, ""},
      {"/1/mgmt/nodes/3/x", "/{group}/mgmt/nodes/{id}", 1, "3/x"},
      {"/v1/ranges/split", "/v1/ranges/split"},
      {"/v1/ranges/9/move", "/v1/ranges/{id}/move", 9},
      {"/v1/groups/0/backup", "/v1/groups/{group}/backup"},
      {"/v1/nodes/2/drain", "/v1/nodes/{id}/drain", 0, "2"},
      {"/mgmt/groups", "/mgmt/groups"},
      {"/v1/groups/7/members", "/v1/groups/{group}/members", 7},
      {"/v1/groups", "/v1/groups"},
      {"/v1/groups/5", "/v1/groups/{group}", 5},
      {"/v1/groups/0", "/v1/groups/{group}", 0},
      {"/v1/groups/5/kv/mgmt/nodes", "/v1/groups/{group}/kv/{key}", 5, "mgmt/nodes"},
      {"/v1/groups/5/kv/", "/v1/groups/{group}/kv/{key}", 5, ""},
      {"/v1/groups/5/kv/txn", "/v1/groups/{group}/kv/{key}", 5, "txn"},
      {"/v1/groups/5/kv?prefix=a", "/v1/groups/{group}/kv", 5, ""},
      {"/v1/groups/5/txn", "/v1/groups/{group}/txn", 5, ""},
      {"/v1/groups/5/watch?key=a", "/v1/groups/{group}/watch", 5, ""},
      {"/openapi.json", "/openapi.json"},
      {"/v1/nodes", "/v1/nodes"},
      {"/v1/cluster", "/v1/cluster"},
      {"/livez", "/livez"},
      {"/readyz?verbose", "/readyz"},
      {"/metrics", "/metrics"},
      {"http://h/1/k", "/{group}/{key}", 1, "k"},
  };
  for (const Case& c : kCases) {
    const RouteMatch route = match_route(http::Method::kGet, c.target);
    ASSERT_NE(route.route, nullptr) << c.target;
    EXPECT_EQ(documented_path(*route.route), c.path) << c.target;
    EXPECT_EQ(route.group.value, c.group) << c.target;
    EXPECT_EQ(route.name, c.name) << c.target;
  }
}

TEST(Router_UnknownPaths, SayWhatIsWrong) {
  for (const char* target : {"/consoles",
                             "//",
                             "/0",
                             "/0/k",
                             "/-1/k",
                             "/+1/k",
                             "/1x/k",
                             "/abc",
                             "/18446744073709551616/k",
                             "/v1",
                             "/v1/",
                             "/v1/groups/",
                             "/v1/groups/x",
                             "/v1/groups/1/",
                             "/v1/groups/1/txn/",
                             "/v1/groups/0/kv",
                             "/v1/groups/0/txn",
                             "/v1/groups/0/watch",
                             "/v1/groups/0/kv/k",
                             "/v1/groups/0/members",
                             "/v1/nodes/2/x",
                             "/v1/ranges/x",
                             "/v1/other",
                             "/mgmt",
                             "/mgmt/groups/1",
                             "/livez/",
                             "/%31/k"}) {
    const RouteMatch route = match_route(http::Method::kGet, target);
    EXPECT_EQ(route.result, RouteMatch::Result::kNoSuchPath) << target;
    EXPECT_FALSE(route.detail.empty()) << target;
  }
  EXPECT_EQ(match_route(http::Method::kGet, "*").result, RouteMatch::Result::kBadTarget);
  EXPECT_EQ(match_route(http::Method::kGet, "/1/a#b").result, RouteMatch::Result::kBadTarget);
}

TEST(Router_AllowedMethods, AgreeWithTheAllowField) {
  EXPECT_TRUE(match_route(http::Method::kHead, "/v1/kv/k").is_found());
  const RouteMatch post = match_route(http::Method::kPost, "/v1/kv/k");
  EXPECT_EQ(post.result, RouteMatch::Result::kWrongMethod);
  EXPECT_EQ(post.detail, "GET, HEAD, PUT, DELETE");
  // A path of management does not become a key for a method that only keys have.
  EXPECT_EQ(match_route(http::Method::kDelete, "/1/mgmt/nodes").detail, "GET, HEAD");
  EXPECT_EQ(match_route(http::Method::kOther, "/1").detail, "PUT, POST");
}

}  // namespace
}  // namespace multiraft::rest
