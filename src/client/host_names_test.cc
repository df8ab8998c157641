// Host names with several addresses, on a simulated network whose hosts stand for IP addresses.

#include "client/host_names.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/testing/scripted_server.h"

namespace multiraft::client::testing {
namespace {

class HostNamesTest : public CallerFixture {
 protected:
  /// All callers share their names, as those of one program do.
  void connect_by_name(const std::vector<std::string>& hosts, Caller::Times times = {}) {
    Access access;
    for (const std::string& host : hosts) access.endpoints.push_back({host, kPort});
    access.names = names_;
    caller_ = std::make_unique<Caller>(env_, *executor_, std::move(access), times);
  }

  /// Like many name servers, it rotates the addresses after each response.
  void look_up(const env::Address& name, Callback<void(HostNames::Found)> done) {
    if (name.host == "silent") return unanswered_.push_back(std::move(done));
    std::vector<std::string>& hosts = records_[name.host];
    if (hosts.empty()) return done(Status(StatusCode::kUnavailable, "cannot resolve it"));
    std::vector<env::Address> found;
    found.reserve(hosts.size());
    for (const std::string& host : hosts) found.push_back({host, name.port});
    std::rotate(hosts.begin(), hosts.begin() + 1, hosts.end());
    done(std::move(found));
  }

  std::map<std::string, std::vector<std::string>> records_{{"db", {"a", "b"}}};
  std::vector<Callback<void(HostNames::Found)>> unanswered_;
  const std::shared_ptr<HostNames> names_ = std::make_shared<HostNames>(
      [this](const env::Address& name, Callback<void(HostNames::Found)> done) {
        look_up(name, std::move(done));
      });
};

TEST_F(HostNamesTest, FrozenFirstAddress_IsLeftForTheNextOne) {
  ScriptedServer& frozen = serve("a", {answer(200)});
  frozen.is_frozen = true;
  ScriptedServer& healthy = serve("b", {answer(200)});
  connect_by_name({"db"});
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(call(get()));
  EXPECT_EQ(frozen.requests.size(), 1U);
  ASSERT_EQ(healthy.requests.size(), 3U);
  EXPECT_EQ(healthy.connections, 1U);
  EXPECT_EQ(field_in(healthy.requests[0], "Host"), "db:9090");
}

TEST_F(HostNamesTest, RefusingAddresses_ArePassedOver_BeforeTheNextEndpoint) {
  records_["other"] = {"c", "d"};
  ScriptedServer& last = serve("d", {answer(200)});
  connect_by_name({"unknown", "db", "other"});
  ASSERT_TRUE(call(put()));
  EXPECT_EQ(last.requests.size(), 1U);
}

TEST_F(HostNamesTest, NoAddressResponds_TheErrorNamesEachCause) {
  connect_by_name({"unknown", "db"});
  const std::string message = call(get()).status().message();
  for (const char* part : {"unknown:9090: cannot resolve", "db:9090", "a:9090", "b:9090:"}) {
    EXPECT_THAT(message, ::testing::HasSubstr(part));
  }
}

TEST_F(HostNamesTest, NewClient_StartsAfterTheAddressThatHasFailed) {
  serve("a", {answer(200)}).is_frozen = true;
  serve("b", {answer(200)});
  Request once = put();
  once.retry = false;
  connect_by_name({"db"});
  EXPECT_EQ(call(once).status().code(), StatusCode::kUnknownOutcome);
  connect_by_name({"db"});
  EXPECT_TRUE(call(once));
}

TEST_F(HostNamesTest, ChangedRecords_AreFollowed) {
  serve("c", {answer(200)});
  connect_by_name({"db"});
  EXPECT_FALSE(call(get()));
  records_["db"] = {"c"};
  EXPECT_TRUE(call(get()));
}

TEST_F(HostNamesTest, SilentLookup_IsPassedOver_AndMayEndAfterTheClient) {
  serve("a", {answer(200)});
  connect_by_name({"silent", "db"});
  EXPECT_TRUE(call(get()));
  executor_->run_and_wait([this] { caller_.reset(); });
  executor_->stop();
  executor_.reset();
  ASSERT_EQ(unanswered_.size(), 1U);
  unanswered_[0](std::vector<env::Address>{{"a", kPort}});
}

}  // namespace
}  // namespace multiraft::client::testing
