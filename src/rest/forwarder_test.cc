// Two servers. One fetches data that it does not have from the other, if the client asks for it.

#include "rest/forwarder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>
#include <vector>

#include "admission/testing/callers.h"
#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"
#include "kv/command.h"
#include "rest/testing/fake_service.h"

namespace multiraft::rest {
namespace {

using testing::HasSubstr;

TEST(TakeParameter, LeavesTheOthers) {
  std::string rest;
  EXPECT_TRUE(take_parameter("/1/a?forward=1", "forward=1", rest));
  EXPECT_EQ(rest, "/1/a");
  EXPECT_TRUE(take_parameter("/1/a?x=1&forward=1&consistency=local", "forward=1", rest));
  EXPECT_EQ(rest, "/1/a?x=1&consistency=local");
  for (const char* none : {"/1/a", "/1/a?", "/1/forward=1", "/1/a?forward=0", "/1/a?xforward=1"}) {
    EXPECT_FALSE(take_parameter(none, "forward=1", rest)) << none;
  }
}

/// Group 5 is on `there`.
void set_up_group(TestServer& here, TestServer& there) {
  there.cluster.add_group(5);
  here.cluster.add_elsewhere(5, {here.link(2, there)});
}

class ForwarderTest : public testing::Test {
 protected:
  ForwarderTest() { set_up_group(here_, there_); }
  TestServer there_;
  TestServer here_;
};

TEST_F(ForwarderTest, Request_IsCarriedOut_AndAnsweredAsIfHere) {
  EXPECT_EQ(here_.request("GET", "/5/key").status, 307);
  const Answer put = here_.request("PUT", "/v1/groups/5/kv/key?forward=1", "value");
  EXPECT_EQ(put.status, 204);
  EXPECT_EQ(there_.cluster.value_of(5, "key"), "value");
  const Answer get = here_.request("GET", "/v1/groups/5/kv/key?consistency=local&forward=1");
  EXPECT_EQ(get.status, 200);
  EXPECT_EQ(get.body, "value");
  EXPECT_EQ(get.header("content-type"), "application/octet-stream");
  EXPECT_EQ(get.header("etag"), put.header("etag"));
  EXPECT_EQ(get.header("multiraft-term"), "3");
  EXPECT_EQ(here_
                .request("GET", "/v1/groups/5/kv/key?forward=1", "",
                         "If-None-Match: " + put.header("etag") + "\r\n")
                .status,
            304);
  EXPECT_EQ(
      here_.request("GET", "/v1/groups/5/kv/key?forward=1", "", "Accept: application/json\r\n")
          .header("content-type"),
      "application/json");
  const Answer none = here_.request("GET", "/v1/groups/5/kv/none?forward=1");
  EXPECT_EQ(none.status, 404);
  EXPECT_THAT(none.body, HasSubstr("no_such_key"));
  EXPECT_EQ(here_.request("PUT", "/5?forward=1", R"({"Key":"k","Value":"v"})").status, 204);
  EXPECT_EQ(here_.request("GET", "/5/k?forward=1").body, "v\n");
}

TEST_F(ForwarderTest, ValueThatIsTooLarge_IsRefusedForWhatItIs) {
  const std::string value(limits::kValueBytesMax + 1, 'v');
  const Answer answer = here_.request("PUT", "/v1/groups/5/kv/key?forward=1", value);
  EXPECT_EQ(answer.status, 413);
  EXPECT_THAT(answer.body, HasSubstr("value_too_large"));
}

TEST_F(ForwarderTest, IdempotencyKey_GoesWithTheRequest) {
  const char* once = "Idempotency-Key: once\r\n";
  const char* target = "/v1/groups/5/kv/key?forward=1";
  const Answer first = here_.request("PUT", target, "value", once);
  const Answer again = here_.request("PUT", target, "value", once);
  EXPECT_EQ(again.header("idempotency-replayed"), "true");
  EXPECT_EQ(again.header("etag"), first.header("etag"));
}

TEST_F(ForwarderTest, ScanTransactionAndRemoval_AreForwarded) {
  const Answer written = here_.request("POST", "/v1/groups/5/txn?forward=1",
                                       R"({"then":[{"put":{"key":"k","value":"v"}}]})");
  EXPECT_THAT(written.body, HasSubstr(R"("succeeded":true)"));
  EXPECT_EQ(here_.request("GET", "/v1/groups/5/kv?forward=1").body,
            there_.request("GET", "/v1/groups/5/kv").body);
  EXPECT_EQ(there_.cluster.value_of(5, "k"), "v");
  EXPECT_EQ(here_.request("DELETE", "/v1/groups/5/kv?prefix=k&forward=1").status, 204);
  EXPECT_EQ(there_.cluster.value_of(5, "k"), "(absent)");
  EXPECT_EQ(here_.links.requests(), 3u);
}

TEST_F(ForwarderTest, RequestAboutTheGroup_GoesOverHttp) {
  EXPECT_EQ(here_.request("POST", "/v1/groups/5/leader").status, 307);
  EXPECT_EQ(here_.request("POST", "/v1/groups/5/leader?forward=1").status, 200);
  EXPECT_THAT(there_.cluster.calls(), testing::ElementsAre("lead 5 0"));
  EXPECT_EQ(here_.links.requests(), 0u);
}

TEST_F(ForwarderTest, Watch_IsForwarded) {
  EXPECT_EQ(here_.request("GET", "/v1/groups/5/watch").status, 307);
  const auto client = here_.connect();
  client->send("GET /v1/groups/5/watch?forward=1 HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_THAT(client->receive_until("\r\n"), HasSubstr(" 200 "));
  EXPECT_EQ(here_.request("PUT", "/v1/groups/5/kv/k?forward=1", "v").status, 204);
  EXPECT_THAT(client->receive_until("\"etag\""), HasSubstr(R"("key":"k","value":"v")"));
}

TEST(GroupForwarding, FormerMember_DoesNotForward_ButNamesTheNextNodeToAsk) {
  TestServer there;
  TestServer former;
  TestServer here;
  set_up_group(former, there);
  here.link(2, there);
  here.cluster.add_elsewhere(5, {here.link(3, former)});
  EXPECT_EQ(here.request("PUT", "/v1/groups/5/kv/k?forward=1", "v").status, 204);
  EXPECT_EQ(there.cluster.value_of(5, "k"), "v");
  EXPECT_EQ(former.links.requests(), 0u);
}

TEST_F(ForwarderTest, GroupThatIsHere_IsNotForwarded) {
  here_.cluster.add_group(6);
  EXPECT_EQ(here_.request("PUT", "/v1/groups/6/kv/key?forward=1", "mine").status, 204);
  EXPECT_EQ(here_.cluster.value_of(6, "key"), "mine");
}

TEST_F(ForwarderTest, NodeThatIsNotReached_MeansNotApplied) {
  here_.cluster.add_elsewhere(7, {{NodeId(3), "127.0.0.1:1"}});
  const Answer answer = here_.request("PUT", "/v1/groups/7/kv/key?forward=1", "value");
  EXPECT_EQ(answer.status, 503);
  EXPECT_THAT(answer.body, HasSubstr("not_applied"));
  EXPECT_EQ(here_.request("POST", "/v1/groups/7/leader?forward=1").status, 503);
}

TEST_F(ForwarderTest, AnswerThatFindsNoRoom_IsRefused) {
  TestServer there;
  RestOptions small;
  small.limits.held_bytes_per_worker_max = 256 * limits::kKiB;
  TestServer here(small);
  set_up_group(here, there);
  there.cluster.apply(5, kv::encode_put("small", std::string(10 * limits::kKiB, 'v')));
  there.cluster.apply(5, kv::encode_put("large", std::string(limits::kMiB, 'v')));
  EXPECT_EQ(here.request("GET", "/v1/groups/5/kv/small?forward=1").body.size(), 10 * limits::kKiB);
  const Answer large = here.request("GET", "/v1/groups/5/kv/large?forward=1");
  EXPECT_EQ(large.status, 429);
  EXPECT_THAT(large.body, HasSubstr("overloaded"));
  // The memory for the forwarded answer is released.
  EXPECT_EQ(here.request("GET", "/v1/groups/5/kv/small?forward=1").status, 200);
}

// Two nodes that each believe the other one has the data must not forward in a circle.
TEST_F(ForwarderTest, Request_IsForwardedOnce) {
  there_.cluster.add_elsewhere(8,
                               {{NodeId(1), "127.0.0.1:" + std::to_string(here_.server().port())}});
  here_.cluster.add_elsewhere(8,
                              {{NodeId(2), "127.0.0.1:" + std::to_string(there_.server().port())}});
  const Answer answer = here_.request("POST", "/v1/groups/8/leader?forward=1");
  EXPECT_EQ(answer.status, 307);
  EXPECT_THAT(answer.header("location"),
              HasSubstr(":" + std::to_string(here_.server().port()) + "/v1/groups/8/leader"));
}

TEST_F(ForwarderTest, WriteWhoseConnectionBreaks_IsNotRepeated) {
  RestOptions abrupt;
  abrupt.stop_grace_ns = 0;
  TestServer owner(abrupt);
  TestServer gateway({}, /*workers=*/1);
  set_up_group(gateway, owner);
  const char* target = "/v1/groups/5/leader?forward=1";
  // The next request uses the same connection. A read would be sent again if that breaks.
  EXPECT_EQ(gateway.request("POST", target).status, 200);
  owner.cluster.hold();
  auto asked = std::async(std::launch::async, [&] { return gateway.request("POST", target); });
  owner.cluster.wait_held(1);
  owner.server().stop();
  const Answer answer = asked.get();
  EXPECT_EQ(answer.status, 504);
  EXPECT_THAT(answer.body, HasSubstr("passed on"));
}

/// The forwarder asks them only for time limits.
class NearbyPeers final : public keyspace::Peers {
 public:
  uint32_t cluster_version() const override { return 0; }
  bool is_silent(NodeId) const override { return false; }
  std::string host_of(NodeId) const override { return {}; }
  void ask(NodeId, CallPayload, int64_t, Callback<void(Result<CallPayload>)>) override {
    ADD_FAILURE() << "a request for keys was sent";
  }
};

TEST(ForwarderConnections, ServerThatHangs_TakesOnlySoMany) {
  env::SimScheduler scheduler(1);
  env::SimNetwork network(scheduler, 1);
  env::SimEnvironment there(scheduler, std::make_unique<env::SimFileSystem>(), 1,
                            network.attach("there"));
  env::SimEnvironment here(scheduler, std::make_unique<env::SimFileSystem>(), 2,
                           network.attach("here"));
  const auto server = there.start_executor("server");
  std::vector<std::unique_ptr<env::Stream>> accepted;
  const auto listener = there.network().listen(
      *server, {"", 9090}, [&](auto stream) { accepted.push_back(std::move(stream)); });
  const auto worker = here.start_executor("worker");
  const NearbyPeers peers;
  const admission::Account account = admission::testing::new_account();
  Forwarder forwarder(here, *worker, peers, 2);
  std::vector<StatusCode> ended;
  const auto ask = [&] {
    auto request = std::make_shared<client::Request>();
    request->target = "/1/key";
    forwarder.ask(account, {"http://there:9090/1/key"}, std::move(request),
                  [&](const Result<client::Response>& response) {
                    ended.push_back(response.status().code());
                  });
  };
  worker->post([&] {
    for (int i = 0; i < 4; ++i) ask();
  });
  ASSERT_TRUE(scheduler.run_until([&] { return ended.size() == 2; }, 15 * env::kSecond));
  // The others were never sent.
  EXPECT_THAT(ended, testing::Each(StatusCode::kOverloaded));
  EXPECT_EQ(accepted.size(), 2u);
  ASSERT_TRUE(scheduler.run_until([&] { return ended.size() == 4; }, 60 * env::kSecond));
  worker->post(ask);
  EXPECT_TRUE(scheduler.run_until([&] { return accepted.size() == 3; }, 15 * env::kSecond));
  worker->post([&] { forwarder.stop(); });
  scheduler.run_until([] { return false; }, env::kSecond);
}

TEST(ForwarderConnections, MoreRequestsThanConnections_AllAreAnswered) {
  TestServer there;
  RestOptions one;
  one.forward_connections_max = 1;
  TestServer here(one);
  set_up_group(here, there);
  std::vector<std::thread> clients;
  std::atomic<int> answered{0};
  for (int i = 0; i < 8; ++i) {
    clients.emplace_back([&] {
      for (int n = 0; n < 5; ++n) {
        answered += here.request("POST", "/v1/groups/5/leader?forward=1").status == 200;
      }
    });
  }
  for (std::thread& client : clients) client.join();
  EXPECT_EQ(answered, 40);
}

}  // namespace
}  // namespace multiraft::rest
