// Response bodies that are produced while they are sent, over a simulated network.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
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

constexpr std::string_view kRouteNames[] = {"other"};

/// Data that the test adds to a stream, and how the server uses it.
struct Feed {
  std::vector<std::string> ready;
  size_t endless_bytes = 0;  ///< This many bytes per call.
  bool ended = false;
  bool broken = false;
  Exchange* exchange = nullptr;
  size_t bytes_taken = 0;
  bool alive = false;
};

class FeedStream final : public BodyStream {
 public:
  explicit FeedStream(Feed& feed) : feed_(feed) { feed_.alive = true; }
  ~FeedStream() override { feed_.alive = false; }

  State next(size_t bytes_max, bool closing, std::vector<BodyPiece>& pieces) override {
    for (const std::string& text : std::exchange(feed_.ready, {})) {
      feed_.bytes_taken += text.size();
      pieces.push_back({SharedBytes::copy_of(text), nullptr});
    }
    if (feed_.endless_bytes > 0) {
      EXPECT_LE(feed_.endless_bytes, bytes_max);
      feed_.bytes_taken += feed_.endless_bytes;
      pieces.push_back({SharedBytes::copy_of(std::string(feed_.endless_bytes, '#')), nullptr});
    }
    if (feed_.broken) return State::kBroken;
    return feed_.ended || closing ? State::kEnd : State::kOpen;
  }

 private:
  Feed& feed_;
};

/// "/stream" answers with a stream, "/handover" and "/later" leave their answers to the test, and
/// every other path answers with its own name and the body.
class StreamHandler final : public Handler {
 public:
  size_t body_bytes_max(const RequestHead&) override { return 1'000; }
  bool is_probe(const RequestHead&) override { return false; }
  bool wants_body(const RequestHead&) override { return true; }
  void handle(ExchangePtr exchange, const RequestHead& head, std::string_view body) override {
    exchange->response.content_type = "text/plain";
    if (head.target == "/handover") {
      exchange->abandon_when_client_closes();
      handover = std::move(exchange);
      return;
    }
    if (head.target == "/later") {
      later = std::move(exchange);
      return;
    }
    if (head.target == "/events") exchange->response.content_type = "text/event-stream";
    if (head.target == "/stream" || head.target == "/events") {
      feed.exchange = &*exchange;
      exchange->response.stream = std::make_unique<FeedStream>(feed);
    } else {
      exchange->response.text.assign(head.target).append(body);
    }
    exchange->finish();
  }
  void refuse(Exchange& exchange, const RequestHead*, ProtocolError, std::string_view) override {
    exchange.response.status = 400;
  }

  Feed feed;
  ExchangePtr handover;
  ExchangePtr later;
};

class HttpStreamTest : public ::testing::Test {
 protected:
  HttpStreamTest() {
    auto listener = server_env_.network().listen(
        *server_executor_, {"", 80}, [this](std::unique_ptr<env::Stream> stream) {
          set_.adopt(std::move(stream), ConnectionSlot(open_), false);
        });
    EXPECT_TRUE(listener.is_ok());
    listener_ = std::move(*listener);
    client_env_.network().connect(*client_executor_, {"server", 80}, env::kSecond,
                                  [this](auto stream) { client_ = std::move(*stream); });
    pass(10 * env::kMillisecond);
  }
  ~HttpStreamTest() override {
    stop(0);
    listener_.reset();
    client_.reset();
  }

  void pass(int64_t ns) { scheduler_.advance(ns); }
  void stop(int64_t grace_ns) {
    if (!std::exchange(stopping_, true)) set_.stop(grace_ns, [this] { stopped_ = true; });
    pass(2 * Limits().linger_ns);
    EXPECT_TRUE(stopped_);
  }
  void send(std::string_view text) {
    sent_ = text;
    const std::string_view parts[] = {sent_};
    client_->write(parts, [](const Status&) {});
  }
  /// Continues to read from now on.
  void read() {
    client_->read_some(buffer_, [this](const Result<size_t>& n) {
      closed_ = !n || *n == 0;
      if (closed_) return;
      received_.append(buffer_, *n);
      read();
    });
  }
  void get(const std::string& target, const std::string& version = "1.1") {
    send("GET " + target + " HTTP/" + version + "\r\nHost: x\r\n\r\n");
  }
  void feed(std::string text) {
    handler_.feed.ready.push_back(std::move(text));
    handler_.feed.exchange->resume();
    pass(10 * env::kMillisecond);
  }

  env::SimScheduler scheduler_{1};
  env::SimNetwork network_{scheduler_, 1};
  env::SimEnvironment server_env_{scheduler_, std::make_unique<env::SimFileSystem>(), 1,
                                  network_.attach("server")};
  env::SimEnvironment client_env_{scheduler_, std::make_unique<env::SimFileSystem>(), 2,
                                  network_.attach("client")};
  std::unique_ptr<env::Executor> server_executor_ = server_env_.start_executor("server");
  std::unique_ptr<env::Executor> client_executor_ = client_env_.start_executor("client");
  StreamHandler handler_;
  AccessStats stats_{kRouteNames};
  ConnectionSet set_{{}, *server_executor_, server_env_.clock(), handler_, stats_};
  std::atomic<size_t> open_{0};
  std::unique_ptr<env::Listener> listener_;
  std::unique_ptr<env::Stream> client_;
  std::string sent_;
  char buffer_[4'096];
  std::string received_;
  bool closed_ = false;
  bool stopping_ = false;
  bool stopped_ = false;
};

TEST_F(HttpStreamTest, Pieces_AreSentAsTheyCome_AndTheNextRequestIsAnsweredBehind) {
  read();
  send("GET /stream HTTP/1.1\r\nHost: x\r\n\r\nGET /next HTTP/1.1\r\nHost: x\r\n\r\n");
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, HasSubstr("Transfer-Encoding: chunked\r\n"));
  EXPECT_THAT(received_, Not(HasSubstr("Content-Length")));
  feed("one");
  EXPECT_THAT(received_, EndsWith("\r\n\r\n3\r\none\r\n"));
  feed(std::string(20, 'y'));
  EXPECT_THAT(received_, EndsWith("14\r\n" + std::string(20, 'y') + "\r\n"));
  EXPECT_THAT(received_, Not(HasSubstr("/next")));
  handler_.feed.ended = true;
  feed("end");
  EXPECT_THAT(received_, HasSubstr("3\r\nend\r\n0\r\n\r\nHTTP/1.1 200 OK\r\n"));
  EXPECT_THAT(received_, EndsWith("\r\n\r\n/next"));
  EXPECT_FALSE(handler_.feed.alive);
  EXPECT_FALSE(closed_);
}

TEST_F(HttpStreamTest, RequestBehindAStream_GetsTheRestOfItsBody) {
  read();
  send(
      "GET /stream HTTP/1.1\r\nHost: x\r\n\r\n"
      "PUT /next HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n:one");
  pass(10 * env::kMillisecond);
  handler_.feed.ended = true;
  feed("end");
  send(":rest");
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, EndsWith("\r\n\r\n/next:one:rest"));
}

TEST_F(HttpStreamTest, RequestBehindAStreamThatBeginsLater_GetsTheRestOfItsBody) {
  read();
  send(
      "GET /later HTTP/1.1\r\nHost: x\r\n\r\n"
      "PUT /next HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n:one");
  pass(10 * env::kMillisecond);
  handler_.feed.exchange = &*handler_.later;
  handler_.later->response.stream = std::make_unique<FeedStream>(handler_.feed);
  handler_.later->finish();
  pass(10 * env::kMillisecond);
  send(":rest");
  pass(10 * env::kMillisecond);
  handler_.feed.ended = true;
  feed("end");
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, EndsWith("\r\n\r\n/next:one:rest"));
}

TEST_F(HttpStreamTest, RequestBehindAStreamThatEndsAtOnce_GetsTheRestOfItsBody) {
  read();
  handler_.feed.ended = true;
  send(
      "GET /stream HTTP/1.1\r\nHost: x\r\n\r\n"
      "PUT /next HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n:one");
  pass(10 * env::kMillisecond);
  send(":rest");
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, EndsWith("\r\n\r\n/next:one:rest"));
}

TEST_F(HttpStreamTest, RequestBehindAFullPipeline_GetsTheRestOfItsBody) {
  read();
  std::string requests;
  for (size_t i = 0; i < Limits().pipeline_max; ++i)
    requests += "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
  send(requests + "PUT /next HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n:one");
  pass(10 * env::kMillisecond);
  send(":rest");
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, EndsWith("\r\n\r\n/next:one:rest"));
}

TEST_F(HttpStreamTest, Handover_IsAbandonedWhenTheClientCloses) {
  send("POST /handover HTTP/1.1\r\nHost: x\r\n\r\n");
  pass(10 * env::kMillisecond);
  ASSERT_FALSE(handler_.handover->is_abandoned());
  client_.reset();
  pass(10 * env::kMillisecond);
  EXPECT_TRUE(handler_.handover->is_abandoned());
}

TEST_F(HttpStreamTest, Handover_IsFollowedByTheNextRequest) {
  read();
  send("POST /handover HTTP/1.1\r\nHost: x\r\n\r\n");
  pass(10 * env::kMillisecond);
  get("/next");
  pass(10 * env::kMillisecond);
  EXPECT_EQ(received_, "");
  handler_.handover->finish();
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, EndsWith("\r\n\r\n/next"));
}

TEST_F(HttpStreamTest, Http10_HasNoChunks_AndEndsWithTheConnection) {
  read();
  get("/stream", "1.0");
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, HasSubstr("Connection: close\r\n"));
  EXPECT_THAT(received_, Not(HasSubstr("Transfer-Encoding")));
  feed("one");
  feed("two");
  EXPECT_THAT(received_, EndsWith("\r\n\r\nonetwo"));
  EXPECT_FALSE(closed_);
  handler_.feed.ended = true;
  feed("!");
  EXPECT_THAT(received_, EndsWith("onetwo!"));
  EXPECT_TRUE(closed_);
}

TEST_F(HttpStreamTest, Head_GetsTheHeadOnly) {
  read();
  send("HEAD /stream HTTP/1.1\r\nHost: x\r\n\r\n");
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, HasSubstr("Transfer-Encoding: chunked\r\n"));
  EXPECT_THAT(received_, EndsWith("\r\n\r\n"));
  EXPECT_FALSE(handler_.feed.alive);
  get("/next");
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, EndsWith("\r\n\r\n/next"));
}

TEST_F(HttpStreamTest, ReaderThatDoesNotRead_StopsTheSource_AndIsLeftInTheEnd) {
  handler_.feed.endless_bytes = 32 * 1'024;
  get("/stream");
  pass(env::kSecond);
  const size_t taken = handler_.feed.bytes_taken;
  EXPECT_TRUE(handler_.feed.alive);
  pass(env::kSecond);
  EXPECT_EQ(handler_.feed.bytes_taken, taken) << "nothing gathers for a client that does not read";
  pass(Limits().write_grace_ns + 5 * env::kSecond);
  EXPECT_FALSE(handler_.feed.alive);
}

TEST_F(HttpStreamTest, ReaderOfEvents_GetsTheTimeToReadWhatIsBuffered) {
  handler_.feed.endless_bytes = 32 * 1'024;
  get("/events");
  pass(Limits().write_grace_ns + 7 * env::kSecond);
  ASSERT_GE(handler_.feed.bytes_taken, 10 * Limits().write_bytes_per_second_min);
  EXPECT_TRUE(handler_.feed.alive);
  pass(70 * env::kSecond);
  EXPECT_FALSE(handler_.feed.alive);
}

TEST_F(HttpStreamTest, SlowReader_GetsAllOfIt) {
  handler_.feed.endless_bytes = 32 * 1'024;
  get("/stream");
  pass(env::kSecond);
  read();
  pass(10 * env::kMillisecond);
  handler_.feed.endless_bytes = 0;
  handler_.feed.ended = true;
  pass(env::kSecond);
  EXPECT_THAT(received_, EndsWith("0\r\n\r\n"));
  EXPECT_EQ(static_cast<size_t>(std::count(received_.begin(), received_.end(), '#')),
            handler_.feed.bytes_taken);
}

TEST_F(HttpStreamTest, Silence_IsNoTimeout_ButAClientThatLeavesIsNoticed) {
  read();
  get("/stream");
  pass(10 * Limits().idle_timeout_ns);
  EXPECT_TRUE(handler_.feed.alive);
  feed("still here");
  EXPECT_THAT(received_, HasSubstr("still here"));
  client_->close();
  pass(env::kSecond);
  EXPECT_FALSE(handler_.feed.alive);
}

TEST_F(HttpStreamTest, BrokenSource_ClosesTheConnectionWithoutAnEnd) {
  read();
  get("/stream");
  pass(10 * env::kMillisecond);
  feed("part");
  handler_.feed.broken = true;
  feed("");
  EXPECT_TRUE(closed_);
  EXPECT_THAT(received_, Not(EndsWith("0\r\n\r\n")));
}

TEST_F(HttpStreamTest, DrainAndStop_EndWhatHasNoEnd) {
  read();
  get("/stream");
  pass(10 * env::kMillisecond);
  set_.begin_drain();
  pass(10 * env::kMillisecond);
  EXPECT_THAT(received_, EndsWith("\r\n0\r\n\r\n"));
  EXPECT_TRUE(closed_);
}

TEST_F(HttpStreamTest, Stop_DoesNotWaitForAStream) {
  read();
  get("/stream");
  pass(10 * env::kMillisecond);
  stop(3'600 * env::kSecond);
  EXPECT_THAT(received_, EndsWith("\r\n0\r\n\r\n"));
  EXPECT_TRUE(closed_);
}

}  // namespace
}  // namespace multiraft::http
