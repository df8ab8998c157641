// Bundles, over a simulated network.

#include "http/bundle.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"
#include "http/connection_set.h"

namespace multiraft::http {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr std::string_view kBundleTestRoutes[] = {"other"};

class CountsAbandonment final : public HandlerState {
 public:
  explicit CountsAbandonment(int& count) : count_(count) {}
  void clear() override {}
  void on_abandoned() override { ++count_; }

 private:
  int& count_;
};

/// "/bundle" is a bundle, a path that begins with "/later" leaves its response to the test, and
/// every other path returns its own name and the body.
class BundleHandler final : public Handler {
 public:
  size_t body_bytes_max(const RequestHead&) override { return 64 * limits::kKiB; }
  bool is_probe(const RequestHead&) override { return false; }
  bool wants_body(const RequestHead&) override { return true; }
  void handle(ExchangePtr exchange, const RequestHead& head, std::string_view body) override {
    if (head.timeout) {
      const int64_t timeout_ns = std::stoi(std::string(*head.timeout)) * env::kMillisecond;
      exchange->respond_by(exchange->started() + timeout_ns);
    }
    if (head.target.starts_with("/later")) {
      exchange->state = std::make_unique<CountsAbandonment>(abandoned);
      later[std::string(head.target)] = std::move(exchange);
      return;
    }
    if (head.target == "/bundle") {
      std::vector<BundledRequest> requests;
      EXPECT_EQ(parse_bundle(head, body, requests), "");
      if (Bundle::start(*exchange, requests)) return;
      exchange->response.status = 429;
    } else {
      exchange->response.text.assign(head.target).append(body);
    }
    exchange->finish();
  }
  void refuse(Exchange& exchange, const RequestHead*, ProtocolError, std::string_view) override {
    exchange.response.status = 413;
  }

  int abandoned = 0;
  std::map<std::string, ExchangePtr> later;
};

std::string bundled_get(const std::string& target, const std::string& lines = "") {
  return "GET " + target + " HTTP/1.1\r\n" + lines + "\r\n";
}

class HttpBundleTest : public ::testing::Test {
 protected:
  HttpBundleTest() {
    listener_ = std::move(*server_env_.network().listen(
        *server_executor_, {"", 80}, [this](std::unique_ptr<env::Stream> stream) {
          set_.adopt(std::move(stream), ConnectionSlot(open_), false);
        }));
    client_env_.network().connect(*client_executor_, {"server", 80}, env::kSecond,
                                  [this](auto stream) { client_ = std::move(*stream); });
    pass_ms(10);
    read();
  }
  ~HttpBundleTest() override {
    set_.stop(0, [] {});
    scheduler_.advance(2 * Limits().linger_ns);
    listener_.reset();
    client_.reset();
  }

  void pass_ms(int64_t ms) { scheduler_.advance(ms * env::kMillisecond); }
  void read() {
    client_->read_some(buffer_, [this](const Result<size_t>& n) {
      if (!n || *n == 0) return;
      received_.append(buffer_, *n);
      read();
    });
  }
  void send_bundle(const std::string& body, const std::string& lines = "") {
    received_.clear();
    sent_ = "POST /bundle HTTP/1.1\r\nHost: x\r\nX-Request-Id: b\r\n" + lines +
            "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
    const std::string_view parts[] = {sent_};
    client_->write(parts, [](const Status&) {});
    pass_ms(10);
  }
  void finish(const std::string& target, const std::string& value) {
    const ExchangePtr exchange = std::move(handler_.later.extract(target).mapped());
    exchange->response.value = SharedBytes::copy_of(value);
    exchange->finish();
  }

  env::SimScheduler scheduler_{1};
  env::SimNetwork network_{scheduler_, 1};
  env::SimEnvironment server_env_{scheduler_, std::make_unique<env::SimFileSystem>(), 1,
                                  network_.attach("server")};
  env::SimEnvironment client_env_{scheduler_, std::make_unique<env::SimFileSystem>(), 2,
                                  network_.attach("client")};
  std::unique_ptr<env::Executor> server_executor_ = server_env_.start_executor("server");
  std::unique_ptr<env::Executor> client_executor_ = client_env_.start_executor("client");
  BundleHandler handler_;
  AccessStats stats_{kBundleTestRoutes};
  ConnectionSet set_{{}, *server_executor_, server_env_.clock(), handler_, stats_};
  std::atomic<size_t> open_{0};
  std::unique_ptr<env::Listener> listener_;
  std::unique_ptr<env::Stream> client_;
  std::string sent_;
  char buffer_[4'096];
  std::string received_;
};

TEST_F(HttpBundleTest, Responses_AreSentAsTheyFinish_AndThoseOfOneTurnTogether) {
  send_bundle(bundled_get("/later0") + "PUT /now HTTP/1.1\r\nContent-Length: 2\r\n\r\nab" +
              bundled_get("/later2") + "HEAD /head HTTP/1.1\r\n\r\n");
  EXPECT_THAT(received_, HasSubstr("X-Accel-Buffering: no\r\n"));
  EXPECT_THAT(received_, EndsWith("\r\n\r\n1c\r\n1 200 0 6\r\n/nowab3 200 0 0\r\n\r\n"));
  finish("/later2", "c");
  finish("/later0", "d");
  pass_ms(10);
  EXPECT_THAT(received_, EndsWith("\r\n18\r\n2 200 0 1\r\nc0 200 0 1\r\nd\r\n0\r\n\r\n"));
  EXPECT_EQ(set_.budget().used(), 0u);
  EXPECT_EQ(set_.exchanges().outstanding(), 0u);

  send_bundle(bundled_get("/again"));
  EXPECT_THAT(received_, EndsWith("0 200 0 6\r\n/again\r\n0\r\n\r\n"));
}

TEST_F(HttpBundleTest, EachRequest_TimesOutAtItsOwnLimit_OrElseAtThatOfTheBundle) {
  send_bundle(bundled_get("/later0", "Multiraft-Timeout: 5000\r\n") + bundled_get("/later1") +
                  bundled_get("/later2", "Multiraft-Timeout: 200\r\n"),
              "Multiraft-Timeout: 100\r\n");
  EXPECT_EQ(received_, "");
  pass_ms(140);
  EXPECT_THAT(received_, StartsWith("HTTP/1.1 200 OK"));
  EXPECT_THAT(received_, EndsWith("1 504 19 0\r\nX-Request-Id: b.1\r\n\r\n"));
  pass_ms(100);
  EXPECT_THAT(received_, EndsWith("2 504 19 0\r\nX-Request-Id: b.2\r\n\r\n"));
  EXPECT_EQ(handler_.abandoned, 2);
  finish("/later1", "too late");
  finish("/later0", "in time");
  pass_ms(10);
  EXPECT_THAT(received_, Not(HasSubstr("too late")));
  EXPECT_THAT(received_, EndsWith("in time\r\n0\r\n\r\n"));
}

TEST_F(HttpBundleTest, ClientThatLeavesBeforeAnyResponse_AbandonsAllRequests) {
  send_bundle(bundled_get("/later0") + bundled_get("/later1", "Multiraft-Timeout: 500\r\n"));
  EXPECT_EQ(set_.budget().used(), 2 * kBundledRequestChargeBytes);
  client_->close();
  pass_ms(10);
  EXPECT_EQ(handler_.abandoned, 2);
  EXPECT_EQ(set_.budget().used(), 0u);
  finish("/later0", "for nobody");
  pass_ms(1'000);
}

TEST_F(HttpBundleTest, ClientThatLeavesAfterAResponse_AbandonsTheOtherRequests) {
  send_bundle(bundled_get("/now") + bundled_get("/later"));
  EXPECT_EQ(set_.budget().used(), kBundledRequestChargeBytes);
  client_->close();
  pass_ms(10);
  EXPECT_EQ(handler_.abandoned, 1);
  EXPECT_TRUE(handler_.later["/later"]->is_abandoned());
  EXPECT_EQ(set_.budget().used(), 0u);
}

TEST_F(HttpBundleTest, LargeResponse_IsRefusedForARead_ButSentForAWrite) {
  send_bundle(bundled_get("/later0") + bundled_get("/later1") + "POST /later2 HTTP/1.1\r\n\r\n");
  finish("/later0", std::string(kBundledReadBytesMax + 1, '#'));
  finish("/later1", std::string(kBundledReadBytesMax, 'r'));
  finish("/later2", std::string(100'000, 'w'));
  pass_ms(100);
  EXPECT_THAT(received_, HasSubstr("0 413 19 0\r\n"));
  EXPECT_THAT(received_, Not(HasSubstr("#")));
  EXPECT_THAT(received_, HasSubstr("1 200 0 16384\r\n" + std::string(16'384, 'r')));
  EXPECT_THAT(received_, HasSubstr("2 200 0 100000\r\n" + std::string(100'000, 'w')));
}

TEST_F(HttpBundleTest, WithoutMemory_NoRequestIsExecuted) {
  const auto all = MemoryCharge::take(set_.shared_budget(), set_.budget().total() - 1);
  send_bundle(bundled_get("/later"));
  EXPECT_THAT(received_, StartsWith("HTTP/1.1 429"));
  EXPECT_TRUE(handler_.later.empty());
}

TEST_F(HttpBundleTest, DrainingServer_StillSendsAllResponses) {
  send_bundle(bundled_get("/now") + bundled_get("/later"));
  set_.begin_drain();
  pass_ms(10);
  finish("/later", "last");
  pass_ms(10);
  EXPECT_THAT(received_, EndsWith("last\r\n0\r\n\r\n"));
}

TEST(ParseBundle, RefusesTheWholeBundle_AndNamesTheRequest) {
  const std::string good = bundled_get("/a");
  std::vector<BundledRequest> requests;
  for (const std::string& bad :
       {std::string("GET /b HTTP/1.1\r\n"), std::string("\r\n"),
        bundled_get("/b", "Content-Length: 1\r\n"),
        bundled_get("/b", "Transfer-Encoding: chunked\r\n"),
        bundled_get("/b", "Authorization: Bearer other\r\n"),
        bundled_get("/b", "Multiraft-User: admin\r\n"), bundled_get("/b", "Host: other\r\n"),
        bundled_get("/" + std::string(limits::kHttpHeaderBytesMax, 'b'))}) {
    EXPECT_THAT(parse_bundle({}, good + bad, requests), StartsWith("request 1 ")) << bad;
  }
  EXPECT_THAT(parse_bundle({}, "", requests), StartsWith("request 0 "));
  std::string most;
  for (size_t i = 0; i < kBundleRequestsMax; ++i) most += good;
  EXPECT_EQ(parse_bundle({}, most, requests), "");
  EXPECT_THAT(parse_bundle({}, most + good, requests), HasSubstr("at most 64"));
}

}  // namespace
}  // namespace multiraft::http
