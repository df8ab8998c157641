// The headers with which a client names its cluster and its history, and limits its wait.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/range_groups.h"
#include "kv/command.h"
#include "rest/testing/fake_service.h"

namespace multiraft::rest {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

class ClientHeadersTest : public ::testing::Test {
 protected:
  Answer put(const std::string& headers) {
    return s_.request("PUT", "/v1/groups/1/kv/k", "v", headers);
  }
  /// The head of the response and its first event, or the problem.
  std::string watch(const std::string& target, const std::string& headers = "") {
    const auto client = s_.connect();
    client->send("GET " + target + " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n" + headers +
                 "\r\n");
    return client->receive_until("}\n\n");
  }

  TestServer s_;
};

TEST_F(ClientHeadersTest, EveryResponse_NamesTheCluster) {
  for (const char* target : {"/livez", "/v1/nothing", "/v1/groups/1/kv/missing"}) {
    EXPECT_EQ(s_.request("GET", target).header("multiraft-cluster"), "77") << target;
  }
  EXPECT_EQ(s_.connect()->exchange("?\r\n\r\n").header("multiraft-cluster"), "77");
  EXPECT_THAT(watch("/v1/groups/1/watch"), HasSubstr("Multiraft-Cluster: 77\r\n"));
}

TEST_F(ClientHeadersTest, ShortRoute_WithAnUnknownParameter_ReadsButDoesNotWrite) {
  EXPECT_EQ(put("").status, 204);
  EXPECT_EQ(s_.request("PUT", "/1?tll=60", R"({"Key":"k","Value":"other"})").status, 400);
  EXPECT_EQ(s_.request("DELETE", "/1/k?if_match=1").status, 400);
  EXPECT_EQ(s_.request("GET", "/1/k?_=17").body, "v\n");
}

TEST_F(ClientHeadersTest, OtherCluster_IsRefusedBeforeAnythingElse) {
  const std::string other = "Multiraft-Cluster: 78\r\n";
  const Answer refused = put(other);
  EXPECT_EQ(refused.status, 421);
  EXPECT_THAT(refused.body, HasSubstr(R"("code":"wrong_cluster","outcome":"not_applied")"));
  EXPECT_EQ(s_.request("GET", "/v1/nothing", "", other).status, 421);
  EXPECT_EQ(put(other + "Expect: 100-continue\r\n").status, 421);
  const Answer retry =
      put(other +
          "Idempotency-Key: a\r\nIdempotency-Time: 1800000000000\r\nIdempotency-Retry: true\r\n");
  EXPECT_THAT(retry.body, HasSubstr(R"("code":"wrong_cluster","outcome":"unknown")"));
  EXPECT_THAT(s_.cluster.calls(), IsEmpty());
  EXPECT_EQ(put("Multiraft-Cluster: 77\r\n").status, 204);
}

TEST_F(ClientHeadersTest, TimeLimits_MustBeNumbers_OfAnySize) {
  for (const std::string name : {"Multiraft-Timeout", "Multiraft-Leader-Wait"}) {
    for (const char* wrong : {"", "-1", "1.5", "2s", "18446744073709551616"}) {
      EXPECT_EQ(put(name + ": " + wrong + "\r\n").status, 400) << name << wrong;
    }
    EXPECT_EQ(put(name + ": 18446744073709551615\r\n").status, 204) << name;
  }
}

TEST_F(ClientHeadersTest, HandlerThatIsLate_IsReplaced_AndTheConnectionGoesOn) {
  s_.cluster.hold();
  const auto client = s_.connect();
  const auto head = [](const std::string& method, const std::string& id, int timeout_ms) {
    return method +
           " /v1/groups/1/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nX-Request-Id: " + id +
           "\r\nMultiraft-Timeout: " + std::to_string(timeout_ms) + "\r\n\r\n";
  };
  // The first timeout is too far away for a timer, and the second request is due before it.
  client->send(head("GET", "a", 1'100) + head("GET", "b", 20) + head("PUT", "c", 20));
  for (const auto& [id, status] : {std::pair("a", 503), {"b", 503}, {"c", 504}}) {
    const Answer late = client->receive();
    EXPECT_EQ(late.header("x-request-id"), id);
    EXPECT_EQ(late.status, status);
    EXPECT_EQ(late.header("multiraft-group"), "1");
    EXPECT_EQ(late.header("multiraft-cluster"), "77");
    EXPECT_EQ(late.header("retry-after"), "(absent)");
  }
  s_.cluster.release();
  EXPECT_EQ(client->exchange(head("GET", "d", 60'000)).header("x-request-id"), "d");
}

TEST_F(ClientHeadersTest, NoLeader_HasTheUsualCode_AndNoPauseForAClientInAHurry) {
  s_.cluster.fail_with(service::Error{StatusCode::kUnavailable, "?", {}, service::kNoLeader});
  const Answer hurried = put("Multiraft-Leader-Wait: 250\r\n");
  EXPECT_THAT(hurried.body, HasSubstr(R"("code":"unavailable","outcome":"not_applied")"));
  EXPECT_EQ(hurried.header("retry-after"), "(absent)");
  EXPECT_EQ(put("").header("retry-after"), "1");
  s_.cluster.fail_with(service::Error{StatusCode::kOverloaded, "?"});
  EXPECT_EQ(put("Multiraft-Leader-Wait: 250\r\n").header("retry-after"), "1");
}

TEST_F(ClientHeadersTest, PositionOfAnotherHistory_IsGone) {
  s_.cluster.apply(1, kv::encode_put("k", "v"));  // 11.
  const std::string target = "/v1/groups/1/watch";
  for (const char* valid : {"Last-Event-ID: 10\r\n", "Last-Event-ID: group1:10\r\n",
                            "Last-Event-ID: 10\r\nMultiraft-History: group1\r\n"}) {
    const std::string stream = watch(target, valid);
    EXPECT_THAT(stream, HasSubstr("Multiraft-History: group1\r\n")) << valid;
    EXPECT_THAT(stream, HasSubstr("id: 11\nevent: put")) << valid;
  }
  const std::string other = "Multiraft-History: other\r\n";
  EXPECT_THAT(watch(target, "Last-Event-ID: other:10\r\n"), StartsWith("HTTP/1.1 410"));
  EXPECT_THAT(watch(target, "Last-Event-ID: 10\r\n" + other), StartsWith("HTTP/1.1 410"));
  EXPECT_THAT(watch(target + "?from_index=10", other), StartsWith("HTTP/1.1 410"));
  EXPECT_THAT(watch(target, other), StartsWith("HTTP/1.1 200"));
  for (const std::string wrong : {":10", "group1:", "group1:group1:10", ":"}) {
    EXPECT_THAT(watch(target, "Last-Event-ID: " + wrong + "\r\n"), StartsWith("HTTP/1.1 400"));
  }
}

TEST_F(ClientHeadersTest, Heartbeats_AreOnlyForThoseWhoAsk) {
  EXPECT_THAT(watch("/v1/groups/1/watch"), testing::Not(HasSubstr("Multiraft-Heartbeat")));
  const auto client = s_.connect();
  client->send("GET /v1/groups/1/watch HTTP/1.1\r\nHost: x\r\nMultiraft-Heartbeat: true\r\n\r\n");
  EXPECT_THAT(client->receive_until("}\n\n"), HasSubstr("Multiraft-Heartbeat: true\r\n"));
  EXPECT_THAT(client->receive_until("\n\n"), HasSubstr("\r\n:\n\n"));
}

TEST_F(ClientHeadersTest, IdsWithHistory_AreTheDefaultForBrowsers) {
  s_.cluster.apply(1, kv::encode_put("k", "v"));  // 11.
  const std::string target = "/v1/groups/1/watch?from_index=10";
  for (const char* browser : {"Accept-Language: en\r\n", "Sec-Fetch-Site: same-origin\r\n"}) {
    EXPECT_THAT(watch(target, browser), HasSubstr("id: group1:11\nevent: put"));
    EXPECT_THAT(watch(target + "&with_history=false", browser), HasSubstr("id: 11\nevent: put"));
  }
  const char* fetch_of_node_js = "Accept-Language: *\r\nSec-Fetch-Mode: cors\r\n";
  EXPECT_THAT(watch(target, fetch_of_node_js), HasSubstr("id: 11\nevent: put"));
}

TEST_F(ClientHeadersTest, IdsWithHistory_AreOnlyForProgramsThatAsk) {
  s_.cluster.apply(1, kv::encode_put("k", "v"));  // 11.
  const std::string target = "/v1/groups/1/watch?from_index=10";
  EXPECT_THAT(watch(target + "&with_history=true"), HasSubstr("id: group1:11\nevent: put"));
  EXPECT_THAT(watch(target), HasSubstr("id: 11\nevent: put"));
}

}  // namespace
}  // namespace multiraft::rest
