// gRPC over the simulated network, with nghttp2 as the client.

#include "grpc/connection.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include <array>
#include <map>
#include <string>
#include <vector>

#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"
#include "grpc/refusal.h"

namespace multiraft::grpc {
namespace {

using testing::HasSubstr;
using Fields = std::map<std::string, std::string>;

constexpr size_t kMiB = size_t{1} << 20;

std::string framed(const std::string& message) {
  std::string bytes;
  append_prefix(message.size(), bytes);
  return bytes + message;
}

/// /echo returns each message and ends at the half-close; /flood sends while there is window; /wait
/// reads nothing.
class TestService final : public Service {
 public:
  std::shared_ptr<CallHandler> start(std::shared_ptr<Call> call) override {
    last = call;
    ++open;
    if (call->method() == "/wait") call->set_reading(false);
    return std::make_shared<Handler>(*this, std::move(call));
  }

  std::shared_ptr<Call> last;
  int open = 0;
  size_t flooded_bytes = 0;
  Task on_message;

 private:
  class Handler final : public CallHandler {
   public:
    Handler(TestService& service, std::shared_ptr<Call> call)
        : service_(service), call_(std::move(call)) {}
    void on_message(std::string_view message) override {
      if (service_.on_message) service_.on_message();
      call_->method() == "/flood" ? on_window() : call_->send(std::string(message));
    }
    void on_half_close() override {
      if (call_->method() != "/flood") call_->finish(Code::kOk, "");
    }
    void on_window() override {
      while (call_->method() == "/flood" && call_->has_window() &&
             service_.flooded_bytes < 8 * kMiB) {
        service_.flooded_bytes += 10'000;
        call_->send(std::string(10'000, 'f'));
      }
    }
    void on_end() override { --service_.open; }

   private:
    TestService& service_;
    const std::shared_ptr<Call> call_;
  };
};

class GrpcTest : public ::testing::Test {
 protected:
  struct Asked {
    std::string unsent;
    bool ends = true;
    bool reads = true;
    std::string received;
    Fields fields;
    bool is_closed = false;
  };

  explicit GrpcTest(bool refuses = false) {
    listener_ = std::move(*server_env_.network().listen(
        *executor_, {"", 80}, [this, refuses](std::unique_ptr<env::Stream> stream) {
          if (refuses) return refuse(std::move(stream));
          server_ =
              make_connection({*executor_, server_env_.clock(), service_, turns_, {memory_, {}}},
                              std::move(stream));
          server_->start({}, [this] { server_.reset(); });
        }));
    client_env_.network().connect(*client_executor_, {"server", 80}, env::kSecond,
                                  [this](auto stream) { socket_ = std::move(*stream); });
    scheduler_.advance(10 * env::kMillisecond);
    open_session();
    read();
    pass();
  }
  ~GrpcTest() override {
    socket_.reset();
    scheduler_.advance(env::kSecond);
    EXPECT_EQ(server_, nullptr);
    EXPECT_EQ(service_.open, 0);
    EXPECT_EQ(memory_->used(), 0u);
    nghttp2_session_del(session_);
  }

  void refuse(std::unique_ptr<env::Stream> stream) {
    accepted_ = std::move(stream);
    accepted_->read_some(first_, [this](const Result<size_t>& size) {
      server_ = make_refused_connection(std::move(accepted_), "not admitted", "HTTP/1.1 401");
      server_->start({first_.data(), *size}, [this] { server_.reset(); });
    });
  }

  static GrpcTest& of(void* self) { return *static_cast<GrpcTest*>(self); }

  void open_session() {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t,
                      const uint8_t* value, size_t, uint8_t, void* self) {
          of(self).asked_[frame->hd.stream_id].fields[reinterpret_cast<const char*>(name)] =
              reinterpret_cast<const char*>(value);
          return 0;
        });
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
        callbacks,
        [](nghttp2_session* session, uint8_t, int32_t id, const uint8_t* at, size_t n, void* self) {
          Asked& asked = of(self).asked_[id];
          asked.received.append(reinterpret_cast<const char*>(at), n);
          nghttp2_session_consume_connection(session, n);
          return asked.reads ? nghttp2_session_consume_stream(session, id, n) : 0;
        });
    nghttp2_session_callbacks_set_on_stream_close_callback(
        callbacks, [](nghttp2_session*, int32_t id, uint32_t, void* self) {
          of(self).asked_[id].is_closed = true;
          return 0;
        });
    nghttp2_session_callbacks_set_on_frame_recv_callback(
        callbacks, [](nghttp2_session*, const nghttp2_frame* frame, void* self) {
          ++of(self).frames_[frame->hd.type];
          return 0;
        });
    nghttp2_option* options = nullptr;
    nghttp2_option_new(&options);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_session_client_new2(&session_, callbacks, this, options);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(session_, 0, nullptr, 0);
  }

  int32_t ask(const std::string& method, std::string bytes, Fields more = {}, bool ends = true) {
    more.insert({{":method", "POST"},
                 {":scheme", "http"},
                 {":authority", "server"},
                 {":path", method},
                 {"content-type", "application/grpc"}});
    std::vector<nghttp2_nv> fields;
    for (auto& [name, value] : more) {
      fields.push_back({reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
                        reinterpret_cast<uint8_t*>(value.data()), name.size(), value.size(), 0});
    }
    nghttp2_data_provider body{};
    body.read_callback = [](nghttp2_session*, int32_t id, uint8_t* to, size_t size, uint32_t* flags,
                            nghttp2_data_source*, void* self) -> ssize_t {
      Asked& asked = of(self).asked_[id];
      const size_t n = asked.unsent.copy(reinterpret_cast<char*>(to), size);
      asked.unsent.erase(0, n);
      if (asked.unsent.empty() && asked.ends) *flags |= NGHTTP2_DATA_FLAG_EOF;
      return n == 0 && !asked.ends ? ssize_t{NGHTTP2_ERR_DEFERRED} : static_cast<ssize_t>(n);
    };
    const int32_t id =
        nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &body, nullptr);
    asked_[id].unsent = std::move(bytes);
    asked_[id].ends = ends;
    return id;
  }

  void read() {
    socket_->read_some(buffer_, [this](const Result<size_t>& n) {
      if (!n || *n == 0) return;
      EXPECT_GT(nghttp2_session_mem_recv(session_, reinterpret_cast<uint8_t*>(buffer_.data()), *n),
                0);
      write();
      read();
    });
  }

  void write() {
    if (!written_.empty()) return;
    written_ = std::exchange(raw_, {});
    const uint8_t* bytes = nullptr;
    for (ssize_t n = 0; (n = nghttp2_session_mem_send(session_, &bytes)) > 0;) {
      written_.append(reinterpret_cast<const char*>(bytes), static_cast<size_t>(n));
    }
    if (written_.empty()) return;
    const std::string_view part = written_;
    socket_->write({&part, 1}, [this](const Status& status) {
      written_.clear();
      if (status) write();
    });
  }

  void pass(int64_t ns = env::kSecond) {
    write();
    scheduler_.advance(ns);
  }
  std::string status_of(int32_t id) { return asked_[id].fields["grpc-status"]; }
  void expect_echo() {
    const int32_t id = ask("/echo", framed("still there"));
    pass();
    EXPECT_EQ(asked_[id].received, framed("still there"));
    EXPECT_EQ(status_of(id), "0");
  }

  env::SimScheduler scheduler_{1};
  env::SimNetwork network_{scheduler_, 1};
  env::SimEnvironment server_env_{scheduler_, std::make_unique<env::SimFileSystem>(), 1,
                                  network_.attach("server")};
  env::SimEnvironment client_env_{scheduler_, std::make_unique<env::SimFileSystem>(), 2,
                                  network_.attach("client")};
  std::unique_ptr<env::Executor> executor_ = server_env_.start_executor("server");
  std::unique_ptr<env::Executor> client_executor_ = client_env_.start_executor("client");
  TestService service_;
  admission::Scheduler turns_{*executor_, server_env_.clock()};
  std::shared_ptr<admission::Share> memory_ = std::make_shared<admission::Share>(
      std::make_shared<admission::Supply>(40 * kMiB), admission::ShareRule(),
      admission::Tenants().of_store(GroupId(1)));
  std::unique_ptr<env::Listener> listener_;
  std::unique_ptr<env::Stream> accepted_;
  std::array<char, 8> first_{};
  std::shared_ptr<Connection> server_;

  std::unique_ptr<env::Stream> socket_;
  nghttp2_session* session_ = nullptr;
  std::map<int32_t, Asked> asked_;
  std::map<uint8_t, int> frames_;
  std::array<char, 16'384> buffer_{};
  std::string raw_;  ///< Sent before what nghttp2 has.
  std::string written_;
};

TEST_F(GrpcTest, Drain_FinishesRunningCalls_AndStartsNoneThatTheClientRetries) {
  const int32_t running = ask("/wait", framed("slow"));
  pass();
  server_->drain();
  const int32_t late = ask("/echo", framed("late"));
  pass();
  EXPECT_EQ(frames_[NGHTTP2_GOAWAY], 1);
  EXPECT_TRUE(asked_[late].is_closed);
  ASSERT_EQ(service_.last->method(), "/wait");
  service_.last->set_reading(true);
  pass();
  EXPECT_EQ(asked_[running].received, framed("slow"));
  EXPECT_EQ(status_of(running), "0");
  EXPECT_EQ(server_, nullptr);
}

TEST_F(GrpcTest, MessagesOfAnySize_ComeBackInOrder) {
  const std::string bytes = framed("") + framed("a") + framed(std::string(2 * kMiB, 'b')) +
                            framed(std::string(16'379, 'c')) + framed("d");
  const int32_t id = ask("/echo", bytes, {{"hasleader", "true"}, {"has", "x:y"}});
  service_.on_message = [this] {
    EXPECT_EQ(service_.last->metadata("hasleader"), "true");
    EXPECT_EQ(service_.last->metadata("has"), "x:y");
    EXPECT_EQ(service_.last->metadata("leader"), "");
  };
  pass();
  EXPECT_TRUE(asked_[id].received == bytes);
  EXPECT_EQ(status_of(id), "0");
  EXPECT_TRUE(asked_[id].is_closed);
}

TEST_F(GrpcTest, MalformedCalls_GetTheirErrors_AndHarmNoOther) {
  const int32_t bystander = ask("/echo", framed("x"), {}, /*ends=*/false);
  const std::string compressed = "\1" + framed("x").substr(1);
  const std::map<int32_t, std::string> expected{
      {ask("/echo", compressed), "13"},
      {ask("/echo", compressed, {{"grpc-encoding", "gzip"}}), "13"},
      {ask("/echo", compressed, {{"grpc-encoding", "snappy"}}), "12"},
      {ask("/echo", framed(std::string(2 * kMiB + 1, 'x'))), "8"},
      {ask("/echo", std::string("\0\xff\xff\xff\xff", 5), {}, /*ends=*/false), "8"},
      {ask("/echo", framed("cut").substr(0, 7)), "13"},
      {ask("/echo", framed("cut").substr(0, 2)), "13"},
      {ask("/echo", framed("x"), {{"grpc-timeout", "soon"}}), "13"},
      {ask("/echo", framed("x"), {{"grpc-timeout", "-1S"}}), "13"},
      {ask("/echo", framed("x"), {{"grpc-timeout", "99999999H"}}), "0"},
      {ask("/echo", framed("x"), {{"large", std::string(17'000, 'x')}}), "8"},
      {ask("/echo", framed("x"), {{"content-type", "text/plain"}}), "13"},
      {ask("/echo", framed("x"), {{":method", "PUT"}}), "13"}};
  const int32_t bad_http = ask("/echo", framed("x"), {{"connection", "close"}});
  pass();
  for (const auto& [id, status] : expected) {
    EXPECT_EQ(status_of(id), status) << id;
    EXPECT_TRUE(asked_[id].is_closed) << id;
  }
  EXPECT_TRUE(asked_[bad_http].is_closed);
  EXPECT_FALSE(asked_[bystander].is_closed);
  EXPECT_EQ(service_.open, 1);
  expect_echo();
}

TEST_F(GrpcTest, MalformedFrame_EndsTheConnectionWithGoaway) {
  ask("/wait", "", {}, /*ends=*/false);
  pass();
  raw_ = std::string("\0\0\1\6\0\0\0\0\0x", 10);  // A ping of one byte.
  pass();
  EXPECT_EQ(frames_[NGHTTP2_GOAWAY], 1);
  EXPECT_EQ(server_, nullptr);
  EXPECT_EQ(service_.open, 0);
}

TEST_F(GrpcTest, Text_IsPercentEncoded) {
  const int32_t id = ask("/wait", "");
  pass();
  service_.last->finish(Code::kNotFound, " 100%\n\xc3\xa4 ");
  pass();
  EXPECT_EQ(asked_[id].fields["grpc-message"], "%20100%25%0A%C3%A4%20");
}

TEST_F(GrpcTest, Deadline_EndsTheCall_EvenIfItsClientDoesNotRead) {
  const int32_t waiting = ask("/wait", "", {{"grpc-timeout", "1500m"}});
  const int32_t stuck = ask("/flood", framed(""), {{"grpc-timeout", "1500000u"}});
  asked_[stuck].reads = false;
  pass();
  EXPECT_EQ(service_.open, 2);
  pass();
  EXPECT_EQ(status_of(waiting), "4");
  EXPECT_TRUE(asked_[stuck].is_closed);
  EXPECT_EQ(memory_->used(), 0u);
}

TEST_F(GrpcTest, ClientThatDoesNotRead_CostsLittle_DelaysNobody_AndMissesNothing) {
  const int32_t id = ask("/flood", framed(""));
  asked_[id].reads = false;
  pass();
  EXPECT_LT(service_.flooded_bytes, 200'000u);
  expect_echo();
  asked_[id].reads = true;
  nghttp2_session_consume_stream(session_, id, asked_[id].received.size());
  pass();
  EXPECT_GE(service_.flooded_bytes, 8 * kMiB);
  EXPECT_EQ(asked_[id].received.size(), service_.flooded_bytes / 10'000 * 10'005);
}

TEST_F(GrpcTest, LargeAnswer_TakesTurnsWithOthers) {
  const int32_t large = ask("/wait", "");
  pass();
  service_.last->send(std::string(8 * kMiB, 'x'));
  const int32_t small = ask("/echo", framed("x"));
  write();
  ASSERT_TRUE(scheduler_.run_until([&] { return asked_[small].is_closed; }, env::kSecond));
  EXPECT_LT(asked_[large].received.size(), kMiB / 2);
}

TEST_F(GrpcTest, HandlerThatDoesNotRead_StopsItsClient_UntilItDoes) {
  std::string bytes;
  while (bytes.size() < 2 * kMiB) bytes += framed(std::string(1'000, 'x'));
  const int32_t id = ask("/wait", bytes);
  pass();
  const std::shared_ptr<Call> call = service_.last;
  EXPECT_GT(asked_[id].unsent.size(), kMiB);
  expect_echo();
  call->set_reading(true);
  pass();
  EXPECT_TRUE(asked_[id].received == bytes);
}

TEST_F(GrpcTest, TenThousandStreams_AreServed_AndMayAllBeCancelled) {
  for (uint32_t i = 0; i < kStreamsPerConnectionMax; ++i) ask("/echo", framed("x"), {}, false);
  pass();
  EXPECT_EQ(service_.open, 10'000);
  for (const auto& [id, asked] : asked_) {
    EXPECT_EQ(asked.received, framed("x"));
    nghttp2_submit_rst_stream(session_, 0, id, NGHTTP2_CANCEL);
  }
  pass();
  EXPECT_EQ(service_.open, 0);
  expect_echo();
}

TEST_F(GrpcTest, CancelledCall_ThatItsHandlerKeeps_HoldsNoMetadata) {
  const int32_t id = ask("/wait", "", {{"padding", std::string(12'000, 'p')}}, false);
  pass();
  EXPECT_EQ(service_.last->metadata("padding").size(), 12'000);
  nghttp2_submit_rst_stream(session_, 0, id, NGHTTP2_CANCEL);
  pass();
  EXPECT_EQ(service_.last->metadata("padding").size(), 0);
}

TEST_F(GrpcTest, Pings_AreAllAnswered) {
  for (int i = 0; i < 20'000; ++i) raw_ += std::string("\0\0\10\6\0\0\0\0\0pingping", 17);
  pass();
  EXPECT_EQ(frames_[NGHTTP2_PING], 20'000);
  expect_echo();
}

TEST_F(GrpcTest, WithoutMemory_LargeMessagesAndNewCallsAreUnavailable) {
  const int32_t answered = ask("/wait", "");
  pass();
  MemoryCharge others(memory_);
  ASSERT_TRUE(others.resize(40 * kMiB - memory_->used()));
  service_.last->send("short");
  const int32_t refused = ask("/echo", framed("x"));
  pass();
  service_.last->send(std::string(kMiB, 'x'));
  pass();
  EXPECT_EQ(status_of(refused), "14");
  EXPECT_EQ(asked_[answered].received, framed("short"));
  EXPECT_EQ(status_of(answered), "14");
  EXPECT_THAT(asked_[answered].fields["grpc-message"], HasSubstr("memory"));
  others.shrink_to(0);
  expect_echo();
}

TEST_F(GrpcTest, ResponseThatIsNotRead_IsFreedAfterAMinute_ButASlowStreamStays) {
  const int32_t frozen = ask("/echo", framed(std::string(2 * kMiB, 'x')));
  const int32_t stream = ask("/flood", framed(""));
  asked_[frozen].reads = asked_[stream].reads = false;
  pass(55 * env::kSecond);
  EXPECT_GT(memory_->used(), kMiB);
  pass(20 * env::kSecond);
  EXPECT_LT(memory_->used(), kMiB / 2);
  EXPECT_TRUE(asked_[frozen].is_closed);
  EXPECT_FALSE(asked_[stream].is_closed);
  expect_echo();
}

class RefusedTest : public GrpcTest {
 protected:
  RefusedTest() : GrpcTest(/*refuses=*/true) {}
};

TEST_F(RefusedTest, Connection_AnswersItsFirstCall_AndNoOther) {
  const int32_t first = ask("/echo", framed(std::string(kMiB, 'x')));
  const int32_t second = ask("/echo", framed("x"));
  pass();
  EXPECT_EQ(status_of(first), "16");
  EXPECT_EQ(asked_[first].fields["grpc-message"], "not admitted");
  EXPECT_EQ(status_of(second), "");
  EXPECT_EQ(frames_[NGHTTP2_GOAWAY], 1);
}

TEST_F(GrpcTest, Close_EndsAllCalls_EvenFromWithinAHandler) {
  const int32_t waiting = ask("/wait", "");
  pass();
  service_.on_message = [this] {
    server_->close("stopped");
    EXPECT_EQ(service_.open, 0);
  };
  const int32_t closing = ask("/echo", framed("x") + framed("y"));
  pass();
  EXPECT_EQ(status_of(waiting), "14");
  EXPECT_EQ(asked_[closing].fields["grpc-message"], "stopped");
}

}  // namespace
}  // namespace multiraft::grpc
