// Who gets a connection once their limit is reached, over a simulated network.

#include "http/connection_set.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"

namespace multiraft::http {
namespace {

using testing::StartsWith;

constexpr std::string_view kLimitTestRoutes[] = {"other"};

/// The target names the sender: "/user" has room in its share, "/greedy" has none, and all others
/// have no credentials. "/later" gets no response.
class SenderHandler final : public Handler {
 public:
  size_t body_bytes_max(const RequestHead&) override { return 0; }
  bool is_probe(const RequestHead&) override { return false; }
  bool wants_body(const RequestHead&) override { return true; }
  Result<std::shared_ptr<const void>> place_for_connection(const RequestHead& head,
                                                           const env::Peer&) override {
    if (head.target == "/greedy") return Status(StatusCode::kOverloaded, "the share is used up");
    return std::shared_ptr<const void>(head.target == "/user" ? std::make_shared<int>() : nullptr);
  }
  void handle(ExchangePtr exchange, const RequestHead& head, std::string_view) override {
    if (head.target == "/later") return unanswered_.push_back(std::move(exchange));
    exchange->finish();
  }
  void refuse(Exchange& exchange, const RequestHead*, ProtocolError, std::string_view) override {
    exchange.response.status = 503;
  }

 private:
  std::vector<ExchangePtr> unanswered_;
};

class ConnectionLimitTest : public ::testing::Test {
 protected:
  static constexpr size_t kConnectionsMax = 3;
  struct Client {
    void read() {
      stream->read_some(buffer, [this](const Result<size_t>& size) {
        is_closed = !size || *size == 0;
        if (is_closed) return;
        received.append(buffer.data(), *size);
        read();
      });
    }

    std::array<char, 1'024> buffer{};
    std::string sent;
    std::unique_ptr<env::Stream> stream;
    std::string received;
    bool is_closed = false;
  };

  ConnectionLimitTest() {
    listener_ = std::move(
        *env_.network().listen(*executor_, {"", 80}, [this](std::unique_ptr<env::Stream> stream) {
          const bool probes_only = open_ >= kConnectionsMax;
          set_.adopt(std::move(stream), ConnectionSlot(open_), probes_only);
        }));
  }
  ~ConnectionLimitTest() override {
    set_.stop(0, [] {});
    scheduler_.advance(2 * Limits().linger_ns);
  }

  Client& connect() {
    Client& client = clients_.emplace_back();
    env_.network().connect(*executor_, {"server", 80}, env::kSecond, [&client](auto stream) {
      client.stream = std::move(*stream);
      client.read();
    });
    scheduler_.advance(10 * env::kMillisecond);
    return client;
  }
  std::string get(Client& client, const std::string& target) {
    client.sent = "GET " + target + " HTTP/1.1\r\nHost: x\r\n\r\n";
    const std::string_view bytes = client.sent;
    client.stream->write({&bytes, 1}, [](const Status&) {});
    scheduler_.advance(10 * env::kMillisecond);
    return std::exchange(client.received, {});
  }

  env::SimScheduler scheduler_{1};
  env::SimNetwork network_{scheduler_, 1};
  env::SimEnvironment env_{scheduler_, std::make_unique<env::SimFileSystem>(), 1,
                           network_.attach("server")};
  const std::unique_ptr<env::Executor> executor_ = env_.start_executor("server");
  SenderHandler handler_;
  AccessStats stats_{kLimitTestRoutes};
  std::atomic<size_t> open_{0};
  ConnectionSet set_{{}, *executor_, env_.clock(), handler_, stats_};
  std::unique_ptr<env::Listener> listener_;
  std::deque<Client> clients_;
};

TEST_F(ConnectionLimitTest, ConnectionsWithoutCredentials_GiveWayToAUser_TheLongestIdleFirst) {
  Client& active = connect();
  const Client& silent = connect();
  const Client& newer = connect();
  EXPECT_THAT(get(active, "/anonymous"), StartsWith("HTTP/1.1 200"));
  Client& user = connect();
  EXPECT_THAT(get(user, "/user"), StartsWith("HTTP/1.1 200"));
  EXPECT_TRUE(silent.is_closed);
  scheduler_.advance(2 * Limits().probe_head_timeout_ns);
  EXPECT_THAT(get(user, "/user"), StartsWith("HTTP/1.1 200"));
  EXPECT_FALSE(active.is_closed || newer.is_closed);
  EXPECT_EQ(open_, kConnectionsMax);
}

TEST_F(ConnectionLimitTest, SenderWithoutRoomInAShare_ReplacesNobody) {
  for (size_t i = 0; i < kConnectionsMax; ++i) connect();
  for (const char* sender : {"/anonymous", "/greedy"}) {
    EXPECT_THAT(get(connect(), sender), StartsWith("HTTP/1.1 503"));
  }
  for (size_t i = 0; i < kConnectionsMax; ++i) EXPECT_FALSE(clients_[i].is_closed);
}

TEST_F(ConnectionLimitTest, UsersAndRunningRequests_AreNotReplaced) {
  for (const char* target : {"/user", "/user", "/later"}) get(connect(), target);
  EXPECT_THAT(get(connect(), "/user"), StartsWith("HTTP/1.1 503"));
  for (size_t i = 0; i < kConnectionsMax; ++i) EXPECT_FALSE(clients_[i].is_closed);
}

}  // namespace
}  // namespace multiraft::http
